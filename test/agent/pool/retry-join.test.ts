// Which addresses an agent joins after a restart.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { RetryJoiner } from "../../../src/agent/pool/retry-join.ts";
import type { Logger } from "../../../src/agent/telemetry/logger.ts";
import type { MemberView } from "../../../src/gossip/types.ts";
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
    let nowMs = 0;
    let known = 0;
    const joinedAtMs: number[] = [];
    const timers = new Timers({ now: () => nowMs, wakeAt() {} });
    const joiner = new RetryJoiner({
      kind: "lan",
      timers,
      random: new Random(1),
      agentLog: log,
      log,
      pool: {
        addresses: { resolve: async (found) => ({ found: [...found], failures: [] }) },
        status: { tagged: () => [] },
        exchanges: { isBusy: false },
      },
      isInCompany: (others = 1) => known >= others,
      async join([address]) {
        if (address === "server") known = await (serverKnows ?? new Promise<never>(() => {}));
        else if (address !== undefined) joinedAtMs.push(nowMs);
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

// The servers are a, b and c, and their name has all three addresses. `first` is what the one that is asked first does.
for (const [title, saved, first, expected] of [
  ["an agent joins every address of retry_join at once if its pool was small", 200, "lists all", ["3 at 0"]],
  ["an agent that returns to a large pool fetches it from one server", 1000, "lists all", ["1 at 0"]],
  ["it also joins the servers that the first does not know", 1000, "lists itself", ["1 at 0", "2 at 0"]],
  ["it also joins the servers that the first has seen fail", 1000, "lists failed", ["1 at 0", "2 at 0"]],
  ["it joins the others at once if the first refuses", 1000, "refuses", ["1 at 0", "2 at 0"]],
  ["it joins the others after 2 s if the first is silent", 1000, "is silent", ["1 at 0", "2 at 2000"]],
  ["it waits for the first while its reply is arriving", 1000, "is slow", ["1 at 0"]],
] as const)
  test(title, async () => {
    const servers = ["a", "b", "c"];
    let nowMs = 0;
    let listed: Pick<MemberView, "address" | "status">[] = [];
    const joins = [] as string[];
    const asked = [] as string[];
    const timers = new Timers({ now: () => nowMs, wakeAt() {} });
    const joiner = new RetryJoiner({
      kind: "lan",
      timers,
      random: new Random(1),
      agentLog: log,
      log,
      pool: {
        addresses: { resolve: async () => ({ found: servers, failures: [] }) },
        status: { tagged: () => listed as MemberView[] },
        exchanges: {
          get isBusy() {
            return first === "is slow" && nowMs < 6000;
          },
        },
      },
      isInCompany: () => true,
      async join(written) {
        const addresses = written[0] === "servers" ? servers : written;
        if (addresses.length > 0) joins.push(`${addresses.length} at ${nowMs}`);
        const [one] = addresses;
        const isFirst = asked.length === 0;
        asked.push(...addresses);
        if (isFirst && first === "is silent") await new Promise(() => {});
        if (isFirst && first === "is slow") await timers.sleep(5000);
        if (isFirst && first === "refuses")
          return { contacted: 0, failures: [{ address: one!, reason: "refused", text: "" }], names: new Map() };
        listed = (first === "lists itself" ? addresses : servers).map((address) => ({
          address,
          status: first === "lists failed" && address !== one ? "failed" : "alive",
        }));
        return { contacted: addresses.length, failures: [], names: new Map() };
      },
    });
    const members = Array.from({ length: saved }, (_, at) => ({ name: `m${at}`, address: `m${at}`, isAlive: true }));
    void joiner.rejoin(members, 30_000);
    // A failed attempt would be repeated after a second.
    void joiner.retryJoin({ addresses: ["servers"], intervalMs: 1000, attemptsMax: 0 }, () => {});
    for (; nowMs < 10_000; nowMs += 1000) {
      timers.wake();
      await setImmediate();
    }
    assert.deepEqual(joins, expected);
    assert.equal(new Set(asked).size, asked.length);
  });
