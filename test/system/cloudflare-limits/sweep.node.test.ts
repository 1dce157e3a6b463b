// The sweep of overdue keys in an object that sleeps whenever it can: its alarms, its rows, and its quota.
// Runner: 1 core
import assert from "node:assert/strict";
import { test } from "node:test";
import { bundle } from "../../runtimes/cloudflare/local-worker.ts";
import { FREE_PLAN, type Usage } from "./account.ts";
import { EXPIRING_CASES, expiringCost } from "./expiring-costs.ts";
import { runStage } from "./run-stage.ts";
import type { Outcome, TimedStep } from "./timeline.ts";

const MINUTE = 60_000;
const YEAR = 365 * 86_400_000;

type Seen = Record<string, Outcome>;

async function play(steps: TimedStep[], { aheadMs = 0, sleepsAfterMs = 0 } = {}): Promise<Seen> {
  const options = { variables: {}, limits: FREE_PLAN, sleepsAfterMs };
  return runStage(await bundle(), options, "playTimeline", {
    steps: [{ atMs: 0, path: "status/leader" }, ...steps],
    aheadMs,
  });
}

const put = (atMs: number, path: string, body: unknown = "x"): TimedStep => ({ atMs, method: "PUT", path, body });
const times = <T>(length: number, each: (at: number) => T): T[] => Array.from({ length }, (_, at) => each(at));
const hundred = (atMs: number, folder: string, TTL: string): TimedStep =>
  put(
    atMs,
    "txn",
    times(100, (at) => ({ KV: { Verb: "set-expiring", Key: `${folder}/${at}`, TTL } })),
  );
const used = (seen: Seen, from: string, to: string, what: keyof Usage): number =>
  seen[to]!.usage[what] - seen[from]!.usage[what];
const keysAt = (seen: Seen, name: string): number => seen[name]!.rows.kv ?? 0;

test("the alarm sweeps at multiples of ten seconds, and only when a key is due", async () => {
  const moments = [9999, 10_001, 19_999, 20_001, 30_001, 59_999, 60_001];
  const seen = await play([
    ...times(25, (at) => put(2500, `kv/${at}?ttl=${at + 1}s`)),
    put(2500, "kv/last?ttl=55s"),
    { atMs: 3000, as: "from" },
    ...moments.map((atMs) => ({ atMs, as: String(atMs) })),
    { atMs: 10 * MINUTE, as: "to" },
  ]);
  assert.deepEqual(
    moments.map((atMs) => keysAt(seen, String(atMs))),
    [26, 19, 19, 9, 1, 1, 0],
  );
  assert.deepEqual([used(seen, "from", "to", "alarms"), used(seen, "from", "to", "requests")], [4, 4]);
});

test("a TTL writes the alarm only if that moves earlier, and a sweep writes it once", async () => {
  const ttls = ["5m", "2m", "10m", "117s", "1m"];
  const seen = await play([
    put(2000, "kv/first?ttl=1h"),
    ...ttls.map((ttl, at) => ({ ...put(11_000 + 2000 * at, `kv/${at}?ttl=${ttl}`), as: ttl })),
    { atMs: 10_000, as: "from" },
    { atMs: 11 * MINUTE, as: "to" },
  ]);
  const names = ["from", ...ttls, "to"];
  assert.deepEqual(
    names.slice(1).map((name, at) => used(seen, names[at]!, name, "alarmWrites")),
    [1, 1, 0, 0, 1, 4],
  );
  assert.equal(used(seen, "1m", "to", "alarms"), 4);
});

// With a fraction between the two clocks, the round's timer is rounded to before or after the sweep's.
for (const [intervalS, aheadMs] of [
  [10, 0],
  [10, 0.4],
  [10, 0.6],
  [15, 0.6],
  [60, 0],
] as const)
  test(`sweeps share the alarm of checks every ${intervalS} s, and each round runs once (${aheadMs} ms ahead)`, async () => {
    const Check = { HTTP: "https://web.test/", Interval: `${intervalS}s` };
    const seen = await play(
      [
        put(2500, "agent/service/register", { Name: "web", Check }),
        ...times(30, (at) => put(4500, `kv/${at}?ttl=${10 * at + 60}s`)),
        // More than one entry of the log deletes.
        ...times(22, (at) => hundred(4500, `many-${at}`, "110s")),
        { atMs: 65_000, as: "from" },
        { atMs: 365_000, as: "to" },
      ],
      { aheadMs },
    );
    assert.equal(keysAt(seen, "to"), 0);
    assert.equal(seen.to!.calls["web.test"]! - seen.from!.calls["web.test"]!, 300 / intervalS);
    const alarms = intervalS === 15 ? 40 : 30;
    assert.deepEqual([used(seen, "from", "to", "alarms"), used(seen, "from", "to", "alarmWrites")], [alarms, alarms]);
  });

test("a wake-up reads as many rows with expiring keys as with lasting ones", async () => {
  const costOf = async (fields: object): Promise<number[]> => {
    const operations = times(100, (at) => ({ KV: { Key: String(at), ...fields } }));
    const seen = await play([
      put(2000, "kv/level?ttl=1s"),
      put(4000, "txn", operations),
      { atMs: 59_000, as: "from" },
      { atMs: 60_000, path: "kv/7", evicts: true },
      { atMs: 65_000, as: "to" },
    ]);
    return [used(seen, "from", "to", "rowsRead"), used(seen, "from", "to", "rowsWritten")];
  };
  assert.deepEqual(await costOf({ Verb: "set-expiring", TTL: "1h" }), await costOf({ Verb: "set" }));
});

test("a key's life writes at most half the rows that it does by a session", async () => {
  const code = await bundle();
  const own = await expiringCost(code, EXPIRING_CASES["a key with a sweep of its own"]!);
  const session = await expiringCost(code, EXPIRING_CASES["a key that lives by a session"]!);
  assert.ok(own.ended! > 0 && own.ended! <= session.ended! / 2, JSON.stringify({ own, session }));
  assert.ok(own.reaped <= session.reaped / 2, JSON.stringify({ own, session }));
});

test("a key lives for ten years, with no alarm before its end", async () => {
  const seen = await play([
    put(2000, "kv/a?ttl=87600h"),
    { atMs: YEAR, as: "from" },
    { atMs: 10 * YEAR + 1999, path: "kv/a", as: "before" },
    { atMs: 10 * YEAR + 2000, path: "kv/a", as: "after" },
    { atMs: 10 * YEAR + 10_001, as: "swept" },
  ]);
  assert.deepEqual([seen.before!.status, seen.after!.status, keysAt(seen, "swept")], [200, 404, 0]);
  assert.equal(used(seen, "from", "swept", "alarms"), 1);
});

for (const evicts of [false, true])
  test(`at the cap on rows, reads stay right and the sweep waits${evicts ? ", across an eviction" : ""}`, async () => {
    const seen = await play(
      [
        put(2000, "kv/a?ttl=5s"),
        put(2000, "kv/b?ttl=5m"),
        put(2000, "kv/c?ttl=1h"),
        { atMs: 4000, limits: { rowsWritten: 0 } },
        { atMs: MINUTE, path: "kv/?recurse", as: "early", ...(evicts && { evicts }) },
        { ...put(2 * MINUTE, "txn", [{ KV: { Verb: "increment", Key: "d", By: 1 } }]), as: "count" },
        { atMs: 10 * MINUTE, path: "kv/?recurse", as: "late" },
        { atMs: 11 * MINUTE, limits: FREE_PLAN, as: "midnight" },
        { atMs: 13 * MINUTE, as: "resumed" },
        { atMs: 61 * MINUTE, as: "end" },
      ],
      { sleepsAfterMs: 10_000 },
    );
    const shown = (name: string): string[] => JSON.parse(seen[name]!.body).map(({ Key }: { Key: string }) => Key);
    assert.deepEqual([shown("early"), shown("late"), seen.count!.status], [["b", "c"], ["c"], 429]);
    assert.deepEqual([keysAt(seen, "midnight"), keysAt(seen, "resumed"), keysAt(seen, "end")], [3, 1, 0]);
    assert.ok(used(seen, "early", "midnight", "requests") < 50, "it does not spin");
  });

test("a restore keeps deadlines, and their sweep", async () => {
  const seen = await play([
    put(2000, "kv/overdue?ttl=20s"),
    put(2000, "kv/later?ttl=5m"),
    put(2000, "kv/lasting"),
    { atMs: 4000, path: "snapshot", as: "file" },
    { atMs: 5000, path: "kv/later", as: "saved" },
    { atMs: 15_000, method: "DELETE", path: "kv/?recurse" },
    put(16_000, "kv/dropped?ttl=2m"),
    { atMs: 62_000, method: "PUT", path: "snapshot", bodyOf: "file" },
    { atMs: 65_000, path: "kv/overdue", as: "overdue", evicts: true },
    { atMs: 65_000, path: "kv/later", as: "restored" },
    { atMs: 75_000, as: "soon" },
    { atMs: 310_001, as: "end" },
  ]);
  assert.deepEqual([seen.overdue!.status, seen.restored!.body], [404, seen.saved!.body]);
  assert.deepEqual([keysAt(seen, "soon"), seen.soon!.rows["kv-deadlines"]], [2, 1]);
  assert.deepEqual([keysAt(seen, "end"), seen.end!.rows["kv-deadlines"]], [1, undefined]);
});

test("with ever new names, the tables stop growing, and in the end hold none of them", async () => {
  const seen = await play([
    put(2000, "kv/lasting"),
    { atMs: 3000, as: "before" },
    ...times(60, (at) => hundred(5000 + 2 * MINUTE * at, `round-${at}`, "1m")),
    ...times(24, (at) => ({ atMs: 5 * MINUTE * (at + 1), as: String(at) })),
    { atMs: 180 * MINUTE, as: "after" },
  ]);
  const total = (name: string): number => Object.values(seen[name]!.rows).reduce((sum, rows) => sum + rows);
  const most = (from: number): number => Math.max(...times(12, (at) => total(String(from + at))));
  assert.ok(most(12) <= most(0) * 1.1 && most(0) > 1000, `${most(0)} rows, and then ${most(12)}`);
  assert.ok(total("after") <= total("before") + 5, JSON.stringify([seen.before!.rows, seen.after!.rows]));
});

test("the alarm drops the result of an idempotency key, and later writes cost what they did before", async () => {
  const plain = (atMs: number, as: string): TimedStep[] => [
    { atMs, as: `before ${as}` },
    { ...put(atMs + 1, "kv/a", as), as },
  ];
  const seen = await play([
    put(1000, "kv/a"),
    ...plain(20_000, "first"),
    { ...put(30_000, "once/kv/a?once-key=k&once-start=<now>"), as: "keyed" },
    ...plain(2 * MINUTE, "last"),
  ]);
  assert.deepEqual([seen.keyed!.rows.idempotencyKeys, seen["before last"]!.rows.idempotencyKeys], [1, undefined]);
  assert.equal(used(seen, "before last", "last", "rowsWritten"), used(seen, "before first", "first", "rowsWritten"));
});

test("the delay of a thousand locks takes one row, outlasts sleep and eviction, and one alarm removes it", async () => {
  const lock = (at: number): TimedStep => put(2000 + at, `kv/${at}?acquire=<holder>`);
  const steps: TimedStep[] = [
    { ...put(1000, "session/create", { LockDelay: "60s" }), as: "holder" },
    { ...put(1001, "session/create", {}), as: "next" },
    ...times(1000, lock),
    { ...put(15_000, "session/destroy/<holder>"), as: "ended" },
    { atMs: 40_000, evicts: true },
    { ...put(74_900, "kv/7?acquire=<next>"), as: "early" },
    { ...put(75_100, "kv/7?acquire=<next>"), as: "late" },
    { atMs: 80_100, as: "swept" },
  ];
  const options = { limits: FREE_PLAN, sleepsAfterMs: 0 };
  const play = async (some: TimedStep[]): Promise<Seen> =>
    runStage(await bundle(), options, "playTimeline", { steps: [{ atMs: 0, path: "status/leader" }, ...some] });
  const locked = await play(steps);
  assert.deepEqual([locked.early!.body.trim(), locked.late!.body.trim()], ["false", "true"]);
  assert.equal(locked.late!.rows.lockDelays, undefined, "a lock that comes before the alarm removes the row");
  const seen = await play(steps.filter(({ as }) => as !== "late"));
  assert.deepEqual([seen.ended!.rows.lockDelays, seen.ended!.rows["lock-delays"]], [1, undefined]);
  assert.equal(seen.swept!.rows.lockDelays, undefined);
  assert.equal(used(seen, "ended", "early", "rowsWritten"), 0);
  assert.deepEqual([used(seen, "ended", "swept", "alarms"), used(seen, "early", "swept", "rowsWritten")], [1, 4]);
});

test("heartbeats in the catalog cost less than writes, outlast sleep, and an alarm ends a silent instance", async (t) => {
  const Definition = { TTL: "15s", DeregisterCriticalServiceAfter: "1m" };
  const beats = (Type: string): TimedStep[] =>
    times(25, (at) => ({
      ...put(1000 + at * 5000, "catalog/register", {
        Node: "app",
        Address: "10.9.9.9",
        Service: { Service: "web", Port: 80 },
        Check: { CheckID: "up", ServiceID: "web", Status: "passing", Type, Definition },
      }),
      as: `beat ${at}`,
    }));
  const plain = await play(beats(""));
  const seen = await play([
    ...beats("heartbeat"),
    { atMs: 130_000, evicts: true },
    { atMs: 135_900, path: "health/checks/web", as: "in time" },
    { atMs: 143_600, as: "expired" },
    { atMs: 143_700, path: "health/checks/web", as: "late" },
    { atMs: 240_000, as: "forgotten" },
  ]);
  const [rows, plainRows] = [seen, plain].map((each) => used(each, "beat 0", "beat 24", "rowsWritten"));
  t.diagnostic(
    `24 heartbeats: ${rows} rows and ${used(seen, "beat 0", "beat 24", "alarms")} alarms, ${plainRows} rows as writes`,
  );
  assert.ok(rows! <= 24 && rows! < plainRows!, `${rows} rows, and ${plainRows} as writes`);
  const checkAt = (name: string) => JSON.parse(seen[name]!.body)[0];
  assert.deepEqual([checkAt("in time").Status, checkAt("late").Status], ["passing", "critical"]);
  assert.equal(checkAt("in time").ModifyIndex, checkAt("in time").CreateIndex);
  assert.equal(used(seen, "in time", "expired", "alarms"), 1);
  assert.deepEqual([seen.forgotten!.rows.services, seen.forgotten!.rows["heartbeat-ends"]], [1, undefined]);
});
