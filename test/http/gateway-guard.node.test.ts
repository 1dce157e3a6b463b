// The gateway refuses what the HTTP port refuses.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { callableEndpoints, routes } from "../../scripts/whole-api.ts";
import { eventFire } from "../../src/agent/actions/events.ts";
import { kvGet, kvPut } from "../../src/endpoint/kv.ts";
import { features } from "../../src/features/all.ts";
import { gatewayGuard, routeOf } from "../../src/http/gateway-guard.ts";
import { type AnyEndpoint, askedBy, newRequest } from "../../src/rpc/request.ts";
import { Cluster } from "../server/cluster.ts";
import { startTestAgent, type TestBody, testConfig } from "../support/agent.ts";

const EDGE = "https://edge.example";
const gatewayToken = "a-token-of-the-gateway";

/** Returns a function that asks the datacenter "edge", which has these settings, by way of another. */
async function throughGateway(t: TestContext, settings: Record<string, unknown>) {
  const { httpConfig, kvMaxValueBytes, txnMaxRequestBytes } = testConfig({ settings });
  const remoteDatacenters = [{ name: "edge", address: EDGE, token: gatewayToken, sleeps: false }];
  const cluster = new Cluster({
    seed: 31,
    configOf: ({ datacenter }) =>
      datacenter === "edge"
        ? { gossipWan: null, gatewayToken, httpConfig, kvMaxValueBytes, txnMaxRequestBytes }
        : { gossipWan: null, remoteDatacenters },
  });
  t.after(() => cluster.stop());
  await cluster.start("edge", 1);
  cluster.gateways.set(EDGE, cluster.serversOf("edge")[0]!);
  await cluster.start("dc1", 1);
  await cluster.untilLeaders();
  return async (request: string, body?: TestBody): Promise<number> => {
    const [method, path] = request.split(" ") as [string, string];
    const target = `/v1/${path}${path.includes("?") ? "&" : "?"}dc=edge`;
    const { status, text } = await cluster.run(cluster.serversOf("dc1")[0]!.fetch(method, target, body));
    assert.notEqual(status, 500, text);
    return status;
  };
}

const sets = (count: number, bytes: number): object[] =>
  Array.from({ length: count }, (_, at) => ({ KV: { Verb: "set", Key: `k${at}`, Value: btoa("x".repeat(bytes)) } }));

test("the gateway obeys block_endpoints", async (t) => {
  const block_endpoints = ["/v1/kv/secret", "/v1/snapshot", "/v1/health/service/db", "/v1/history/kv/old"];
  const ask = await throughGateway(t, { http_config: { block_endpoints } });
  for (const request of [
    "GET kv/secret/a",
    "GET kv/secret?recurse",
    "PUT kv/secret/a",
    "DELETE kv/secret?recurse",
    "GET snapshot",
    "GET health/service/db",
    "GET history",
    "GET history/kv/secret/a",
    "GET history/kv/old",
    "GET kv/old?at=0s",
  ])
    assert.equal(await ask(request), 403, request);
  for (const request of ["PUT kv/old", "PUT kv/a", "GET kv/a?at=0s", "GET history/kv/a", "GET health/service/web"])
    assert.equal(await ask(request), 200, request);
});

test("the gateway obeys allow_write_http_from", async (t) => {
  const ask = await throughGateway(t, { http_config: { allow_write_http_from: ["192.0.2.0/24"] } });
  for (const request of ["PUT kv/a", "DELETE kv/a", "PUT session/create", "PUT event/fire/e"])
    assert.equal(await ask(request), 403, request);
  assert.equal(await ask("PUT txn", sets(1, 1)), 403);
  for (const request of ["GET catalog/nodes", "GET status/leader", "GET operator/raft/configuration", "GET snapshot"])
    assert.equal(await ask(request), 200, request);
  const allowed = await throughGateway(t, { http_config: { allow_write_http_from: ["10.0.0.0/8"] } });
  assert.equal(await allowed("PUT kv/a"), 200);
});

test("the gateway enforces its own size limits, not the sender's", async (t) => {
  const ask = await throughGateway(t, { limits: { kv_max_value_size: 100, txn_max_req_len: 200 } });
  assert.deepEqual([await ask("PUT kv/a", "x".repeat(100)), await ask("PUT kv/a", "x".repeat(101))], [200, 413]);
  assert.deepEqual(
    [await ask("PUT txn", sets(2, 100)), await ask("PUT txn", sets(1, 101)), await ask("PUT txn", sets(5, 100))],
    [200, 413, 413],
  );
});

test("a gateway call cannot bypass block_endpoints by naming an allowed key in an unused field", () => {
  const guard = gatewayGuard(
    testConfig({ settings: { http_config: { block_endpoints: ["/v1/kv/secret"] } } }),
    features,
  );
  for (const [name, args] of [
    ["kv.keys", { key: "a", prefix: "secret" }],
    ["kv.put", { key: "secret", prefix: "a" }],
    ["kv.put.once", { key: "a", args: { key: "secret" } }],
    ["kv.get", ["secret"]],
    ["kv.get", { prefix: "a" }],
    ["kv.keys", "a"],
    ["migration.read", { target: "/v1/kv/%73ecret?raw" }],
  ] as const)
    assert.throws(() => guard.check(newRequest(callableEndpoints.get(name)!, args, askedBy("")), true), /blocked/);
});

/** The code with which a gateway that has these settings refuses a call, or null. */
function refusal(settings: Record<string, unknown>, endpoint: AnyEndpoint, args: unknown, mayWrite = true) {
  const guard = gatewayGuard(testConfig({ settings }), features);
  try {
    guard.check(newRequest(endpoint, args, askedBy("")), mayWrite);
    return null;
  } catch (error) {
    return (error as { code?: string }).code;
  }
}

test("a call is blocked by the path that its endpoint declares for those arguments", () => {
  for (const [path, name, args, isRefused] of [
    ["health/connect/db", "health.service", { service: "db", connect: true }, true],
    ["health/service/db", "health.service", { service: "db", connect: true }, false],
    ["catalog/connect/db", "catalog.service", { service: "db", connect: true }, true],
    ["xds/service/db", "xds.service", { service: "db", connect: true }, true],
    ["config/mesh", "config-entry.list", "other", true],
    ["config/mesh", "config-entry.get", "mesh", true],
    ["config/mesh", "config-entry.get", { kind: "other", name: "a" }, false],
    ["config/mesh", "config-entry.list", { kind: "" }, true],
    ["config/mesh", "config-entry.list", { kind: "other" }, false],
    ["acl/tokens", "ui.acl-tokens", {}, true],
    ["kv/secret", "journal.page", {}, true],
  ] as const) {
    const code = refusal({ http_config: { block_endpoints: [`/v1/${path}`] } }, callableEndpoints.get(name)!, args);
    assert.equal(code, isRefused ? "permission-denied" : null, `${name} with ${path} blocked`);
  }
});

test("an address that may not write can list the keyring, but not change it", () => {
  const ask = (operation: string) => refusal({}, callableEndpoints.get("keyring.lan-pool")!, { operation }, false);
  assert.deepEqual([ask("list"), ask("install")], [null, "permission-denied"]);
});

test("every write of keys refuses too large a value, or is listed here", () => {
  const write = { key: "a", value: new Uint8Array(101) };
  const settings = { limits: { kv_max_value_size: 100 } };
  const unchecked = [...callableEndpoints.values()]
    .filter((endpoint) => endpoint.kind !== "query")
    .filter((endpoint) => /\b(?:kv|txn)\b/.test(`${endpoint.name} ${routeOf(endpoint, {})}`))
    .filter((endpoint) =>
      [write, [write]].every(
        (args) =>
          refusal(settings, endpoint, endpoint.name.endsWith(".once") ? { args } : args) !== "payload-too-large",
      ),
    );
  // An undo has its own limits, as on the HTTP port. The others carry no value.
  assert.deepEqual(unchecked.map(({ name }) => name).sort(), [
    "history.forget",
    "history.undo",
    "kv.delete",
    "kv.delete.once",
  ]);
});

const MIB = 1024 * 1024;

test("every write refuses more than its HTTP route can carry, or is listed here", () => {
  const writes = [...callableEndpoints.values()].filter(
    (endpoint) => routeOf(endpoint, {}) !== null && refusal({}, endpoint, {}, false) !== null,
  );
  assert.ok(writes.length > 50);
  const taking = (args: unknown): string[] =>
    writes.flatMap((endpoint) => (refusal({}, endpoint, args) === "payload-too-large" ? [] : [endpoint.name])).sort();
  // A snapshot is measured while it is unpacked.
  const snapshots = ["snapshot.restore", "snapshot.restore-access", "snapshot.upload"];
  const forms = (bytes: number): unknown[] => [
    { body: new Uint8Array(bytes) },
    [{ service: { Tags: Array(bytes / 1024).fill("x".repeat(1024)) } }],
    { Meta: { ["x".repeat(bytes)]: "" } },
    { Node: "x".repeat(bytes) },
  ];
  for (const args of forms(10 * MIB)) assert.deepEqual(taking(args), snapshots);
  for (const args of forms(3 * MIB)) assert.deepEqual(taking(args), ["history.undo", "migration.write", ...snapshots]);
  for (const args of forms(MIB)) assert.equal(taking(args).length, writes.length);
});

test("the gateway takes the largest writes that the HTTP port takes", async (t) => {
  const ask = await throughGateway(t, {});
  const Checks = Array.from({ length: 16_000 }, (_, at) => ({ Name: `c${at}`.padEnd(20, "x") }));
  assert.equal(await ask("PUT catalog/register", { Node: "n".repeat(200), Address: "10.0.0.9", Checks }), 200);
  assert.equal(await ask("PUT kv/a", "x".repeat(512 * 1024)), 200);
  assert.equal(await ask("PUT event/fire/e", "x".repeat(300)), 200);
});

test("the fixed limits of a route also hold for a call between agents", async (t) => {
  const server = await startTestAgent();
  t.after(() => server.stop());
  const { agent } = server;
  const codeOf = async (name: string, args: unknown): Promise<unknown> => {
    const endpoint = callableEndpoints.get(name)!;
    const request = newRequest(endpoint, args, askedBy("")) as never;
    try {
      await (endpoint.kind === "command" ? agent.route.command(request) : agent.route.act(request));
      return null;
    } catch (error) {
      return (error as { code?: string }).code ?? error;
    }
  };
  const undo = (key: string, count: number, bytes: number) => ({
    key,
    recurse: true,
    cas: agent.server.state.kvPrefixSnapshot(key).index,
    writes: Array.from({ length: count }, (_, at) => ({ key: key + at, value: new Uint8Array(bytes), flags: 0 })),
  });
  const event = { ID: crypto.randomUUID(), Name: "e", NodeFilter: "", ServiceFilter: "", TagFilter: "", Version: 1 };
  // This platform cannot reach a Consul, so a relayed write that fits gets no further.
  for (const [name, argsWith, codeAtLimit = null] of [
    ["history.undo", (over: number) => undo("a", 1, 8 * MIB - "a0".length + over)],
    ["history.undo", (over: number) => undo("b", 16_384 + over, 0)],
    [
      "migration.write",
      (over: number) => ({ method: "PUT", target: "/v1/kv/a", body: new Uint8Array(8 * MIB + over) }),
      "unsupported",
    ],
    ["event.fire", (over: number) => ({ ...event, Payload: new Uint8Array(300 + over) })],
  ] as const)
    assert.deepEqual(
      [await codeOf(name, argsWith(1)), await codeOf(name, argsWith(0))],
      ["payload-too-large", codeAtLimit],
      name,
    );
});

test("an endpoint that declares too little does not compile, and its kind still tells whether it writes", () => {
  const without = <E>(endpoint: E) => ({ ...endpoint, gateway: undefined }) as Omit<E, "gateway">;
  const endpoints: AnyEndpoint[] = [
    // @ts-expect-error a query without the field
    without(kvGet),
    // @ts-expect-error a command without it
    without(kvPut),
    // @ts-expect-error an action without it
    without(eventFire),
    // @ts-expect-error a write that says nothing of its values
    { ...kvPut, gateway: { route: "/v1/kv/*", isWrite: true } },
  ];
  const settings = { http_config: { block_endpoints: ["/v1/snapshot"] } };
  for (const declared of endpoints) {
    const endpoint = { ...declared, gateway: declared.gateway ?? { route: null } } as AnyEndpoint;
    assert.equal(refusal(settings, endpoint, {}), null);
    assert.equal(refusal(settings, endpoint, {}, false), endpoint.kind === "query" ? null : "permission-denied");
  }
});

test("every RPC endpoint maps to an existing HTTP route or is marked agent-only", () => {
  const paths = new Set(routes.map(({ path }) => path));
  const exists = (path: string): boolean => paths.has(path);
  const names = [...callableEndpoints.keys()];
  // These two relay any route.
  const pathOf = (name: string) =>
    /^migration\.(?:read|write)$/.test(name) ? null : routeOf(callableEndpoints.get(name)!, {});
  assert.deepEqual(
    names.map(pathOf).filter((path) => path !== null && !exists(path)),
    [],
  );
  assert.deepEqual(names.filter((name) => pathOf(name) === null).sort(), [
    "acl.resolve",
    "ca.ensure",
    "ca.first-trust-domain",
    "ca.introduce",
    "datacenter.list",
    "doctor.clock",
    "doctor.format",
    "doctor.pace",
    "doctor.settings",
    "federation.get",
    "federation.identify",
    "federation.status",
    "invitation.use",
    "keyring.all-pools",
    "maintenance.redeem",
    "mesh.proxy-defaults",
    "mesh.settings",
    "migration.read",
    "migration.restoring",
    "migration.write",
    "recovery-file.confirm",
    "recovery-file.issue",
    "recovery-file.status",
    "rotation.step",
    "rotation.survey",
    "setup.admit-server",
    "setup.share-replication-token",
    "virtual-ip.ensure",
    "virtual-ip.get",
    "xds.report",
    "xds.unobeyed-entries",
  ]);
});
