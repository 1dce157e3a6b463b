// The rows that expiring keys and counters write. This file runs in the caller's process, and plays each case on a stage.
import type { WorkerCode } from "../../runtimes/cloudflare/local-worker.ts";
import { PAID_PLAN } from "./account.ts";
import { runStage } from "./run-stage.ts";
import type { TimedStep } from "./timeline.ts";

type Write = Omit<TimedStep, "atMs">;

/** Something that is done `times` times, `everyMs` apart. */
interface Case {
  readonly times?: number;
  readonly everyMs?: number;
  /** Not counted. */
  readonly before?: (at: number) => Write;
  readonly writes: (at: number) => Write[];
}

/** Averages of rows written. `ended` includes `written`, and `reaped` includes both. */
export interface Cost {
  readonly written: number;
  /** Null if the reaping of tombstones begins before the last key has ended. */
  readonly ended: number | null;
  readonly reaped: number;
}

const MINUTE = 60_000;
/** Enough repetitions for four compactions of the log. */
const TIMES = 64;
/** At this pace, all repetitions fit within the 15 minutes for which tombstones stay. */
const EVERY_MS = 12_000;
/** No request coincides with a sweep. */
const FROM_MS = MINUTE + 250;

const put = (path: string, body: unknown = "v".repeat(100)): Write => ({ method: "PUT", path, body });
const increment = (Key: string, TTL: string): Write => put("txn", [{ KV: { Verb: "increment", Key, By: 1, TTL } }]);
const take = (Key: string): Write =>
  put(
    "txn",
    ["get", "delete"].map((Verb) => ({ KV: { Verb, Key } })),
  );

/** The cases by name. */
export const EXPIRING_CASES: Record<string, Case> = {
  "a key that lives by a session": {
    writes: (at) => [
      { ...put("session/create", { TTL: "10s", Behavior: "delete", LockDelay: "0s" }), as: `session ${at}` },
      put(`kv/${at}?acquire=<session ${at}>`),
    ],
  },
  "a key with a sweep of its own": { writes: (at) => [put(`kv/${at}?ttl=1s`)] },
  "a key that shares its sweep with 19 others": { times: 320, everyMs: 500, writes: (at) => [put(`kv/${at}?ttl=1m`)] },
  "the only key in an hour": { times: 32, everyMs: 60 * MINUTE, writes: (at) => [put(`kv/${at}?ttl=1m`)] },
  "an increment that creates a counter": { writes: (at) => [increment(String(at), "1s")] },
  "a further increment": { before: () => increment("count", "87600h"), writes: () => [increment("count", "1h")] },
  "a take": { before: (at) => put(`kv/${at}?ttl=87600h`), writes: (at) => [take(String(at))] },
  "a counted request, with a window of 10 s": { writes: (at) => [increment(String(at), "10s")] },
  "a put without an idempotency key": { writes: (at) => [put("kv/a", at)] },
  "a put with a new idempotency key": { writes: (at) => [put(`once/kv/a?once-start=<now>&once-key=${at}`, at)] },
  "a put with a reused idempotency key": {
    writes: (at) => [put(`once/kv/a?once-start=<now>&once-key=k&once-sequence=${at}`, at)],
  },
  "a login by magic link": {
    writes: (at) => [
      increment(`sign-in/${at}`, "1m"),
      put(`kv/link/${at}?ttl=5m`),
      increment(`verify/${at}`, "1m"),
      take(`link/${at}`),
      put(`kv/logins-of-user/${at}?ttl=168h`),
      put(`kv/login/${at}?ttl=168h`, "v".repeat(600)),
    ],
  },
};

/** Plays one case against an object that sleeps after ten idle seconds. */
export async function expiringCost(code: WorkerCode, given: Case): Promise<Cost> {
  const { times = TIMES, everyMs = EVERY_MS, before, writes } = given;
  const steps: TimedStep[] = [{ atMs: 0, ...put("kv/raises-the-level?ttl=87600h") }];
  for (let at = 0; at < times; at++) {
    const atMs = FROM_MS + at * everyMs;
    if (before !== undefined) steps.push({ atMs: 5000, ...before(at) });
    steps.push({ atMs: atMs - 1, as: `before ${at}` }, { atMs: atMs + 100, as: `after ${at}` });
    steps.push(...writes(at).map((write, nth) => ({ ...write, atMs: atMs + 10 * nth })));
  }
  const endMs = FROM_MS + times * everyMs + 90_000;
  steps.push({ atMs: endMs, as: "ended" }, { atMs: endMs + 8 * 24 * 60 * MINUTE, as: "reaped" });
  const options = { variables: {}, limits: PAID_PLAN, sleepsAfterMs: 10_000 };
  const seen = await runStage(code, options, "playTimeline", { steps });
  const rows = (from: string, to: string): number => seen[to]!.usage.rowsWritten - seen[from]!.usage.rowsWritten;
  const average = (sum: number): number => Math.round((10 * sum) / times) / 10;
  let written = 0;
  for (let at = 0; at < times; at++) written += rows(`before ${at}`, `after ${at}`);
  const isApart = endMs - FROM_MS < 15 * MINUTE && seen.ended!.rows.kv === seen.reaped!.rows.kv;
  return {
    written: average(written),
    ended: isApart ? average(rows("before 0", "ended")) : null,
    reaped: average(rows("before 0", "reaped")),
  };
}
