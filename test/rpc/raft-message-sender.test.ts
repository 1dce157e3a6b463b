// Which Raft messages to a server must wait for earlier ones.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeBatch, encodeBatch } from "../../src/codec/raft-message.ts";
import type { AppendEntries } from "../../src/raft/types.ts";
import { MessageSender } from "../../src/rpc/raft-message-sender.ts";
import { join, listOf } from "../../src/util/pieces.ts";

/** A leader's message with one entry after `prevIndex`, or a heartbeat. */
function append(prevIndex: number, bytes: number | null): AppendEntries {
  const entry = { index: prevIndex + 1, term: 1, kind: "command", data: new Uint8Array(bytes ?? 0) } as const;
  const entries = bytes === null ? [] : [entry];
  return { type: "append-entries", term: 1, prevIndex, prevTerm: 1, commit: 0, round: 1, leaseMs: 0, entries };
}

test("Raft heartbeats are not delayed by a large entry that directly follows another entry", async () => {
  const calls: { first: number; answer: () => void }[] = [];
  const limits = { timeoutMs: 1000, hangsMs: 100 };
  const sender = new MessageSender({
    client: {
      call: (_peer, _path, batch) =>
        new Promise((resolve) => {
          const [first] = decodeBatch(join(listOf(batch))) as AppendEntries[];
          calls.push({ first: first!.prevIndex, answer: () => resolve(encodeBatch([])) });
        }),
    },
    address: () => "s2:8300",
    unreachable: () => assert.fail("nothing got lost"),
    received: () => {},
    now: () => 0,
    limits: () => ({ small: limits, entries: limits }),
  });
  const turn = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve));

  sender.send("s2", append(5, 10));
  await turn();
  sender.send("s2", append(6, 5 * 1024 * 1024));
  calls[0]!.answer();
  await turn();
  assert.deepEqual(
    calls.map(({ first }) => first),
    [5, 6],
  );
  // The follower has confirmed entry 6 by now.
  sender.send("s2", append(6, null));
  await turn();
  assert.equal(calls.length, 3, "the heartbeat is on its way beside the large entry");
  sender.stop();
});

test("the queue of Raft messages for an unresponsive server has a byte limit", async () => {
  const limits = { timeoutMs: 1000, hangsMs: 100 };
  let refused = 0;
  const sender = new MessageSender({
    client: { call: () => new Promise(() => {}) },
    address: () => "s2:8300",
    unreachable: () => (refused += 1),
    received: () => {},
    now: () => 0,
    limits: () => ({ small: limits, entries: limits }),
  });
  for (let i = 0; i < 200; i++) sender.send("s2", append(i, 1024 * 1024));
  assert.ok(refused > 100, `${refused}`);
  sender.stop();
});
