// Failover of prepared queries between datacenters that answer, hang and fail, on virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { executeQuery, failoverOf } from "../../../src/agent/serving/prepared-query-failover.ts";
import type { FailoverResult } from "../../../src/endpoint/failover-messages.ts";
import { queryExecute, type QueryExecution } from "../../../src/endpoint/prepared-query.ts";
import type { Answer, QueryOptions } from "../../../src/rpc/answer.ts";
import type { DatacenterRouter } from "../../../src/rpc/route/datacenter-router.ts";
import { askedBy, newRequest, type Origin } from "../../../src/rpc/request.ts";
import type { Route } from "../../../src/rpc/route/route.ts";
import type { InstanceHealth } from "../../../src/state/reads/results.ts";
import { OperationalError } from "../../../src/types/error.ts";
import type { PreparedQuery } from "../../../src/types/records.ts";
import { recordingLogger, VirtualTime } from "../local/local-fixture.ts";

/** How a datacenter replies: after a delay, with a number of instances or an error. */
type Behaviour = { afterMs: number; instances: number } | { afterMs: number; error: string };

const query = (parts: Partial<PreparedQuery["Service"]["Failover"]>): PreparedQuery =>
  ({
    Name: "web",
    Service: { Service: "web", Failover: { NearestN: 0, Datacenters: null, Targets: null, ...parts } },
  }) as unknown as PreparedQuery;

const instances = (datacenter: string, count: number): InstanceHealth[] =>
  Array.from({ length: count }, (_none, at) => ({
    Node: { Node: `${datacenter}-${at}` },
  })) as unknown as InstanceHealth[];

const answerOf = <R>(value: R): Answer<R> => ({
  shared: { read: { value, index: 7, topics: [] }, fresh: true, encodings: new Map() },
  index: 7,
  knownLeader: true,
  lastContactMs: 0,
});

class Datacenters {
  readonly time = new VirtualTime();
  readonly asked: [number, string][] = [];
  readonly log = recordingLogger();
  readonly silent = new Set<string>();
  readonly #behaviours: Record<string, Behaviour>;

  constructor(behaviours: Record<string, Behaviour>) {
    this.#behaviours = behaviours;
  }

  /** Runs a failover on a dc1 server, and returns the result and the time it finished. */
  async walk(failover: Partial<PreparedQuery["Service"]["Failover"]>): Promise<FailoverResult & { atMs: number }> {
    const { time, asked } = this;
    const router = {
      datacenter: "dc1",
      datacenters: () => ["dc1", ...Object.keys(this.#behaviours)],
      isSilent: (datacenter: string) => this.silent.has(datacenter),
      query: ({ datacenter }: Origin) => {
        asked.push([time.now(), datacenter]);
        const behaviour = this.#behaviours[datacenter] as Behaviour;
        return new Promise((resolve, reject) => {
          time.timers.after(behaviour.afterMs, () => {
            if ("error" in behaviour) reject(new OperationalError("unreachable", behaviour.error));
            else resolve(answerOf(instances(datacenter, behaviour.instances)));
          });
        });
      },
    } as unknown as DatacenterRouter & Pick<Route, "query">;
    const walk = failoverOf({ router, route: () => router, timers: time.timers, logger: this.log.logger });
    const results: (FailoverResult & { atMs: number })[] = [];
    void walk({ query: query(failover), connect: false, stale: true }, "").then((found) => {
      results.push({ ...found, atMs: time.now() });
    });
    for (let turn = 0; results.length === 0 && turn < 1000; turn += 1) await time.advance(10);
    const [result] = results;
    assert.ok(result !== undefined, "the walk has ended");
    return result;
  }
}

test("query failover stops at the nearest datacenter that has instances", async () => {
  const world = new Datacenters({
    dc2: { afterMs: 40, instances: 0 },
    dc3: { afterMs: 40, instances: 2 },
    dc4: { afterMs: 1, instances: 9 },
  });
  const { datacenter, failovers, nodes, atMs } = await world.walk({ NearestN: 3 });
  assert.deepEqual({ datacenter, failovers, count: nodes.length }, { datacenter: "dc3", failovers: 2, count: 2 });
  assert.deepEqual(
    world.asked.map(([, name]) => name),
    ["dc2", "dc3"],
  );
  assert.ok(atMs < 200, `${atMs} ms`);
});

test("query failover: a failing datacenter is skipped at once, and the log says why", async () => {
  const world = new Datacenters({
    dc2: { afterMs: 5, error: "link dc1-dc2 is cut" },
    dc3: { afterMs: 5, instances: 1 },
  });
  const { datacenter, atMs } = await world.walk({ Datacenters: ["dc2", "dc3"] });
  assert.equal(datacenter, "dc3");
  assert.ok(atMs < 100, `${atMs} ms`);
  assert.match(world.log.lines.join("\n"), /^warn a prepared query .* datacenter=dc2 error=link dc1-dc2 is cut$/);
});

test("query failover waits half a second for a hanging datacenter before trying the next", async () => {
  const world = new Datacenters({ dc2: { afterMs: 60_000, instances: 5 }, dc3: { afterMs: 20, instances: 1 } });
  const { datacenter, failovers, atMs } = await world.walk({ NearestN: 2 });
  assert.deepEqual({ datacenter, failovers }, { datacenter: "dc3", failovers: 2 });
  assert.ok(atMs >= 500 && atMs < 600, `${atMs} ms`);
});

test("query failover does not wait for a datacenter that timed out earlier, but accepts its quick answer", async () => {
  const world = new Datacenters({ dc2: { afterMs: 60_000, instances: 5 }, dc3: { afterMs: 20, instances: 1 } });
  world.silent.add("dc2");
  const { datacenter, atMs } = await world.walk({ NearestN: 2 });
  assert.equal(datacenter, "dc3");
  assert.ok(atMs < 100, `${atMs} ms`);
  const back = new Datacenters({ dc2: { afterMs: 5, instances: 5 }, dc3: { afterMs: 20, instances: 1 } });
  back.silent.add("dc2");
  assert.equal((await back.walk({ NearestN: 2 })).datacenter, "dc2");
});

test("query failover uses a slow datacenter's answer if no other datacenter has instances", async () => {
  const world = new Datacenters({ dc2: { afterMs: 900, instances: 5 }, dc3: { afterMs: 20, instances: 0 } });
  assert.equal((await world.walk({ NearestN: 2 })).datacenter, "dc2");
});

test("query failover: if no datacenter returns instances, the result is empty within four seconds", async () => {
  const none = new Datacenters({ dc2: { afterMs: 5, instances: 0 }, dc3: { afterMs: 5, error: "gone" } });
  const { datacenter, failovers, nodes } = await none.walk({ NearestN: 2 });
  assert.deepEqual({ datacenter, failovers, nodes }, { datacenter: "dc1", failovers: 2, nodes: [] });
  const silent = new Datacenters({ dc2: { afterMs: 60_000, instances: 1 } });
  const late = await silent.walk({ NearestN: 1 });
  assert.deepEqual({ datacenter: late.datacenter, nodes: late.nodes }, { datacenter: "dc1", nodes: [] });
  assert.ok(late.atMs >= 4000 && late.atMs < 4100, `${late.atMs} ms`);
});

const options: QueryOptions = { consistency: "default", index: 0, waitMs: 0 };
const args = { idOrName: "web", near: "", agent: "n1", connect: false };
const request = newRequest(queryExecute, args, askedBy(""), options);

function routeWith(execution: Partial<QueryExecution>, failover: () => FailoverResult): Route {
  const whole = { query: query({ NearestN: 1 }), nodes: [], sorted: true, elsewhere: null, ...execution };
  return { query: () => answerOf(whole), act: failover } as unknown as Route;
}

test("a prepared query with local instances or without failover is answered at once, without remote calls", () => {
  const nobody = (): never => assert.fail("nobody is asked");
  const here = executeQuery(routeWith({ nodes: instances("dc1", 1) }, nobody), request, "");
  assert.ok(!(here instanceof Promise));
  assert.equal(here.shared.read.value.elsewhere, null);
  assert.ok(!(executeQuery(routeWith({ query: query({}) }, nobody), request, "") instanceof Promise));
});

test("a prepared query without local instances returns remote instances, not marked as fresh", async () => {
  const elsewhere: FailoverResult = { datacenter: "dc2", failovers: 1, nodes: instances("dc2", 2) };
  const { shared, index } = await executeQuery(
    routeWith({}, () => elsewhere),
    request,
    "",
  );
  const { nodes, sorted, elsewhere: where } = shared.read.value;
  assert.deepEqual(
    { nodes, sorted, where, index },
    { nodes: elsewhere.nodes, sorted: false, where: { datacenter: "dc2", failovers: 1 }, index: 7 },
  );
  assert.equal(shared.fresh, false);
});
