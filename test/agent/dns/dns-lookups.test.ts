// DNS questions to an agent that cannot look up the answer.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, queryPacket } from "../../dns/ask.ts";
import { startTestAgent } from "../../support/agent.ts";

test("dns: if no server responds, the agent replies before the resolver times out", async () => {
  const client = await startTestAgent({ flags: ["-data-dir=/none"] });
  const answered = client.running.dns(queryPacket("A", "web.service.consul"), "udp", "10.0.0.9");
  let reply: Uint8Array | null = null;
  void Promise.resolve(answered).then((bytes) => (reply = bytes));
  await client.advance(4500);
  assert.equal(reply && decode(reply).rcode, "SERVFAIL");
  await client.stop();
});

test("dns: an agent returns all instances over TCP, and a limited number over UDP", async () => {
  const agent = await startTestAgent();
  for (let at = 0; at < 40; at += 1) {
    const instance = { Node: `n${at}`, Address: `10.0.0.${at}`, Service: { Service: "web" } };
    assert.equal((await agent.fetch("PUT", "/v1/catalog/register", instance)).status, 200);
  }
  for (const [transport, count] of [
    ["udp", 3],
    ["tcp", 40],
  ] as const) {
    const reply = await agent.running.dns(queryPacket("A", "web.service.consul"), transport, "10.0.0.9");
    assert.equal(reply && decode(reply).answers?.length, count, transport);
  }
  await agent.stop();
});
