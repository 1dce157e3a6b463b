// The datacenter's own checks inside Cloudflare's limits, in workerd on a virtual clock: what they cost, that sleep does
// not show, and that dead services do not hurt healthy ones.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { FREE_PLAN, PAID_PLAN } from "../../system/cloudflare-limits/account.ts";
import type { Look, Step } from "../../system/cloudflare-limits/check-steps.ts";
import { runStage } from "../../system/cloudflare-limits/run-stage.ts";
import { HANGS, HOOKS } from "../../system/cloudflare-limits/stage-constants.ts";
import { bundle, type WorkerCode } from "./local-worker.ts";

let code: WorkerCode;
before(async () => {
  code = await bundle();
});

const ALERTS = { after: "5s", receivers: [{ name: "hook", url: `https://${HOOKS}/alerts` }] };

/** By default the object loses its memory as soon as it is idle. */
const play = (steps: Step[], { config = {}, sleepsAfterMs = 0 as number | null, limits = FREE_PLAN } = {}) =>
  runStage(code, { variables: { CONFIG: JSON.stringify(config) }, limits, sleepsAfterMs }, "playSteps", steps);

const wait = (seconds: number): Step => ({ waitMs: seconds * 1000 });
const service = (Name: string, check: object): Step => ({
  put: "agent/service/register",
  body: { Name, Check: { CheckID: Name, ...check } },
});
const url = (name: string, more: object = {}): Step =>
  service(name, { HTTP: `https://${name}.test/`, Interval: "10s", ...more });
const answers = (name: string, status: number): Step => ({ host: `${name}.test`, status });
const names = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const runs = (look: Look, name: string): number => look.calls[`${name}.test`] ?? 0;
const shown = (look: Look, id: string): string => `${look.agent[id]?.Status}: ${look.agent[id]?.Output}`;
const opened = ({ deliveries }: Look): string[] =>
  deliveries.flatMap(({ body }) => (body.includes("alert.opened") ? JSON.parse(body).data.name : [])).sort();

/** Allows the rows in which the object saves its count of what it has used: one for each 400th of the free caps. */
function assertRows({ usage: { requests, rowsWritten, rowsRead } }: Look, rows: number): void {
  const share = requests / 100_000 + rowsWritten / 100_000 + rowsRead / 5_000_000;
  const saves = Math.max(1, Math.ceil(400 * share));
  assert.ok(rowsWritten >= rows && rowsWritten <= rows + saves, `${rowsWritten} rows`);
}

/** Asserts that these checks passed all the time between two looks, and ran at least so often. */
function assertUnhurt(from: Look, to: Look, ids: string[], runsMin: number): void {
  for (const id of ids) {
    assert.deepEqual([to.catalog[id]?.Status, to.catalog[id]?.ModifyIndex], ["passing", from.catalog[id]?.ModifyIndex]);
    assert.ok(runs(to, id) >= runsMin, `${id} ran ${runs(to, id)} times`);
  }
}

for (const [count, sleepsAfterMs] of [
  [1, 0],
  [5, 0],
  [20, 0],
  [20, null],
] as const)
  test(`${count} healthy checks take one alarm and one row a round, ${sleepsAfterMs === null ? "awake" : "asleep"}`, async (t) => {
    const ids = names("web", count);
    const steps = [...ids.flatMap((id) => [url(id), wait(0.7)]), wait(30), "reset", wait(600), "look"] as Step[];
    const config = { alerts: { ...ALERTS, heartbeat_url: "https://beat.test/" } };
    const [look] = await play(steps, { config, sleepsAfterMs });
    t.diagnostic(JSON.stringify(look!.usage));
    assert.deepEqual([look!.usage.alarms, runs(look!, "beat")], [60, 10]);
    assertRows(look!, 60);
    assert.deepEqual(new Set(ids.map((id) => runs(look!, id))), new Set([60]));
  });

test("checks from CONFIG, and outputs that are discarded, cost no more", async () => {
  const checks = names("web", 3).map((id) => ({ id, name: id, http: `https://${id}.test/`, interval: "10s" }));
  const steps: Step[] = ["look", wait(25), "reset", answers("web0", 201), wait(100), "look"];
  const [, look] = await play(steps, { config: { checks, discard_check_output: true } });
  assert.deepEqual([look!.usage.alarms, shown(look!, "web0")], [10, "passing: "]);
  assertRows(look!, 10);
});

test("mixed intervals share the rounds of the shortest, and a new check runs at once", async () => {
  const seconds = [7, 10, 15, 30, 210];
  const register = seconds.flatMap((each) => [url(`s${each}`, { Interval: `${each}s` }), wait(1.3)]);
  const [first, look] = await play([...register, "look", "reset", wait(630), "look"]);
  assert.deepEqual(new Set(Object.values(first!.agent).map(({ Status }) => Status)), new Set(["passing"]));
  assert.deepEqual(
    seconds.map((each) => runs(look!, `s${each}`)),
    seconds.map((each) => 630 / each),
  );
  assert.equal(look!.usage.alarms, 90);
});

test("counts, TTLs, outputs, aliases and deregistration are the same awake and asleep", async () => {
  const config = {
    checks: [
      { id: "filed", name: "filed", http: "https://filed.test/", interval: "10s", failures_before_critical: 3 },
      { id: "filed-ttl", name: "filed-ttl", ttl: "25s", status: "warning" },
    ],
  };
  const counted = { FailuresBeforeWarning: 2, FailuresBeforeCritical: 3, SuccessBeforePassing: 2 };
  const far = (Status: string): Step => ({
    put: "catalog/register",
    body: { Node: "far", Address: "192.0.2.1", Check: { CheckID: "disk", Name: "disk", Status } },
  });
  const round: Step[] = [wait(10), "look"];
  const steps: Step[] = [
    wait(2.5),
    far("passing"),
    url("web", counted),
    service("born", { TTL: "25s", Status: "passing" }),
    service("noted", { TTL: "27500ms", DeregisterCriticalServiceAfter: "1m" }),
    service("mirror", { AliasService: "web" }),
    service("remote", { AliasNode: "far" }),
    { put: "agent/check/pass/noted?note=first" },
    wait(2),
    { put: "agent/check/pass/noted?note=second" },
    answers("web", 500),
    answers("filed", 500),
    ...round,
    far("critical"),
    ...round,
    // Registering the same check again keeps its counts.
    url("web", counted),
    wait(7.25),
    "look",
    wait(0.5),
    "look",
    answers("web", 200),
    ...round,
    ...round,
    wait(60),
    "look",
    wait(10),
    "look",
  ];
  const awake = await play(steps, { config, sleepsAfterMs: null });
  const asleep = await play(steps, { config });
  const texts = (looks: Look[]) =>
    looks.map(({ agent, catalog }) =>
      [agent, catalog].map((checks) =>
        Object.entries(checks)
          .map(([id, { Status, Output }]) => `${id} ${Status} ${Output}`)
          .sort(),
      ),
    );
  assert.deepEqual(texts(asleep), texts(awake));
  const statuses = (id: string): string => asleep.map(({ agent }) => agent[id]?.Status[0] ?? "-").join("");
  const ids = ["web", "filed", "born", "filed-ttl", "noted", "remote"];
  assert.deepEqual(ids.map(statuses), ["pwcccppp", "ppcccccc", "ppcccccc", "wwcccccc", "pppcccc-", "pccccccc"]);
  assert.deepEqual([shown(asleep[0]!, "noted"), asleep[0]!.catalog.noted?.Output], ["passing: second", "first"]);
  assert.equal(shown(asleep[6]!, "noted"), "critical: TTL expired (last output before timeout follows): second");
});

test("frequent heartbeats write every other time, and their TTL never expires early", async (t) => {
  const beats = Array.from({ length: 60 }, (): Step[] => [wait(10), { put: "agent/check/pass/app" }]).flat();
  const steps: Step[] = [service("app", { TTL: "30s" }), ...beats.slice(0, 2), wait(2), "reset", ...beats, "look"];
  const [busy, last, expired] = await play([...steps, wait(29.9), "look", wait(15.2), "look"]);
  t.diagnostic(JSON.stringify(busy!.usage));
  // 30 deadlines, 15 alarms, and as many notes of when the checks must be loaded.
  assertRows(busy!, 60);
  assert.deepEqual([last!.agent.app?.Status, shown(expired!, "app")], ["passing", "critical: TTL expired"]);
});

test("an output that differs at each run is written three times, and then once an hour", async () => {
  // The stage's body names the status.
  const changes = (count: number) =>
    Array.from({ length: count }, (_, at) => [answers("web", 230 + (at % 60)), wait(10)]).flat();
  const [first, later] = await play([url("web"), wait(5), ...changes(3), "look", "reset", ...changes(50), "look"]);
  assert.match(first!.catalog.web!.Output, /status 232$/);
  assert.equal(later!.agent.web?.Output, first!.catalog.web!.Output);
  assertRows(later!, 50);
});

const HEALTHY = names("well", 4);

test("twelve hanging targets leave four healthy checks passing and on time, and alerts get out", async () => {
  const dead = names("dead", 12);
  const register = [...dead.map((id) => url(id)), ...HEALTHY.map((id) => url(id, { Timeout: "3s" }))];
  const hang = dead.map((id) => answers(id, HANGS));
  const steps: Step[] = [...register, wait(15), ...hang, wait(60), "look", "reset", wait(300), "look"];
  const [from, to] = await play(steps, { config: { alerts: ALERTS } });
  assertUnhurt(from!, to!, HEALTHY, 30);
  assert.deepEqual([opened(to!), to!.deliveries.length], [dead.toSorted(), 12]);
  // Four connections give twelve timeouts of ten seconds a turn every 30 s.
  for (const id of dead) assert.ok(runs(to!, id) >= 9, `${id} ran ${runs(to!, id)} times`);
  assert.ok(dead.some((id) => to!.catalog[id]!.Output.includes("waited for a connection")));
});

test("targets that begin to hang one after another do not use up the 50 calls of healthy checks", async () => {
  const dead = names("dead", 5);
  const register = [...dead, ...HEALTHY].flatMap((id) => [url(id), wait(1.1)]);
  const hang = dead.flatMap((id) => [answers(id, HANGS), wait(5)]);
  const steps: Step[] = [...register, wait(15), "look", "reset", ...hang, wait(275), "look"];
  const [from, to] = await play(steps, { config: { alerts: ALERTS } });
  assertUnhurt(from!, to!, HEALTHY, 29);
  assert.deepEqual([opened(to!), to!.calls[HOOKS]], [dead, 5]);
});

test("a TCP check whose packets are dropped hurts no other check, and its alert gets out", async () => {
  const register = [service("db", { TCP: "db.test:5432", Interval: "10s" }), ...HEALTHY.map((id) => url(id))];
  const steps: Step[] = [...register, wait(15), "look", "reset", answers("db", HANGS), wait(280), "look"];
  const [from, to] = await play(steps, { config: { alerts: ALERTS } });
  assertUnhurt(from!, to!, HEALTHY, 28);
  assert.deepEqual([opened(to!), shown(to!, "db")], [["db"], "critical: dial tcp db.test:5432: i/o timeout"]);
});

for (const [plan, limits, alarms] of [
  ["free", FREE_PLAN, 3],
  ["paid", PAID_PLAN, 1],
] as const)
  test(`120 checks all run in each round, which takes ${alarms} of the ${plan} plan's alarms`, async (t) => {
    const ids = names("web", 120);
    const steps: Step[] = [...ids.map((id) => url(id)), wait(25), "look", "reset", wait(100), "look"];
    const [from, to] = await play(steps, { limits });
    t.diagnostic(JSON.stringify(to!.usage));
    assertUnhurt(from!, to!, ids, 10);
    assert.deepEqual([to!.usage.alarms, to!.usage.subrequests], [10 * alarms, 1200]);
  });

test("checks that an alarm left unfinished still run after an eviction", async () => {
  const ids = names("web", 120);
  const register = ids.map((id) => url(id, { Interval: "100s" }));
  // A call takes 40 ms, so the second alarm of the round at 200 s is under way. The stage does not repeat that alarm.
  const steps: Step[] = [...register, wait(150), "reset", wait(50.4), "evict", "look", wait(20), "look"];
  const [cut, to] = await play(steps);
  assert.ok(ids.some((id) => runs(cut!, id) === 0));
  assert.deepEqual(
    ids.filter((id) => runs(to!, id) === 0),
    [],
  );
});
