// Which Raft messages to a server must wait for earlier ones, and which losses make the leader start over.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { decodeBatch, encodeBatch } from "../../../src/codec/raft-message.ts";
import type { AppendEntries } from "../../../src/raft/types.ts";
import type { CallTerms } from "../../../src/rpc/link/liveness.ts";
import { MessageSender } from "../../../src/rpc/wire/raft-message-sender.ts";
import { join, listOf } from "../../../src/util/pieces.ts";

/** A leader's message with one entry after `prevIndex`, or a heartbeat. */
function append(prevIndex: number, bytes: number | null): AppendEntries {
  const entry = { index: prevIndex + 1, term: 1, kind: "command", data: new Uint8Array(bytes ?? 0) } as const;
  const entries = bytes === null ? [] : [entry];
  return { type: "append-entries", term: 1, prevIndex, prevTerm: 1, commit: 0, round: 1, leaseMs: 0, entries };
}

/** A sender whose calls the test ends. `said` has the kind of each, and the `prevIndex` of its messages. */
function start() {
  const calls: { said: string; workMs: number; leave(): void; answer(): void; fail(): void }[] = [];
  const lost = { count: 0 };
  const clock = { ms: 0 };
  const sender = new MessageSender({
    client: {
      call: (_peer, _path, batch, terms) =>
        new Promise((resolve, reject) => {
          const { kind, workMs, sent } = terms as CallTerms;
          const indexes = (decodeBatch(join(listOf(batch))) as AppendEntries[]).map(({ prevIndex }) => prevIndex);
          calls.push({
            said: `${kind} ${indexes}`,
            workMs,
            leave: sent!,
            answer: () => resolve(encodeBatch([])),
            fail: reject,
          });
        }),
    },
    address: () => "s2:8300",
    unreachable: () => (lost.count += 1),
    received: () => {},
    now: () => clock.ms,
    pace: () => ({ controlMs: 1000, entriesMs: 2000, hangsMs: 100, entriesHangMs: 500 }),
  });
  const send = (prevIndex: number, bytes: number | null, isInOrder = bytes !== null) => {
    sender.send("s2", append(prevIndex, bytes), isInOrder);
    return turn();
  };
  return { sender, calls, clock, lost, send, said: () => turn().then(() => calls.map(({ said }) => said)) };
}

test("Raft heartbeats are not delayed by a large entry that directly follows another entry", async () => {
  const { calls, send, said } = start();
  await send(5, 10);
  await send(6, 5 * 1024 * 1024);
  calls[0]!.answer();
  assert.deepEqual(await said(), ["bulk 5", "bulk 6"]);
  await send(6, null);
  assert.deepEqual(await said(), ["bulk 5", "bulk 6", "control 6"]);
});

test("entries follow as soon as the previous call has left, and otherwise wait for its reply", async () => {
  const { calls, send, said } = start();
  for (const index of [5, 6, 7]) await send(index, 10);
  assert.deepEqual(await said(), ["bulk 5"]);
  calls[0]!.leave();
  assert.deepEqual(await said(), ["bulk 5", "bulk 6,7"]);
});

test("a small call with entries that hangs lets the next one pass, and its late failure changes nothing", async () => {
  const { calls, clock, lost, send, said } = start();
  await send(5, 10);
  clock.ms = 499;
  await send(6, 10);
  assert.deepEqual(await said(), ["bulk 5"]);
  clock.ms = 500;
  await send(7, null, true);
  assert.deepEqual(await said(), ["bulk 5", "bulk 6,7"]);

  // The peer refuses those, so the leader starts over.
  calls[1]!.answer();
  await turn();
  await send(5, 10);
  calls[0]!.fail();
  assert.deepEqual(await said(), ["bulk 5", "bulk 6,7", "bulk 5"]);
  assert.equal(lost.count, 0);
});

test("one call with entries is passed at a time, and later calls get the time for both until it ends", async () => {
  const { calls, clock, send, said } = start();
  await send(5, 10);
  clock.ms = 500;
  await send(6, null, true);
  calls[1]!.answer();
  await send(5, 10);
  clock.ms = 1900;
  await send(6, 10);
  assert.deepEqual(await said(), ["bulk 5", "bulk 6", "bulk 5"]);
  calls[2]!.fail();
  calls[0]!.fail();
  await turn();
  await send(5, 10);
  assert.deepEqual(
    calls.map(({ workMs }) => workMs),
    [2000, 4000, 4000, 2000],
  );
});

test("once later entries are answered, a lost call no longer keeps the next lost one from being passed", async () => {
  const { calls, clock, send, said } = start();
  await send(5, 10);
  clock.ms = 500;
  await send(6, 10);
  calls[1]!.answer();
  await turn();
  await send(5, 10);
  clock.ms = 1000;
  await send(6, 10);
  assert.deepEqual(await said(), ["bulk 5", "bulk 6", "bulk 5", "bulk 6"]);
  assert.equal(calls[2]!.workMs, 2000);
});

test("a quick reply to a probe does not make a slow peer seem fast", async () => {
  const { calls, clock, send, said } = start();
  await send(5, 10);
  clock.ms = 1500;
  calls[0]!.answer();
  await send(6, null, true);
  calls[1]!.answer();
  await send(6, 10);
  clock.ms = 3000;
  await send(7, 10);
  assert.deepEqual(await said(), ["bulk 5", "bulk 6", "bulk 6"]);
});

test("a peer that answers slowly gets one call with entries at a time, until it is fast again", async () => {
  const { calls, clock, send, said } = start();
  await send(5, 10);
  clock.ms = 1500;
  calls[0]!.answer();
  await turn();
  await send(6, 10);
  clock.ms = 4499;
  await send(7, 10);
  assert.deepEqual(await said(), ["bulk 5", "bulk 6"]);

  calls[1]!.answer();
  await turn();
  calls[2]!.answer();
  await turn();
  await send(8, 10);
  clock.ms += 500;
  await send(9, 10);
  assert.deepEqual(await said(), ["bulk 5", "bulk 6", "bulk 7", "bulk 8", "bulk 9"]);
});

test("a large call with entries is not overtaken, however long it takes", async () => {
  const { clock, send, said } = start();
  await send(5, 100_000);
  clock.ms = 60_000;
  await send(6, 10);
  assert.deepEqual(await said(), ["bulk 5"]);
});

test("a lost heartbeat does not make the leader send entries again, and lost entries do so once", async () => {
  const { calls, lost, send, said } = start();
  await send(5, 10);
  calls[0]!.leave();
  await send(6, 10);
  await send(7, 10);
  await send(5, null);
  calls[2]!.fail();
  await turn();
  assert.equal(lost.count, 0);
  calls[0]!.fail();
  calls[1]!.fail();
  assert.deepEqual([await said(), lost.count], [["bulk 5", "bulk 6", "control 5"], 1]);
});

test("queued entries are dropped when the leader starts over, and probes for their loss do not pile up", async () => {
  const { calls, send, said } = start();
  for (const index of [5, 6, 7, 5, 6]) await send(index, 10);
  for (let i = 0; i < 100; i++) await send(7, null, true);
  calls[0]!.leave();
  assert.deepEqual(await said(), ["bulk 5", "bulk 5,6,7"]);
});

test("a server that is removed and added again while it catches up does not get the entries twice", async () => {
  const { sender, calls, send, said } = start();
  for (const index of [5, 6, 7]) await send(index, 10);
  sender.keep([]);
  for (const index of [6, 7]) await send(index, 10);
  for (const { leave } of calls.slice()) leave();
  assert.deepEqual(await said(), ["bulk 5", "bulk 6,7"]);
});

test("the queue of Raft messages for an unresponsive server has a byte limit", async () => {
  const { lost, send } = start();
  for (let i = 0; i < 200; i++) await send(i, 1024 * 1024);
  assert.ok(lost.count > 100, `${lost.count}`);
});
