// /v1/history/availability, against timelines whose answers are known.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ALL_RIGHTS } from "../../../src/acl/rights.ts";
import { availabilityOf } from "../../../src/features/history/availability/query.ts";
import type { Journal } from "../../../src/features/history/journal/journal.ts";
import { parseSegmentName } from "../../../src/features/history/journal/segment.ts";
import type { Availability, AvailabilityState, StateTimes } from "../../../src/types/availability.ts";
import { aclOn, as, manage, newToken, ROOT, statusOf } from "../../agent/acl/fixture.ts";
import { random } from "../../state/fixtures.ts";
import { startTestAgent, type TestAgentOptions } from "../../support/agent.ts";
import { disk, onTables } from "./journal-fixture.ts";

const MINUTE = 60_000;
const HOUR = 3_600_000;
const DAY = 86_400_000;
const START_MS = Date.UTC(2030, 0, 1);
const iso = (ms: number) => new Date(START_MS + ms).toISOString();

/** A server whose wall clock the test sets, in milliseconds after its start. */
async function start(options: TestAgentOptions = {}, ms = 0) {
  const clock = { ms };
  const platform = { ...options.platform, wall: () => START_MS + clock.ms };
  const agent = await startTestAgent({ ...options, platform });
  const register = (Node: string, fields: object) =>
    manage(agent, "PUT", "catalog/register", { Node, Address: "127.0.0.1", ...fields });
  return {
    agent,
    clock,
    journal: agent.agent.server.store.recorder as Journal,
    add: (node: string, ID: string, Service = "web") => register(node, { Service: { ID, Service } }),
    check: (node: string, ServiceID: string, Status: string, CheckID = `c-${ServiceID}`, Output = "") =>
      register(node, { Check: { CheckID, Name: "c", ServiceID, Status, Output } }),
    remove: (Node: string, what: object = {}) => manage(agent, "PUT", "catalog/deregister", { Node, ...what }),
    read: async (rest = "web"): Promise<Availability> =>
      (await manage(agent, "GET", `history/availability/${rest}`)).json(),
    [Symbol.asyncDispose]: () => agent.stop(),
  };
}

for (const [where, options] of [
  ["files", disk],
  ["table storage", onTables],
] as const)
  test(`a known day adds up, on ${where}`, async () => {
    await using s = await start(options());
    const story: [hour: number, step: () => Promise<unknown>][] = [
      [1, () => s.add("a", "w1")],
      [1, () => s.add("B", "w2")],
      [1, () => s.add("a", "db", "db")],
      [2, () => s.check("a", "db", "critical")],
      [3, () => s.check("a", "w1", "warning")],
      [4, () => s.check("a", "w1", "critical")],
      [5.1, () => s.check("B", "", "critical")],
      [6.1, () => s.check("a", "w1", "passing")],
      [7, () => s.remove("B")],
      [9, () => s.check("a", "", "critical", "_node_maintenance")],
      [11, () => s.remove("a", { CheckID: "_node_maintenance" })],
      [12, () => s.remove("a", { ServiceID: "w1" })],
    ];
    for (const [hour, step] of story) {
      s.clock.ms = Math.round(hour * HOUR);
      await step();
    }
    s.clock.ms = 14 * HOUR + 1000;
    const { Day, Week, Now, KnownSince, Truncated } = await s.read();
    const known = {
      Unregistered: 3 * HOUR + 1000,
      Passing: 5 * HOUR,
      Degraded: 3 * HOUR,
      Down: HOUR,
      Maintenance: 2 * HOUR,
    };
    assert.deepEqual(Day.Milliseconds, { ...known, Unknown: 10 * HOUR - 1000 });
    assert.deepEqual(Week.Milliseconds, { ...known, Unknown: 6 * DAY + 10 * HOUR - 1000 });
    assert.deepEqual([Day.Availability, Week.Availability], [8 / 9, 8 / 9]);
    assert.deepEqual([Now, KnownSince, Truncated], [iso(s.clock.ms), iso(0), false]);
    assert.deepEqual([Day.Slices.length, Week.Slices.length], [97, 85]);
    assert.deepEqual(Day.Slices[0], {
      Start: iso(s.clock.ms - DAY),
      Milliseconds: { Unknown: 15 * MINUTE - 1000 },
      WorstAt: null,
    });
    const WorstAt = iso(306 * MINUTE);
    assert.deepEqual(
      Day.Slices.find(({ Start }) => Start === iso(5 * HOUR)),
      { Start: iso(5 * HOUR), Milliseconds: { Degraded: 6 * MINUTE, Down: 9 * MINUTE }, WorstAt },
    );
    assert.deepEqual((await manage(s.agent, "GET", `health/service/web?passing&at=${WorstAt}`)).json(), []);

    // The instance has left, and only its node's check ever failed.
    const gone = (await s.read("WEB?node=b&id=W2")).Day;
    assert.deepEqual([gone.Milliseconds.Passing, gone.Milliseconds.Down], [246 * MINUTE, 114 * MINUTE]);
    assert.equal((await s.read("nothing")).Week.Availability, null);

    s.clock.ms = 7 * DAY + 6 * HOUR;
    const later = await s.read();
    assert.deepEqual([later.Day.Milliseconds, later.Week.Milliseconds.Down], [{ Unregistered: DAY }, 6 * MINUTE]);
    assert.equal(later.Week.Milliseconds.Unknown, undefined);
  });

interface Row {
  Node: { Node: string };
  Service: { ID: string };
  Checks: { CheckID: string; Status: string }[];
}

/** The definition in the manual, applied to an ordinary read. */
function stateOf(rows: Row[]): AvailabilityState {
  const working = rows.filter(({ Checks }) => !Checks.some(({ CheckID }) => CheckID.includes("_maintenance")));
  const statuses = working.map(({ Checks }) => Checks.map(({ Status }) => Status));
  if (working.length === 0) return rows.length === 0 ? "Unregistered" : "Maintenance";
  if (statuses.every((each) => each.includes("critical"))) return "Down";
  return statuses.flat().every((status) => status === "passing") ? "Passing" : "Degraded";
}

test("random timelines add up to what the health route said at each step", async () => {
  const seen = new Set<string>();
  for (const seed of [1, 2]) {
    await using s = await start({ ...disk(), platform: { turnRows: 64 } });
    const next = random(seed);
    const pick = (...names: string[]) => names[next(names.length)]!;
    const whole: StateTimes = {};
    const one: StateTimes = {};
    for (let step = 0; step < 150; step++) {
      const node = pick("a", "b");
      const id = pick("x", "y");
      const status = pick("passing", "passing", "warning", "critical");
      const exists = (await manage(s.agent, "GET", `catalog/node/${node}`)).json()?.Services[id] !== undefined;
      const kind = next(12);
      if (kind === 0) await s.remove(node, next(3) === 0 ? {} : { ServiceID: id });
      else if (kind < 3 || !exists) await s.add(node, id, pick("web", "web", "db"));
      else if (kind < 5) await s.check(node, "", status);
      else if (kind < 8) await s.check(node, id, status, pick("shared", `c-${id}`));
      else if (kind < 9) await s.check(node, id, "critical", `_service_maintenance:${id}`);
      else await s.remove(node, { CheckID: pick("shared", `_service_maintenance:${id}`) });
      const rows: Row[] = (await manage(s.agent, "GET", "health/service/web")).json();
      const ms = next(4) === 0 ? 0 : 1 + next(30 * MINUTE);
      s.clock.ms += ms;
      const own = rows.filter(({ Node, Service }) => Node.Node === "a" && Service.ID === "x");
      for (const [times, state] of [
        [whole!, stateOf(rows)],
        [one!, stateOf(own)],
      ] as const)
        if (ms > 0) times[state] = (times[state] ?? 0) + ms;
    }
    for (const [path, times] of [
      ["web", whole!],
      ["web?node=a&id=x", one!],
    ] as const) {
      const { Week } = await s.read(path);
      assert.deepEqual(Week.Milliseconds, { ...times, Unknown: 7 * DAY - s.clock.ms }, `seed ${seed}`);
      for (const [state, ms] of Object.entries(times) as [AvailabilityState, number][]) {
        assert.equal(
          Week.Slices.reduce((sum, slice) => sum + (slice.Milliseconds[state] ?? 0), 0),
          ms,
        );
        seen.add(state);
      }
    }
  }
  assert.equal(seen.size, 5);
});

test("the dropped changes of a hot check are unknown, and never count as up", async () => {
  await using s = await start({ ...disk(), settings: { journal: { max_size: "1MB" } } });
  await s.add("a", "w1");
  await s.add("a", "db", "db");
  for (let step = 0; step < 300; step++) {
    await s.check("a", "w1", step % 2 === 0 ? "critical" : "passing", "hot", `${step},`.repeat(1000));
    s.clock.ms += MINUTE;
    await s.journal.maintain();
  }
  const { Day, KnownSince } = await s.read();
  const { Passing = 0, Down = 0, Unknown = 0 } = Day.Milliseconds;
  const dropped = Unknown - (DAY - s.clock.ms);
  assert.ok(KnownSince === iso(0) && dropped > 30 * MINUTE && Passing > 10 * MINUTE, JSON.stringify(Day.Milliseconds));
  assert.equal(Passing + Down + dropped, s.clock.ms);
  // Each slice has at most the time that it really had in each state.
  for (const { Start, Milliseconds } of Day.Slices.slice(-20)) {
    const isEven = ((Date.parse(Start) - START_MS) / MINUTE) % 2 === 0;
    assert.ok(
      (Milliseconds.Passing ?? 0) <= (isEven ? 7 : 8) * MINUTE && (Milliseconds.Down ?? 0) <= (isEven ? 8 : 7) * MINUTE,
    );
  }
  assert.equal((await s.read("db")).Day.Milliseconds.Passing, s.clock.ms);
});

test("a restart keeps the past, and the time behind a lost file is unknown", async () => {
  const options = disk();
  {
    await using s = await start(options);
    await s.add("a", "w1");
    for (let hour = 1; hour <= 12; hour++) {
      s.clock.ms = hour * HOUR;
      await s.check("a", "w1", hour % 2 === 1 ? "critical" : "passing");
      await s.journal.flush();
    }
    // Without a snapshot, the log would rebuild the lost file.
    await s.agent.advance(options.config.raft.snapshotIntervalMs);
  }
  const dayAfterRestart = async () => {
    await using s = await start(options, 13 * HOUR);
    return (await s.read()).Day.Milliseconds;
  };
  assert.deepEqual(await dayAfterRestart(), { Passing: 7 * HOUR, Down: 6 * HOUR, Unknown: 11 * HOUR });
  const lost = (await options.blobs.list("journal/0")).sort()[2]!;
  await options.blobs.delete(lost);
  const { Passing = 0, Down = 0, Unknown = 0 } = await dayAfterRestart();
  const knownMs = START_MS + 13 * HOUR - parseSegmentName(lost)!.segment.to.atMs;
  assert.ok(knownMs < 13 * HOUR);
  assert.deepEqual([Passing + Down, Unknown], [knownMs, DAY - knownMs]);
});

test("a read stops at its limit of work, and what lies before is unknown", async () => {
  await using s = await start();
  await s.add("a", "w1");
  await s.add("b", "db", "db");
  for (let step = 0; step < 100; step++) {
    s.clock.ms += MINUTE;
    await s.check("a", "w1", step % 2 === 0 ? "critical" : "passing");
  }
  const read = async (service: string) => {
    await s.journal.prepare(0);
    const args = { service, node: "", id: "" };
    return (await availabilityOf(s.journal.view(0), args, s.agent.agent.server.state, ALL_RIGHTS, 220)).availability;
  };
  const { Truncated, KnownSince, Day } = await read("web");
  assert.deepEqual([Truncated, KnownSince], [true, iso(80 * MINUTE)]);
  assert.deepEqual(Day.Milliseconds, { Down: 10 * MINUTE, Passing: 10 * MINUTE, Unknown: DAY - 20 * MINUTE });
  // The checks of other nodes are not decoded, so they cost little.
  assert.equal((await read("db")).Day.Milliseconds.Passing, 100 * MINUTE);
});

test("a large service is read in turns, and a write meanwhile does not change the answer", async (t) => {
  await using s = await start();
  const operations = Array.from({ length: 2500 }, (_, at) => ({
    Service: { Verb: "set", Node: "a", Service: { ID: `w${at}`, Service: "web" } },
  }));
  await s.check("a", "", "passing");
  for (let at = 0; at < operations.length; at += 64) await manage(s.agent, "PUT", "txn", operations.slice(at, at + 64));
  s.clock.ms = HOUR;
  await s.journal.prepare(0);
  const view = s.journal.view(0);
  const pause = t.mock.method(view, "pause", () => s.check("a", "", "critical"));
  const args = { service: "web", node: "", id: "" };
  const { availability } = await availabilityOf(view, args, s.agent.agent.server.state, ALL_RIGHTS, Infinity);
  // Twice among the present instances, and five times while their registrations are taken back.
  assert.deepEqual([pause.mock.callCount(), availability.Day.Milliseconds.Passing], [7, HOUR]);
  s.clock.ms += HOUR;
  assert.equal((await s.read()).Day.Availability, 0.5);
});

test("only the instances that the token may read are counted", async () => {
  await using s = await start({ config: { acl: aclOn() } });
  await s.add("open", "w1");
  await s.check("open", "w1", "critical");
  await s.add("hush", "w2");
  s.clock.ms = HOUR;
  const { secret } = await newToken(s.agent, 'service "web" { policy = "read" }\nnode "open" { policy = "read" }');
  for (const [token, times, filtered] of [
    [ROOT, { Degraded: HOUR }, null],
    [secret, { Down: HOUR }, "true"],
  ] as const) {
    const reply = await s.agent.fetch("GET", "/v1/history/availability/web", undefined, as(token));
    assert.deepEqual(reply.json().Day.Milliseconds, { ...times, Unknown: DAY - HOUR });
    assert.equal(reply.header("x-consul-results-filtered-by-acls"), filtered);
    assert.doesNotMatch(reply.text, /hush/);
  }
  for (const rest of ["db", "web?node=hush&id=w2"])
    assert.equal(await statusOf(s.agent, `history/availability/${rest}`, secret), 403);
});

test("bad input, a blocked area and a journal that is off are refused", async () => {
  for (const [settings, rest, status] of [
    [{}, "", 400],
    [{}, "web?node=a", 400],
    [{}, "web?at=1", 400],
    [{ journal: { keep: "0" } }, "web", 501],
    [{ http_config: { block_endpoints: ["/v1/health/service/"] } }, "web", 403],
    [{ http_config: { block_endpoints: ["/v1/history/health"] } }, "web", 403],
  ] as const) {
    await using s = await start({ settings });
    assert.equal(
      await statusOf(s.agent, `history/availability/${rest}`, ROOT),
      status,
      JSON.stringify(settings) + rest,
    );
  }
});

const SECOND = 1000;
type Result = [second: number, status: string, output?: string, instance?: string];
const HTTP = { Type: "http", Interval: "10s", Timeout: "2s" };
const TTL = { Type: "ttl" };

// The rows are those that agents of every version write. Each story is read after 600 s.
for (const [title, kind, story, expected] of [
  [
    "the wait for a first result does not count",
    HTTP,
    [
      [0, "critical"],
      [8, "passing", "200"],
    ],
    { Passing: 592 },
  ],
  [
    "a first failure counts from its result",
    HTTP,
    [
      [0, "critical"],
      [8, "critical", "500"],
    ],
    { Down: 592 },
  ],
  ["a check that never gets an output counts as failed", HTTP, [[0, "critical"]], { Down: 600 }],
  ["a check that still waits counts as nothing", HTTP, [[595, "critical"]], {}],
  [
    "a late first success followed failures",
    HTTP,
    [
      [0, "critical"],
      [60, "passing", "200"],
    ],
    { Down: 60, Passing: 540 },
  ],
  [
    "the wait for a first heartbeat does not count",
    TTL,
    [
      [0, "critical"],
      [100, "passing"],
    ],
    { Passing: 500 },
  ],
  [
    "a heartbeat that never comes counts from the TTL",
    TTL,
    [
      [0, "critical"],
      [30, "critical", "TTL expired"],
    ],
    { Down: 570 },
  ],
  [
    "a TTL check may fail without a note",
    TTL,
    [
      [0, "passing", "ok"],
      [10, "critical"],
      [15, "passing"],
    ],
    { Down: 5, Passing: 595 },
  ],
  [
    "the wait after a restart does not count",
    HTTP,
    [
      [0, "passing", "200"],
      [10, "critical"],
      [15, "passing", "200"],
    ],
    { Passing: 595 },
  ],
  [
    "a restart does not interrupt an outage",
    HTTP,
    [
      [0, "critical", "500"],
      [10, "critical"],
      [15, "critical", "500"],
    ],
    { Down: 600 },
  ],
  [
    "a failure counts if outputs are discarded",
    HTTP,
    [
      [0, "passing"],
      [10, "critical"],
      [15, "passing"],
    ],
    { Down: 5, Passing: 595 },
  ],
  [
    "a status that was written to the catalog is a result",
    {},
    [
      [0, "critical"],
      [5, "passing"],
    ],
    { Down: 5, Passing: 595 },
  ],
  [
    "a second instance degrades nothing while it waits",
    HTTP,
    [
      [0, "passing", "200"],
      [10, "critical", "", "w2"],
      [15, "passing", "200", "w2"],
    ],
    { Passing: 600 },
  ],
  [
    "a waiting instance does not hide another's outage",
    HTTP,
    [
      [0, "critical", "500"],
      [590, "critical", "", "w2"],
    ],
    { Down: 600 },
  ],
  [
    "a second registration waits again",
    HTTP,
    [
      [0, "passing", "200"],
      [10, "removed"],
      [20, "critical"],
      [25, "passing", "200"],
    ],
    { Passing: 585 },
  ],
] as [string, object, Result[], StateTimes][])
  test(title, async () => {
    await using s = await start();
    for (const [second, Status, Output = "", ID = "w1"] of story) {
      s.clock.ms = second * SECOND;
      const Check = { CheckID: ID, Name: "c", ServiceID: ID, Status, Output, ...kind };
      const body = { Node: "a", Address: "127.0.0.1", Service: { ID, Service: "web" }, Check };
      await (Status === "removed"
        ? s.remove("a", { ServiceID: ID })
        : manage(s.agent, "PUT", "catalog/register", body));
    }
    s.clock.ms = 600 * SECOND;
    const { Unknown: _unknown, Unregistered: _unregistered, ...counted } = (await s.read()).Day.Milliseconds;
    assert.deepEqual(Object.fromEntries(Object.entries(counted).map(([state, ms]) => [state, ms / SECOND])), expected);
  });

test("an agent's first failure reaches the catalog at once, and a first success leaves 100%", async () => {
  await using s = await start({ config: { checkUpdateIntervalMs: 5 * MINUTE } });
  for (const Name of ["web", "db"])
    await manage(s.agent, "PUT", "agent/service/register", { Name, Check: { TTL: "1h" } });
  s.clock.ms = 5 * SECOND;
  await manage(s.agent, "PUT", "agent/check/pass/service:web");
  await manage(s.agent, "PUT", "agent/check/fail/service:db?note=full");
  await s.agent.settle();
  s.clock.ms = 20 * SECOND;
  assert.equal((await s.read()).Day.Availability, 1);
  assert.equal((await s.read("db")).Day.Milliseconds.Down, 15 * SECOND);
});
