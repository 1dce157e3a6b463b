// Which addresses an agent joins after a restart.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Joiner } from "../../../src/agent/pool/retry-join.ts";
import type { Logger } from "../../../src/agent/telemetry/logger.ts";
import { Timers } from "../../../src/host/timers.ts";
import { Random } from "../../../src/util/random.ts";

const log = { info() {}, warn() {} } as unknown as Logger;

for (const [title, saved, serverKnows, savedAtMs] of [
  ["a small pool's saved members are joined at once", 200, 200, 0],
  ["a large pool's saved members are not joined if retry_join finds the pool", 1000, 1000, null],
  ["a large pool's saved members are joined if retry_join finds only a few others", 1000, 2, 0],
  ["a large pool's saved members are joined after 3 s if retry_join gets no reply", 1000, null, 3000],
] as const)
  test(title, async () => {
    let [nowMs, known] = [0, 0];
    const joinedAtMs: number[] = [];
    const timers = new Timers({ now: () => nowMs, wakeAt() {} });
    const joiner = new Joiner({
      kind: "lan",
      timers,
      random: new Random(1),
      agentLog: log,
      log,
      isInCompany: (others = 1) => known >= others,
      async join([address]) {
        if (address !== "server") joinedAtMs.push(nowMs);
        else known = await (serverKnows ?? new Promise<never>(() => {}));
        return { contacted: 1, failures: [], names: new Map() };
      },
    });
    const members = Array.from({ length: saved }, (_, at) => ({ name: `m${at}`, address: `m${at}`, isAlive: true }));
    void joiner.rejoin(members, 30_000);
    void joiner.retryJoin({ addresses: ["server"], intervalMs: 30_000, attemptsMax: 0 }, () => {});
    for (; nowMs < 10_000; nowMs += 1000) {
      timers.wake();
      await setImmediate();
    }
    assert.deepEqual(joinedAtMs, savedAtMs === null ? [] : [savedAtMs]);
  });
