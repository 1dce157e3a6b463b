import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

const src = new URL("../../src/", import.meta.url);

/** The transitive value imports of `file`. Type imports do not affect a bundle. */
function importsOf(file: URL, seen = new Set<string>()): Set<string> {
  if (seen.has(file.href)) return seen;
  seen.add(file.href);
  for (const [, path = ""] of readFileSync(file, "utf8").matchAll(
    /^(?:import|export) (?!type )[^;]*?from "([^"]+)";/gms,
  )) {
    assert.match(path, /^\.\.?\//, `${file.href} imports the package ${path}`);
    importsOf(new URL(path, file), seen);
  }
  return seen;
}

test("the client imports only util and types modules and the version, and no package", () => {
  const files = [...importsOf(new URL("client/index.ts", src))].map((href) => href.slice(src.href.length));
  assert.ok(files.includes("client/kv/kv.ts") && files.includes("client/replica/replica-feed.ts"), files.join(" "));
  for (const file of files) assert.match(file, /^((client|util|types)\/|version\.ts$)/);
});
