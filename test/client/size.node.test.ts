// How much the client adds to an application's bundle.
// Runner: first
import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { buildSync } from "esbuild";
import { checkSize } from "../support/sizes.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));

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

test("the full createClient fits its size limit", (t) => {
  const client = weigh('export { createClient } from "./src/client/index.ts"');
  const all = weigh('export * from "./src/client/index.ts"');
  assert.ok(client > 5_000, `${client} bytes`);
  checkSize(t, "client, gzipped bytes", client);
  checkSize(t, "client with every export, gzipped bytes", all);
});

test("a small export of the client, imported alone, fits its size limit", (t) => {
  for (const name of ["json", "ClientError"])
    checkSize(t, `client's ${name} alone, gzipped bytes`, weigh(`export { ${name} } from "./src/client/index.ts"`));
});

test("the routing client fits its size limit, and loads RE2 only on demand", (t) => {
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
  assert.ok(sizeOf(true) > 20_000, `${sizeOf(true)} bytes for RE2`);
  checkSize(t, "routing client, gzipped bytes", sizeOf(false));
  checkSize(t, "routing client's RE2, gzipped bytes", sizeOf(true));
});
