// Checks that the generated reference matches the product.
// Runner: first
import assert from "node:assert/strict";
import { test } from "node:test";
import { clientPage } from "../../../scripts/reference/client.ts";
import { exportsOf } from "../../../scripts/reference/declarations.ts";
import { referencePages } from "../../../scripts/reference/pages.ts";
import { captures, read, source } from "./files.ts";

for (const [path, render] of Object.entries(referencePages))
  test(`reference: ${path} is up to date (if not, run \`npm run generate\`)`, async () => {
    assert.deepEqual(read(path).split("\n"), (await render()).split("\n"));
  });

test("the client reference describes every export, under an import path that has it", () => {
  const entries = {
    "proconsul/client": "src/client/index.ts",
    "proconsul/client/admin": "src/client/admin.ts",
    "proconsul/client/routing": "src/client/routing/index.ts",
    "proconsul/hono": "runtimes/hono/index.ts",
    "proconsul/unstorage-driver": "runtimes/adapters/unstorage-driver.ts",
    "proconsul/better-auth": "runtimes/adapters/better-auth.ts",
    "proconsul/astro-sessions": "runtimes/adapters/astro-sessions.ts",
    "proconsul/testing": "runtimes/testing/index.ts",
  };
  // An entry point that exports a declaration again does not list it again.
  const firstExports = new Map<unknown, string>();
  for (const [importPath, path] of Object.entries(entries))
    for (const { name, nodes } of exportsOf(path))
      if (!firstExports.has(nodes[0])) firstExports.set(nodes[0], `${name} from ${importPath}`);
  const described = Array.from(
    clientPage().matchAll(/^### (\w+).*\n\n(?!Not exported)(?:From `(.*?)`\.$)?/gm),
    ([, name, importPath = "proconsul/client"]) => `${name} from ${importPath}`,
  );
  assert.ok(described.length > 200);
  assert.deepEqual(described.toSorted(), [...firstExports.values()].toSorted());
});

test("the client reference starts with `createClient`, and no task takes the anchor of a name", () => {
  const page = clientPage();
  const names = captures(page, /^### (\w+)/gm);
  assert.deepEqual(names.slice(0, 2), ["createClient", "Client"]);
  const anchors = new Set(names.map((name) => name.toLowerCase()));
  assert.deepEqual(
    captures(page, /^## (.*)/gm).filter((title) => anchors.has(title.toLowerCase())),
    [],
  );
});

const metrics = captures(read("docs/reference/metrics.md"), /(?:^\| |<br>)`(.*?)`/gm);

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
