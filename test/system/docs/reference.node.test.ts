// Checks that the generated reference matches the product.
// Runner: first
import assert from "node:assert/strict";
import { test } from "node:test";
import { referencePages } from "../../../scripts/reference/pages.ts";
import { captures, read, source } from "./files.ts";

for (const [path, render] of Object.entries(referencePages))
  test(`reference: ${path} is up to date (if not, run \`npm run generate\`)`, async () => {
    assert.deepEqual(read(path).split("\n"), (await render()).split("\n"));
  });

const metrics = captures(read("docs/reference/metrics.md"), /^\| `(.*?)`/gm);

test("the reference lists the metrics that are only registered on first use", () => {
  const named = captures(source, /\b(?:gauge|counter|sample)\(\s*"(.*?)"/g);
  assert.ok(named.length > 30);
  assert.deepEqual(
    named.filter((name) => !metrics.includes(name)),
    [],
  );
});

test("every metric that the reference recommends for alerts exists", () => {
  const exported = new Set(metrics.map((name) => name.replaceAll(/[.-]/g, "_")));
  const named = captures(read("docs/operating/monitoring.md"), /`consul_(\w+)`/g);
  assert.ok(named.length > 10);
  assert.deepEqual(
    named.filter((name) => !exported.has(name)),
    [],
  );
});
