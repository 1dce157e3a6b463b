import assert from "node:assert/strict";
import { test } from "node:test";
import { compileChain, compileChainInSteps } from "../../../src/features/mesh/config-entry/chain-compiler.ts";
import { chainRows, leadingTo, servicesIn, visitReach } from "../../../src/features/mesh/config-entry/chain-reach.ts";
import type { EntryView } from "../../../src/features/mesh/config-entry/chain-rules.ts";
import { discoveryChain } from "../../../src/features/mesh/endpoints/chains-and-exports.ts";
import { newRequest, READ_STALE } from "../../../src/rpc/request.ts";
import type { ConfigEntryInput } from "../../../src/types/records.ts";
import { Random } from "../../../src/util/random.ts";
import { manage, newToken, withServer } from "../../agent/acl/fixture.ts";
import { during, speakHttp, write } from "./routed.ts";

const REQUEST = { service: "big", datacenter: "dc1", trustDomain: "t", overrides: {} };
const HTTP = { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } };
const names = (count: number) => Array.from({ length: count }, (_, at) => `s${at}`);
const entry = (kind: string, Name: string, fields: object) => ({ Kind: `service-${kind}`, Name, ...fields });
const routes = (destinations: object[]) => ({
  Routes: destinations.map((Destination, at) => ({ Match: { HTTP: { PathPrefix: `/${at}` } }, Destination })),
});
const failover = (count: number) => ({ Failover: { "*": { Targets: names(count).map((Service) => ({ Service })) } } });
const evenly = (services: string[]) => ({
  Splits: services.map((Service) => ({ Weight: 100 / services.length, Service })),
});
const subsets = (count: number) => ({ Subsets: Object.fromEntries(names(count).map((name) => [name, {}])) });
const toSubsets = (count: number) => routes(names(count).map((ServiceSubset) => ({ ServiceSubset })));

function viewOf(entries: ConfigEntryInput[]): EntryView {
  const all = new Map([HTTP, ...entries].map((each) => [`${each.Kind}/${each.Name}`, each]));
  return (kind, name) => all.get(`${kind}/${name}`) ?? null;
}

const stepsOf = (entries: ConfigEntryInput[]) => [...compileChainInSteps(REQUEST, viewOf(entries))];
const sum = (steps: number[]) => steps.reduce((a, b) => a + b);

const SHARED: Record<string, (count: number) => ConfigEntryInput[]> = {
  "a failover": (count) => [entry("resolver", "big", failover(count))],
  "a splitter": (count) => [entry("splitter", "big", evenly(names(count)))],
  "a line of redirects": (count) =>
    ["big", ...names(count - 1)].map((name, at) => entry("resolver", name, { Redirect: { Service: `s${at}` } })),
};

for (const [what, make] of Object.entries(SHARED))
  test(`routes that share ${what} cost the sum of both lists, not their product`, () => {
    const cost = (count: number) =>
      sum(stepsOf([entry("router", "big", routes(names(count).map(() => ({})))), ...make(count)]));
    const ratio = cost(1000) / cost(100);
    assert.ok(ratio > 8 && ratio < 12, `ten times the size costs ${ratio} times as much`);
  });

test("a chain that is a product in itself is built in short steps", () => {
  const steps = stepsOf([
    entry("router", "big", toSubsets(1000)),
    entry("resolver", "big", { ...subsets(1000), ...failover(1000) }),
  ]);
  assert.ok(sum(steps) > 100_000);
  assert.ok(steps.every((rows) => rows < 32));
});

const LONG = "x".repeat(100_000);
const TOO_LARGE: Record<string, ConfigEntryInput[]> = {
  "subsets times datacenters": [
    entry("router", "big", toSubsets(1000)),
    entry("resolver", "big", { ...subsets(1000), Failover: { "*": { Datacenters: names(1000) } } }),
  ],
  "a filter times datacenters": [
    entry("resolver", "big", {
      DefaultSubset: "a",
      Subsets: { a: { Filter: LONG } },
      Failover: { "*": { Datacenters: names(1000) } },
    }),
  ],
  "a load balancer times subsets": [
    entry("router", "big", toSubsets(1000)),
    entry("resolver", "big", { ...subsets(1000), LoadBalancer: { HashPolicies: [{ FieldValue: LONG }] } }),
  ],
  "headers times nested splits": [
    entry("splitter", "big", { Splits: [{ Weight: 100, Service: "inner", RequestHeaders: { Set: { a: LONG } } }] }),
    entry("splitter", "inner", evenly(names(1000))),
  ],
};

for (const [what, entries] of Object.entries(TOO_LARGE))
  test(`the limit on a chain counts bytes: ${what}`, () => {
    assert.equal(chainRows(viewOf(entries), "big", 0, 513), 513);
    assert.throws(() => compileChain(REQUEST, viewOf(entries)), /"big" is larger than 32 MiB: route to fewer/);
  });

test("a chain reads only entries within its reach, and each of their services leads back to it", () => {
  const random = new Random(1);
  const services = ["big", ...names(11)];
  for (let round = 0; round < 300; round++) {
    // References lead only to later services, so there is no circle.
    const entries = services.slice(0, -1).flatMap((name, at) => {
      const later = () => services[at + 1 + (random.next() % (services.length - at - 1))]!;
      return [
        entry("router", name, routes([{ Service: later() }])),
        entry("splitter", name, evenly([later(), name])),
        random.next() % 2 === 0
          ? entry("resolver", name, { Redirect: { Service: later() } })
          : entry("resolver", name, { Failover: { "*": { Targets: [{ Service: later() }] } } }),
      ].filter(() => random.next() % 2 === 0);
    });
    const view = viewOf(entries);
    const reach = new Set<string>();
    const naming = (service: string) => entries.filter((each) => servicesIn(each).includes(service));
    visitReach(view, "big", (kind, name) => reach.add(`${kind}/${name}`).size > 0);
    compileChain(REQUEST, (kind, name) => {
      assert.ok(reach.has(`${kind}/${name}`), `${kind}/${name} in round ${round}`);
      assert.ok(name === "global" || leadingTo(name, naming).has("big"), `${name} in round ${round}`);
      return view(kind, name);
    });
  }
});

test("a large chain is built once for all tokens, and only its own entries outdate it", () =>
  withServer(async (agent) => {
    await speakHttp(agent);
    await during(agent, write(agent, "resolver", "big", failover(1000)));
    await during(agent, write(agent, "router", "big", routes(names(1000).map(() => ({})))));
    const ask = async (token: string) => {
      const request = newRequest(discoveryChain, REQUEST, { token, datacenter: "" }, READ_STALE);
      return during(agent, Promise.resolve(agent.agent.route.query(request)));
    };
    const reader = await newToken(agent, `service "big" { policy = "read" }`);
    const writer = await newToken(agent, `service "big" { policy = "write" }`);
    const first = await ask(reader.secret);
    assert.ok(first.shared.work !== undefined, "it is built in turns");
    assert.equal((await ask(writer.secret)).shared.work, first.shared.work);
    await assert.rejects(async () => ask(""), /Permission denied/);

    for (const kind of ["defaults", "resolver", "router"]) await write(agent, kind, "other", {});
    await write(agent, "router", "s7", {});
    assert.equal(first.shared.fresh, true);
    assert.equal((await ask(reader.secret)).index, first.index);

    await write(agent, "resolver", "s999", { ConnectTimeout: "7s" });
    assert.equal(first.shared.fresh, false);
    const { Chain } = (await during(agent, manage(agent, "GET", "discovery-chain/big"))).json();
    assert.equal(Chain.Targets["s999.default.default.dc1"].ConnectTimeout, "7s");
    assert.ok((await ask(reader.secret)).index > first.index);
  }));

test("a chain is that of the moment when it was asked for, and a huge one is sent whole", () =>
  withServer(async (agent) => {
    await during(agent, write(agent, "resolver", "big", failover(9000)));
    const read = discoveryChain.wide!.read(agent.agent.server.state, REQUEST, null as never);
    await write(agent, "resolver", "s8999", { ConnectTimeout: "7s" });
    let step = read.value.next();
    while (step.done !== true) step = read.value.next();
    assert.ok(!JSON.stringify(step.value.value).includes('"7s"'));
    for (const query of ["", "?pretty"]) {
      const reply = await during(agent, manage(agent, "GET", `discovery-chain/big${query}`));
      assert.ok(Number(reply.header("x-consul-index")) > read.index);
      assert.equal(Object.keys(reply.json().Chain.Targets).length, 9001);
      assert.ok(reply.text.includes('"7s"'));
    }
  }));
