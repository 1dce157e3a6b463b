import assert from "node:assert/strict";
import { test } from "node:test";
import { healthShape, stateShape } from "../../../src/endpoint/operator.ts";
import { Timers } from "../../../src/host/timers.ts";
import type { Raft } from "../../../src/raft/raft.ts";
import { HealthMonitor, type ServerMember } from "../../../src/server/group/server-health.ts";

/** A leader `a` with voters `b` and `c`, as its Raft machine and the pool see them. Tests can change any field. */
class Group {
  nowMs = 0;
  woken: number | null = null;
  leader: string | null = "a";
  lastIndex = 1000;
  lastTerm = 3;
  /** Null if the whole log is durable. */
  stableIndex: number | null = null;
  readonly match = new Map([
    ["b", 1000],
    ["c", 1000],
  ]);
  readonly heardMs = new Map([
    ["b", 0],
    ["c", 0],
  ]);
  readonly status = new Map<string, ServerMember["status"]>([
    ["a", "alive"],
    ["b", "alive"],
    ["c", "alive"],
  ]);
  readonly diverged = new Set<string>();
  diskFull = false;
  servers = ["a", "b", "c"].map((id) => ({ id, address: `${id}:8300`, voter: true }));
  readonly timers = new Timers({ now: () => this.nowMs, wakeAt: (at) => (this.woken = at) });
  readonly autopilot: HealthMonitor;
  sleeps = false;

  constructor() {
    this.autopilot = new HealthMonitor({
      timers: this.timers,
      raft: raftOf(this),
      now: () => this.nowMs,
      wall: () => 1_000_000 + this.nowMs,
      thresholds: () => ({ lastContactMs: 200, maxTrailingLogs: 250 }),
      member: (id) => {
        const status = this.status.get(id);
        return status === undefined ? null : { name: `node-${id}`, status, version: "1", meta: {} };
      },
      diverged: (id) => this.diverged.has(id),
      diskFull: () => this.diskFull,
      sleeps: () => this.sleeps,
      looked: () => {},
    });
    this.autopilot.changed();
  }

  /** Advances time and records contact with these servers. */
  pass(ms: number, heard: readonly string[] = ["b", "c"]): void {
    this.nowMs += ms;
    for (const id of heard) this.heardMs.set(id, this.nowMs);
    this.timers.wake();
  }

  healthy(): Record<string, boolean> {
    return Object.fromEntries(this.autopilot.health.servers.map(({ id, healthy }) => [id, healthy]));
  }
}

/** The leader's Raft state. */
function raftOf(group: Group): Raft {
  return {
    id: "a",
    configurationIndex: 7,
    get leader() {
      return group.leader;
    },
    get lastIndex() {
      return group.lastIndex;
    },
    get stableIndex() {
      return group.stableIndex ?? group.lastIndex;
    },
    get lastTerm() {
      return group.lastTerm;
    },
    get configuration() {
      return { servers: group.servers };
    },
    get progress() {
      return group.servers
        .filter(({ id }) => id !== "a")
        .map(({ id }) => ({ id, match: group.match.get(id) ?? 0, lastContactMs: group.heardMs.get(id) ?? 0 }));
    },
    termAt: (index: number) => (index >= 900 ? group.lastTerm : index === 0 ? null : group.lastTerm - 1),
    lastContact: () => (group.leader === "a" ? 0 : 5000),
  } as unknown as Raft;
}

test("autopilot reports unchecked servers as unhealthy, with the Raft configuration's index as their last index", () => {
  const group = new Group();
  const { servers, healthy, failureTolerance } = group.autopilot.health;
  assert.deepEqual([healthy, failureTolerance], [false, 0]);
  assert.deepEqual(
    servers.map(({ id, lastIndex, leader, name }) => [id, lastIndex, leader, name]),
    [
      ["a", 7, false, "node-a"],
      ["b", 7, false, "node-b"],
      ["c", 7, false, "node-c"],
    ],
  );
});

test("autopilot: three healthy servers have a failure tolerance of one", () => {
  const group = new Group();
  group.pass(2000);
  const { servers, healthy, failureTolerance } = group.autopilot.health;
  assert.deepEqual([healthy, failureTolerance], [true, 1]);
  assert.deepEqual(
    servers.map(({ leader, lastContactMs, lastTerm, lastIndex }) => [leader, lastContactMs, lastTerm, lastIndex]),
    [
      [true, 0, 3, 1000],
      [false, 0, 3, 1000],
      [false, 0, 3, 1000],
    ],
  );
});

test("autopilot: a leader that was stalled listens before it blames its followers", () => {
  for (const [first, then] of [
    [[], ["b", "c"]],
    [[], []],
    [["b"], ["b", "c"]],
    [["b"], ["b"]],
  ]) {
    const group = new Group();
    group.pass(2000);
    group.pass(3000, first);
    assert.deepEqual(group.healthy(), { a: true, b: true, c: true });
    group.pass(250, then);
    assert.deepEqual(group.healthy(), { a: true, b: then.includes("b"), c: then.includes("c") });
  }
});

test("autopilot: a leader or follower with a full disk is unhealthy, and lowers the failure tolerance", () => {
  const group = new Group();
  group.pass(2000);
  group.lastIndex += 10;
  group.match.set("b", group.lastIndex);
  for (let i = 0; i < 4; i++) {
    // The slow server still makes progress in each round.
    if (i > 0) group.match.set("b", (group.lastIndex += 10) - 1);
    group.pass(2000);
  }
  assert.deepEqual(group.healthy(), { a: true, b: true, c: false });
  assert.equal(group.autopilot.health.failureTolerance, 0);
  group.match.set("b", group.lastIndex).set("c", group.lastIndex);
  group.diskFull = true;
  group.pass(2000);
  assert.deepEqual(group.healthy(), { a: false, b: true, c: true });
  group.diskFull = false;
  group.pass(2000);
  assert.equal(group.autopilot.health.failureTolerance, 1);
});

test("autopilot resets server health on a new leader, so a failing server gets a full grace period", () => {
  const group = new Group();
  group.leader = "c";
  group.pass(60_000, []);
  group.leader = "a";
  group.autopilot.led();
  group.status.set("c", "failed");
  group.pass(2000, ["b"]);
  const { servers } = group.autopilot.health;
  assert.deepEqual(
    servers.map(({ id, healthy, stableMs }) => [id, healthy, stableMs]),
    [
      ["a", true, 0],
      ["b", true, 0],
      ["c", false, 2000],
    ],
  );
});

const ailments: readonly [string, (group: Group) => void, Record<string, boolean>][] = [
  [
    "that is silent for longer than the threshold",
    (group) => {
      group.pass(2000, ["c"]);
      group.pass(250, ["c"]);
    },
    { a: true, b: false, c: true },
  ],
  [
    "that is too far behind",
    (group) => {
      group.match.set("b", 949);
      group.lastIndex = 1200;
      group.match.set("c", 950);
      group.pass(2000);
    },
    { a: true, b: false, c: true },
  ],
  [
    "with a log of an older term",
    (group) => {
      group.match.set("b", 890);
      group.pass(2000);
    },
    { a: true, b: false, c: true },
  ],
  [
    "that gossip marks as failed",
    (group) => {
      group.status.set("b", "failed");
      group.pass(2000);
    },
    { a: true, b: false, c: true },
  ],
  [
    "that gossip does not know",
    (group) => {
      group.status.delete("b");
      group.pass(2000);
    },
    { a: true, b: false, c: true },
  ],
  [
    "whose state has diverged",
    (group) => {
      group.diverged.add("b");
      group.pass(2000);
    },
    { a: true, b: false, c: true },
  ],
  [
    "without a leader",
    (group) => {
      group.leader = null;
      group.pass(2000);
    },
    { a: false, b: false, c: false },
  ],
];
for (const [name, ail, wanted] of ailments) {
  test(`autopilot: a server ${name} is unhealthy`, () => {
    const group = new Group();
    group.pass(2000);
    ail(group);
    assert.deepEqual(group.healthy(), wanted);
    assert.equal(group.autopilot.health.healthy, false);
  });
}

test("autopilot reports a reason for bad health only for a server whose state has diverged", () => {
  const group = new Group();
  group.diverged.add("b");
  group.pass(2000);
  const { health } = group.autopilot;
  const rows = healthShape(health)["Servers"] as { ID: string; Reason?: string }[];
  const states = Object.values(stateShape(health)["Servers"] as Record<string, { ID: string; Reason?: string }>);
  for (const list of [rows, states])
    assert.deepEqual(
      list.map(({ ID, Reason }) => [ID, Reason]),
      [
        ["a", undefined],
        ["b", "its state differs from that of the group"],
        ["c", undefined],
      ],
    );
});

for (const [what, { size, sleeps, step }, healthy] of [
  ["a leader whose disk hangs", { size: 3, sleeps: false, step: 0 }, false],
  ["a lone server whose disk hangs", { size: 1, sleeps: false, step: 0 }, false],
  ["a leader whose disk is always far behind, but moves", { size: 3, sleeps: false, step: 1 }, true],
  ["a lone server that is writing at every check", { size: 1, sleeps: false, step: 1 }, true],
  ["a Worker, which has no disk to judge,", { size: 1, sleeps: true, step: 0 }, true],
] as const)
  test(`autopilot: ${what} is ${healthy ? "healthy" : "unhealthy"}`, () => {
    const group = new Group();
    group.servers = group.servers.slice(0, size);
    group.sleeps = sleeps;
    group.autopilot.changed();
    group.stableIndex = 100;
    for (let check = 0; check < 10; check += 1) {
      group.stableIndex += step;
      group.pass(2000);
      assert.equal(group.healthy().a, healthy || check < 3, `check ${check}`);
    }
  });

test("autopilot: StableSince changes only when health changes", () => {
  const group = new Group();
  const since = (): number | undefined => group.autopilot.health.servers.find(({ id }) => id === "b")?.stableSinceMs;
  group.pass(2000);
  assert.equal(since(), 1_002_000);
  group.pass(2000);
  assert.equal(since(), 1_002_000);
  group.pass(2000, ["c"]);
  group.pass(250, ["c"]);
  assert.equal(since(), 1_006_250);
  group.pass(2000);
  assert.equal(since(), 1_008_250);
});

test("autopilot checks health periodically in a cluster, and on demand on a single server", () => {
  const group = new Group();
  assert.equal(group.timers.pending, 1);
  group.servers = group.servers.slice(0, 1);
  group.autopilot.changed();
  assert.equal(group.timers.pending, 0);
  group.nowMs += 1999;
  assert.deepEqual(group.healthy(), { a: false });
  group.sleeps = true;
  assert.deepEqual(group.healthy(), { a: true });
  group.sleeps = false;
  group.nowMs += 2000;
  assert.deepEqual(group.healthy(), { a: true });
  group.servers.push({ id: "d", address: "d:1", voter: false });
  group.autopilot.changed();
  assert.equal(group.timers.pending, 1);
  assert.deepEqual(group.healthy(), { a: true, d: false });
  group.autopilot.stop();
  assert.equal(group.timers.pending, 0);
});
