// Reads what each configuration key does from the doc comment of its row. Comments reach no bundle.
import { readdirSync, readFileSync } from "node:fs";
import { expand } from "../../src/config/settings/row.ts";

const ROWS = new URL("../../src/config/settings/", import.meta.url);
/** A doc comment, an optional field, and a call whose first argument is a key. */
const ROW = /\/\*\*((?:(?!\*\/)[^])*)\*\/\s*(?:\w+: SettingRow<[^=]+= )?\w+\(\s*"([a-z{][^"]*)"/g;

/** A key's text, and the section of the reference that it belongs in. */
export interface KeyDoc {
  section: string;
  effect: string;
}

/** The keys in one file of rows. A line such as `// ---- DNS` gives the section of the rows below it. */
export function keyDocsIn(source: string): [path: string, doc: KeyDoc][] {
  return source.split("// ---- ").flatMap((part) => {
    const section = part.slice(0, part.indexOf("\n"));
    return [...part.matchAll(ROW)].flatMap(([, comment = "", pattern = ""]) => {
      const effect = comment.replace(/\n *(?:\* )?/g, " ").trim();
      return expand(pattern).map((path): [string, KeyDoc] => [path, { section, effect }]);
    });
  });
}

/** The texts of all keys that have one, by path. */
export const keyDocs = (): Map<string, KeyDoc> =>
  new Map(readdirSync(ROWS).flatMap((name) => keyDocsIn(readFileSync(new URL(name, ROWS), "utf8"))));
