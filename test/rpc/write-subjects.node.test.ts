// A forwarded write tells the transport what it is about, so that it overtakes no earlier write of its key.
import assert from "node:assert/strict";
import { test } from "node:test";
import { FORWARD_PATH } from "../../src/rpc/forward/forward-request.ts";
import { Cluster } from "../server/cluster.ts";

test("a forwarded write names its key, a transaction names all, and a renewal or a read names none", async (t) => {
  const cluster = await Cluster.start(1);
  t.after(() => cluster.stop());
  await cluster.untilLeader();
  const client = await cluster.join("client");
  await cluster.advance(5000);
  const { ID } = (await cluster.run(client.fetch("PUT", "/v1/session/create", { TTL: "10s" }))).json();
  const calls = t.mock.method(client.running!.agent.network.client, "call");
  for (const [method, target, body, subject] of [
    ["PUT", "kv/a/b", "x", "kv a/b"],
    ["DELETE", "kv/a/b", undefined, "kv a/b"],
    ["DELETE", "kv/a/?recurse", undefined, "kv a/"],
    ["PUT", "txn", JSON.stringify([{ KV: { Verb: "delete", Key: "a" } }]), ""],
    ["PUT", `session/renew/${ID}`, undefined, undefined],
    ["GET", "kv/a", undefined, undefined],
  ] as const) {
    calls.mock.resetCalls();
    await cluster.run(client.fetch(method, `/v1/${target}`, body));
    const [, , , terms] = calls.mock.calls.find((call) => call.arguments[1] === FORWARD_PATH)!.arguments;
    assert.equal((terms as { subject?: string }).subject, subject, target);
  }
});
