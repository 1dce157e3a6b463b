// Runner: own process
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../src/client/index.ts";

test("the client works where process has no versions, as in the edge runtime of Next.js", async (t) => {
  t.mock.method(globalThis, "fetch", async () => Response.json("10.0.0.1:8300"));
  const real = globalThis.process;
  Object.assign(globalThis, { process: { env: {} }, EdgeRuntime: "edge-runtime" });
  try {
    assert.equal(await createClient({ address: "http://127.0.0.1:1" }).status.leader(), "10.0.0.1:8300");
  } finally {
    globalThis.process = real;
    Reflect.deleteProperty(globalThis, "EdgeRuntime");
  }
});
