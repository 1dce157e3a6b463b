// Routes that lead nowhere: each kind of them, who may see them, what the commands say, and what the check costs.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ALL_RIGHTS } from "../../../src/acl/rights.ts";
import { Chains } from "../../../src/features/mesh/route-health/chains.ts";
import { routeProblems } from "../../../src/features/mesh/route-health/problems.ts";
import { scopeOf } from "../../../src/features/mesh/route-health/scope.ts";
import type { RouteHealth } from "../../../src/types/route-health.ts";
import { finish } from "../../../src/util/interruptible-work.ts";
import { as, manage, newToken, nextMessage, openStream, ROOT, withServer } from "../../agent/acl/fixture.ts";
import { FakeIo } from "../../cli/fake-io.ts";
import type { TestAgent } from "../../support/agent.ts";
import { runCli } from "../../support/commands.ts";
import { canary, during, forget, instance, linesOf, resolve, speakHttp, split, SUBSETS, write } from "./routed.ts";

const HERE = { datacenter: "dc1", isEnabled: true, datacenters: ["dc1"] };
const NO_CANARY = "api has no instance in the subset v2.";
const NO_DC2 = "The failover to dc2 leads nowhere: dc1 knows no such datacenter.";
const TENTH = "10% of the requests to api fail";

const health = async (agent: TestAgent, token = ROOT): Promise<RouteHealth> =>
  (await during(agent, agent.fetch("GET", "/v1/routes/health", undefined, as(token)))).json();
const lines = async (agent: TestAgent, token = ROOT) => linesOf(await health(agent, token));

async function cli(agent: TestAgent, line: string, entry?: object, fetch = agent.running.fetch) {
  const io = new FakeIo(line.split(" "));
  io.env.CONSUL_HTTP_TOKEN = ROOT;
  if (entry) io.files.set("entry.json", new TextEncoder().encode(JSON.stringify(entry)));
  Object.defineProperty(io, "fetch", {
    value: (url: string, init: RequestInit) => fetch(new Request(url, init), "127.0.0.1"),
  });
  return { code: await during(agent, runCli(io)), out: io.out, err: io.err };
}

const failover = (...Targets: object[]) => ({ Failover: { "*": { Targets } } });
const route = (PathPrefix: string, Destination: object) => ({ Match: { HTTP: { PathPrefix } }, Destination });
const withSubset = (v2: object) => ({ Subsets: { ...SUBSETS, v2 } });

/** Each starts from the healthy canary. */
const CASES: Record<string, [change: (agent: TestAgent) => Promise<unknown>[] | Promise<unknown>, ...string[]]> = {
  "a healthy canary is no problem": [async () => {}],
  "a critical canary": [
    (a) => instance(a, "api-2", "critical"),
    `failing: api has no healthy instance in the subset v2. ${TENTH}.`,
  ],
  "a forgotten canary": [(a) => forget(a, "api-2"), `failing: ${NO_CANARY} ${TENTH}.`],
  "a canary whose metadata changes": [
    (a) => instance(a, "api-2", "passing", { Meta: { version: "2" } }),
    `failing: ${NO_CANARY} ${TENTH}.`,
  ],
  "a split of weight 0 is no problem": [(a) => [forget(a, "api-2"), split(a, 0)]],
  "a warning is no problem": [(a) => instance(a, "api-2", "warning")],
  "a warning with OnlyPassing": [
    (a) => [instance(a, "api-2", "warning"), resolve(a, withSubset({ ...SUBSETS.v2, OnlyPassing: true }))],
    `failing: api has only instances with a warning in the subset v2, which has OnlyPassing. ${TENTH}.`,
  ],
  "a warning with the weight 0": [
    (a) => instance(a, "api-2", "warning", { Weights: { Passing: 1, Warning: 0 } }),
    `failing: api has only instances whose weight is now 0 in the subset v2. ${TENTH}.`,
  ],
  "a canary in maintenance": [
    (a) =>
      manage(a, "PUT", "catalog/register", {
        Node: "app",
        Address: "10.1.0.1",
        Check: { CheckID: "_service_maintenance:api-2", Name: "m", ServiceID: "api-2", Status: "critical" },
      }),
    `failing: api has only instances in maintenance in the subset v2. ${TENTH}.`,
  ],
  "a filter with an unknown field": [
    (a) => resolve(a, withSubset({ Filter: "Service.Version == v2" })),
    `failing: api has an invalid filter in the subset v2. ${TENTH}.`,
  ],
  "a filter with a pattern that matches is no problem": [
    (a) => resolve(a, withSubset({ Filter: 'Service.ID matches "-2$"' })),
  ],
  "a default subset": [
    (a) => [forget(a, "api-1"), manage(a, "DELETE", "config/service-splitter/api")],
    "failing: api has no instance in the subset v1. All requests to api fail.",
  ],
  "a redirect to a service that never existed": [
    (a) => write(a, "resolver", "old", { Redirect: { Service: "nwe" } }),
    "failing: nwe has no instance. All requests to old fail.",
  ],
  "one cause appears once, however many routes lead to it": [
    (a) => [
      forget(a, "api-2"),
      write(a, "router", "api", { Routes: [route("/new", { ServiceSubset: "v2" })] }),
      write(a, "router", "web", { Routes: [route("/api", { Service: "api" })] }),
    ],
    `failing: ${NO_CANARY} All requests on route 1 of api, 10% of the requests to api that match no route and 10% of the requests on route 1 of web fail.`,
  ],
  "nested splits multiply": [
    (a) => [
      forget(a, "api-2"),
      instance(a, "web-1"),
      write(a, "splitter", "web", { Splits: [{ Weight: 25, Service: "api" }, { Weight: 75 }] }),
    ],
    `failing: ${NO_CANARY} 10% of the requests to api and 2.5% of the requests to web fail.`,
  ],
  "a route behind one that takes everything is no problem": [
    (a) => write(a, "router", "web", { Routes: [route("/", { Service: "api" }), route("/x", { Service: "x" })] }),
  ],
  "a resolver that steers nothing is no problem": [(a) => write(a, "resolver", "idle", { ConnectTimeout: "1s" })],
  "a failover that saves the requests": [
    (a) => [forget(a, "api-2"), resolve(a, failover({ Service: "none" }, { ServiceSubset: "v1" }))],
    `failover: ${NO_CANARY} ${TENTH} over to api (v1).`,
  ],
  "an empty failover that is not needed is no problem": [(a) => resolve(a, failover({ Service: "none" }))],
  "a failover whose targets are all empty": [
    (a) => [forget(a, "api-2"), resolve(a, failover({ Service: "a" }, { Service: "b" }))],
    `failing: ${NO_CANARY} ${TENTH}. The failover to a and b finds no healthy instance.`,
  ],
  "a failover to an unknown datacenter and an empty service": [
    (a) => [forget(a, "api-2"), resolve(a, failover({ Datacenter: "dc2" }, { Service: "b" }))],
    `failing: ${NO_CANARY} ${TENTH}. The failover to b finds no healthy instance. ${NO_DC2}`,
  ],
  "a failover to an unknown datacenter or a peer": [
    (a) => [forget(a, "api-2"), resolve(a, failover({ Datacenter: "dc2" }, { Peer: "p" }))],
    `failover: ${NO_CANARY} ${TENTH} over to api at the peer p (not checked). ${NO_DC2}`,
  ],
  "a redirect to an unknown datacenter": [
    (a) => write(a, "resolver", "db", { Redirect: { Datacenter: "dc2" } }),
    "failing: db is routed to dc2, but dc1 knows no such datacenter. All requests to db fail.",
  ],
  "a route to an external service": [
    (a) => [
      write(a, "defaults", "pay", { ExternalSNI: "pay.example.com" }),
      write(a, "resolver", "old", { Redirect: { Service: "pay" } }),
    ],
    "unchecked: pay is outside the catalog. All requests to old go to pay.",
  ],
};

for (const [title, [change, ...expected]] of Object.entries(CASES))
  test(`route health: ${title}`, () =>
    withServer(async (agent) => {
      await canary(agent);
      assert.deepEqual(await lines(agent), []);
      await Promise.all([change(agent)].flat());
      assert.deepEqual(await lines(agent), expected);
      const { state } = agent.agent.server;
      for (const service of ["api", "API", "web", "old", "nwe", "a", "b", "db", "pay", "none"]) {
        const among = (routed?: readonly string[]) =>
          finish(routeProblems(state, { ...HERE, service }, ALL_RIGHTS, routed)).problems;
        assert.deepEqual(among(scopeOf(state, "dc1", service).routed), among(), `asked about ${service}`);
      }
    }));

test("a service has an outage only if all of its ways fail", () =>
  withServer(async (agent) => {
    const outages = async () => (await health(agent)).Problems.map(({ Outages }) => Outages);
    await canary(agent);
    await forget(agent, "api-2");
    assert.deepEqual(await outages(), [[]]);
    await forget(agent, "api-1");
    assert.deepEqual(await outages(), [["api"], ["api"]]);
  }));

test("among several datacenters, only a service that is not known to run here is not checked", () =>
  withServer(async (agent) => {
    const states = () =>
      finish(
        routeProblems(agent.agent.server.state, { ...HERE, datacenters: ["dc1", "dc2"] }, ALL_RIGHTS),
      ).problems.map(({ State }) => State);
    await write(agent, "resolver", "db", { Redirect: { Datacenter: "dc2" } });
    await resolve(agent);
    assert.deepEqual(states(), ["unchecked", "unchecked"]);
    await manage(agent, "DELETE", "config/service-resolver/db");
    await canary(agent);
    await forget(agent, "api-2");
    assert.deepEqual(states(), ["failing"]);
    await forget(agent, "api-1");
    assert.deepEqual(states(), ["failing", "failing"]);
    await agent.advance(20 * 60_000);
    assert.deepEqual(states(), ["unchecked", "unchecked"]);
  }));

test("`doctor` passes a working route that has a failover to another datacenter", () =>
  withServer(async (agent) => {
    await canary(agent);
    await resolve(agent, failover({ Datacenter: "dc2" }, { Service: "api-backup" }));
    assert.ok(JSON.parse((await cli(agent, "doctor -format=json")).out).Passed.includes("routes"));
    const federated = { ...HERE, datacenters: ["dc1", "dc2"] };
    assert.deepEqual(finish(routeProblems(agent.agent.server.state, federated, ALL_RIGHTS)).problems, []);
  }));

test("a token gets the same answer whether a target that it may not read is healthy, failing or gone", () =>
  withServer(async (agent) => {
    await speakHttp(agent);
    await write(agent, "router", "web", { Routes: [route("/s", { Service: "secret" })] });
    await write(agent, "resolver", "db", failover({ Service: "secret" }, { Service: "web" }));
    await write(agent, "resolver", "secret-old", { Redirect: { Service: "secret" } });
    await instance(agent, "web-1");
    const rules = ["web", "db"].map((name) => `service "${name}" { policy = "read" }`).join("\n");
    const { secret } = await newToken(agent, `${rules} node_prefix "" { policy = "read" }`);
    const gone = await health(agent, secret);
    assert.deepEqual(linesOf(gone), [
      "failover: db has no instance. All requests to db fail over to secret (not checked).",
      "unchecked: secret is not fully visible to this token. All requests on route 1 of web go to secret.",
    ]);
    assert.equal(gone.Partial, true);
    for (const status of ["passing", "critical"]) {
      await instance(agent, "secret-1", status);
      assert.deepEqual(await health(agent, secret), gone);
    }
    const blind = await newToken(agent, 'service_prefix "" { policy = "read" }');
    assert.doesNotMatch((await lines(agent, blind.secret)).join(), /failing|no healthy/, "without node:read");
    assert.deepEqual(await lines(agent, ""), []);
  }));

test("the watch tells when a route dies, and when it is mended", () =>
  withServer(async (agent) => {
    await canary(agent);
    const reader = await during(agent, openStream(agent.running, "watch/routes/health", ROOT));
    const next = async () => (await during(agent, nextMessage(reader))).shown;
    assert.equal(await next(), "state");
    await forget(agent, "api-2");
    assert.equal(await next(), "change failing/api/v2/");
    await split(agent, 0);
    assert.equal(await next(), "change failing/api/v2/");
    assert.deepEqual(await lines(agent), []);
    await reader.cancel();
  }));

test("the watch sends its state again when a datacenter joins", (t) =>
  withServer(async (agent) => {
    await write(agent, "resolver", "db", { Redirect: { Datacenter: "dc2" } });
    const reader = await during(agent, openStream(agent.running, "watch/routes/health", ROOT));
    assert.equal((await during(agent, nextMessage(reader))).shown, "state failing/db//");
    t.mock.method(agent.agent, "datacenters", () => ["dc1", "dc2"]);
    const next = nextMessage(reader);
    await agent.advance(30_000);
    assert.equal((await during(agent, next)).shown, "compacted");
    assert.match((await during(agent, nextMessage(reader))).shown, /^state unchecked\/db/);
    await reader.cancel();
  }));

test("a changed instance checks only the chains that lead to its service again", () =>
  withServer(async (agent) => {
    await canary(agent);
    await write(agent, "resolver", "old", { Redirect: { Service: "db" } });
    const chains = () => finish(Chains.of(agent.agent.server.state, "dc1").all());
    const before = chains();
    await instance(agent, "db-1");
    assert.deepEqual(
      chains().map((chain, at) => `${chain.service} ${chain === before[at]}`),
      ["api true", "old false"],
    );
  }));

test("1,000 routes with 1,000 failover targets each are checked while healthy, and bounded when not", (t) =>
  withServer(async (agent) => {
    const names = Array.from({ length: 1000 }, (_, at) => `s${at}`);
    await speakHttp(agent);
    await instance(agent, "big-1");
    const Subsets = Object.fromEntries(names.map((name) => [name, { Filter: `Service.ID != ${name}` }]));
    await during(
      agent,
      write(agent, "resolver", "big", { Subsets, ...failover(...names.map((Service) => ({ Service }))) }),
    );
    const Routes = names.map((name) => route(`/${name}`, { ServiceSubset: name }));
    await during(agent, write(agent, "router", "big", { Routes }));
    assert.deepEqual(await lines(agent), []);
    const chain = () => agent.fetch("GET", "/v1/discovery-chain/big?bounded", undefined, as(ROOT));
    assert.match((await during(agent, chain())).text, /more than 5000 failover targets/);
    await forget(agent, "big-1");
    const startMs = performance.now();
    const steps = [...routeProblems(agent.agent.server.state, HERE, ALL_RIGHTS)];
    t.diagnostic(`${steps.length} steps in ${Math.round(performance.now() - startMs)} ms`);
    assert.ok(steps.length > 10_000 && steps.length < 50_000, `${steps.length} steps`);
    assert.deepEqual(await lines(agent), [
      "unchecked: big has routing entries that are too large or too complex to evaluate.",
    ]);
  }));

test("a question about a service that 3,000 routes surround depends on all routes", () =>
  withServer(async (agent) => {
    const Routes = Array.from({ length: 3000 }, (_, at) => route(`/${at}`, { Service: `s${at}` }));
    await speakHttp(agent);
    await during(agent, write(agent, "router", "big", { Routes }));
    const scope = (service: string) => scopeOf(agent.agent.server.state, "dc1", service);
    assert.deepEqual(scope("s1"), scope(""));
    assert.deepEqual(scope("other").routed, []);
  }));

test("1,000 routes that share a resolver with 1,000 failover targets compile it once", () =>
  withServer(async (agent) => {
    const names = Array.from({ length: 1000 }, (_, at) => `s${at}`);
    await speakHttp(agent);
    await during(agent, write(agent, "resolver", "big", failover(...names.map((Service) => ({ Service })))));
    await during(agent, write(agent, "router", "big", { Routes: names.map((name) => route(`/${name}`, {})) }));
    const { Chain } = (await during(agent, manage(agent, "GET", "discovery-chain/big?bounded"))).json();
    assert.deepEqual([Object.keys(Chain.Nodes).length, Object.keys(Chain.Targets).length], [2, 1001]);
  }));

test("`config write`, `config delete` and `doctor` tell of requests that lead nowhere", () =>
  withServer(async (agent) => {
    const redirect = (Service: string) => ({ Kind: "service-resolver", Name: "old", Redirect: { Service } });
    await canary(agent);
    await forget(agent, "api-2");
    const written = "Config entry written: service-resolver/old\n";
    assert.deepEqual(await cli(agent, "config write entry.json", redirect("aip")), {
      code: 0,
      out: written,
      err: "Warning: aip has no instance. All requests to old fail. Register an instance of aip, or change service-resolver/old.\n",
    });
    assert.deepEqual(await cli(agent, "config write entry.json", redirect("api")), { code: 0, out: written, err: "" });
    const deleted = await cli(agent, "config delete -kind service-resolver -name old");
    assert.deepEqual([deleted.code, deleted.err], [0, ""]);
    await write(agent, "resolver", "old", { Redirect: { Service: "api" } });
    await write(agent, "resolver", "older", { Redirect: { Service: "old" } });
    assert.match(
      (await cli(agent, "config delete -kind service-resolver -name old")).err,
      /^Warning: old has no instance\. All requests to older fail\./,
    );
    assert.equal((await cli(agent, "config delete -kind service-resolver -name older")).err, "");
    const { Findings } = JSON.parse((await cli(agent, "doctor -format=json")).out);
    assert.deepEqual(
      Findings.find(({ Check }) => Check === "routes"),
      {
        Check: "routes",
        Severity: "critical",
        Problem: `${NO_CANARY} ${TENTH}.`,
        Remedy:
          "Register an instance of api that matches “Service.Meta.version == v2”, or change service-splitter/api.",
        Commands: [],
      },
    );

    const consul: TestAgent["running"]["fetch"] = async (request, from) =>
      request.url.includes("/routes/") ? new Response(null, { status: 404 }) : agent.running.fetch(request, from);
    assert.equal((await cli(agent, "config write entry.json", redirect("aip"), consul)).err, "");
    const report = JSON.parse((await cli(agent, "doctor -format=json", undefined, consul)).out);
    assert.match(report.Unchecked.find(({ Check }) => Check === "routes").Reason, /it may be Consul/);
  }));

test("without connect.enabled, the reply, `config write` and `doctor` say that an entry has no effect", () =>
  withServer(
    async (agent) => {
      const entry = { Kind: "service-resolver", Name: "old", Redirect: { Service: "new" } };
      const reply = await manage(agent, "PUT", "config", entry);
      assert.equal(reply.text.trim(), "true");
      assert.match(reply.header("x-proconsul-warning") ?? "", /no effect until .* connect \{ enabled = true \}/);
      assert.equal((await speakHttp(agent)).header("x-proconsul-warning"), null);
      const { code, err } = await cli(agent, "config write entry.json", entry);
      assert.equal(code, 0);
      assert.match(err, /^Warning: old has routing entries that have no effect\. .* Set connect \{ enabled = true \}/);
      assert.match((await cli(agent, "doctor")).out, /WARNING +routes: The routing entries of old have no effect/);
    },
    { settings: { connect: { enabled: false } } },
  ));
