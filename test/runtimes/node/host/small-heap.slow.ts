// What Node reports about a small heap.
import assert from "node:assert/strict";
import { test } from "node:test";
import { root } from "../../../support/suites.ts";
import { succeed } from "../../../system/package/built-package.ts";

const PRINT_LIMIT = `import { heapUse } from "./runtimes/node/host/heap-watch.ts";
console.log(heapUse().limit / 2 ** 20);`;

test("the heap's limit is the one that was set", async () => {
  const words = ["env", "NODE_OPTIONS=--max-old-space-size=64", "node", "--input-type=module", "-e", PRINT_LIMIT];
  assert.equal((await succeed(words, root)).trim(), "64");
});
