// No request fails while a field that sidecars obey is set and taken back. The fields come from their tables, and the
// keys of `Config` from the code that reads them. So a new one is covered, or fails here until it has a usable value.
import assert from "node:assert/strict";
import { createServer as createHttp2Server } from "node:http2";
import { createServer, type Server } from "node:net";
import { join } from "node:path";
import { Duplex } from "node:stream";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { configEntryFields } from "../../../src/features/mesh/config-entry/kind-fields.ts";
import { judgedConfigEntry, readConfigEntry } from "../../../src/features/mesh/endpoints/config-entry.ts";
import { SidecarSettings } from "../../../src/features/mesh/xds/resources/sidecar/settings.ts";
import { type Leaf, OF_PROXY, ofKind, parentOf } from "../../features/mesh/xds/resources/sidecar/leaves.ts";
import { build, type Loose } from "../../features/mesh/xds/resources/sidecar/world.ts";
import { envoyUnavailable } from "../../support/envoy.ts";
import { eventually, within } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { dial, firstBytes, httpApp, rawRequest, Site, statusIn, tcpApp } from "./mesh.ts";

/** In the order in which they can be written. */
const KINDS = ["proxy-defaults", "mesh", "service-defaults", "service-resolver", "service-splitter", "service-router"];
KINDS.push("service-intentions");
/** They name the service, or the place where the traffic of this test goes in. */
const FIXED =
  /^[\w-]+\.(?:Kind|Name)$|^proxy\.DestinationServiceName$|\.(?:bind_port|bind_address|DestinationType|Datacenter|Peer)$|Overrides\.0\.Name$/;
const OTHERS = [
  { Kind: "service-defaults", Name: "echo", Protocol: "tcp" },
  { Kind: "service-resolver", Name: "twin", Subsets: { b: {} } },
];
const REQUEST = rawRequest("/", "GET", [["connection", "close"]]);

const [publicPort, toWeb, toTcp, toSpare, ...spare] = (await freePorts(7)) as [number, number, number, ...number[]];

/** Values that let the traffic pass, for the fields where that of the type would not. The first match counts. */
const valuesWith = (dir: string, otherApp: number): [RegExp, unknown][] => [
  [/\.protocol$/i, "http2"],
  [/balance_?\w+connections$/i, "exact_balance"],
  [/TLSMinVersion$/, "TLSv1_3"],
  [/TLSMaxVersion$/, "TLSv1_2"],
  [/CipherSuites/, "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"],
  [/AccessLogs\.Enabled$/, false],
  [/AccessLogs\.Type$/, "stderr"],
  [/AccessLogs\.Path$/, join(dir, "other.log")],
  [/JSONFormat$/, '{"a":"b"}'],
  [/LocalBindAddress$/, "127.0.0.2"],
  [/LocalServiceAddress$/, "127.0.0.2"],
  [/LocalServiceSocketPath$/, join(dir, "app.sock")],
  [/LocalBindSocketPath$/, join(dir, "other.sock")],
  [/SocketMode$/, "600"],
  [/Local(?:Service|Path)Port$/, otherApp],
  [/ListenerPort$/, spare[1]],
  [/LocalBindPort$/, spare[2]],
  [/\.(?:Service|DestinationName)$/, "twin"],
  [/Subset$/, "b"],
  [/\.Filter$/, "Service.Port != 1"],
  [/Datacenters\.0$/, "dc2"],
  [/TTL$/, 20e9],
  [/\.Weight$/, 30],
  [/\.Action$/, "deny"],
  [/Methods/, "PUT"],
  [/RetryOn\.0$/, "reset"],
  [/StatusCodes/, 503],
  [/LoadBalancer\.Policy$/, "maglev"],
  [/RingSize$/, 2048],
  [/\.Field$/, "header"],
  [/Path(?:Exact|Prefix|Regex)?$|PrefixRewrite$/, "/other"],
  [/Timeout$|interval$|ejection_?time$/i, "20s"],
  [/timeout_?ms$|max_?\w*(?:connections|requests)$/i, 20_000],
  [/_kb$|KB$/, 50],
];

/** The keys that a sidecar reads from a `Config`, such as "limits.max_connections". */
function keysOfConfig(): { own: string[]; upstream: string[] } {
  const { value } = SidecarSettings.prototype;
  const keys = { own: new Set<string>(), upstream: new Set<string>() };
  SidecarSettings.prototype.value = function (key) {
    const { problems } = this.report;
    this.report.warn(key, "");
    const [, upstream, path] = /^Proxy\.(Upstreams.*: )?Config\.(\S+)/.exec(problems.pop()!.message)!;
    keys[upstream ? "upstream" : "own"].add(path!);
    return value.call(this, key);
  };
  try {
    build({ Config: { protocol: "http" }, Upstreams: [{ DestinationName: "web", LocalBindPort: 1 }] });
  } finally {
    SidecarSettings.prototype.value = value;
  }
  return { own: [...keys.own], upstream: [...keys.upstream] };
}

function allFields(): Leaf[] {
  const { own, upstream } = keysOfConfig();
  const ofTables = KINDS.flatMap((kind) => ofKind(kind, configEntryFields[kind as keyof typeof configEntryFields]));
  return [
    ...own.map((key): Leaf => [`proxy-defaults.Config.${key}`, 7]),
    ...upstream.map((key): Leaf => [`proxy.Upstreams.0.Config.${key}`, 7]),
    ...ofTables,
    ...ofKind("service-resolver.Subsets.a", subpart("Subsets")),
    ...ofKind("service-resolver.Failover.*", subpart("Failover")),
    ...OF_PROXY,
  ].filter(([path]) => !FIXED.test(path) && !/\.(?:Config|Subsets|Failover)$/.test(path));
}

const subpart = (field: string): Loose => (configEntryFields as Loose)["service-resolver"][field].type.map.type.fields;

/** The service calls itself over HTTP and over TCP, so one Envoy is both ends. */
function worldFor(path: string, dir: string, appPort: number): Loose {
  // These would move the listener that the traffic uses, so they get an upstream of their own.
  const moved = path.endsWith("SocketMode")
    ? { LocalBindSocketPath: join(dir, "up.sock") }
    : { LocalBindPort: toSpare };
  const Upstreams = [
    ...(/LocalBind|Upstreams.0.DestinationName/.test(path) ? [{ DestinationName: "spare", ...moved }] : []),
    { DestinationName: "web", LocalBindPort: toWeb },
    { DestinationName: "echo", LocalBindPort: toTcp, Config: { protocol: "tcp" } },
  ];
  const Header = [{ Name: "a", Exact: "b" }];
  const other = /Sources\.0\.(?:Name|Action)$/.test(path)
    ? { Action: "allow" }
    : { Permissions: [{ Action: "allow", HTTP: { Header } }] };
  const Match = {
    HTTP: /Match/.test(path) ? { Header, QueryParam: Header.map((each) => ({ ...each })) } : { PathPrefix: "/" },
  };
  const HashPolicies = [path.endsWith("SourceIP") ? {} : { Field: "cookie", FieldValue: "a" }];
  const world: Loose = {
    proxy: { Upstreams, LocalServicePort: appPort, Config: {} },
    "proxy-defaults": { Name: "global", Config: { protocol: "http" } },
    mesh: { Name: "mesh" },
    "service-defaults": { Name: "web" },
    "service-resolver": { Name: "web", Subsets: { a: {}, b: {}, c: {} }, DefaultSubset: "a" },
    "service-splitter": { Name: "web", Splits: [{ Weight: 50 }, { Weight: 50, ServiceSubset: "c" }] },
    "service-router": { Name: "web", Routes: [{ Match, Destination: {} }] },
    "service-intentions": {
      Name: "web",
      Sources: [
        { Name: "a", ...other },
        { Name: "web", Action: "allow" },
      ],
    },
  };
  const own = world[path.split(".")[0]!];
  if (/Overrides/.test(path)) own.UpstreamConfig = { Overrides: [{ Name: "web", ConnectTimeoutMs: 9000 }] };
  if (/Expose\.Paths/.test(path))
    own.Expose = { Paths: [{ Path: "/a", ListenerPort: spare[0], LocalPathPort: appPort }] };
  if (/AccessLogs/.test(path)) own.AccessLogs = { Enabled: true, Type: "file", Path: join(dir, "access.log") };
  if (/RingHash|HashPolicies/.test(path)) own.LoadBalancer = { Policy: "ring_hash", HashPolicies };
  if (/LeastRequest/.test(path)) own.LoadBalancer = { Policy: "least_request" };
  if (/Failover\.\*\.Targets/.test(path)) own.Failover = { "*": { Targets: [{ Service: "web" }] } };
  if (/Redirect/.test(path))
    world["service-resolver"] = { Name: "web", ...(path.endsWith("Subset") && { Redirect: { Service: "twin" } }) };
  // A resolver's timeout applies only without them, and they name its subsets.
  if (/resolver\.(?:RequestTimeout|Redirect)/.test(path))
    Object.assign(world, { "service-splitter": null, "service-router": null });
  return world;
}

function changed(before: Loose, path: string, value: unknown): Loose {
  const world = structuredClone(before);
  const steps = path.split(".");
  const parent = parentOf(world, steps);
  parent[steps.at(-1)!] = value;
  // These exclude another field, or must agree with it.
  if (/(?:Header|QueryParam)\.0\.(?:Present|Prefix|Suffix|Contains|Regex)/.test(path)) delete parent.Exact;
  if (path.endsWith("SocketPath")) Object.assign(parent, { LocalBindPort: undefined, LocalServicePort: undefined });
  if (path.endsWith("AccessLogs.Type")) delete parent.Path;
  if (path.endsWith(".Weight")) world["service-splitter"].Splits[1].Weight = 100 - Number(value);
  if (path.endsWith("defaults.Protocol")) world["service-splitter"].Splits[1].Service = "web";
  return world;
}

const entriesOf = (world: Loose): Loose[] => KINDS.flatMap((Kind) => (world[Kind] ? [{ Kind, ...world[Kind] }] : []));

/** True if the change reaches Envoy, and no problem is reported. */
function isObeyed(...worlds: [Loose, Loose]): boolean {
  const [before, after] = worlds.map((world) => build(world.proxy, [...entriesOf(world), ...OTHERS])!);
  const textOf = ({ resources, partKeys }: typeof before & object): string => JSON.stringify([resources, partKeys]);
  return after!.said === "" && textOf(before!) !== textOf(after!);
}

/** Serves HTTP/1.1 and HTTP/2, since a sidecar passes on the version that it gets. */
function app(): Server {
  const http1 = httpApp("web");
  const http2 = createHttp2Server((_, reply) => reply.end("{}"));
  return createServer((socket) =>
    socket
      .on("error", () => {})
      .once("data", (first: Buffer) => {
        socket.pause().unshift(first);
        const both = Duplex.from({ readable: socket, writable: socket }).on("error", () => {});
        (first.toString("latin1", 0, 3) === "PRI" ? http2 : http1).emit("connection", both);
      }),
  );
}

test("no request fails while any field that sidecars obey changes", { skip: envoyUnavailable() }, async (t) => {
  const site = await Site.start({ config: { default_intention_policy: "allow" } });
  t.after(() => site.stop());
  const { dir } = site.agent;
  const appPort = await site.serve(app());
  const otherApp = await site.serve(app());
  const elsewhere = [app().listen(join(dir, "app.sock")), app().listen(appPort, "127.0.0.2")];
  t.after(() => elsewhere.forEach((each) => each.close()));
  const values = valuesWith(dir, otherApp);
  const cases = allFields().flatMap(([path, byType]) => {
    const before = worldFor(path, dir, appPort);
    const after = changed(before, path, values.find(([pattern]) => pattern.test(path))?.[1] ?? byType);
    return isObeyed(before, after) ? [{ path, before, after }] : [];
  });
  for (const { path, after } of cases)
    for (const entry of entriesOf(after)) assert.doesNotThrow(() => judgedConfigEntry(readConfigEntry(entry)), path);
  assert.ok(cases.length > 150 && cases.some(({ path }) => path.endsWith("xds_fetch_timeout_ms")), `${cases.length}`);

  const written = new Map<string, string>();
  const isNew = (key: string, value: unknown): boolean =>
    written.get(key) !== JSON.stringify(value) && Boolean(written.set(key, JSON.stringify(value)));
  const write = async (world: Loose): Promise<void> => {
    for (const kind of KINDS.toReversed())
      if (world[kind] === null && isNew(kind, null)) await site.ask("DELETE", `config/${kind}/web`);
    for (const entry of entriesOf(world)) if (isNew(entry.Kind, entry)) await site.write(entry);
    if (isNew("proxy", world.proxy)) await site.register({ Name: "web", Port: appPort }, world.proxy, publicPort);
  };
  await site.write(...OTHERS);
  await site.sidecar({ Name: "echo", Port: await site.serve(tcpApp("echo")) });
  await site.sidecar({ Name: "twin", Port: appPort });
  await write(cases[0]!.before);
  const envoy = await site.envoyFor("web", publicPort);
  const leaf = await site.leaf("web");

  // Each has a new connection, because an old one would stay with the old listener.
  const attempts = [
    async () => statusIn(await firstBytes(toWeb, REQUEST)) === 200 || "an HTTP upstream",
    async () => statusIn(await firstBytes(dial(publicPort, leaf), REQUEST)) === 200 || "the public listener",
    async () => (await firstBytes(toTcp)) === "echo" || "a TCP upstream",
  ];
  for (const attempt of attempts) await eventually("traffic passes", async () => (await attempt()) === true);
  const failures = new Set<string>();
  const state = { path: "", isOver: false, counts: attempts.map(() => 0) };
  const load = attempts.map(async (attempt, at) => {
    for (; !state.isOver; state.counts[at]!++) {
      const outcome = await attempt();
      if (outcome !== true) failures.add(`${state.path}: ${outcome}`);
    }
  });
  t.after(() => void (state.isOver = true));

  const isWarm = async (): Promise<boolean> =>
    ![...(await envoy.stats("warming_clusters$|total_listeners_warming$")).values()].some(Boolean);
  const apply = async (world: Loose): Promise<void> => {
    await write(world);
    await site.settled();
    // Well before Envoy gives up waiting, and goes on without what is missing.
    await within(10_000, `Envoy is warm after ${state.path}`, isWarm);
    const before = [...state.counts];
    await eventually(`the traffic goes on after ${state.path}`, () =>
      state.counts.every((count, at) => count > before[at]! + 1),
    );
  };
  for (const [at, { path, before, after }] of cases.entries()) {
    // Each change also takes back the one before it. But two settings of TLS can rule each other out.
    state.path = `${path}, after ${cases[at - 1]?.path}`;
    if (path.includes(".TLS.") || !isDeepStrictEqual(before, cases[at - 1]?.before)) await apply(before);
    await apply(after);
  }
  await apply(cases[0]!.before);
  state.isOver = true;
  await Promise.all(load);
  t.diagnostic(`${cases.length} fields, ${state.counts.reduce((sum, count) => sum + count)} requests`);
  assert.deepEqual([...failures], []);
  await site.assertNothingRejected();
});
