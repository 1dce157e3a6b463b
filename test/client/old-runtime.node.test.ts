// Which runtimes are refused. test/system/package/refused-runtimes.ts tries real ones.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import manifest from "../../package.json" with { type: "json" };
import { createClient } from "../../src/client/index.ts";

/** What `createClient` throws where `process.versions` is this. */
function refusal(versions: object | undefined, userAgent = ""): string | undefined {
  const real = Object.getOwnPropertyDescriptors(globalThis);
  for (const [name, value] of Object.entries({ process: { versions }, navigator: { userAgent } }))
    Object.defineProperty(globalThis, name, { value, configurable: true });
  try {
    createClient();
  } catch (error) {
    return (error as Error).message;
  } finally {
    Object.defineProperties(globalThis, { process: real.process, navigator: real.navigator });
  }
}

const v8 = "14.6";

test("the check, `engines`, the README and the manual name the same versions", () => {
  const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");
  for (const [name, key] of [
    ["Node", "node"],
    ["Bun", "bun"],
    ["Deno", "deno"],
  ] as const) {
    const oldest = manifest.engines[key].replace(">=", "");
    assert.equal(
      refusal({ v8, node: "99.0.0", [key]: "1.0.0" }),
      `Proconsul needs ${name} ${oldest} or later, and this is ${name} 1.0.0. Upgrade ${name}.`,
    );
    assert.ok(read("README.md").includes(`${name} ${oldest}`));
    assert.ok(read("docs/install.md").includes(`| ${name} on Linux | ${oldest} or later | ${oldest} or later |`));
  }
});

test("versions are compared as numbers", () => {
  for (const versions of [{ node: "25.10.0" }, { node: "9.0.0" }, { bun: "1.4.10" }, { deno: "2.9.9" }])
    assert.match(`${refusal({ v8, ...versions })}`, /Upgrade/);
  for (const versions of [
    { node: "26.0.0" },
    { node: "100.0.0" },
    { bun: "1.10.0" },
    { deno: "2.9.10+1a2b" },
    { deno: "2.10.0" },
  ])
    assert.equal(refusal({ v8, ...versions }), undefined);
});

test("a version of Node that another runtime claims does not count", () => {
  const node = "22.19.0";
  for (const versions of [
    { v8, node, bun: "1.5.0" },
    { v8, node, deno: "2.9.10" },
    { v8: "", node },
    { node },
    {},
    undefined,
  ])
    assert.equal(refusal(versions), undefined);
  assert.equal(refusal({ v8, node }, "Cloudflare-Workers"), undefined);
});
