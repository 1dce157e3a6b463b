// A client that gives up a large write and writes again finds its newer value stored.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Cluster } from "../server/cluster.ts";
import { readReply, TestRequest } from "../support/agent.ts";

const LARGE = "old".repeat(30_000);

/** A client agent, whose link takes nine seconds for the large value, and lets small calls past it. */
async function start(t: TestContext) {
  const cluster = await Cluster.start(1);
  t.after(() => cluster.stop());
  const server = await cluster.untilLeader();
  const client = await cluster.join("client");
  await cluster.run(client.fetch("PUT", "/v1/kv/ready", "x"));
  cluster.bytesPerMs = 10;
  const giveUp = async (key: string, value: string): Promise<void> => {
    const request = new TestRequest("PUT", `/v1/kv/${key}`, value, {});
    void readReply(client.running!, request);
    await cluster.advance(1000);
    request.leave();
    await cluster.advance(1);
  };
  /** Returns how many seconds the write has taken. */
  const put = async (key: string): Promise<number> => {
    const startedMs = cluster.nowMs;
    assert.equal((await cluster.run(client.fetch("PUT", `/v1/kv/${key}`, "new"))).text, "true");
    return Math.round((cluster.nowMs - startedMs) / 1000);
  };
  const inTheEnd = async (key: string) => {
    await cluster.advance(30_000);
    return (await cluster.run(server.fetch("GET", `/v1/kv/${key}?raw`))).text;
  };
  return { giveUp, put, inTheEnd };
}

test("a write waits for an abandoned large write of its key, and not for one of another key", async (t) => {
  const { giveUp, put, inTheEnd } = await start(t);
  await giveUp("a", LARGE);
  assert.deepEqual([await put("b"), await put("a")], [0, 8]);
  assert.equal(await inTheEnd("a"), "new");
});

test("a write that is given up while it waits is never sent", async (t) => {
  const { giveUp, put, inTheEnd } = await start(t);
  for (let tries = 0; tries < 3; tries++) await giveUp("a", LARGE);
  assert.equal(await put("a"), 6);
  assert.equal(await inTheEnd("a"), "new");
});
