// Tests the witness's host with valid and invalid calls (src/server/witness/witness.ts).
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeBatch, encodeBatch, encodeMessage } from "../../../src/codec/raft-message.ts";
import { decode, encode } from "../../../src/codec/value.ts";
import { MemoryBlobs, MemoryLogStore } from "../../../src/host/memory-store.ts";
import { Timers } from "../../../src/host/timers.ts";
import { encodeConfiguration } from "../../../src/raft/configuration.ts";
import { LEASE_SHARE } from "../../../src/raft/options.ts";
import type { AppendEntries, Entry, Message } from "../../../src/raft/types.ts";
import { MESSAGE_PATH } from "../../../src/rpc/wire/raft-message-sender.ts";
import { PeerClient } from "../../../src/rpc/wire/peer-calls.ts";
import { RequestIds } from "../../../src/rpc/forward/deduplicate-commands.ts";
import { WITNESS_PATH } from "../../../src/server/witness/witness-orders.ts";
import { decodeReply, encodeRequestHead } from "../../../src/rpc/wire/envelope.ts";
import { Witness } from "../../../src/server/witness/witness.ts";

interface Place {
  readonly witness: Witness;
  order(from: string, order: unknown): Promise<unknown>;
  /** The cluster that calls name. */
  names: string;
  /** Sends messages as a server, and returns the replies. */
  say(from: string, ...messages: Message[]): Promise<readonly Message[]>;
}

async function makePlace(log: MemoryLogStore, blobs: MemoryBlobs, now: () => number = () => 0): Promise<Place> {
  const witness = await Witness.start({
    platform: { now, log, blobs, random: (length) => new Uint8Array(length).fill(7) },
    timers: new Timers({ now, wakeAt: () => {} }),
    datacenter: "dc1",
    trailingEntries: 0,
    forget: () => Promise.resolve(),
    log: () => {},
    failed: (error) => assert.fail(String(error)),
  });
  const call = (from: string, path: string, body: Uint8Array): Promise<Uint8Array> => {
    const peers = { call: (_at: string, at: string, bytes: Uint8Array) => witness.handle(at, bytes, "10.0.0.1") };
    const identity = { id: from, datacenter: "dc1", address: `${from}:8300` };
    const client = new PeerClient(
      identity,
      peers,
      new RequestIds((length) => new Uint8Array(length)),
      new Timers({ now: () => 0, wakeAt: () => {} }),
    );
    client.raftCluster = () => place.names;
    return client.call({ id: "", address: "" }, path, body, 0);
  };
  const place: Place = {
    witness,
    names: "one",
    order: async (from, order) => ({ ...(decode(await call(from, WITNESS_PATH, encode(order))) as object) }),
    say: async (from, ...messages) =>
      decodeBatch(await call(from, MESSAGE_PATH, encodeBatch(messages.map(encodeMessage)))) ?? [],
  };
  return place;
}

/** Makes the witness with this ID the third voter beside "a" and "b". */
function firstEntries(id: string, cluster?: string): AppendEntries {
  const servers = ["a", "b", id].map((each) => ({ id: each, address: each, voter: true }));
  const configuration = {
    cluster,
    servers: servers.map((each) => (each.id === id ? { ...each, witness: true as const } : each)),
  };
  const entries: Entry[] = [
    { index: 1, term: 1, kind: "config", data: encodeConfiguration(configuration) },
    { index: 2, term: 2, kind: "command", data: new Uint8Array(3) },
  ];
  return {
    type: "append-entries",
    term: 2,
    prevIndex: 0,
    prevTerm: 0,
    commit: 2,
    round: 1,
    leaseMs: 0,
    entries,
  };
}

test("a witness serves only the first cluster that enlists it, and persists its ID and log", async () => {
  const log = new MemoryLogStore();
  const blobs = new MemoryBlobs();
  const first = await makePlace(log, blobs);
  await assert.rejects(first.say("a"), /not enlisted yet/);
  const { id } = (await first.order("a", { type: "enlist", cluster: "one" })) as { id: string };
  await assert.rejects(first.order("x", { type: "enlist", cluster: "two" }), /belongs to another cluster \(one\)/);

  const [answer] = await first.say("a", firstEntries(id));
  assert.equal(answer?.type === "append-response" && answer.success && answer.index, 2);

  // Restart it much later. Its messages for a server are queued until that server calls.
  const next = await makePlace(log, blobs, () => 10_000);
  assert.equal(next.witness.id, id);
  assert.equal(next.witness.raft.lastIndex, 2);
  const asked = { type: "request-vote", term: 3, preVote: true, transfer: false, lastIndex: 1, lastTerm: 1 } as const;
  assert.deepEqual(
    (await next.say("b", asked)).map(({ type }) => type),
    ["vote-response", "request-vote"],
  );
  assert.deepEqual(
    (await next.say("a")).map(({ type }) => type),
    ["request-vote"],
  );
  assert.deepEqual(await next.say("a"), []);
  await assert.rejects(next.order("a", { type: "enlist", cluster: "two" }), /belongs to another cluster \(one\)/);
  assert.deepEqual(await next.order("a", { type: "enlist", cluster: "one" }), { id, level: 6 });
});

test("a witness refuses the calls of another cluster with the same node IDs, and unnamed ones from format 6", async () => {
  const place = await makePlace(new MemoryLogStore(), new MemoryBlobs());
  await place.order("a", { type: "enlist", cluster: "one" });
  const entries = firstEntries(place.witness.id, "one");
  place.names = "two";
  await assert.rejects(place.say("a", entries), /reset it first/);
  assert.equal(place.witness.raft.lastIndex, 0);
  place.names = "one";
  await place.say("a", entries);
  assert.equal(place.witness.raft.lastIndex, 2);
  const head = encodeRequestHead({ datacenter: "dc1", from: "a", address: "", to: "", path: MESSAGE_PATH });
  const reply = await place.witness.handle(MESSAGE_PATH, head, "10.0.0.1");
  assert.throws(() => decodeReply(reply), /names no cluster/);
});

test("a repeated answer to a pre-vote does not make a far server seem near", async () => {
  let nowMs = 0;
  const { witness, order, say } = await makePlace(new MemoryLogStore(), new MemoryBlobs(), () => nowMs);
  await order("a", { type: "enlist", cluster: "one" });
  await say("a", firstEntries(witness.id));
  const sayAt = (atMs: number, message: Message): Promise<readonly Message[]> => {
    nowMs = atMs;
    return say("b", message);
  };
  const asked = { type: "request-vote", term: 3, preVote: true, transfer: false, lastIndex: 1, lastTerm: 1 } as const;
  const granted = { type: "vote-response", term: 3, preVote: true, granted: true } as const;
  // The server calls twice within its round trip of 400 ms, so it is asked twice.
  await sayAt(10_000, asked);
  await sayAt(10_050, asked);
  await sayAt(10_400, granted);
  await sayAt(10_450, granted);
  const [first] = await sayAt(10_800, { ...granted, preVote: false });
  // The lease that it announces covers two calls of three round trips each.
  assert.equal(first?.type === "append-entries" && first.leaseMs, 2 * 3 * 400 * LEASE_SHARE);
});

test("a witness refuses an invalid request, and keeps working", async () => {
  const { order } = await makePlace(new MemoryLogStore(), new MemoryBlobs());
  for (const wrong of [null, 7, {}, { type: "lead" }])
    await assert.rejects(order("a", wrong), /does not support this request/);
  await assert.rejects(order("a", { type: "enlist" }), /requires a cluster id/);
  await assert.rejects(order("a", { type: "read" }), /not the name of a snapshot/);
  const name = "snapshots/0000000000000009-2.snap";
  await assert.rejects(order("a", { type: "read", name, offset: -1 }), /no such part/);
  await assert.rejects(order("a", { type: "read", name, offset: 0 }), /is gone/);
  assert.deepEqual(await order("a", { type: "wanted" }), { snapshot: null });
});
