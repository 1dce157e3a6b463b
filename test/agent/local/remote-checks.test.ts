// Checks run by remote checkers, on virtual time with in-memory rows. Covers lost assignments, regions that disagree or
// stop reporting, and sleep.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createTables } from "../../../runtimes/cloudflare/storage/schema.ts";
import { SqlTables } from "../../../runtimes/cloudflare/storage/tables.ts";
import { RemoteChecks } from "../../../src/agent/local/remote-checks.ts";
import type { CheckerAnswer, CheckerOrder, CheckerTask } from "../../../src/check/checker-orders.ts";
import { boundedSpec } from "../../../src/check/defaults-and-limits.ts";
import type { CheckSpec } from "../../../src/check/spec.ts";
import type { CheckStatus } from "../../../src/types/records.ts";
import { FakeStorage } from "../../runtimes/cloudflare/fake-storage.ts";
import { noTiming } from "../../support/check-timing.ts";
import { recordingLogger, settle, VirtualTime } from "./local-fixture.ts";

const http = (url: string, intervalMs = 10_000): CheckSpec =>
  boundedSpec(
    {
      ...noTiming,
      kind: "http",
      intervalMs,
      url,
      method: "",
      headers: {},
      body: "",
      disableRedirects: false,
      tlsServerName: "",
      tlsSkipVerify: false,
    },
    0,
  ).spec;

/** One checker, as the agent sees it. */
class FakeChecker {
  readonly tasks = new Map<string, CheckerTask>();
  isReachable = true;
  agoMs: number | null = 1000;
  calls = 0;

  call({ set, remove }: CheckerOrder): CheckerAnswer {
    this.calls += 1;
    if (!this.isReachable) throw new Error("nobody there");
    for (const { id, revision } of remove) if ((this.tasks.get(id)?.revision ?? 0) <= revision) this.tasks.delete(id);
    for (const task of set) this.tasks.set(task.id, task);
    return { tasks: Array.from(this.tasks.values(), ({ id, revision }) => ({ id, revision, agoMs: this.agoMs })) };
  }
}

class World {
  readonly time = new VirtualTime();
  readonly storage = new FakeStorage();
  readonly checkers = new Map<string, FakeChecker>();
  readonly shown = new Map<string, string>();
  readonly wanted = new Map<string, CheckSpec>();
  readonly log = recordingLogger();
  regions: string[];
  remote: RemoteChecks;

  constructor(...regions: string[]) {
    createTables(this.storage.sql);
    this.regions = regions;
    this.remote = this.#start();
  }

  #start(): RemoteChecks {
    const remote = new RemoteChecks({
      checkers: {
        regions: this.regions,
        call: async (region, shard, order) => this.checker(region, shard).call(order),
      },
      platform: {
        now: () => this.time.now(),
        wall: () => 1_700_000_000_000 + this.time.now(),
        tables: new SqlTables(this.storage),
      },
      timers: this.time.timers,
      logger: this.log.logger,
      told: (id, status, output) => this.shown.set(id, `${status} ${output}`),
    });
    for (const [id, spec] of this.wanted) if (remote.runs(spec)) remote.set(id, spec);
    remote.start((id) => this.wanted.has(id));
    return remote;
  }

  /** The agent sleeps and wakes. */
  async sleep(): Promise<void> {
    this.remote.stop();
    this.shown.clear();
    this.remote = this.#start();
    await settle();
  }

  checker(region: string, shard = 0): FakeChecker {
    const name = `${region} ${shard}`;
    const checker = this.checkers.get(name) ?? new FakeChecker();
    this.checkers.set(name, checker);
    return checker;
  }

  set(id: string, spec: CheckSpec): void {
    this.wanted.set(id, spec);
    this.remote.set(id, spec);
  }

  remove(id: string): void {
    this.wanted.delete(id);
    this.remote.remove(id);
  }

  says(region: string, id: string, status: CheckStatus): string[] {
    const revision = this.checker(region).tasks.get(id)?.revision ?? 0;
    return this.remote.report(region, [{ id, revision, status, output: "o" }]).gone;
  }

  get calls(): number {
    return [...this.checkers.values()].reduce((sum, { calls }) => sum + calls, 0);
  }
}

test("each region's checker receives only new, changed and removed checks", async () => {
  const world = new World("weur", "enam");
  world.set("a", http("http://a/"));
  await world.time.advance(10);
  for (const region of ["weur", "enam"]) assert.deepEqual([...world.checker(region).tasks.keys()], ["a"]);
  const { calls } = world;
  world.set("a", http("http://a/"));
  await world.sleep();
  await world.time.advance(1000);
  assert.equal(world.calls, calls);
  world.set("a", http("http://b/"));
  await world.time.advance(10);
  const spec = world.checker("enam").tasks.get("a")?.spec;
  assert.equal(spec?.kind === "http" && spec.url, "http://b/");
  world.remove("a");
  await world.time.advance(10);
  assert.equal(world.checker("weur").tasks.size + world.checker("enam").tasks.size, 0);
  const last = world.calls;
  await world.time.advance(3_600_000);
  assert.equal(world.calls, last, "nothing is asked where there is nothing");
});

test("a check update is retried until the region's checker receives it, even across hibernation", async () => {
  const world = new World("weur");
  world.checker("weur").isReachable = false;
  world.set("a", http("http://a/"));
  await world.time.advance(5000);
  await world.sleep();
  await world.time.advance(60_000);
  assert.ok(world.calls >= 4);
  world.checker("weur").isReachable = true;
  await world.time.advance(60_000);
  assert.deepEqual([...world.checker("weur").tasks.keys()], ["a"]);
  // A removal is retried too, but must not remove a check that was registered again in the meantime.
  world.checker("weur").isReachable = false;
  world.remove("a");
  await world.time.advance(1000);
  world.set("a", http("http://c/"));
  world.checker("weur").isReachable = true;
  await world.time.advance(120_000);
  const spec = world.checker("weur").tasks.get("a")?.spec;
  assert.equal(spec?.kind === "http" && spec.url, "http://c/");
});

test("a region's check result applies immediately, unless the check was changed or removed", async () => {
  const world = new World("weur");
  world.set("a", http("http://a/"));
  await world.time.advance(10);
  assert.deepEqual(world.says("weur", "a", "passing"), []);
  assert.equal(world.shown.get("a"), "passing o");
  const { revision = 0 } = world.checker("weur").tasks.get("a") ?? {};
  world.set("a", http("http://b/"));
  world.remote.report("weur", [{ id: "a", revision, status: "critical", output: "old" }]);
  assert.equal(world.shown.get("a"), "passing o");
  assert.deepEqual(world.says("oc", "a", "passing"), ["a"]);
  assert.deepEqual(world.says("weur", "b", "passing"), ["b"]);
  await world.sleep();
  await world.time.advance(10);
  world.says("weur", "a", "critical");
  await world.sleep();
  assert.equal(world.shown.get("a"), "critical o", "told again: the shown state may be older than the row");
});

test("checkers are polled when regions disagree about a check, and unresponsive checkers are ignored", async () => {
  const world = new World("weur", "enam");
  world.set("a", http("http://a/"));
  await world.time.advance(10);
  world.says("weur", "a", "passing");
  world.says("enam", "a", "passing");
  await world.time.advance(10);
  const { calls } = world;
  world.says("weur", "a", "critical");
  assert.match(world.shown.get("a") ?? "", /^passing weur: critical: o\nenam: passing: o$/);
  await world.time.advance(10);
  assert.equal(world.calls, calls + 2, "both were asked whether they are there");
  await world.sleep();
  world.checker("enam").isReachable = false;
  await world.time.advance(61_000);
  assert.match(world.shown.get("a") ?? "", /^passing/, "one call that fails says nothing");
  await world.time.advance(10_000);
  assert.match(
    world.shown.get("a") ?? "",
    /^critical weur: critical: o\nenam: passing \(no recent report, not counted\): o$/,
  );
  assert.ok(world.log.lines.some((line) => line.startsWith("warn checker is not responding")));
  await world.sleep();
  assert.match(world.shown.get("a") ?? "", /^critical/);
  world.checker("enam").isReachable = true;
  await world.time.advance(120_000);
  assert.match(world.shown.get("a") ?? "", /^passing/);
});

test("a checker that misses two calls is ignored, even if the agent slept between them", async () => {
  const world = new World("weur", "enam");
  world.set("a", http("http://a/"));
  await world.time.advance(10);
  world.says("enam", "a", "passing");
  world.checker("enam").isReachable = false;
  world.says("weur", "a", "critical");
  await world.time.advance(10);
  await world.sleep();
  assert.match(world.shown.get("a") ?? "", /^passing/);
  await world.time.advance(5000);
  assert.match(world.shown.get("a") ?? "", /^critical/);
});

test("a checker's result is ignored once it is three intervals old", async () => {
  const world = new World("weur", "enam");
  world.set("a", http("http://a/", 60_000));
  await world.time.advance(10);
  world.says("weur", "a", "critical");
  world.says("enam", "a", "passing");
  world.checker("enam").agoMs = 170_000;
  await world.time.advance(70_000);
  assert.match(world.shown.get("a") ?? "", /^passing/);
  world.checker("enam").agoMs = 200_000;
  await world.time.advance(70_000);
  assert.match(world.shown.get("a") ?? "", /^critical/);
});

test("healthy checkers are polled every ten minutes, even across hibernation", async () => {
  const world = new World("weur", "enam");
  world.set("a", http("http://a/"));
  await world.time.advance(10);
  for (const region of world.regions) world.says(region, "a", "passing");
  const { calls } = world;
  for (let minute = 0; minute < 9; minute++) {
    await world.time.advance(60_000);
    await world.sleep();
  }
  assert.equal(world.calls, calls);
  await world.time.advance(61_000);
  assert.equal(world.calls, calls + 2);
  // A checker that lost a check is given it again.
  world.checker("enam").tasks.clear();
  await world.time.advance(601_000);
  assert.deepEqual([...world.checker("enam").tasks.keys()], ["a"]);
});

test("adding a region assigns the checks to its checker, and removing the region unassigns them", async () => {
  const world = new World("weur");
  world.set("a", http("http://a/"));
  await world.time.advance(10);
  world.says("weur", "a", "passing");
  world.regions = ["weur", "oc"];
  await world.sleep();
  await world.time.advance(10);
  assert.deepEqual([...world.checker("oc").tasks.keys()], ["a"]);
  assert.equal(world.shown.get("a"), "passing weur: passing: o\noc: no result yet");
  world.regions = [];
  await world.sleep();
  await world.time.advance(10);
  assert.equal(world.checker("weur").tasks.size + world.checker("oc").tasks.size, 0);
});

test("a checker holds 200 checks, and a freed slot is reused", async () => {
  const world = new World("weur");
  for (let at = 0; at < 401; at++) world.set(`c${at}`, http("http://a/"));
  await world.time.advance(10);
  assert.deepEqual(
    [0, 1, 2, 3].map((shard) => world.checker("weur", shard).tasks.size),
    [200, 200, 1, 0],
  );
  world.remove("c7");
  await world.time.advance(10);
  await world.sleep();
  world.set("new", http("http://a/"));
  await world.time.advance(10);
  assert.ok(world.checker("weur").tasks.has("new"));
});

test("a check that is set anew gets a new revision, and keeps its status until the checker reports", async () => {
  const world = new World("weur");
  const spec = http("https://a.example/");
  const revision = () => world.checker("weur").tasks.get("a")!.revision;
  world.set("a", spec);
  await world.time.advance(1);
  world.says("weur", "a", "critical");
  const first = revision();
  world.remote.set("a", spec, true);
  await world.time.advance(1);
  assert.ok(revision() > first);
  assert.match(world.shown.get("a")!, /^critical/);
  world.says("weur", "a", "passing");
  assert.match(world.shown.get("a")!, /^passing/);
});
