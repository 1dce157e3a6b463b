// Malformed writes forwarded by another agent must be refused. In the log, one would stop every server on every start.
import assert from "node:assert/strict";
import { test } from "node:test";
import { catalogDeregister, catalogRegister } from "../../src/endpoint/catalog.ts";
import type { CommandEndpoint } from "../../src/endpoint/endpoint.ts";
import { kvPut } from "../../src/endpoint/kv.ts";
import { txnApply, txnRead } from "../../src/endpoint/txn.ts";
import { askedBy, newRequest } from "../../src/rpc/request.ts";
import type { Server } from "../../src/server/server.ts";
import { bytes, node, op, register, service } from "../state/fixtures.ts";
import { Cluster } from "./cluster.ts";

interface Sender {
  readonly leader: Server;
  /** Forwards a write from a client agent, without validating it. */
  send(endpoint: CommandEndpoint<never, unknown>, args: unknown): Promise<unknown>;
  /** Does the same for a query. */
  ask(endpoint: typeof txnRead, args: unknown): Promise<unknown>;
}

/** Starts three servers. After `body`, all must be running and have the same state. */
async function withSender(seed: number, body: (sender: Sender) => Promise<void>): Promise<void> {
  const cluster = await Cluster.start(3, { seed });
  try {
    const leader = (await cluster.untilLeader()).server!;
    const client = await cluster.join("client");
    await cluster.advance(5000);
    const { route } = client.running!.agent;
    const options = { consistency: "default", index: 0, waitMs: 0 } as const;
    await body({
      leader,
      send: (endpoint, args) =>
        cluster.run(Promise.resolve(route.command(newRequest(endpoint, args as never, askedBy(""))))),
      ask: (endpoint, args) =>
        cluster.run(Promise.resolve(route.query(newRequest(endpoint, args as never, askedBy(""), options)))),
    });
    assert.equal((await cluster.run(client.fetch("PUT", "/v1/kv/after", "x"))).text, "true");
    await cluster.untilEqual();
    assert.ok(cluster.nodes.every(({ running }) => running !== null));
  } finally {
    await cluster.stop();
  }
}

test("a forwarded write cannot set leader-only fields, and a forwarded query cannot write", async () => {
  await withSender(42, async ({ send, ask }) => {
    await send(catalogRegister, { ...register("n1"), once: 7 });
    await send(catalogDeregister, { type: "server.restore", node: "n1", serviceId: "", checkId: "", once: 7 });
    await assert.rejects(ask(txnRead, [op.kv("set", "a"), { kind: "kv", verb: "set" }]), { code: "invalid-request" });
  });
});

test("a malformed forwarded write is refused with the field's name, and never reaches the log", async () => {
  await withSender(41, async ({ leader, send }) => {
    const logged = leader.raft.lastIndex;
    const refused = (field: string) => ({
      code: "invalid-request",
      message: new RegExp(`: field ${field} is missing`),
    });
    const { Node: _, ...nameless } = node("n1");
    const untagged = { ...service("web"), Tags: null };
    for (const [endpoint, args, field] of [
      [catalogRegister, register(nameless as never), "node.Node"],
      [catalogRegister, { ...register("n1"), service: untagged }, "service.Tags"],
      [catalogDeregister, { type: "server.restore", snapshot: bytes("x"), node: "n1" }, "serviceId"],
      [kvPut, { key: "a", flags: 0 }, "value"],
      [txnApply, [op.kv("set", "a"), { ...op.kv("set", "b"), value: "x" }], "operations.1.value"],
    ] as const)
      await assert.rejects(send(endpoint, args), refused(field));
    // Data replicated from another datacenter takes this path.
    const replicated = { type: "replicate", epoch: 0, commands: [{ type: "config.set", entry: {}, cas: null }] };
    await assert.rejects(leader.write(replicated as never), refused("commands.0.entry.Kind"));
    assert.equal(leader.raft.lastIndex, logged);
  });
});
