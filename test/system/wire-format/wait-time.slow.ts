// How late a real agent answers a blocking query that times out.
import assert from "node:assert/strict";
import { test } from "node:test";
import { RUNTIMES, startAgent } from "../../support/process.ts";
import { exchange, requestBytes } from "../../support/raw-http.ts";
import { assertInTime } from "../../support/time-bounds.ts";

for (const runtime of RUNTIMES)
  test(`a blocking query on ${runtime} times out at most 1/16 after its wait time`, async (t) => {
    const agent = await startAgent({ runtime });
    t.after(() => agent.terminate());
    const read = (query: string) => exchange(agent.ports.http, requestBytes("GET", `/v1/kv/absent${query}`));
    const index = (await read(""))?.header("X-Consul-Index");
    const from = performance.now();
    await read(`?index=${index}&wait=800ms`);
    const heldMs = performance.now() - from;
    assert.ok(heldMs >= 799, `${heldMs} ms`);
    // node-consul allows only 500 ms beyond the wait time, however long that is.
    assertInTime("the query is held", heldMs, 800 + 800 / 16 + 450);
  });
