// How much the client adds to an application's bundle.
// Runner: first
import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { buildSync } from "esbuild";

const root = fileURLToPath(new URL("../../", import.meta.url));
/** It has room, because a limit that is counted in bytes makes the code terse. */
const MAX = 34 * 1024;

/** The size of this program in bytes, after bundling, minifying and gzip. */
function weigh(program: string): number {
  const { outputFiles } = buildSync({
    stdin: { contents: program, resolveDir: root, sourcefile: "program.ts" },
    bundle: true,
    minify: true,
    format: "esm",
    write: false,
  });
  assert.equal(outputFiles.length, 1);
  return gzipSync(outputFiles[0]!.contents, { level: 9 }).length;
}

test("the full createClient is less than 34 KiB after gzip", (t) => {
  const client = weigh('export { createClient } from "./src/client/index.ts"');
  const all = weigh('export * from "./src/client/index.ts"');
  t.diagnostic(`${client} bytes; ${all} with every other export`);
  assert.ok(client > 5_000 && client < MAX, `${client} bytes`);
  assert.ok(all - client < 415, `${all} bytes with every other export`);
});

test("importing one small export of the client adds only a few hundred bytes to a bundle", () => {
  const codec = weigh('export { json } from "./src/client/index.ts"');
  const errors = weigh('export { ClientError } from "./src/client/index.ts"');
  assert.ok(codec < 425 && errors < 300, `${codec} and ${errors} bytes`);
});

test("the routing client is less than 42 KiB after gzip, and loads RE2 only on demand", (t) => {
  const { outputFiles } = buildSync({
    entryPoints: [`${root}src/client/routing/index.ts`],
    bundle: true,
    splitting: true,
    outdir: "/",
    minify: true,
    format: "esm",
    write: false,
  });
  const sizeOf = (isRe2: boolean): number =>
    outputFiles
      .filter(({ path }) => path.includes("re2-") === isRe2)
      .reduce((sum, { contents }) => sum + gzipSync(contents, { level: 9 }).length, 0);
  t.diagnostic(`${sizeOf(false)} bytes, and ${sizeOf(true)} for RE2`);
  assert.ok(sizeOf(false) < 42 * 1024 && sizeOf(true) > 20_000, `${sizeOf(false)} bytes`);
});
