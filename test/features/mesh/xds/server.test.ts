import assert from "node:assert/strict";
import { test } from "node:test";
import { XdsFeed } from "../../../../src/features/mesh/xds/feed/feed.ts";
import { KEPT_MS } from "../../../../src/features/mesh/xds/feed/kept-clients.ts";
import { LiveSource } from "../../../../src/features/mesh/xds/feed/live-source.ts";
import type { Built, Mesh, XdsSource } from "../../../../src/features/mesh/xds/resources/source.ts";
import { openStream } from "../../../../src/features/mesh/xds/server.ts";
import { loadWire } from "../../../../src/features/mesh/xds/wire/messages.ts";
import type { XdsClient } from "../../../../src/types/xds.ts";
import { as, manage, newToken, READ_AGENT, ROOT, statusOf, withServer } from "../../../agent/acl/fixture.ts";
import type { TestAgent } from "../../../support/agent.ts";
import { eventually } from "../../../support/eventually.ts";
import { encodeRequest, FakeClient } from "./fake-client.ts";

const NODES = 'node_prefix "" { policy = "read" }';
const reads = (service: string) => `service "${service}" { policy = "read" }`;

const writes = (service: string) => `service "${service}" { policy = "write" } service_prefix "" { policy = "read" }`;

const register = (server: TestAgent, Service: string, Port: number) =>
  manage(server, "PUT", "catalog/register", {
    Node: "x",
    Address: "10.0.0.1",
    Service: { ID: `${Port}`, Service, Port },
  });

/** Lets all work that is due run, without advancing the clock. */
async function until(server: TestAgent, holds: () => unknown): Promise<void> {
  await eventually(String(holds), () => server.settle().then(() => Boolean(holds())));
  await server.settle();
}

const sourceOf = (build: (mesh: Mesh) => Built | null): XdsSource => ({
  key: "test",
  *build(mesh) {
    yield 1;
    return build(mesh);
  },
});

const clientsOf = async (server: TestAgent, token = ROOT): Promise<XdsClient[]> =>
  (await server.fetch("GET", "/v1/agent/xds/clients", undefined, as(token))).json();

test("clients with one token share their reads, get only what has changed, and leave nothing behind", () =>
  withServer(async (server) => {
    assert.deepEqual(await clientsOf(server), []);
    await register(server, "api", 1);
    await register(server, "db", 9);
    const waiting = () => server.agent.server.blocked;
    const idle = waiting();
    const first = new FakeClient(server.agent, { services: ["api", "db"], token: ROOT });
    await until(server, () => first.ports.length === 2);
    const shared = waiting();
    const second = new FakeClient(server.agent, { services: ["api"], metadata: { "x-consul-token": ROOT } });
    await until(server, () => second.ports.length === 1);
    assert.equal(waiting(), shared);
    first.received.length = 0;
    await register(server, "api", 2);
    await until(server, () => second.ports.length === 2);
    assert.deepEqual([first.received, first.ports.sort()], [["endpoints"], [1, 2, 9]]);
    first.ask("listener", ["api"]);
    first.handler.closed();
    await server.advance(KEPT_MS + 1000);
    assert.equal(waiting(), shared - 2, "the chain and the instances of db");
    second.handler.closed();
    await server.advance(KEPT_MS + 1000);
    assert.deepEqual([waiting(), await clientsOf(server)], [idle, []]);
  }));

test("a full connection is sent nothing until it has drained", () =>
  withServer(async (server) => {
    await register(server, "api", 1);
    const client = new FakeClient(server.agent, { services: ["api"], token: ROOT });
    const witness = new FakeClient(server.agent, { services: ["api"], token: ROOT });
    await until(server, () => client.ports.length === 1);
    client.isFull = true;
    for (const port of [2, 3, 4]) {
      await register(server, "api", port);
      await until(server, () => witness.ports.length === port);
    }
    assert.deepEqual(client.ports, [1, 2]);
    client.handler.drained();
    await until(server, () => client.ports.length === 4);
  }));

test("a name that the token may not read blocks no other, and the status says what is missing", () =>
  withServer(async (server) => {
    await register(server, "api", 1);
    await register(server, "db", 9);
    const token = await newToken(server, reads("api") + NODES);
    const blind = await newToken(server, reads("api"));
    const client = new FakeClient(server.agent, { services: ["api", "db"], token: token.secret });
    const other = new FakeClient(server.agent, { services: ["api"], token: blind.secret });
    await until(server, () => client.ports.length > 0 && other.has.endpoints.size > 0);
    assert.deepEqual([client.ports, other.ports, client.ended], [[1], [], ""]);
    const problems = (await clientsOf(server)).map(({ Problems }) => JSON.stringify(Problems));
    assert.match(problems[0]!, /lacks permission 'service:read'/);
    assert.match(problems[1]!, /node:read/);
  }));

test("a stream ends when its token is unknown, deleted or expired, loses a right, or was the default", () =>
  withServer(async (server) => {
    await register(server, "api", 1);
    const make = (fields = {}) => newToken(server, reads("api") + NODES, fields);
    const tokens = [await make(), await make(), await make({ ExpirationTTL: "1m" }), await make()];
    await manage(server, "PUT", "agent/token/default", { Token: tokens[3]!.secret });
    const clients = tokens.map(
      ({ secret }, at) => new FakeClient(server.agent, { services: ["api"], token: at < 3 ? secret : undefined }),
    );
    const unknown = new FakeClient(server.agent, { services: ["api"], token: "made-up" });
    await until(server, () => clients.every(({ ports }) => ports.length === 1));
    assert.deepEqual([unknown.ended, unknown.received], ["unauthenticated: ACL not found", []]);
    await tokens[0]!.delete();
    await tokens[1]!.setRules(NODES);
    await manage(server, "PUT", "agent/token/default", { Token: ROOT });
    await server.settle();
    assert.equal(clients[2]!.ended, "");
    await server.advance(61_000);
    for (const [at, why] of [
      /ACL not found/,
      /^permissionDenied.*service:read/,
      /ACL not found/,
      /default token/,
    ].entries())
      assert.match(clients[at]!.ended, why);
    assert.deepEqual(await clientsOf(server), []);
  }));

test("a rejection is logged once, counted and shown, to those who may read it", () =>
  withServer(async (server) => {
    await register(server, "api", 1);
    await manage(server, "PUT", "config", { Kind: "service-defaults", Name: "api", Protocol: "grpc" });
    const client = new FakeClient(server.agent, { services: ["api"], token: ROOT });
    await until(server, () => client.ports.length === 1);
    const [before] = await clientsOf(server);
    assert.deepEqual([before!.State, before!.Chains], ["accepted", [{ Service: "api", State: "accepted" }]]);
    client.rejects = "route";
    const Routes = [{ Match: { HTTP: { PathPrefix: "/x" } }, Destination: { Service: "api" } }];
    await manage(server, "PUT", "config", { Kind: "service-router", Name: "api", Routes });
    await server.advance(60_000);
    const [after] = await clientsOf(server);
    assert.deepEqual([after!.State, after!.Chains], ["rejected", [{ Service: "api", State: "rejected" }]]);
    assert.equal(after!.Resources.find(({ Kind }) => Kind === "route")!.Error, "not to my taste");
    assert.equal(server.platform.logs.filter(({ fields }) => fields?.["reason"] === "not to my taste").length, 1);

    const errorsFor = async (rules: string) => {
      const { secret } = await newToken(server, rules);
      const { Agents } = (await server.fetch("GET", "/v1/xds/service/api", undefined, as(secret))).json();
      return Agents.flatMap(({ Clients }: { Clients: { Errors: string[] }[] }) => Clients.map(({ Errors }) => Errors));
    };
    assert.deepEqual(await errorsFor(reads("api")), []);
    assert.deepEqual(await errorsFor(reads("api") + NODES), [[]]);
    assert.deepEqual(await errorsFor(reads("api") + NODES + READ_AGENT), [["route: not to my taste"]]);
    const reader = await newToken(server, READ_AGENT);
    const admin = await newToken(server, READ_AGENT.replace("read", "write"));
    assert.deepEqual(await clientsOf(server, reader.secret), []);
    for (const path of ["agent/xds/client/app", "xds/service/api"])
      for (const { secret } of [reader, admin]) assert.equal(await statusOf(server, path, secret), 403);
    assert.equal(await statusOf(server, "agent/xds/client/nobody", ROOT), 404);
    assert.equal((await manage(server, "GET", "agent/xds/client/app")).text.includes(ROOT), false);
  }));

test("a client that follows only endpoints is hidden from a token that may not read them", () =>
  withServer(async (server) => {
    await register(server, "api", 1);
    const client = new FakeClient(server.agent, { token: ROOT });
    // It would drop endpoints that no cluster names, unless it rejects them.
    client.rejects = "endpoints";
    await server.settle();
    client.ask("endpoints", ["api"]);
    await until(server, () => client.received.includes("endpoints"));
    const admin = READ_AGENT.replace("read", "write");
    const blind = await newToken(server, admin);
    const seeing = await newToken(server, admin + reads("api"));
    assert.deepEqual(await clientsOf(server, blind.secret), []);
    assert.equal(await statusOf(server, "agent/xds/client/app", blind.secret), 403);
    assert.deepEqual((await clientsOf(server, seeing.secret))[0]!.InstancesOf, ["api"]);
    assert.equal(await statusOf(server, "agent/xds/client/app", seeing.secret), 200);
  }));

test("a service's status is pending while the agent's own read lags, and covers a change of endpoints alone", () =>
  withServer(async (server) => {
    await register(server, "api", 1);
    const lag = Promise.withResolvers<void>();
    server.agent.route.detour = {
      query: ({ endpoint, read }, here) =>
        endpoint.name === "mesh.discovery-chain" && read.index > 0 ? lag.promise.then(here) : here(),
      command: (_request, here) => here(),
    };
    const client = new FakeClient(server.agent, { services: ["api"], token: ROOT });
    await until(server, () => client.ports.length === 1);
    const state = async () => (await manage(server, "GET", "xds/service/api")).json().Agents[0].Clients[0].State;
    assert.equal(await state(), "accepted");
    await register(server, "spare", 2);
    await manage(server, "PUT", "config", {
      Kind: "service-resolver",
      Name: "api",
      Failover: { "*": { Service: "spare" } },
    });
    assert.equal(await state(), "pending");
    client.rejects = "endpoints";
    lag.resolve();
    await server.advance(1000);
    assert.equal(await state(), "rejected");
  }));

test("bad input ends only its own stream, with a reason", () =>
  withServer(async (server) => {
    const good = new FakeClient(server.agent, { services: ["api"], token: ROOT });
    await until(server, () => good.has.endpoints.size > 0);
    const endOf = async (message: Uint8Array) => {
      let ended = "";
      const end = (...words: string[]) => void (ended = words.join(": "));
      openStream(server.agent, { token: ROOT, address: "", send: () => true, end }).receive(message);
      await server.settle();
      return ended;
    };
    assert.match(await endOf(Uint8Array.of(255, 255)), /^invalidArgument: .*not a valid DiscoveryRequest/);
    assert.match(await endOf(encodeRequest({})), /^invalidArgument: .*must have a node/);
    assert.match(
      await endOf(encodeRequest({ node: { metadata: { "proconsul.sidecar": true } } })),
      /node\.id must have/,
    );
    assert.equal(await endOf(encodeRequest({ node: { id: "x" }, type_url: "unknown" })), "");
    assert.equal(good.ended, "");
    await server.stop();
    assert.equal(good.ended, "unavailable: The agent is stopping");
  }));

test("a source that throws or cannot be encoded keeps its result, says why, and recovers", () =>
  withServer(async (server) => {
    const feed = new XdsFeed(server.agent, (await loadWire()).encodeInSteps);
    const watcher = { changed() {}, end: () => assert.fail() };
    const build = (mesh: Mesh): Built | null => {
      const entry = mesh.entry("service-defaults", "api");
      if (entry.state !== "loaded") return null;
      const protocol = entry.value?.["Protocol"] ?? "tcp";
      if (protocol === "grpc") throw new Error("a bug");
      const body = protocol === "http" ? { no_such_field: 1 } : { name: protocol };
      return { resources: [{ kind: "cluster", name: "c", body }], problems: [], parts: [] };
    };
    const live = LiveSource.watch(feed, feed.join(ROOT, watcher), sourceOf(build), watcher);
    await until(server, () => live.isCurrent);
    const after = async (Protocol: string) => {
      await manage(server, "PUT", "config", { Kind: "service-defaults", Name: "api", Protocol });
      await server.advance(1000);
      return `${live.state} ${live.items[0]!.json} ${live.problems.map(({ message }) => message).join()}`;
    };
    assert.equal(await after("grpc"), 'broken {"name":"tcp"} Cannot build test: a bug');
    assert.match(await after("http"), /^broken {"name":"tcp"} Cannot build test: .*no_such_field/);
    assert.equal(await after("http2"), 'built {"name":"http2"} ');
    assert.equal(server.platform.logs.filter(({ level }) => level === "error").length, 2);
    live.leave(watcher);
    assert.deepEqual([feed.size, feed.budget.bytes], [0, 0]);
  }));

test("a source that waits although it has all its readings gets fresh ones", () =>
  withServer(async (server) => {
    const feed = new XdsFeed(server.agent, (await loadWire()).encodeInSteps);
    const watcher = { changed() {}, end: () => assert.fail() };
    const seen = new Set<unknown>();
    const build = (mesh: Mesh) => {
      const reading = mesh.intentions("api");
      return reading.state === "loaded" && seen.add(reading).size > 1
        ? { resources: [], problems: [], parts: [] }
        : null;
    };
    const live = LiveSource.watch(feed, feed.join(ROOT, watcher), sourceOf(build), watcher);
    await server.advance(4000);
    assert.equal(live.state, "loading");
    await server.advance(2000);
    assert.deepEqual([live.state, feed.size], ["built", 2]);
  }));

const WEB = {
  Name: "web",
  Port: 80,
  Connect: { SidecarService: { Proxy: { Upstreams: [{ DestinationName: "api", LocalBindPort: 90 }] } } },
};
const PROXY = "web-sidecar-proxy";
const intend = (server: TestAgent, Name: string) =>
  manage(server, "PUT", "config", { Kind: "service-intentions", Name: "web", Sources: [{ Name, Action: "allow" }] });
const rulesOf = ({ has }: FakeClient) => JSON.stringify([...has.extension.values()]);

test("a sidecar waits for its proxy, needs service:write, and loses its listeners with the proxy", () =>
  withServer(async (server) => {
    const token = await newToken(server, writes("web"));
    const weak = await newToken(server, reads("web"));
    const [sidecar, intruder] = [token, weak].map(
      ({ secret }) => new FakeClient(server.agent, { proxy: PROXY, token: secret }),
    );
    await server.advance(40_000);
    assert.deepEqual([sidecar!.received, sidecar!.ended], [[], ""]);
    assert.match((await clientsOf(server))[0]!.Problems[0]!.Message, /No proxy with this ID/);
    await manage(server, "PUT", "agent/service/register", WEB);
    await until(server, () => sidecar!.has.secret.size > 1 && rulesOf(sidecar!) !== "[]");
    assert.match(intruder!.ended, /^permissionDenied.*service:write/);
    assert.deepEqual(intruder!.received, []);
    const shown = await manage(server, "GET", `agent/xds/client/${PROXY}`);
    assert.deepEqual([shown.json().Service, /PRIVATE KEY/.test(shown.text)], ["web", false]);
    await manage(server, "PUT", "agent/service/deregister/web");
    await until(server, () => sidecar!.has.listener.size + sidecar!.has.cluster.size === 0);
    await manage(server, "PUT", "agent/service/register", WEB);
    await until(server, () => sidecar!.has.listener.size > 0);
    await token.setRules(reads("web"));
    await until(server, () => sidecar!.ended.startsWith("permissionDenied"));
  }));

test("an upstream that the token may not read does not end a sidecar's stream while another one loads", () =>
  withServer(async (server) => {
    const Upstreams = ["hidden", "api"].map((DestinationName, at) => ({ DestinationName, LocalBindPort: 90 + at }));
    await manage(server, "PUT", "agent/service/register", {
      ...WEB,
      Connect: { SidecarService: { Proxy: { Upstreams } } },
    });
    const { secret } = await newToken(server, `${writes("web")} service "hidden" { policy = "deny" }`);
    const lag = Promise.withResolvers<void>();
    server.agent.route.detour = {
      query: ({ endpoint, args }, here) =>
        endpoint.name === "mesh.discovery-chain" && JSON.stringify(args).includes("api")
          ? lag.promise.then(here)
          : here(),
      command: (_request, here) => here(),
    };
    const sidecar = new FakeClient(server.agent, { proxy: PROXY, token: secret });
    await server.advance(1000);
    assert.deepEqual([sidecar.ended, sidecar.received], ["", []]);
    lag.resolve();
    await until(server, () => sidecar.has.listener.size >= 2);
  }));

test("a token that needs too many readings loses its stream, and nothing is left", () =>
  withServer(async (server) => {
    const feed = new XdsFeed(server.agent, () => assert.fail());
    let ended = "";
    const watcher = { changed() {}, end: (status: string) => void (ended = status) };
    const token = feed.join(ROOT, watcher);
    for (let at = 1; at < 25_000; at++) token.readings.set(`taken ${at}`, null!);
    const build = (mesh: Mesh) => (mesh.intentions("a"), mesh.intentions("b"), null);
    const live = LiveSource.watch(feed, token, sourceOf(build), watcher);
    await until(server, () => ended === "resourceExhausted");
    live.leave(watcher);
    assert.deepEqual([feed.size, feed.budget.bytes], [0, 0]);
  }));

test("a sidecar's certificate follows time and the root, and its intentions follow a restore", () =>
  withServer(async (server) => {
    await manage(server, "PUT", "connect/ca/configuration", { Provider: "consul", Config: { LeafCertTTL: "1h" } });
    await manage(server, "PUT", "agent/service/register", WEB);
    await intend(server, "early");
    const snapshot = (await manage(server, "GET", "snapshot")).bytes;
    const sidecar = new FakeClient(server.agent, { proxy: PROXY, token: ROOT });
    const leaf = () => [...sidecar.has.secret.values()].find((each) => each.tls_certificate)?.tls_certificate;
    await until(server, () => leaf() && rulesOf(sidecar).includes("early"));
    await intend(server, "late");
    await until(server, () => rulesOf(sidecar).includes("late"));
    await manage(server, "PUT", "snapshot", snapshot);
    await until(server, () => rulesOf(sidecar).includes("early"));
    sidecar.received.length = 0;
    const first = leaf();
    await manage(server, "PUT", "connect/ca/configuration?rotate", {
      Provider: "consul",
      Config: { LeafCertTTL: "1h" },
    });
    await server.advance(1000);
    await until(server, () => leaf().certificate_chain.inline_string !== first.certificate_chain.inline_string);
    const second = leaf();
    await server.advance(55 * 60_000);
    await until(server, () => leaf().certificate_chain.inline_string !== second.certificate_chain.inline_string);
    assert.deepEqual([...new Set(sidecar.received)], ["secret"]);
  }));

test("a sidecar whose intentions cannot be built loses its inbound listener until they can", () =>
  withServer(async (server) => {
    await manage(server, "PUT", "agent/service/register", WEB);
    const sidecar = new FakeClient(server.agent, { proxy: PROXY, token: ROOT });
    const directions = () =>
      [...sidecar.has.listener.values()]
        .map((each) => each.traffic_direction)
        .sort()
        .join();
    await until(server, () => directions() === "INBOUND,OUTBOUND");
    const { encode } = XdsFeed.prototype;
    XdsFeed.prototype.encode = function (resource, last) {
      return JSON.stringify(resource).includes("poison") ? assert.fail("a bug") : encode.call(this, resource, last);
    };
    try {
      await intend(server, "poison");
      await until(server, () => directions() === "OUTBOUND");
    } finally {
      XdsFeed.prototype.encode = encode;
    }
    assert.match(JSON.stringify((await clientsOf(server))[0]!.Problems), /no inbound listener.*a bug/);
    await intend(server, "harmless");
    await until(server, () => directions() === "INBOUND,OUTBOUND" && rulesOf(sidecar).includes("harmless"));
  }));

test("polled endpoints have a version, and a failed read is never an empty list", () =>
  withServer(
    async (server) => {
      await register(server, "api", 1);
      const poll = (body: object, token = ROOT) => server.fetch("POST", "/v3/discovery:endpoints", body, as(token));
      const resource_names = ["api"];
      const { version_info, resources } = (await poll({ resource_names, node: { id: "x" } })).json();
      assert.equal(resources[0].endpoints[0].lb_endpoints[0].endpoint.address.socket_address.port_value, 1);
      const same = await poll({ resourceNames: resource_names, versionInfo: version_info });
      assert.deepEqual([same.status, same.text], [304, ""]);
      await register(server, "api", 2);
      assert.equal((await poll({ resource_names, version_info })).status, 200);
      assert.deepEqual((await poll({ resource_names: ["unknown"] })).json().resources[0].endpoints, []);
      for (const rules of [NODES, reads("api")])
        assert.equal((await poll({ resource_names }, (await newToken(server, rules)).secret)).status, 403);
      assert.equal((await poll({ resource_names: ["hidden"] })).status, 403);
      const many = Array.from({ length: 65 }, (_, at) => `s${at}`);
      for (const names of [[], [""], many, "api"]) assert.equal((await poll({ resource_names: names })).status, 400);
    },
    { settings: { http_config: { block_endpoints: ["/v1/health/service/hidden"] } } },
  ));
