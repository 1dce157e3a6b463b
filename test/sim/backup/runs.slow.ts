// Backups in the simulator. LOG_SECONDS sets how long version 0.8.0 writes the log that today's code replays.
// Runner: every change
import assert from "node:assert/strict";
import { test } from "node:test";
import { replay } from "../../../src/features/backup/archive/rebuild-at-moment.ts";
import { RunWriter } from "../../../src/features/backup/archive/run-writer.ts";
import type { Entry } from "../../../src/raft/types.ts";
import { MemoryObjects } from "../../features/backup/support.ts";
import { loadRelease } from "../../system/upgrades/released.ts";
import { faultKinds } from "../faults/table.ts";
import { parties } from "../parties.ts";
import { passes } from "../passes.ts";
import { makeScenario } from "../scenario.ts";
import { simulate } from "../simulate.ts";
import { createSuite } from "../suite.ts";

test("simulator: a run with backups passes all checks, and is deterministic", async () => {
  const scenario = makeScenario(3, faultKinds, { backup: true, chaosMs: 40_000, opsPerSecond: 10 });
  const { violation, hash } = await simulate(scenario, { parties });
  assert.equal(violation, null);
  assert.equal((await simulate(scenario, { parties })).hash, hash);
});

test("simulator: the reported lag holds while a leader applies committed writes late", async () => {
  await passes(makeScenario(1106626432, faultKinds, { backup: true }));
});

for (const upgradeFrom of [5, 6])
  test(`simulator: a log that 0.8.0 servers wrote under faults in format ${upgradeFrom} replays to the same hashes`, async (t) => {
    const chaosMs = Number(process.env.LOG_SECONDS ?? 20) * 1000;
    const scenario = makeScenario(3, faultKinds, { upgrade: true, without: ["upgrade"], chaosMs });
    const entries: Entry[] = [];
    const hashes = new Map<number, string>();
    const { violation } = await simulate(
      { ...scenario, upgradeFrom },
      {
        parties(_scenario, [world]) {
          const suite = createSuite({ opsPerSecond: 100 });
          suite.reference.onCommitted(({ entry }) => {
            entries.push(entry);
            for (const { server, isReleased } of world!.running) {
              assert.ok(isReleased);
              hashes.set(server!.appliedIndex, server!.state.hash());
            }
          });
          return suite;
        },
      },
    );
    assert.equal(violation, null);

    const archive = new MemoryObjects().archive();
    const empty = new (await loadRelease()).StateStore().snapshot();
    const start = { logIndex: 0, term: 0, index: 0, hash: empty.hash, atMs: 0 };
    const writer = await RunWriter.begin(
      archive,
      { timeline: "old", origin: "", term: 0, start, parent: null },
      async () => {},
    );
    for (const records = empty.records(); !(await writer.appendPart(records)););
    const waiting: Uint8Array[] = [];
    for (const { index, term, kind, data } of entries) {
      waiting.push(kind === "command" ? data : new Uint8Array(0));
      const hash = hashes.get(index);
      if (hash !== undefined) await writer.append(waiting.splice(0), { logIndex: index, term, index, hash });
    }
    const { link, position } = writer.cursor.end;
    assert.ok(link.pieces > 100);
    assert.equal((await replay(archive)).store.hash(), position.hash);
    t.diagnostic(`${position.index} entries, ${link.pieces} hashes compared`);
  });
