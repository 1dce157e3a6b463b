import assert from "node:assert/strict";
import { test } from "node:test";
import { FORWARD_PATH } from "../../src/rpc/forward/forward-request.ts";
import { Cluster, type Node } from "./cluster.ts";

test("a duplicated forwarded write is applied once, and does not undo a later write", async () => {
  const cluster = await Cluster.start(3, { seed: 31 });
  try {
    const leader = await cluster.untilLeader();
    const follower = cluster.nodes.find((node) => node !== leader) as Node;
    cluster.doubling = 1;
    const put = async (node: Node, value: string): Promise<void> => {
      const reply = await cluster.run(node.fetch("PUT", "/v1/kv/a", value));
      assert.equal(`${reply.status} ${reply.text}`, "200 true");
    };
    for (let i = 0; i < 20; i += 1) {
      await put(follower, `forwarded ${i}`);
      // This write lands before the duplicate of the first one arrives.
      await put(leader, `own ${i}`);
      await cluster.advance(100);
      const reply = await cluster.run(leader.fetch("GET", "/v1/kv/a?raw"));
      assert.equal(reply.text, `own ${i}`);
    }
    const sessions = await cluster.run(
      follower.fetch("PUT", "/v1/session/create", JSON.stringify({ Node: leader.name, NodeChecks: [] })),
    );
    await cluster.advance(100);
    const list = await cluster.run(leader.fetch("GET", "/v1/session/list"));
    assert.deepEqual(
      list.json().map(({ ID }: { ID: string }) => ID),
      [sessions.json().ID],
    );
    await cluster.untilEqual();
  } finally {
    await cluster.stop();
  }
});

test("a call retried after a restart and a leader change returns its original result", async () => {
  const cluster = await Cluster.start(3, { seed: 32 });
  try {
    await cluster.untilLeader();
    const client = await cluster.join("client");
    await cluster.advance(2000);
    // Acts as a proxy between the client agent and its server, and waits for the replies that it relays.
    const sent: { to: Node; bytes: Uint8Array; answer: Promise<Uint8Array> }[] = [];
    const carry = cluster.carry.bind(cluster);
    cluster.carry = (sender, address, path, bytes, timeoutMs) => {
      const answer = carry(sender, address, path, bytes, timeoutMs);
      if (path !== FORWARD_PATH || sender !== client) return answer;
      sent.push({ to: cluster.nodes.find((node) => node.address === address)!, bytes: bytes.slice(), answer });
      return new Promise(() => {});
    };
    const WRITES = [
      ["/v1/kv/a", "first"],
      ["/v1/kv/b?cas=7", "refused"],
      ["/v1/session/create", JSON.stringify({ Node: "s1", NodeChecks: [] })],
      ["/v1/txn", JSON.stringify([{ KV: { Verb: "set", Key: "t", Value: "MQ==" } }])],
    ] as const;
    for (const [at, [target, body]] of WRITES.entries()) {
      void client.fetch("PUT", target, body).catch(() => {});
      await cluster.until(() => sent.length > at, "it is sent in a call of its own");
    }
    const answers = await cluster.run(Promise.all(sent.map(({ answer }) => answer)));
    const { to } = sent[0]!;
    const ask = async (method: string, target: string, body?: string): Promise<string> => {
      const reply = await cluster.run(to.fetch(method, target, body));
      assert.equal(reply.status, 200, reply.text);
      return reply.text;
    };
    await ask("PUT", "/v1/kv/a", "second");
    await ask("PUT", "/v1/kv/t", "2");
    for (const node of new Set([to, await cluster.untilLeader()])) {
      await node.crash();
      await cluster.untilLeader(cluster.nodes.filter((other) => other !== node));
      await node.restart();
      await cluster.untilLeader();
    }
    const again = await cluster.run(
      Promise.all(sent.map(({ bytes }) => to.running!.peer(FORWARD_PATH, bytes, client.host))),
    );
    assert.deepEqual(again.slice(0, -1), answers.slice(0, -1));
    assert.match(new TextDecoder().decode(again.at(-1)), /outcome-unknown.*came before and was not done again/);
    assert.equal(await ask("GET", "/v1/kv/a?raw"), "second");
    assert.equal(await ask("GET", "/v1/kv/t?raw"), "2");
    assert.equal((JSON.parse(await ask("GET", "/v1/session/list")) as unknown[]).length, 1);
    await cluster.untilEqual();
  } finally {
    await cluster.stop();
  }
});
