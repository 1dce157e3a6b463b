import assert from "node:assert/strict";
import { test } from "node:test";
import { healthyIn, proxiesOf, routesOf } from "../../page/model/routes.ts";
import { compileChain } from "../../src/features/mesh/config-entry/chain-compiler.ts";
import type { XdsServiceStatus } from "../../src/types/xds.ts";

function routes(protocol: string, entries: Record<string, object>) {
  const all: Record<string, object> = { "proxy-defaults/global": { Config: { protocol } }, ...entries };
  const request = { service: "api", datacenter: "dc1", trustDomain: "consul", overrides: {} };
  return routesOf(compileChain(request, (kind, name) => (all[`${kind}/${name}`] ?? null) as never));
}

test("page model: a route says which requests it takes, and what it does to them", () => {
  const HTTP = {
    PathExact: "/a",
    CaseInsensitive: true,
    Header: [{ Name: "x-a", Present: true, Invert: true }],
    QueryParam: [{ Name: "v", Regex: "2.*" }],
  };
  const Destination = {
    IdleTimeout: "1m0s",
    RetryOnConnectFailure: true,
    RetryOnStatusCodes: [502, 503],
    RequestHeaders: { Set: { authorization: "hunter2" }, Remove: ["cookie"] },
  };
  const Routes = [{ Match: { HTTP }, Destination }, { Destination: { NumRetries: 2 } }];
  const shown = routes("http", { "service-router/api": { Routes }, "service-resolver/api": { RequestTimeout: "3s" } });
  assert.deepEqual(
    shown.map(({ requests, conditions, note }) => [requests, conditions, note]),
    [
      [
        "Requests to /a in any case, on 2 conditions",
        "The header x-a must not be present. The query parameter v must match “2.*”.",
        "Times out when idle for 1m0s. Retries up to 1 time on connect-failure, 502, 503. Changes authorization and cookie in the request's headers.",
      ],
      ["Requests to any path", "", "Retries up to 2 times, but only in edge clients, because it names no condition."],
      ["All other requests", "", ""],
    ],
  );
});

test("page model: a resolver alone is one route, with its timeouts and its failover in order", () => {
  const resolver = { RequestTimeout: "1.5s", ConnectTimeout: "9s", Failover: { "*": { Datacenters: ["dc3", "dc2"] } } };
  const [route, ...rest] = routes("http", { "service-resolver/api": resolver });
  const { percent, targets, note } = route!.shares[0]!;
  assert.deepEqual([route!.requests, route!.note, rest], ["All requests", "Times out after 1.5s.", []]);
  assert.deepEqual([percent, note], [100, "Connecting times out after 9s."]);
  assert.deepEqual(
    targets.map(({ Datacenter }) => Datacenter),
    ["dc1", "dc3", "dc2"],
  );
  assert.equal(routes("tcp", {})[0]!.requests, "All connections");
});

test("page model: an instance that warns is healthy only if it gets traffic", () => {
  const row = (Warning: number, ...statuses: string[]) => ({
    Service: { Weights: { Warning } },
    Checks: statuses.map((Status) => ({ Status })),
  });
  const rows = [row(1), row(0, "passing"), row(1, "warning"), row(0, "warning"), row(1, "passing", "critical")];
  const healthy = (OnlyPassing: boolean) => healthyIn(rows, { Subset: { OnlyPassing } } as never);
  assert.deepEqual([healthy(false), healthy(true)], [3, 2]);
});

test("page model: clients that need attention come first, and each problem appears once", () => {
  const warning = { Effect: "warning", Message: "slow" };
  const denied = { Effect: "denied", Message: "closed" };
  const client = (Name: string, State: string, more = {}) => ({ Name, State, Errors: [], Problems: [], ...more });
  const agent = (Node: string, ...Clients: object[]) => ({ Node, Status: "answered", Clients, Omitted: 2 });
  const Agents = [
    agent("n1", client("a", "accepted", { Problems: [warning, denied] }), client("b", "pending")),
    agent("n2", client("c", "accepted", { Errors: ["cluster: no"] }), client("d", "rejected", { Problems: [warning] })),
  ];
  const { clients, problems, omitted, gaps } = proxiesOf({ Agents, NotAsked: 1200 } as XdsServiceStatus);
  assert.equal(clients.map(({ Name, Node }) => `${Name}@${Node}`).join(), "d@n2,c@n2,b@n1,a@n1");
  assert.deepEqual(problems, [
    { ...denied, names: ["a"] },
    { ...warning, names: ["d", "a"] },
  ]);
  assert.deepEqual([omitted, gaps], [4, "The datacenter is too large to ask 1,200 more of its agents."]);
});
