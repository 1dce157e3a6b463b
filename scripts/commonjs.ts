// Builds the client for loaders that cannot `require` an ES module, such as Jest's. Runtimes and bundlers can, and the
// conditions in package.json send them to the ES modules, so that a program has each class once.
import { writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { commonJsEntries, libraryEntries } from "../tsup.config.ts";
import { buildCommit } from "./build-commit.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
/** All entry points are in one file, so that they share their classes. */
const BUNDLE = "commonjs.cjs";

await build({
  stdin: {
    contents: commonJsEntries.map((name) => `export * as "${name}" from "./${libraryEntries[name]}";`).join("\n"),
    resolveDir: root,
  },
  absWorkingDir: root,
  outfile: join("dist", BUNDLE),
  bundle: true,
  packages: "external",
  // Hono 5 is only an ES module, and a program that uses only the client need not have Hono at all.
  alias: { "hono/tiny": "./node_modules/hono/dist/preset/tiny.js" },
  format: "cjs",
  target: "node26",
  // Only copies of one build share their connections, so this must name the same commit as the ES modules.
  define: { PROCONSUL_COMMIT: JSON.stringify(buildCommit()) },
  // Jest refuses `import()`.
  supported: { "dynamic-import": false },
  logLevel: "warning",
});

for (const name of commonJsEntries) {
  const bundle = `${name.includes("/") ? ".." : "."}/${BUNDLE}`;
  // The exports are copied, because `jest.spyOn` cannot replace a getter.
  const code = `Object.defineProperty(exports, "__esModule", { value: true });
Object.assign(exports, require("${bundle}")["${name}"]);
`;
  // A copy of the declarations would make classes with private fields differ from those of the other entry points.
  const types = `// @ts-ignore: Only the types come from the ES module.
export * from "./${posix.basename(name)}.js";
`;
  writeFileSync(join(root, "dist", `${name}.cjs`), code);
  writeFileSync(join(root, "dist", `${name}.d.cts`), types);
}
