// A program that compiled against a released version still compiles: every export is still there, takes what it took,
// and gives what it gave.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import {
  type Declarations,
  declarationsIn,
  isEntry,
  recordedTypes,
  TYPED_RELEASES,
} from "../upgrades/recorded-types.ts";
import { type BuiltPackage, runProgram } from "./built-package.ts";
import { root } from "./console-examples.ts";
import { looseProgram, strictProgram } from "./typed-programs.ts";

/** A program only passes these from one of our functions to another. */
const OPAQUE =
  /^(?:declare class|interface) (Agent|AgentConfig|AgentFlags|StateStore|DescriptorBudget|PeerClient) .*\{$/gm;

/** Classes with private fields are compared by name, and every version has its own. */
function write(folder: string, declarations: Declarations): void {
  for (const [path, text] of Object.entries(declarations)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    const comparable = text
      .replaceAll("#private;", "")
      .replaceAll(OPAQUE, "type $1 = any;\ndeclare class Hidden$1 {")
      // Every format version adds log commands, and programs only pass them on.
      .replace(/^type Command =/m, "type Command = any;\ntype HiddenCommand =")
      // A later version may report new words here.
      .replaceAll(/^type Error(?:Code|Subcode) =|\bReplicationType:/gm, "$& string |");
    writeFileSync(join(folder, path), comparable);
  }
}

const replaced = (declarations: Declarations, pattern: RegExp, by: string): Declarations =>
  Object.fromEntries(Object.entries(declarations).map(([path, text]) => [path, text.replace(pattern, by)]));

const exportedNames = (text: string): string[] =>
  [...text.matchAll(/^export (?:(?:type )?\{(.*?)\}|(?:declare )?(?:class|const|function|interface|type) (\w+))/gm)]
    .flatMap(([, list, name]) => name ?? list.match(/\w+(?=,|\s*$)/g) ?? [])
    .filter((name, at, all) => all.indexOf(name) === at);

/** Uses the current entry point in the place of the released one. */
const programFor = (version: string, path: string, text: string): string => {
  const entry = path.replace(/\.d\.ts$/, ".js");
  // The middleware and the adapters take a client, and the other entry points give one.
  const folder = ["hono.js", "better-auth.js", "unstorage-driver.js"].includes(entry) ? "taken" : "current";
  return `import type * as Released from "./${version}/${entry}";
import type * as Current from "./${folder}/${entry}";
export type { ${exportedNames(text).join(", ")} } from "./current/${entry}";
declare const current: typeof Current;
export const released: typeof Released = current;
`;
};

/** Declares the test. @param built the installed package, once the tests run */
export function releasedTypesTest(built: () => Pick<BuiltPackage, "dir">): void {
  test("the package's types are compatible with those of 0.8.0, and definitions catch mistakes", async () => {
    const folder = join(built().dir, "released-types");
    const current = declarationsIn(join(built().dir, "node_modules/proconsul/dist"));
    write(join(folder, "current"), current);
    // A transport has private fields, so the one in a program's own client is always of the current version.
    write(join(folder, "taken"), replaced(current, /readonly transport: Transport/, "readonly transport: any"));
    const files = TYPED_RELEASES.flatMap((version) => {
      const declarations = recordedTypes(version);
      // The bundler of 0.8.0 declared this class as a value, but only its type was ever exported.
      const exported = replaced(declarations, /(?<=^export \{.*)\b\w+ as Transport\b/m, "type $&");
      // A whole client still fits the limiter. A stand-in for one has an upgrade step.
      write(join(folder, version), replaced(exported, /(?<=function createRateLimiter\(client: )\{[^}]*\}/, "Client"));
      return Object.keys(declarations)
        .filter(isEntry)
        .map((path) => {
          const file = `${version}-${path.replaceAll("/", "-").replace(".d.ts", ".ts")}`;
          writeFileSync(join(folder, file), programFor(version, path, declarations[path]));
          return file;
        });
    });
    assert.equal(files.length, 16);
    const programs = {
      "loose-released.ts": looseProgram("./0.8.0"),
      "loose-current.ts": looseProgram("./current"),
      "strict.ts": strictProgram("./current"),
    };
    for (const [file, text] of Object.entries(programs)) writeFileSync(join(folder, file), text);
    files.push(...Object.keys(programs));
    const compilerOptions = { strict: true, noEmit: true, skipLibCheck: true, module: "Preserve", types: ["node"] };
    writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions, files }));
    const { code, out } = await runProgram([join(root, "node_modules/.bin/tsc"), "-p", folder], folder);
    assert.equal(code, 0, out);
  });
}
