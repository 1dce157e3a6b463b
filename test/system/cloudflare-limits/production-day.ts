// A day in a small deployment: URLs that are checked and sometimes fail, keys, writes, locks, alerts, backups, and one
// isolate of an app that is busy all day. It runs on a stage.
import { createClient, json } from "../../../src/client/index.ts";
import { Random } from "../../../src/util/random.ts";
import type { Usage } from "./account.ts";
import { HOOKS, TOKEN } from "./stage-constants.ts";
import type { Stage } from "./stage.ts";

/** How much happens in a day. */
export interface DaySize {
  /** Each is checked every ten seconds. */
  readonly urls: number;
  readonly keys: number;
  readonly writes: number;
  readonly locks: number;
  /** In each, one URL fails for five minutes. */
  readonly outages: number;
  /** Each follows five keys and five services, and reads them all the time. */
  readonly isolates: number;
}

/** The production that must fit the free plan three times. */
export const SMALL: DaySize = { urls: 20, keys: 10_000, writes: 1000, locks: 100, outages: 4, isolates: 1 };

/** The variables of its Worker. The keys protect nothing. */
export const DAY_VARIABLES: Record<string, string> = {
  CONFIG: JSON.stringify({
    alerts: { receivers: [{ name: "hook", url: `https://${HOOKS}/alerts`, secret: `whsec_${btoa("s".repeat(32))}` }] },
    backup: { to: "r2://bucket/consul" },
  }),
  PROCONSUL_BACKUP_KEY: btoa("k".repeat(32)),
};

/** What the day used, and proof that the work was done. */
export interface DayReport extends Usage {
  readonly awakeMs: number;
  readonly wakeUps: number;
  readonly backupWrites: number;
  /** The fewest runs that any check had. */
  readonly runsMin: number;
  readonly alerts: readonly string[];
  /** The last value of the counter that each holder of the lock has raised. */
  readonly counted: number;
  /** The age of the oldest value that an isolate has served. */
  readonly lagMsMax: number;
}

const HOUR_MS = 3_600_000;
const OUTAGE_MS = 300_000;
/** An isolate is asked more often than its values are refreshed. */
const ASKED_EVERY_MS = 2600;

/** Fills the datacenter, and counts what it then uses in `hours`. The day's work is cut down in proportion. */
export async function productionDay(
  stage: Stage,
  { size, hours }: { size: DaySize; hours: number },
): Promise<DayReport> {
  const { account, time, object } = stage;
  const random = new Random(1);
  const newClient = () =>
    createClient({ address: "https://dc1.test", fetch: stage.fetch, token: TOKEN, waitUntil() {} });
  const consul = newClient();
  const hostOf = (at: number): string => `service-${at % size.urls}.test`;
  const keyOf = (at: number): string => `settings/group-${at % 100}/key-${at}`;

  for (let from = 0; from < size.keys; from += 100) {
    const sets = Array.from({ length: 100 }, (_, at) => ({
      KV: { Verb: "set", Key: keyOf(from + at), Value: btoa("0") },
    }));
    const headers = { "X-Consul-Token": TOKEN };
    const reply = await stage.fetch("https://dc1.test/v1/txn", { method: "PUT", headers, body: JSON.stringify(sets) });
    if (!reply.ok) throw new Error(await reply.text());
    await reply.arrayBuffer();
    account.midnight();
  }
  for (let at = 0; at < size.urls; at++) {
    await consul.registerUrl(`service-${at}`, `https://${hostOf(at)}`, { checkPath: "/health" });
    await stage.sleep(random.below(2000));
  }
  await stage.sleep(OUTAGE_MS);

  account.midnight();
  stage.calls.clear();
  stage.deliveries.length = 0;
  const before = { awakeMs: object.awakeMs, instances: object.instances, backupWrites: stage.bucket.writes };
  const startMs = time.now();
  const lengthMs = hours * HOUR_MS;
  /** Runs `work` at a random time in each equal part of the day. */
  const spread = async (aDay: number, work: (at: number) => Promise<unknown>): Promise<void> => {
    const count = Math.round((aDay * hours) / 24);
    for (let at = 0; at < count; at++) {
      await stage.sleep(startMs + ((at + random.float() / 2) * lengthMs) / count - time.now());
      await work(at);
    }
  };

  let flagWrittenMs = 0;
  const write = async (at: number): Promise<void> => {
    // Every tenth write is to a key that the isolates follow.
    const key = at % 10 === 0 ? keyOf(0) : keyOf(5 + random.below(size.keys - 5));
    await consul.kv.put(key, String(time.now()));
    if (at % 10 === 0) flagWrittenMs = time.now();
  };
  let counted = 0;
  const lock = async (): Promise<void> => {
    const held = await consul.lock("locks/report");
    counted = (await consul.kv.entry("reports", json<number>()).update((count) => (count ?? 0) + 1)) ?? 0;
    await stage.sleep(2000);
    await held?.release();
  };
  const outage = async (at: number): Promise<void> => {
    stage.statuses.set(hostOf(at), 503);
    await stage.sleep(OUTAGE_MS);
    stage.statuses.delete(hostOf(at));
  };
  let lagMsMax = 0;
  const isolate = async (): Promise<void> => {
    const app = newClient();
    await stage.sleep(random.below(ASKED_EVERY_MS));
    while (time.now() < startMs + lengthMs) {
      const five = [0, 1, 2, 3, 4];
      const [[flag]] = await Promise.all([
        Promise.all(five.map((at) => app.kv.follow(keyOf(at), json<number>()).ready())),
        Promise.all(five.map((at) => app.discover(`service-${at}`).ready())),
      ]);
      if ((flag?.value ?? 0) < flagWrittenMs) lagMsMax = Math.max(lagMsMax, time.now() - flagWrittenMs);
      await stage.sleep(ASKED_EVERY_MS);
    }
  };

  await Promise.all([
    stage.sleep(lengthMs),
    spread(size.writes, write),
    spread(size.locks, lock),
    spread(size.outages, outage),
    ...Array.from({ length: size.isolates }, isolate),
  ]);
  const runs = Array.from({ length: size.urls }, (_, at) => stage.calls.get(hostOf(at)) ?? 0);
  return {
    ...account.usage,
    awakeMs: object.awakeMs - before.awakeMs,
    wakeUps: object.instances - before.instances,
    backupWrites: stage.bucket.writes - before.backupWrites,
    runsMin: Math.min(...runs),
    alerts: stage.deliveries.map(({ body }) => (JSON.parse(body) as { type: string }).type),
    counted,
    lagMsMax,
  };
}
