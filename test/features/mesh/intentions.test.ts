// Intentions, discovery chains and the other answers that come from configuration entries, with ACLs off.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Intention } from "../../../src/types/intention.ts";
import { FakeIo } from "../../cli/fake-io.ts";
import { decode, queryPacket } from "../../dns/ask.ts";
import { Cluster } from "../../server/cluster.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions, testConfig } from "../../support/agent.ts";
import { runCli } from "../../support/commands.ts";

const PATH = "/v1/connect/intentions";
const exact = (source: string, destination: string): string =>
  `${PATH}/exact?source=${source}&destination=${destination}`;
const pairs = (rows: Intention[]): string => rows.map((row) => `${row.SourceName}>${row.DestinationName}`).join(" ");

function agentTest(name: string, body: (agent: TestAgent) => Promise<void>, options?: TestAgentOptions): void {
  test(name, async () => {
    const agent = await startTestAgent(options);
    try {
      await body(agent);
    } finally {
      await agent.stop();
    }
  });
}

async function store({ fetch }: TestAgent, ...entries: object[]): Promise<void> {
  for (const entry of entries) assert.equal((await fetch("PUT", "/v1/config", entry)).text.trim(), "true");
}

/** The decision of `check`, which `authorize` must share. */
async function allows({ fetch }: TestAgent, source: string, Target: string): Promise<boolean> {
  const { Allowed } = (await fetch("GET", `${PATH}/check?source=${source}&destination=${Target}`)).json();
  const ClientCertURI = `spiffe://x.consul/ns/default/dc/dc1/svc/${source}`;
  assert.equal(
    (await fetch("POST", "/v1/agent/connect/authorize", { Target, ClientCertURI })).json().Authorized,
    Allowed,
  );
  return Allowed;
}

agentTest(
  "the highest-precedence intention decides, and a peer's service does not match a local name",
  async (agent) => {
    const { fetch } = agent;
    for (const [source, destination, Action] of [
      ["api", "*", "allow"],
      ["*", "db", "deny"],
      ["web", "db", "allow"],
      ["peer:p/api", "db", "allow"],
    ] as const)
      assert.equal((await fetch("PUT", exact(source, destination), { Action })).status, 200);
    assert.deepEqual(
      [
        await allows(agent, "web", "db"),
        await allows(agent, "api", "db"),
        await allows(agent, "api", "x"),
        await allows(agent, "web", "x"),
      ],
      [true, false, true, false],
    );
    assert.equal(pairs((await fetch("GET", PATH)).json()), "web>db api>db *>db api>*");
    assert.equal(pairs((await fetch("GET", `${PATH}?filter=Action==deny`)).json()), "*>db");
    const { api, web } = (await fetch("GET", `${PATH}/match?by=source&name=api&name=web`)).json();
    assert.deepEqual([pairs(api), pairs(web)], ["*>db api>*", "web>db *>db"]);
    await fetch("DELETE", exact("api", "*"));
    assert.equal((await fetch("GET", "/v1/config/service-intentions/*")).status, 404);
  },
  { settings: { default_intention_policy: "deny" } },
);

agentTest(
  "an intentions entry keeps its sources in the written order, but the match route sorts by precedence",
  async (agent) => {
    const Sources = ["web", "api", "cron"].map((Name) => ({ Name, Action: "allow" }));
    await store(agent, { Kind: "service-intentions", Name: "db", Sources });
    for (const source of ["web", "batch"]) await agent.fetch("PUT", exact(source, "db"), { Action: "deny" });
    const entry = (await agent.fetch("GET", "/v1/config/service-intentions/db")).json();
    assert.deepEqual(
      entry.Sources.map(({ Name, Action }: Record<string, string>) => `${Name} ${Action}`),
      ["web deny", "api allow", "cron allow", "batch deny"],
    );
    const { db } = (await agent.fetch("GET", `${PATH}/match?by=destination&name=db`)).json();
    assert.equal(pairs(db), "api>db batch>db cron>db web>db");
  },
);

agentTest("CVE-2021-36213: an intention with HTTP permissions never allows a whole connection", async (agent) => {
  assert.equal(await allows(agent, "web", "db"), true);
  await store(agent, { Kind: "service-defaults", Name: "db", Protocol: "http" });
  for (const Action of ["deny", "allow"]) {
    await agent.fetch("PUT", exact("web", "db"), { Permissions: [{ Action, HTTP: { PathPrefix: "/admin" } }] });
    assert.equal(await allows(agent, "web", "db"), false);
  }
});

agentTest("intentions can be managed by ID, and bad requests are refused", async ({ fetch }) => {
  const draft = { SourceName: "web", DestinationName: "db", Action: "allow", Meta: { a: "b" } };
  const byId = `${PATH}/${(await fetch("POST", PATH, draft)).json().ID}`;
  const stored = (await fetch("GET", byId)).json();
  for (const [method, path, body, expected] of [
    ["POST", PATH, draft, /^500 duplicate intention/],
    ["POST", PATH, {}, /^500 SourceName must be set/],
    ["PUT", byId, { ...stored, DestinationName: "x" }, /^500 Cannot modify the destination/],
    ["PUT", byId, { ...stored, SourceName: "api" }, /^200/],
    ["GET", exact("web", "db"), undefined, /^404 Intention not found/],
    ["GET", exact("default/api", "db"), undefined, /^200 .*"a": "b"/s],
    ["DELETE", byId, undefined, /^200/],
    ["DELETE", byId, undefined, /^500 Cannot delete non-existent/],
    ["PUT", byId, draft, /^500 Cannot modify non-existent/],
    ["GET", `${PATH}/x`, undefined, /^400 .*UUID/],
    ["GET", `${PATH}/match?by=source`, undefined, /^500 required query parameter 'name'/],
    ["PUT", exact("a", "b"), { Action: "maybe" }, /^500 .*'allow' or 'deny'/s],
    ["PUT", exact("a", "b"), { Permissions: 1 }, /^400/],
    ["POST", PATH, { ...draft, SourceNS: "team" }, /^400 .*SourceNS: Namespaces is a Consul Enterprise feature/],
    ["POST", PATH, { ...draft, DestinationPartition: "p" }, /^400 .*Partitions is a Consul Enterprise feature/],
    ["PUT", exact("c", "d"), { Action: "deny", DestinationNS: "Default" }, /^200/],
    ["PUT", exact("other/a", "b"), { Action: "deny" }, /^500 .*default namespace/],
    ["POST", "/v1/agent/connect/authorize", { Target: "db", ClientCertURI: "web" }, /^400 ClientCertURI/],
    ["POST", "/v1/discovery-chain/web", { OverrideMeshGateway: { Mode: "x" } }, /^400/],
  ] as const) {
    const { status, text } = await fetch(method, path, body);
    assert.match(`${status} ${text}`, expected);
  }
});

test("a client agent keeps authorizing connections by intentions while all servers are down", async () => {
  const cluster = await Cluster.start(1, { seed: 4, config: { connect: testConfig({}).connect } });
  try {
    const client = await cluster.join("client");
    await cluster.untilLeader();
    await cluster.advance(5000);
    const body = { Target: "db", ClientCertURI: "spiffe://x.consul/ns/default/dc/dc1/svc/web" };
    const ask = async () => (await cluster.run(client.fetch("POST", "/v1/agent/connect/authorize", body))).json();
    for (const Action of ["deny", "allow"]) {
      await cluster.run(client.fetch("PUT", exact("web", "db"), { Action }));
      await cluster.advance(1000);
      assert.equal((await ask()).Authorized, Action === "allow");
    }
    await cluster.servers[0]!.crash();
    await cluster.advance(60_000);
    assert.match((await ask()).Reason, /Action: ALLOW/);
  } finally {
    await cluster.stop();
  }
});

test("intentions: concurrent writes to one destination are all kept", async () => {
  const cluster = await Cluster.start(3, { seed: 3, config: { connect: testConfig({}).connect } });
  try {
    await cluster.untilLeader();
    const writes = cluster.servers.flatMap((server, at) =>
      ["a", "b", "c"].map((name) => server.fetch("PUT", exact(name + at, "db"), { Action: "deny" })),
    );
    for (const { status, text } of await cluster.run(Promise.all(writes))) assert.equal(status, 200, text);
    assert.equal((await cluster.run(cluster.servers[0]!.fetch("GET", PATH))).json().length, 9);
  } finally {
    await cluster.stop();
  }
});

agentTest(
  "intentions and discovery chains need connect.enabled",
  async ({ fetch }) => {
    for (const path of [PATH, "/v1/discovery-chain/web"])
      assert.match((await fetch("GET", path)).text, /Connect must be enabled/);
  },
  { settings: { connect: { enabled: false } } },
);

agentTest("intentions can be managed with the `intention` commands", async (agent) => {
  for (const [line, expected] of [
    ["list", /^2 There are no/],
    ["create -meta a=b web db", /^0 Created: web => db \(allow\)/],
    ["get web db", /^0 Source: +web.*Meta\[a\]: +b/s],
    ["check web db", /^0 Allowed/],
    ["create web db", /^1 .*duplicate/],
    ["create -deny -replace web db", /^0 $/],
    ["check web db", /^1 Denied/],
    ["check web a/b", /^2 /],
    ["match db", /^0 web => db \(deny\)/],
    ["list", /^0 ID.*web +deny +db +9/s],
    ["delete web db", /^0 Intention deleted/],
    ["get web db", /^1 .*not found/],
  ] as const) {
    const fetch = async (url: string, { method = "GET", body }: RequestInit = {}): Promise<Response> => {
      const { status, text } = await agent.fetch(method, url.slice(url.indexOf("/v1/")), body as string | undefined);
      return new Response(text, { status });
    };
    const io = Object.defineProperty(new FakeIo(["intention", ...line.split(" ")], {}), "fetch", { value: fetch });
    assert.match(`${await runCli(io)} ${io.out}${io.err}`, expected);
  }
});

agentTest(
  "a compiled discovery chain includes routes, nested splits, redirects, default subsets and failover",
  async (agent) => {
    const id = (name: string, datacenter = "dc1"): string => `${name}.default.default.${datacenter}`;
    const path = "/v1/discovery-chain/web";
    assert.equal((await agent.fetch("GET", path)).json().Chain.Default, true);
    await store(
      agent,
      { Kind: "proxy-defaults", Config: { protocol: "http" } },
      {
        Kind: "service-resolver",
        Name: "api",
        DefaultSubset: "v1",
        Subsets: { v1: {}, v2: {} },
        Failover: { v2: { Datacenters: ["dc1", "dc2"] } },
      },
      { Kind: "service-resolver", Name: "old", Redirect: { Service: "api", Datacenter: "dc3" } },
      { Kind: "service-splitter", Name: "api", Splits: [{ Weight: 75 }, { Weight: 25, ServiceSubset: "v2" }] },
      { Kind: "service-splitter", Name: "web", Splits: [{ Weight: 50 }, { Weight: 50, Service: "api" }] },
      {
        Kind: "service-router",
        Name: "web",
        Routes: [{ Match: { HTTP: { PathExact: "/o" } }, Destination: { Service: "old" } }],
      },
    );
    const { StartNode, Nodes, Targets } = (await agent.fetch("GET", path)).json().Chain;
    const [route, fallback] = Nodes[StartNode].Routes;
    assert.equal(route.NextNode, `resolver:${id("v1.api", "dc3")}`);
    assert.deepEqual(
      Nodes[fallback.NextNode].Splits.map(({ Weight, NextNode }: { Weight: number; NextNode: string }) => [
        Weight,
        Nodes[NextNode].Name,
      ]),
      [
        [50, id("web")],
        [37.5, id("v1.api")],
        [12.5, id("v2.api")],
      ],
    );
    assert.deepEqual(Nodes[`resolver:${id("v2.api")}`].Resolver.Failover.Targets, [id("v2.api", "dc2")]);
    assert.deepEqual([Object.keys(Nodes).length, Object.keys(Targets).length], [6, 5]);
    const { Chain } = (await agent.fetch("POST", `${path}?compile-dc=dc2`, { OverrideProtocol: "tcp" })).json();
    assert.deepEqual([Chain.StartNode, Chain.CustomizationHash.length], [`resolver:${id("web", "dc2")}`, 8]);
  },
);

agentTest("exported services and .ingress DNS names reflect their config entries", async (agent) => {
  for (const Service of [{ Service: "db" }, { Service: "gw", Kind: "ingress-gateway", Port: 1 }])
    await agent.fetch("PUT", "/v1/catalog/register", { Node: "edge", Address: "10.0.0.4", Service });
  const rcode = async (): Promise<unknown> =>
    decode((await agent.running.dns(queryPacket("A", "db.ingress.consul"), "udp", "127.0.0.1"))!).rcode;
  assert.equal(await rcode(), "NXDOMAIN");
  await store(
    agent,
    { Kind: "ingress-gateway", Name: "gw", Listeners: [{ Port: 1, Protocol: "tcp", Services: [{ Name: "db" }] }] },
    {
      Kind: "exported-services",
      Name: "default",
      Services: [
        { Name: "*", Consumers: [{ Peer: "b" }] },
        { Name: "db", Consumers: [{ Peer: "a" }] },
      ],
    },
  );
  assert.equal(await rcode(), "NOERROR");
  assert.deepEqual(JSON.parse((await agent.fetch("GET", "/v1/exported-services")).text), [
    { Service: "db", Consumers: { Peers: ["a", "b"] } },
  ]);
});

agentTest("a change wakes only the matches that it concerns, and no cached match keeps an old index", async (agent) => {
  const set = (Name: string, source: string, Action: string): Promise<void> =>
    store(agent, { Kind: "service-intentions", Name, Sources: [{ Name: source, Action }] });
  const indexOf = async (path: string): Promise<string | null> =>
    (await agent.fetch("GET", path)).header("x-consul-index");
  await set("db", "web", "allow");
  await set("queue", "api", "allow");
  const woken: string[] = [];
  for (const query of ["destination&name=db", "destination&name=queue", "source&name=web", "source&name=api"]) {
    const path = `${PATH}/match?by=${query}`;
    void agent.fetch("GET", `${path}&index=${await indexOf(path)}`).then(() => woken.push(query));
  }
  await agent.settle();
  await set("db", "web", "deny");
  await agent.settle();
  assert.deepEqual(woken.sort(), ["destination&name=db", "source&name=web"]);
  // Another server, which has no cached answer, would report this index.
  assert.equal(await indexOf(`${PATH}/match?by=source&name=api`), await indexOf(PATH));
  await set("*", "*", "deny");
  await agent.settle();
  assert.equal(woken.length, 4);
});
