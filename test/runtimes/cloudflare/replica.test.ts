// Which requests a replica may answer, which replica is nearest, and how it copes with a silent datacenter. Uses a
// manual clock.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { ObjectNamespace } from "../../../runtimes/cloudflare/object-state.ts";
import { nearestRegion } from "../../../runtimes/cloudflare/regions.ts";
import { type CachedRegionAnswer, IDLE_MS, RegionReplica } from "../../../runtimes/cloudflare/replica/replica.ts";
import type { ReplicaConnection, LinkListener } from "../../../runtimes/cloudflare/replica/replica-link.ts";
import {
  ALL,
  AS_IT_WAS,
  ASK_DIRECTLY,
  type ReplicaAsk,
  type DatacenterToReplica,
} from "../../../runtimes/cloudflare/replica/replica-protocol.ts";
import type { Environment } from "../../../runtimes/cloudflare/worker-variables.ts";
import { answer } from "../../../runtimes/cloudflare/worker/worker.ts";
import { staleQuestionOf } from "../../../runtimes/cloudflare/worker/stale-reads.ts";
import { Timers } from "../../../src/host/timers.ts";
import { text, utf8 } from "../../../src/util/bytes.ts";
import { SharedBodies } from "../../../runtimes/cloudflare/replica/shared-bodies.ts";

const ANY = Number.POSITIVE_INFINITY;

test("a Worker parses a request's URL into a query for a replica", () => {
  const of = (path: string): unknown => {
    const question = staleQuestionOf(new URL(path, "https://worker"), "dc1");
    return question && [question.target, question.index, question.waitMs, question.maxStaleMs];
  };
  const table: [string, unknown][] = [
    ["/v1/kv/a?stale", ["/v1/kv/a?stale=", 0, 225_000, ANY]],
    ["/v1/kv/a?dc=dc1&stale&recurse", ["/v1/kv/a?recurse=&stale=", 0, 225_000, ANY]],
    ["/v1/health/service/web?passing&max_stale=2s", ["/v1/health/service/web?passing=&stale=", 0, 225_000, 2000]],
    ["/v1/catalog/nodes?stale&near=a&index=7&wait=5s", ["/v1/catalog/nodes?near=a&stale=", 7, 5000, ANY]],
    ["/v1/kv/a?stale&index=99999999999999999999", ["/v1/kv/a?stale=", Number.MAX_SAFE_INTEGER, 225_000, ANY]],
    ["/v1/kv/stale", null],
    ["/v1/kv/a", null],
    ["/v1/kv/a?stale&consistent", null],
    ["/v1/kv/a?stale&cached", null],
    ["/v1/kv/a?stale&dc=dc2", null],
    ["/v1/kv/a?stale&datacenter=dc1", null],
    ["/v1/kv/a?stale&wait=soon", null],
    ["/v1/kv/a?stale&index=-1", null],
    ["/v1/kv/a?max_stale=much", null],
    ["/v1/query/q/execute?stale", null],
    ["/v1/event/list?stale", null],
    ["/v1/watch/kv/a?stale", null],
  ];
  for (const [path, expected] of table) assert.deepEqual(of(path), expected, path);
});

test("a Worker chooses the replica region nearest to the client", () => {
  const all = ["weur", "enam", "wnam", "apac", "oc", "sam"];
  const at = (latitude: string, longitude: string): object => ({ latitude, longitude });
  const table: [readonly string[], object | undefined, string][] = [
    [all, at("52.5", "13.4"), "weur"],
    [all, at("40.7", "-74.0"), "enam"],
    [all, at("37.8", "-122.4"), "wnam"],
    [all, at("35.7", "139.7"), "apac"],
    [all, at("-36.8", "174.8"), "oc"],
    [all, { continent: "SA" }, "sam"],
    [all, { continent: "EU", latitude: "?" }, "weur"],
    [all, { continent: "T1" }, "weur"],
    [all, undefined, "weur"],
    [["enam", "apac"], at("52.5", "13.4"), "enam"],
  ];
  for (const [regions, token, expected] of table)
    assert.equal(nearestRegion(regions, token), expected, JSON.stringify(token));
});

test("a Worker routes a stale read to the nearest replica or datacenter, and reports invalid settings", async () => {
  const asked: string[] = [];
  const objects = (kind: string): ObjectNamespace => ({
    idFromName: (name) => name,
    get: (name) => ({
      fetch: async () => {
        asked.push(`${kind} ${String(name)}`);
        if (kind === "broken") throw new Error("overloaded");
        return new Response("", { headers: { "X-Proconsul-Replica": "yes" } });
      },
    }),
  });
  const ask = async (
    path: string,
    settings: Partial<Environment>,
    cf: object = { continent: "EU" },
  ): Promise<string> => {
    const request = Object.assign(new Request(`http://localhost${path}`), { cf });
    const answered = await answer(request, {
      DATACENTER: objects("datacenter"),
      REPLICA: objects("replica"),
      ...settings,
    });
    return answered.status === 200 ? asked.splice(0).join(", ") : answered.text();
  };
  const both = { REPLICA_REGIONS: "enam, apac" };
  assert.equal(await ask("/v1/kv/a?stale", {}), "datacenter dc1");
  assert.equal(await ask("/v1/kv/a?stale", both), "replica dc1:r:enam");
  assert.equal(await ask("/dns-query?name=a.service.consul", both, { continent: "AS" }), "replica dc1:r:apac");
  assert.equal(await ask("/v1/kv/a", both), "datacenter dc1");
  assert.equal(await ask("/v1/kv/a?stale&dc=dc9", both), "datacenter dc1");
  assert.equal(await ask("/v1/kv/a?stale", { ...both, LOCATION_HINT: "weur" }), "datacenter dc1");
  assert.equal(
    await ask("/v1/kv/a?stale", { ...both, REPLICA: objects("broken") }),
    "broken dc1:r:enam, datacenter dc1",
  );
  assert.match(await ask("/v1/kv/a?stale", { REPLICA_REGIONS: "mars" }), /^REPLICA_REGIONS: mars is not one of wnam, /);
  assert.equal(await ask("/v1/kv/a", { REPLICA_REGIONS: "mars" }), "datacenter dc1");
});

/** A replica, with the test acting as the datacenter. */
class World {
  nowMs = 1_000_000;
  readonly timers: Timers = new Timers({ now: () => this.nowMs, wakeAt: () => {} });
  readonly replica: RegionReplica;
  asks: ReplicaAsk[] = [];
  canConnect = true;
  opened = 0;
  link: (ReplicaConnection & { heardAtMs: number }) | null = null;
  #listener: LinkListener | null = null;

  constructor(ageMaxMs = Infinity) {
    this.replica = new RegionReplica({
      ageMaxMs,
      timers: this.timers,
      now: () => this.nowMs,
      open: async (listener) => {
        this.opened += 1;
        if (!this.canConnect) throw new Error("unreachable");
        this.#listener = listener;
        this.link = {
          heardAtMs: this.nowMs,
          ask: (asks) => void this.asks.push(...asks),
          beat: () => {},
          close: () => this.lose(),
        };
        return this.link;
      },
    });
  }

  lose(): void {
    this.link = null;
    this.#listener?.lost();
  }

  /** Answers the query with this id, by default the latest. */
  async tell(value: string, index: number, id: number = this.asks.at(-1)?.[0] ?? -1): Promise<void> {
    const headers = ["X-Consul-Index", String(index)];
    await this.say({ ID: id, Status: 200, Version: `${index}.${value}`, Index: index, Headers: headers }, value);
  }

  async say(told: Partial<DatacenterToReplica> & { ID: number }, body = ""): Promise<void> {
    this.#listener?.told({ Status: AS_IT_WAS, Version: "", Index: 0, Headers: [], Frames: 0, ...told }, utf8(body));
    await settled();
  }

  async pass(ms: number, isHeard = true): Promise<void> {
    for (let left = ms; left > 0; left -= 500) {
      this.nowMs += Math.min(left, 500);
      if (isHeard && this.link !== null) this.link.heardAtMs = this.nowMs;
      this.timers.wake();
      await settled();
    }
  }

  /** Returns the value, its age and whether the datacenter is in contact, or null if the datacenter must answer. */
  async ask(path: string): Promise<unknown> {
    const question = staleQuestionOf(new URL(path, "https://worker"), "dc1");
    assert.ok(question !== null);
    const answer = await this.replica.ask(question);
    return answer && [valueOf(answer.kept), answer.ageMs, answer.isLinked];
  }
}

const valueOf = ({ body }: CachedRegionAnswer): string => text(body);
const settled = (): Promise<void> => new Promise((resolve) => setTimeout(resolve));

test("a replica stores identical bodies once, and frees them after their last use", () => {
  const bodies = new SharedBodies();
  const kept = ["one", "one", "other"].map((value) => bodies.add(utf8(value)));
  assert.equal(kept[0], kept[1]);
  assert.deepEqual(
    kept.map((body) => (bodies.release(body), bodies.bytes)),
    [8, 5, 0],
  );
});

describe("a replica", () => {
  for (const reason of ["its lease ends", "the datacenter is silent for too long"])
    test(`with ACLs on, a replica stops serving an answer when ${reason}`, async () => {
      const isLeased = reason === "its lease ends";
      const world = new World(2000);
      const first = world.replica.ask({ target: "/v1/kv/a?stale=", index: 0, waitMs: 0, maxStaleMs: ANY });
      await settled();
      await world.tell("one", 5);
      await world.say({ ID: 1, ...(isLeased && { UntilMs: world.nowMs + 2000 }) });
      const { kept } = (await first)!;
      await world.pass(1500, isLeased);
      assert.ok(world.replica.has(kept));
      await world.pass(1000, isLeased);
      assert.ok(!world.replica.has(kept));
      const again = world.ask("/v1/kv/a?stale");
      await world.pass(10_000, isLeased);
      assert.equal(await again, null);
    });

  test("a replica renews an answer with an overdue key once for all requests, and never by itself", async () => {
    const world = new World();
    const first = world.ask("/v1/kv/a?stale");
    await settled();
    const ExpiresAtMs = world.nowMs + 1000;
    await world.say({ ID: 1, Status: 200, Version: "5.one", Index: 5, ExpiresAtMs }, "one");
    await world.say({ ID: 1, ExpiresAtMs });
    await first;
    world.asks = [];
    await world.pass(3000);
    assert.deepEqual(world.asks, []);
    // By the datacenter's clock, the key is still there.
    const early = [world.ask("/v1/kv/a?stale"), world.ask("/v1/kv/a?stale")];
    await world.say({ ID: 1, ExpiresAtMs });
    assert.deepEqual([await Promise.all(early), world.asks.length], [[null, null], 1]);
    const late = [world.ask("/v1/kv/a?stale"), world.ask("/v1/kv/a?stale")];
    await settled();
    assert.equal(world.asks.length, 2);
    await world.tell("gone", 5);
    for (const answer of late) assert.deepEqual(await answer, ["gone", 0, true]);
  });

  test("a replica that is cut off does not serve an overdue key", async () => {
    const world = new World();
    const first = world.ask("/v1/kv/a?stale");
    await settled();
    await world.say({ ID: 1, Status: 200, Version: "5.one", Index: 5, ExpiresAtMs: world.nowMs + 1000 }, "one");
    await first;
    world.canConnect = false;
    world.lose();
    await world.pass(500);
    assert.deepEqual(await world.ask("/v1/kv/a?stale"), ["one", 500, false]);
    await world.pass(500);
    assert.equal(await world.ask("/v1/kv/a?stale"), null);
  });

  test("a replica subscribes once for identical queries, then follows the updates", async () => {
    const world = new World();
    const both = [world.ask("/v1/kv/a?stale"), world.ask("/v1/kv/a?dc=dc1&stale")];
    await settled();
    assert.deepEqual(world.asks, [[1, "/v1/kv/a?stale=", ""]]);
    await world.tell("one", 5);
    assert.deepEqual(await Promise.all(both), [
      ["one", 0, true],
      ["one", 0, true],
    ]);
    // It subscribes again with its current version, and learns that nothing has changed.
    assert.deepEqual(world.asks.at(-1), [1, "/v1/kv/a?stale=", "5.one"]);
    await world.say({ ID: 1 });
    await world.pass(2000);
    assert.deepEqual(await world.ask("/v1/kv/a?stale"), ["one", 0, true]);
    await world.tell("two", 6);
    assert.deepEqual(await world.ask("/v1/kv/a?stale"), ["two", 0, true]);
  });

  test("a replica answers a blocking query on a change or timeout, but forwards an unknown index", async () => {
    const world = new World();
    const first = world.ask("/v1/kv/a?stale&index=3");
    await settled();
    await world.tell("one", 5);
    assert.deepEqual(await first, ["one", 0, true]);
    await world.say({ ID: 1 });
    const waiting = world.ask("/v1/kv/a?stale&index=5&wait=10s");
    await world.pass(5000);
    await world.tell("two", 6);
    assert.deepEqual(await waiting, ["two", 0, true]);
    await world.say({ ID: 1 });
    const startedMs = world.nowMs;
    const inVain = world.ask("/v1/kv/a?stale&index=6&wait=10s").then((answer) => [answer, world.nowMs - startedMs]);
    await world.pass(12_000);
    const [answer, waitedMs] = await inVain;
    assert.deepEqual(answer, ["two", 0, true]);
    assert.ok((waitedMs as number) >= 10_000 && (waitedMs as number) <= 11_500, String(waitedMs));
    assert.equal(await world.ask("/v1/kv/a?stale&index=7"), null);
  });

  test("a disconnected replica keeps serving reads and blocking queries, and reports its staleness", async () => {
    const world = new World();
    const first = world.ask("/v1/kv/a?stale");
    await settled();
    await world.tell("one", 5);
    await first;
    await world.say({ ID: 1 });
    await world.pass(3000);
    world.canConnect = false;
    world.lose();
    await world.pass(4000);
    assert.deepEqual(await world.ask("/v1/kv/a?stale"), ["one", 4000, false]);
    assert.equal(await world.ask("/v1/kv/a?max_stale=3s"), null);
    assert.deepEqual(await world.ask("/v1/kv/a?max_stale=5s"), ["one", 4000, false]);
    // Uncached queries go to the datacenter, which alone can explain the failure.
    assert.equal(await world.ask("/v1/kv/b?stale"), null);
    const waiting = world.ask("/v1/kv/a?stale&index=7&wait=60s");
    await world.pass(2000);
    assert.ok(world.opened <= 7, `${world.opened} attempts in six seconds`);
    world.canConnect = true;
    await world.pass(9000);
    assert.deepEqual(
      world.asks.filter(([, , version]) => version === "5.one").length,
      2,
      "asked again with what it has",
    );
    // The client has already seen this version elsewhere.
    await world.tell("seen", 7, 1);
    await world.tell("two", 8, 1);
    assert.deepEqual(await waiting, ["two", 0, true]);
  });

  test("a Worker's replica reports staleness until it resubscribes to the woken datacenter", async () => {
    const world = new World();
    const first = world.ask("/v1/kv/a?stale");
    await settled();
    await world.tell("one", 5);
    await first;
    await world.say({ ID: 1 });
    await world.pass(1000);
    world.asks = [];
    await world.say({ ID: ALL });
    assert.deepEqual(world.asks, [[1, "/v1/kv/a?stale=", "5.one"]]);
    await world.pass(1000);
    assert.deepEqual(await world.ask("/v1/kv/a?stale"), ["one", 1000, true]);
    await world.say({ ID: 1 });
    await world.pass(500);
    assert.deepEqual(await world.ask("/v1/kv/a?stale"), ["one", 0, true]);
  });

  test("a replica drops unused queries, and closes its connection when no query remains", async () => {
    const world = new World();
    const refused = world.ask("/v1/kv/a?stale&filter=bad");
    const kept = world.ask("/v1/kv/a?stale");
    await settled();
    await world.say({ ID: 1, Status: ASK_DIRECTLY });
    await world.tell("one", 5);
    assert.equal(await refused, null);
    assert.deepEqual(await kept, ["one", 0, true]);
    await world.pass(IDLE_MS / 2);
    await world.ask("/v1/kv/a?stale");
    await world.pass(IDLE_MS / 2 + 1000);
    assert.equal(world.replica.size, 1);
    await world.pass(IDLE_MS / 2 + 1000);
    assert.equal(world.replica.size, 0);
    assert.equal(world.link, null);
    assert.equal(world.timers.pending, 0);
  });

  test("a replica caches a limited number of answers, and evicts the least recently used", async () => {
    const world = new World();
    const first = world.ask("/v1/kv/0?stale");
    await settled();
    await world.tell("one", 5);
    await first;
    const others = Array.from({ length: 2500 }, (_, at) => world.ask(`/v1/kv/${at + 1}?stale`));
    assert.ok(world.replica.size <= 2000);
    await settled();
    // These queries were evicted while waiting, so the datacenter answers them.
    assert.equal(await others[0], null);
    assert.ok(
      world.asks.some(([id, target]) => id === 1 && target === ""),
      "it was taken back",
    );
  });
});
