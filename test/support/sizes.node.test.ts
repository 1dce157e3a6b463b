// The rule for sizes, and the manual's figures.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { checkSize, readSizes, sizesIn } from "./sizes.ts";

const { release, sizes } = readSizes();
const NAME = "client, gzipped bytes";
const recorded = sizes[NAME]!;
const most = recorded + Math.floor(recorded / 10);

test("a size may shrink, or grow by a tenth, and the change is printed", () => {
  let output = "another line\n";
  const half = Math.round(recorded / 2);
  for (const size of [half, most]) checkSize({ diagnostic: (line) => void (output += `${line}\n`) }, NAME, size);
  assert.deepEqual(sizesIn(output), [
    `${NAME}: ${half}, -50.0% from ${recorded} in ${release}`,
    `${NAME}: ${most}, +10.0% from ${recorded} in ${release}`,
  ]);
});

test("a size fails if it grew by more than a tenth, is empty or has no row", () => {
  const quiet = { diagnostic() {} };
  assert.throws(() => checkSize(quiet, NAME, most + 1), /The limit is 10%/);
  assert.throws(() => checkSize(quiet, NAME, 0), /nothing was measured/);
  assert.throws(() => checkSize(quiet, "new, bytes", 5), /add "new, bytes": 5/);
});

test("the manual gives the client's recorded sizes", () => {
  const page = readFileSync(new URL("../../docs/client.md", import.meta.url), "utf8").replaceAll("\n", " ");
  for (const [words, name] of [
    ["bundle size is about", "client"],
    ["routing client takes about", "routing client"],
    ["load another", "routing client's RE2"],
  ]) {
    const expected = `${words} ${Math.round(sizes[`${name}, gzipped bytes`]! / 1024)} KiB`;
    assert.ok(page.includes(expected), `docs/client.md should say "${expected}"`);
  }
});
