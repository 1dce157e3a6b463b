// What the supported versions of Node report about a small heap.
import assert from "node:assert/strict";
import { test } from "node:test";
import { root } from "../../../support/suites.ts";
import { succeed } from "../../../system/package/built-package.ts";
import { oldRuntime } from "../../../system/package/old-runtime.ts";

const PRINT_LIMIT = `import { heapUse } from "./runtimes/node/host/heap-watch.ts";
console.log(heapUse().limit / 2 ** 20);`;

for (const version of ["22.18.0", "24.21.0", "26.15.1"])
  test(`on Node ${version}, the heap's limit is the one that was set`, async () => {
    const node = await oldRuntime("node", version);
    const words = ["env", "NODE_OPTIONS=--max-old-space-size=64", ...node, "--input-type=module", "-e", PRINT_LIMIT];
    assert.equal((await succeed(words, root)).trim(), "64");
  });
