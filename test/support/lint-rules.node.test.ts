// The rule against packed declarations, in the real linter with the project's settings.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryDir } from "./eventually.ts";
import { root } from "./suites.ts";

const PACKED = ["const [a, b] = [1, 2];", "let [c, d] = [1, 2] as const;", "const [e, f] = [1, 2] satisfies number[];"];
const ALLOWED = [
  'const [g, h] = "g,h".split(",");',
  "const [i, j] = [...new Set([1, 2])];",
  "[c, d] = [d, c];",
  "for (const [k, l] of [[1, 2]]) console.log(k, l);",
];

test("the linter refuses packed declarations, and allows other destructuring", (t) => {
  const dir = temporaryDir();
  t.after(() => dir.remove());
  const lines = [...PACKED, ...ALLOWED];
  const file = join(dir.path, "sample.ts");
  writeFileSync(file, lines.join("\n"));
  const linter = join(root, "node_modules/oxlint/bin/oxlint");
  const { stdout, stderr } = spawnSync(process.execPath, [linter, "--format=unix", file], {
    cwd: root,
    encoding: "utf8",
  });
  const refused = [...stdout.matchAll(/sample\.ts:(\d+):.*no-packed-declaration/g)].map(
    ([, line]) => lines[Number(line) - 1],
  );
  assert.deepEqual(refused.toSorted(), PACKED.toSorted(), stdout + stderr);
});
