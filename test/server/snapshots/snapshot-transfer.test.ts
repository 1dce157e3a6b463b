import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { encode } from "../../../src/codec/value.ts";
import { MemoryBlobs } from "../../../src/host/memory-store.ts";
import { Timers } from "../../../src/host/timers.ts";
import type { CallTerms } from "../../../src/rpc/link/liveness.ts";
import { PeerClient, PeerDispatcher } from "../../../src/rpc/wire/peer-calls.ts";
import { RequestIds } from "../../../src/rpc/forward/deduplicate-commands.ts";
import type { Consensus } from "../../../src/server/consensus/consensus.ts";
import { RaftTransport } from "../../../src/server/consensus/raft-transport.ts";
import { SNAPSHOT_PATH, SnapshotReceiver, SnapshotSender } from "../../../src/server/snapshots/snapshot-transfer.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { crc32c } from "../../../src/util/crc32c.ts";
import { VirtualClock } from "../../host/virtual-clock.ts";

const NAME = "snapshots/0000000000000005-1.snap";
const POINT = { index: 5, term: 1, configuration: { servers: [] }, configurationIndex: 1 };

const identityOf = (id: string) => ({ id, datacenter: "dc1", address: `${id}:8300` });
const dispatcher = new PeerDispatcher(identityOf("b"), (error) => assert.ifError(error));
const client = new PeerClient(
  identityOf("a"),
  { call: (_address, path, bytes) => dispatcher.handle(path, bytes, "10.0.0.1") },
  new RequestIds((length) => new Uint8Array(length)),
  new Timers(new VirtualClock()),
);

test("a multi-part snapshot can be received a second time", async () => {
  const here = new MemoryBlobs();
  const there = new MemoryBlobs();
  await here.write(NAME, new Uint8Array(5 * 1024 * 1024).fill(7));
  const ended: string[] = [];
  const receiver = new SnapshotReceiver({
    blobs: there,
    isEmpty: () => true,
    decoder: () => ({ push: () => {}, finish: () => ({ point: POINT, store: null }) }),
    received: (from, term, { index }) => ended.push(`received ${index} from ${from} in ${term}`),
  });
  dispatcher.serve(SNAPSHOT_PATH, (from, body) => receiver.handle(from.id, body));
  for (let round = 0; round < 2; round++) {
    await new Promise<void>((resolve) => {
      const sender = new SnapshotSender({
        client,
        blobs: here,
        timers: new Timers(new VirtualClock()),
        address: () => "b:8300",
        isVoter: () => false,
        sent: (to, index, ok) => {
          ended.push(`sent ${index} to ${to}: ${ok}`);
          resolve();
        },
        log: () => {},
      });
      sender.send("b", 3);
    });
    await there.delete(NAME);
  }
  const once = ["received 5 from a in 3", "sent 5 to b: true"];
  assert.deepEqual(ended, [...once, ...once]);
});

test("the leader does not send a newer snapshot while an earlier snapshot is in transit", async () => {
  const here = new MemoryBlobs();
  const there = new MemoryBlobs();
  await here.write(NAME, new Uint8Array(5 * 1024 * 1024).fill(7));
  const received: number[] = [];
  const receiver = new SnapshotReceiver({
    blobs: there,
    isEmpty: () => true,
    decoder: () => ({ push: () => {}, finish: () => ({ point: POINT, store: null }) }),
    received: (_from, _term, { index }) => received.push(index),
  });
  let parts = 0;
  await new Promise<void>((resolve, reject) => {
    const sender = new SnapshotSender({
      client,
      blobs: here,
      timers: new Timers(new VirtualClock()),
      address: () => "b:8300",
      isVoter: () => false,
      sent: () => resolve(),
      log: () => {},
    });
    dispatcher.serve(SNAPSHOT_PATH, async (from, body) => {
      parts += 1;
      if (parts === 2) {
        await here.write("snapshots/0000000000000009-1.snap", new Uint8Array(5 * 1024 * 1024).fill(9));
        sender.send("b", 3);
      }
      if (parts === 100) {
        sender.stop();
        reject(new Error("none of them arrives"));
      }
      return receiver.handle(from.id, body);
    });
    sender.send("b", 3);
  });
  assert.deepEqual(received, [5]);
});

test("a snapshot part that is lost in a partition is resent soon", async () => {
  const blobs = new MemoryBlobs();
  await blobs.write(NAME, new Uint8Array(8));
  const clock = new VirtualClock();
  const timers = new Timers(clock);
  clock.wake = () => timers.wake();
  const timeouts: number[] = [];
  const swallowing = new PeerClient(
    identityOf("a"),
    {
      call: (_address, _path, _bytes, timeoutMs) => {
        timeouts.push(timeoutMs);
        return Promise.reject(new OperationalError(timeouts.length === 1 ? "unreachable" : "timeout", "no answer"));
      },
    },
    new RequestIds((length) => new Uint8Array(length)),
    timers,
  );
  const sent: boolean[] = [];
  const sender = new SnapshotSender({
    client: swallowing,
    blobs,
    timers,
    address: () => "b:8300",
    isVoter: () => false,
    sent: (_to, _index, ok) => sent.push(ok),
    log: () => {},
  });
  sender.send("b", 3);
  while (sent.length === 0) {
    await setImmediate();
    clock.advance(200);
  }
  assert.deepEqual(sent, [false]);
  assert.deepEqual(timeouts, Array(10).fill(2000));
});

test("an empty non-voter accepts a snapshot, but a voter that lost its disk refuses it", async () => {
  const blobs = new MemoryBlobs();
  const received: number[] = [];
  const receiver = new SnapshotReceiver({
    blobs,
    isEmpty: () => true,
    decoder: () => ({ push: () => {}, finish: () => ({ point: POINT, store: null }) }),
    received: (_from, _term, { index }) => received.push(index),
  });
  const data = new Uint8Array(8);
  const part = { name: NAME, term: 1, offset: 0, isLast: true, checksum: crc32c(data), data };
  await assert.rejects(receiver.handle("b", encode({ ...part, toVoter: true })), /has lost its data/);
  assert.deepEqual([received, await blobs.list("")], [[], []]);
  await receiver.handle("b", encode({ ...part, toVoter: false }));
  assert.deepEqual(received, [5]);
});

test("a partial snapshot from a lost sender is deleted when another sender's snapshot arrives", async () => {
  const blobs = new MemoryBlobs();
  const create = blobs.create.bind(blobs);
  const aborted: string[] = [];
  blobs.create = async (name) => {
    const writer = await create(name);
    const abort = writer.abort.bind(writer);
    writer.abort = async () => {
      aborted.push(name);
      await abort();
    };
    return writer;
  };
  const receiver = new SnapshotReceiver({
    blobs,
    isEmpty: () => true,
    decoder: () => ({ push: () => {}, finish: () => ({ point: POINT, store: null }) }),
    received: () => {},
  });
  const data = new Uint8Array(8);
  const part = { name: NAME, term: 1, offset: 0, toVoter: false, isLast: false, checksum: crc32c(data), data };
  const older = "snapshots/0000000000000004-1.snap";
  await receiver.handle("lost", encode({ ...part, name: older }));
  await receiver.handle("b", encode({ ...part, isLast: true }));
  assert.deepEqual(aborted, [older]);
});

test("a server that refuses a redundant snapshot keeps its own snapshot of the same index", async () => {
  const blobs = new MemoryBlobs();
  const replication = new RaftTransport({
    platform: { blobs, now: () => 0 },
    timers: new Timers(new VirtualClock()),
    client,
    electionTimeoutMs: 500,
    // The server has written its own snapshot, and is about to compact the log.
    consensus: () => ({ raft: { snapshotIndex: 0, commitIndex: 5 } }) as Consensus,
    address: () => null,
    guard: () => {},
    log: () => {},
  });
  await blobs.write(NAME, new Uint8Array(1));
  replication.refused(5);
  await setImmediate();
  assert.deepEqual(await blobs.list(""), [NAME]);
  // A snapshot that was refused because the disk is full is deleted immediately.
  await blobs.write("snapshots/0000000000000009-1.snap", new Uint8Array(1));
  replication.refused(9);
  await setImmediate();
  assert.deepEqual(await blobs.list(""), [NAME]);
});

for (const [what, loses] of [
  ["nothing is lost", null],
  ["a part is lost", "call"],
  ["a reply is lost", "reply"],
] as const)
  test(`a snapshot's parts do not wait for replies, and it arrives whole if ${what}`, async () => {
    const here = new MemoryBlobs();
    const there = new MemoryBlobs();
    const bytes = Uint8Array.from({ length: 7 * 1024 * 1024 }, (_, at) => at >> 12);
    await here.write(NAME, bytes);
    const receiver = new SnapshotReceiver({
      blobs: there,
      isEmpty: () => true,
      decoder: () => ({ push: () => {}, finish: () => ({ point: POINT, store: null }) }),
      received: () => {},
    });
    const clock = new VirtualClock();
    const timers = new Timers(clock);
    clock.wake = () => timers.wake();
    let calls = 0;
    let inFlight = 0;
    let most = 0;
    const call: PeerClient["call"] = async (_peer, _path, body, terms) => {
      const lost = ++calls === 2 ? loses : null;
      most = Math.max(most, ++inFlight);
      (terms as CallTerms).sent?.();
      const reply = lost === "call" ? null : receiver.handle("a", body as Uint8Array);
      await timers.sleep(300);
      inFlight -= 1;
      if (reply === null || lost !== null) throw new OperationalError("timeout", "no answer");
      return reply;
    };
    const sent: boolean[] = [];
    new SnapshotSender({
      client: { call } as PeerClient,
      blobs: here,
      timers,
      address: () => "b:8300",
      isVoter: () => false,
      sent: (_to, _index, ok) => sent.push(ok),
      log: () => {},
    }).send("b", 3);
    while (sent.length === 0) {
      await setImmediate();
      clock.advance(10);
    }
    assert.deepEqual([sent, calls], [[true], loses === null ? 7 : 11]);
    assert.ok(most >= 4, `${most}`);
    assert.equal(Buffer.compare((await there.read(NAME))!, bytes), 0);
  });
