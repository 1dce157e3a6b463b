// What a server does before it answers a read.
import assert from "node:assert/strict";
import { test } from "node:test";
import { encode } from "../../../src/codec/value.ts";
import { encodeRequestHead } from "../../../src/rpc/wire/envelope.ts";
import { concat } from "../../../src/util/bytes.ts";
import { startTestAgent } from "../../support/agent.ts";

test("every consistent read, local or forwarded, waits for the platform's read barrier", async () => {
  let barriers = 0;
  const { fetch, running, stop } = await startTestAgent({ platform: { barrier: () => void (barriers += 1) } });
  const forwarded = (consistency: string): Promise<Uint8Array> => {
    const path = "/rpc/1/forward";
    const head = encodeRequestHead({ datacenter: "dc1", from: "another", address: "", to: "", path });
    const call = { name: "kv.get", args: "a", options: { consistency, index: 0, waitMs: 0 } };
    return running.peer(path, concat([head, encode(call)]), "10.0.0.1");
  };
  await fetch("PUT", "/v1/kv/a", "1");
  const seen: [string, number][] = [];
  for (const [what, ask] of [
    ["default", () => fetch("GET", "/v1/kv/a")],
    ["stale", () => fetch("GET", "/v1/kv/a?stale")],
    ["consistent", () => fetch("GET", "/v1/kv/a?consistent")],
    // This one is answered from the cache.
    ["again", () => fetch("GET", "/v1/kv/a?consistent")],
    ["forwarded", () => forwarded("default")],
    ["forwarded, consistent", () => forwarded("consistent")],
  ] as const) {
    barriers = 0;
    await ask();
    seen.push([what, barriers]);
  }
  assert.deepEqual(seen, [
    ["default", 0],
    ["stale", 0],
    ["consistent", 1],
    ["again", 1],
    ["forwarded", 0],
    ["forwarded, consistent", 1],
  ]);
  await stop();
});
