// Halves openapi.json in a bundle. Each part that repeats becomes one constant, and the document stays the same.
import { readFileSync } from "node:fs";
import type { Plugin } from "esbuild";

/** A shorter part is not worth a name. */
const CHARS_MIN = 30;

/** Returns a module whose default export equals `document`. */
function moduleOf(document: unknown): string {
  const counts = new Map<string, number>();
  const count = (value: unknown): void => {
    if (typeof value !== "object" || value === null) return;
    const text = JSON.stringify(value);
    counts.set(text, (counts.get(text) ?? 0) + 1);
    if (counts.get(text) === 1) Object.values(value).forEach(count);
  };
  count(document);
  const names = new Map<string, string>();
  let constants = "";
  const write = (value: unknown): string => {
    const text = JSON.stringify(value);
    if (typeof value !== "object" || value === null || names.has(text)) return names.get(text) ?? text;
    const field = ([key, each]: [string, unknown]): string => `${JSON.stringify(key)}:${write(each)}`;
    const code = Array.isArray(value) ? `[${value.map(write).join()}]` : `{${Object.entries(value).map(field).join()}}`;
    if (counts.get(text) === 1 || text.length < CHARS_MIN) return code;
    const name = `_${names.size}`;
    names.set(text, name);
    constants += `const ${name}=${code};`;
    return name;
  };
  const whole = write(document);
  return `${constants}export default ${whole};`;
}

/** Applies `moduleOf` to openapi.json. */
export const sharedJson: Plugin = {
  name: "shared-json",
  setup: (bundle) =>
    bundle.onLoad({ filter: /openapi\.json$/ }, ({ path }) => ({
      contents: moduleOf(JSON.parse(readFileSync(path, "utf8"))),
      loader: "js",
    })),
};
