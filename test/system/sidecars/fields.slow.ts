// Each field of a config entry that concerns security changes what traffic can do at a real sidecar, or is reported.
// A field that is new in the tables fails here until it has a case, or is listed as harmless.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { EntryField } from "../../../src/features/mesh/config-entry/field-types.ts";
import { configEntryFields } from "../../../src/features/mesh/config-entry/kind-fields.ts";
import { readConfigEntry } from "../../../src/features/mesh/endpoints/config-entry.ts";
import { unobeyedInEntry } from "../../../src/features/mesh/xds/resources/unobeyed.ts";
import { envoyUnavailable } from "../../support/envoy.ts";
import { eventually } from "../../support/eventually.ts";
import {
  call,
  dial,
  exchange,
  firstBytes,
  freePort,
  httpApp,
  intentions,
  rawRequest,
  type Sidecar,
  Site,
  speaks,
  statusIn,
} from "./mesh.ts";

/** They describe, route, balance or log, and keep nobody out. Each pattern ends at a field that exists today. */
const HARMLESS = [
  /^[\w-]+\.(?:Kind|Name|Meta)$/,
  /^bound-api-gateway\./,
  /^service-(?:router\.Routes|splitter\.Splits)\./,
  /^service-resolver\.(?:DefaultSubset|Subsets|Redirect|Failover|ConnectTimeout|RequestTimeout|PrioritizeByLocality|LoadBalancer)\b/,
  /^service-intentions\.Sources\.(?:Precedence|Legacy\w+|Type|Description)$/,
  /^service-defaults\.(?:ExternalSNI|Local\w+TimeoutMs|BalanceInboundConnections)$/,
  /\.UpstreamConfig\.\w+\.(?:Name|Peer|Protocol|ConnectTimeoutMs|Limits|PassiveHealthCheck|BalanceOutboundConnections)\b/,
  /^proxy-defaults\.(?:AccessLogs|FailoverPolicy|PrioritizeByLocality)\./,
  /\.Expose\.Paths\.(?:ListenerPort|LocalPathPort|Protocol)$/,
  // exposed-checks.slow.ts shows whom these let in.
  /\.Expose\.(?:Checks|Paths\.ParsedFromCheck)$/,
];

/** Values for the fields that take only certain ones. */
const VALUES: [RegExp, unknown][] = [
  [/MeshGateway\.Mode$/, "local"],
  [/defaults\.Mode$/, "transparent"],
  [/\.Config$/, { envoy_public_listener_json: "{}" }],
];

/** Each field without parts, and the least entry that sets it. */
function leavesOf({ type }: Pick<EntryField, "type">, path: string): [path: string, value: unknown][] {
  const given = VALUES.find(([pattern]) => pattern.test(path));
  if (given !== undefined) return [[path, given[1]]];
  if (typeof type === "string")
    return [[path, type === "bool" ? true : type === "string" ? "x" : type.includes("int") ? 7 : { a: "x" }]];
  if ("list" in type) return leavesOf(type.list, path).map(([inner, value]) => [inner, [value]]);
  if (!("fields" in type)) return [[path, "words" in type ? type.words.at(-1) : {}]];
  return Object.entries(type.fields).flatMap(([name, field]) =>
    leavesOf(field, `${path}.${name}`).map(([inner, value]): [string, unknown] => [
      inner,
      { ...NEEDED[path.split(".").at(-1)!], [name]: value },
    ]),
  );
}

/** What a part needs before its other fields count. */
const NEEDED: Record<string, object> = {
  "service-intentions": { Sources: [{ Name: "web", Action: "allow" }] },
  Overrides: { Name: "db" },
  Paths: { Path: "/a", ListenerPort: 91, LocalPathPort: 92 },
};

let site: Site, api: Sidecar, appPort: number, toApi: number;
const exposed = await freePort();

const direct = async (request = rawRequest("/"), tls: object = {}): Promise<string> =>
  firstBytes(dial(api.port, await site.leaf("web"), tls), request);
const passes =
  (...what: Parameters<typeof direct>) =>
  async (): Promise<boolean> =>
    statusIn(await direct(...what)) === 200;
const throughUpstream = async (): Promise<boolean> => (await call(toApi)).status === 200;
const withRole = (value: string) => passes(rawRequest("/", "GET", [["x-role", value]]));

const mesh = (fields: object) => ({ Kind: "mesh", ...fields });
const normalizing = (RequestNormalization: object) => mesh({ HTTP: { Incoming: { RequestNormalization } } });
const denying = (HTTP: object, Action = "deny") =>
  intentions("api", {
    "*": [
      { Action, HTTP },
      { Action: "allow", HTTP: { PathPrefix: "/" } },
    ],
  });
const header = (fields: object) => denying({ Header: [{ Name: "x-role", ...fields }] });
const exposing = (Kind: string, Name: string, Path: string, more: object) => ({
  Kind,
  Name,
  Expose: { Paths: [{ Path, ListenerPort: exposed, LocalPathPort: appPort }] },
  ...more,
});
const suite = (name: string) => ({ CipherSuites: [`TLS_ECDHE_ECDSA_WITH_AES_${name}`] });
const WEAK = suite("128_GCM_SHA256");
const STRONG = suite("256_GCM_SHA384");
const OLD = { TLSMaxVersion: "TLSv1_2" };
const NEW = { TLSMinVersion: "TLSv1_3" };
const PERMISSION = "service-intentions.Sources.Permissions";
const NORMALIZATION = "mesh.HTTP.Incoming.RequestNormalization";
/** What each case starts from. */
const usual = () => [
  mesh({}),
  { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } },
  speaks("api", "http"),
  denying({ PathPrefix: "/admin" }),
];

/** An entry with which the traffic passes, and one that differs in that field and stops it. */
type Case = () => [open: object, closed: object, passes: () => Promise<boolean>];

const isExposed = async (): Promise<boolean> => (await call(exposed, "/a")).status === 200;

const CASES: Record<string, Case> = {
  "service-intentions.Sources.Name": () => [
    intentions("api", { web: "allow" }),
    intentions("api", { db: "allow" }),
    passes(),
  ],
  "service-intentions.Sources.Action": () => [
    intentions("api", { web: "allow" }),
    intentions("api", { web: "deny" }),
    passes(),
  ],
  [`${PERMISSION}.Action`]: () => [denying({ PathExact: "/" }, "allow"), denying({ PathExact: "/" }), passes()],
  [`${PERMISSION}.HTTP.Methods`]: () => [denying({ Methods: ["PUT"] }), denying({ Methods: ["GET"] }), passes()],
  [`${PERMISSION}.HTTP.Header.Name`]: () => [
    header({ Name: "b", Present: true }),
    header({ Present: true }),
    withRole("a"),
  ],
  [`${PERMISSION}.HTTP.Header.Present`]: () => [header({ Exact: "b" }), header({ Present: true }), withRole("a")],
  [`${PERMISSION}.HTTP.Header.Invert`]: () => [
    header({ Exact: "b" }),
    header({ Exact: "b", Invert: true }),
    withRole("a"),
  ],
  [`${PERMISSION}.HTTP.Header.IgnoreCase`]: () => [
    header({ Exact: "A" }),
    header({ Exact: "A", IgnoreCase: true }),
    withRole("a"),
  ],
  "mesh.TLS.Incoming.TLSMinVersion": () => [
    mesh({}),
    mesh({ TLS: { Incoming: NEW } }),
    passes(undefined, { maxVersion: "TLSv1.2" }),
  ],
  "mesh.TLS.Incoming.TLSMaxVersion": () => [
    mesh({}),
    mesh({ TLS: { Incoming: OLD } }),
    passes(undefined, { minVersion: "TLSv1.3" }),
  ],
  "mesh.TLS.Incoming.CipherSuites": () => [
    mesh({ TLS: { Incoming: WEAK } }),
    mesh({ TLS: { Incoming: STRONG } }),
    passes(undefined, { ciphers: "TLS_AES_128_GCM_SHA256:ECDHE-ECDSA-AES128-GCM-SHA256" }),
  ],
  "mesh.TLS.Outgoing.TLSMinVersion": () => [
    mesh({ TLS: { Incoming: OLD } }),
    mesh({ TLS: { Incoming: OLD, Outgoing: NEW } }),
    throughUpstream,
  ],
  "mesh.TLS.Outgoing.TLSMaxVersion": () => [
    mesh({ TLS: { Incoming: NEW } }),
    mesh({ TLS: { Incoming: NEW, Outgoing: OLD } }),
    throughUpstream,
  ],
  "mesh.TLS.Outgoing.CipherSuites": () => [
    mesh({ TLS: { Incoming: WEAK, Outgoing: WEAK } }),
    mesh({ TLS: { Incoming: WEAK, Outgoing: STRONG } }),
    throughUpstream,
  ],
  "mesh.HTTP.SanitizeXForwardedClientCert": () => [
    mesh({}),
    mesh({ HTTP: { SanitizeXForwardedClientCert: true } }),
    async () => (await direct()).includes("client-cert"),
  ],
  [`${NORMALIZATION}.InsecureDisablePathNormalization`]: () => [
    normalizing({ InsecureDisablePathNormalization: true }),
    mesh({}),
    passes(rawRequest("/x/../admin")),
  ],
  // A rule that denies matches repeated slashes either way, so only the app sees the difference.
  [`${NORMALIZATION}.MergeSlashes`]: () => [
    mesh({}),
    normalizing({ MergeSlashes: true }),
    async () => (await direct(rawRequest("/a//b"))).includes('"url":"/a//b"'),
  ],
  [`${NORMALIZATION}.PathWithEscapedSlashesAction`]: () => [
    mesh({}),
    normalizing({ PathWithEscapedSlashesAction: "REJECT_REQUEST" }),
    passes(rawRequest("/a%2Fb")),
  ],
  [`${NORMALIZATION}.HeadersWithUnderscoresAction`]: () => [
    mesh({}),
    normalizing({ HeadersWithUnderscoresAction: "REJECT_REQUEST" }),
    passes(rawRequest("/", "GET", [["a_b", "c"]])),
  ],
  "service-defaults.MaxRequestHeadersKB": () => [
    speaks("api", "http"),
    speaks("api", "http", { MaxRequestHeadersKB: 1 }),
    withRole("x".repeat(4000)),
  ],
  "service-defaults.MaxInboundConnections": () => [
    speaks("api", "http"),
    speaks("api", "http", { MaxInboundConnections: 1 }),
    async () => {
      const held = dial(api.port, await site.leaf("web"));
      await exchange(held, rawRequest("/"));
      return passes()().finally(() => held.destroy());
    },
  ],
  // Only a sidecar that speaks HTTP reads the requests, and it then signs the reply.
  "service-defaults.Protocol": () => [
    speaks("api", "tcp"),
    speaks("api", "http"),
    async () => /^HTTP(?![^]*server: envoy)/.test(await direct()),
  ],
  "service-defaults.Expose.Paths.Path": () => [
    exposing("service-defaults", "api", "/a", {}),
    exposing("service-defaults", "api", "/b", {}),
    isExposed,
  ],
  "proxy-defaults.Expose.Paths.Path": () => {
    const opening = (path: string) => exposing("proxy-defaults", "global", path, { Config: { protocol: "http" } });
    return [opening("/a"), opening("/b"), isExposed];
  },
};
for (const name of ["PathExact", "PathPrefix", "PathRegex"])
  CASES[`${PERMISSION}.HTTP.${name}`] = () => [
    denying({ [name]: "/b" }),
    denying({ [name]: "/a" }),
    passes(rawRequest("/a")),
  ];
for (const name of ["Exact", "Prefix", "Suffix", "Contains", "Regex"])
  CASES[`${PERMISSION}.HTTP.Header.${name}`] = () => [header({ [name]: "b" }), header({ [name]: "a" }), withRole("a")];

test("every field of every kind of entry has a case, is reported, or is harmless", () => {
  const paths: string[] = [];
  const lacking = Object.entries(configEntryFields).flatMap(([Kind, fields]) => {
    const said = (entry: unknown): string =>
      JSON.stringify(unobeyedInEntry(readConfigEntry({ Kind, Name: "api", ...(entry as object) })));
    if (said({}).includes("no proxy obeys it")) return [];
    return leavesOf({ type: { fields } }, Kind).flatMap(([path, entry]) => {
      paths.push(path);
      if (path in CASES || HARMLESS.some((pattern) => pattern.test(path))) return [];
      const plain = (text: string): string => text.toLowerCase().replaceAll("_", "");
      const isNamed = path
        .split(".")
        .slice(1)
        .filter((step) => !/^(?:Sources|Permissions|HTTP|Name)$/.test(step))
        .some((step) => plain(said(entry)).includes(plain(step)));
      return isNamed ? [] : [path];
    });
  });
  assert.deepEqual(lacking, []);
  assert.deepEqual(
    Object.keys(CASES).filter((path) => !paths.includes(path)),
    [],
    "no such fields",
  );
});

describe("a field changes what traffic can do", { skip: envoyUnavailable() }, () => {
  before(async () => {
    site = await Site.start({ config: { default_intention_policy: "deny" } });
    [appPort, toApi] = [await site.serve(httpApp("api")), await freePort()];
    await site.write(...usual());
    site.envoyFlags = ["--drain-time-s", "1"];
    api = await site.sidecar(
      { Name: "api", Port: appPort },
      { Upstreams: [{ DestinationName: "api", LocalBindPort: toApi }] },
    );
  });
  after(() => site.stop());

  for (const [path, make] of Object.entries(CASES))
    test(path, async () => {
      const [open, closed, doesPass] = make();
      // `Permissions` would forbid a change to TCP.
      await site.write(...usual(), ...(path.endsWith("Protocol") ? [intentions("api", { web: "allow" })] : []));
      // Twice, so that neither outcome can be left over from another change.
      for (const entry of [open, closed, open, closed]) {
        await site.write(entry);
        await eventually(JSON.stringify(entry), async () => (await doesPass()) === (entry === open));
      }
      await site.assertNothingRejected();
    });
});
