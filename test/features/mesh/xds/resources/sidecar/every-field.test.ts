// Each field that can concern a sidecar either changes its resources or is reported. A new field fails here until it
// does.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as kinds from "../../../../../../src/features/mesh/config-entry/service-fields.ts";
import { judgeProxy, unobeyedInEntry } from "../../../../../../src/features/mesh/xds/resources/unobeyed.ts";
import { finish } from "../../../../../../src/util/interruptible-work.ts";
import { OF_PROXY, ofKind, parentOf } from "./leaves.ts";
import { build, type Loose } from "./world.ts";

/** They name or describe something, and ask nothing of a proxy. */
const DESCRIPTIVE =
  /^[\w-]+\.(?:Kind|Name|Meta)$|Sources\.0\.(?:Precedence|Legacy\w+|Type|Description)$|Defaults\.(?:Name|Peer)$|\.(?:DestinationServiceID|CentrallyConfigured|Expose\.Port)$/;
/** A problem must name the first of these in a field's path. */
const REPORTED =
  /\b(?:JWT|EnvoyExtensions|TransparentProxy|MutualTLSMode|MeshGateway|RateLimits|Destination|LocalServicePorts|Envoy\w+JSON|(?<=Limits\.)PassiveHealthCheck|(?<!Overrides\.0\.)Peer|Destination(?:Peer|Namespace|Partition)|AllowEnablingPermissiveMutualTLS|ValidateClusters|Peering|PrioritizeByLocality|FailoverPolicy|Mode)\b/;

/** Values for the fields that take only certain ones. The first match counts. */
const VALUES: [RegExp, unknown][] = [
  [/MeshGateway\.Mode$/, "local"],
  [/^[\w-]+\.Mode$/, "transparent"],
  [/\.Protocol$/, "http2"],
  [/Balance\w+$/, "exact_balance"],
  [/TLSM..Version$/, "TLSv1_1"],
  [/CipherSuites/, "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"],
  [/AccessLogs\.Enabled$/, false],
  [/AccessLogs\.Type$/, "stderr"],
  [/JSONFormat$/, '{"a":"b"}'],
  [/Address$/, "::1"],
  [/SocketMode$/, "600"],
  [/DestinationType$/, "prepared_query"],
  [/\.Action$/, "deny"],
  [/Methods/, "PUT"],
  [/Path(?:Exact|Prefix|Regex)?$/, "/other"],
  [/Upstreams\.0\.Config$/, { connect_timeout_ms: 7 }],
  [/\.Config$/, { local_idle_timeout_ms: 7 }],
];

const LEAVES = [
  ...ofKind("service-defaults", kinds.serviceDefaults),
  ...ofKind("proxy-defaults", kinds.proxyDefaults),
  ...ofKind("mesh", kinds.mesh),
  ...ofKind("service-intentions", kinds.serviceIntentions),
  ...OF_PROXY,
];

/** A world in which a field can have an effect. The service calls itself, so its entries apply to both sides. */
function worldFor(path: string): Loose {
  const permission = { Action: "allow", HTTP: { Header: [{ Name: "a", Exact: "b" }] } };
  const upstream = { DestinationName: "web", Datacenter: "dc2", LocalBindPort: 90 };
  const world: Loose = {
    proxy: { Upstreams: [path.endsWith("SocketMode") ? { ...upstream, LocalBindSocketPath: "/a" } : upstream] },
    "proxy-defaults": { Name: "global" },
    "service-defaults": { Name: "web", Protocol: "http" },
    "service-resolver": { Name: "web", Failover: { "*": { Datacenters: ["dc3"] } } },
    "service-intentions": {
      Name: "web",
      Sources: [{ Name: "a", ...(/Permissions/.test(path) ? { Permissions: [permission] } : { Action: "allow" }) }],
    },
    mesh: { Name: "mesh" },
  };
  const own = world[path.split(".")[0]!];
  if (/Overrides/.test(path)) own.UpstreamConfig = { Overrides: [{ Name: "web", ConnectTimeoutMs: 1 }] };
  if (/Expose\.Paths/.test(path)) own.Expose = { Paths: [{ Path: "/a", ListenerPort: 91, LocalPathPort: 92 }] };
  if (/AccessLogs/.test(path)) own.AccessLogs = { Enabled: true, Type: "file", Path: "/a" };
  return world;
}

function buildWorld({ proxy: registration, ...entries }: Loose) {
  return build(
    registration,
    Object.entries<object>(entries).map(([Kind, entry]) => ({ Kind, ...entry })),
  )!;
}

const plain = (text: string): string => text.toLowerCase().replace(/[._]/g, "");

test("every field of the entries and of a proxy is obeyed or reported", () => {
  const faults: string[] = [];
  for (const [path, byType] of LEAVES.filter(([each]) => !DESCRIPTIVE.test(each))) {
    const world = worldFor(path);
    const before = buildWorld(world);
    const steps = path.split(".");
    const parent = parentOf(world, steps);
    // A header has one condition.
    if (/Header\.0\.(?:Present|Prefix|Suffix|Contains|Regex)/.test(path)) delete parent.Exact;
    parent[steps.at(-1)!] = VALUES.find(([pattern]) => pattern.test(path))?.[1] ?? byType;
    const after = buildWorld(world);
    const field = REPORTED.exec(path)?.[0];
    // `config write`, the log and `doctor` judge the entry or the registration alone.
    const [Kind] = steps as [string];
    const Proxy = { DestinationServiceName: "web", ...world.proxy };
    const alone =
      Kind === "proxy"
        ? finish(judgeProxy({ Kind: "connect-proxy", Address: "", Port: 1, Proxy } as Loose))
        : unobeyedInEntry({ Kind, ...world[Kind] });
    const told = alone.map(({ message }) => message).join();
    // An override for a peer's service matters only with such an upstream, which this world lacks.
    const named = path.endsWith("Overrides.0.Peer") ? "Peer" : field;
    if (named === undefined ? told !== "" : !plain(told).includes(plain(named)))
      faults.push(`${path} alone gives: ${told}`);
    if (before.said !== "") faults.push(`${path} starts with ${before.said}`);
    else if (field !== undefined) {
      if (!plain(after.said).includes(plain(field))) faults.push(`${path} is not reported: ${after.said}`);
    } else if (after.said !== "") faults.push(`${path} gives ${after.said}`);
    else if (JSON.stringify(after.resources) === JSON.stringify(before.resources)) faults.push(`${path} has no effect`);
  }
  assert.deepEqual(faults, []);
  assert.ok(LEAVES.length > 200);
});
