// What small writes leave in a server's memory must stay within the shares of `memory-budget.ts`.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { decodeMessage, encodeMessage } from "../../src/codec/raft-message.ts";
import { JournalFiles } from "../../src/features/history/journal/segment-files.ts";
import { Log } from "../../src/raft/log.ts";
import type { AppendEntries, Entry } from "../../src/raft/types.ts";
import { SnapshotTaker } from "../../src/server/snapshots/snapshot-taker.ts";
import { allocate } from "../../src/util/byte-pool.ts";
import { lengthOf } from "../../src/util/bytes.ts";
import { kv } from "../state/fixtures.ts";
import { startTestAgent } from "../support/agent.ts";

const MIB = 1024 * 1024;

/** Overwrites one key, with other traffic between the writes. */
async function write(t: TestContext, memoryMiB: number, count: number, bytes: number): Promise<void> {
  const running = await startTestAgent({ platform: { memoryBytes: memoryMiB * MIB } });
  t.after(() => running.stop());
  for (let n = 0; n < count; n++) {
    await running.agent.server.writes.propose(kv.set("key", String(n).padEnd(bytes)));
    allocate(1000);
  }
}

function assertDense(entries: readonly Entry[]): void {
  const data = entries.map((entry) => entry.data);
  const held = [...new Set(data.map(({ buffer }) => buffer))].reduce((sum, each) => sum + each.byteLength, 0);
  assert.ok(held < 1.25 * lengthOf(data), `${lengthOf(data)} bytes hold ${held}`);
}

test("a leader's entries keep no other messages alive", async (t) => {
  const { mock } = t.mock.method(Log.prototype, "append");
  await write(t, 200, 500, 200);
  assertDense(mock.calls.map((call) => call.arguments[0]));
});

test("a follower's entries keep no other messages alive", () => {
  const entries = [{ index: 1, term: 1, kind: "command", data: new Uint8Array(200) }] as const;
  const message: AppendEntries = {
    type: "append-entries",
    term: 1,
    prevIndex: 0,
    prevTerm: 0,
    commit: 0,
    round: 0,
    leaseMs: 0,
    entries,
  };
  const received = Array.from({ length: 500 }, () => {
    allocate(1000);
    return decodeMessage(encodeMessage(message)) as AppendEntries;
  });
  assertDense(received.flatMap((each) => each.entries));
});

for (const [memoryMiB, isEarly] of [
  [200, true],
  [1024, false],
] as const) {
  test(`a server with ${memoryMiB} MiB ${isEarly ? "compacts" : "keeps"} 4 MB of log`, async (t) => {
    const { mock } = t.mock.method(SnapshotTaker.prototype, "take");
    await write(t, memoryMiB, 400, 10_000);
    assert.equal(mock.callCount() > 0, isEarly);
  });

  test(`a server with ${memoryMiB} MiB ${isEarly ? "saves" : "holds"} 1 MB of history`, async (t) => {
    const { mock } = t.mock.method(JournalFiles.prototype, "add");
    await write(t, memoryMiB, 500, 1000);
    assert.equal(mock.callCount() > 0, isEarly);
  });
}
