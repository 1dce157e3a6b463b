// Every kind of record that a client writes and reads back, with the routes for both.
import { loadPki } from "../../../../src/features/ca/pki/index.ts";
import { CONFIG_ENTRY_KINDS } from "../../../../src/types/config-entry-kinds.ts";
import { ENTRY_HINTS, entryExamples } from "./entry-examples.ts";
import type { Fields, Seeds } from "./random-records.ts";
import { bodyOf, entrySchema, type Schema } from "./schema.ts";

/** Sends a request to a server, with a management token. */
export type Send = (method: string, path: string, body?: object) => Promise<{ status: number; text: string }>;

/** One kind of record. */
export interface RecordKind extends Seeds {
  name: string;
  /** The method and the path that write it. */
  write: [method: string, path: string];
  /** Where it is read and deleted. */
  path(written: Fields, reply: Fields): string;
  /** A setting cannot be deleted. */
  isSetting?: boolean;
  /** The records that it refers to. */
  needs?: [RecordKind, Fields][];
}

/** The record that was read back, or the reason for the refusal. */
export type Outcome = { read: Fields } | { refusal: string };

const UUID = "9A1b2c3d-1111-4222-8333-444455556666";
const text: Schema = { type: "string" };
const texts: Schema = { type: "array", items: text };
const names: Schema = { type: "object", additionalProperties: text };
const duration: Schema = { type: "duration" };
const integer: Schema = { type: "integer" };

const withPart = (schema: Schema, name: string, part: Schema): Schema => ({
  ...schema,
  properties: { ...schema.properties, [name]: part },
});
const withConfig = (schema: Schema, properties: Record<string, Schema>): Schema =>
  withPart(schema, "Config", { type: "object", properties });

/** Builds the kinds. None of them makes a server contact another. */
export async function recordKinds(): Promise<RecordKind[]> {
  const pki = await loadPki();
  const PrivateKey = await pki.generateKey();
  const terms = { serial: 1n, notBeforeMs: 0, notAfterMs: Date.UTC(2100, 0), commonName: "records.invalid" };
  const Certificate = await pki.createAuthority(PrivateKey, terms);
  const examples = entryExamples({ Certificate, PrivateKey });
  const entry = (Kind: string): RecordKind => ({
    name: Kind,
    schema: entrySchema(Kind),
    examples: (examples[Kind] ?? [{}]).map((example) => ({ Kind, Name: "web", ...example })),
    hints: ENTRY_HINTS,
    write: ["PUT", "/v1/config"],
    path: ({ Name }) => `/v1/config/${Kind}/${encodeURIComponent(ONLY_NAMES[Kind] ?? String(Name))}`,
  });
  const http: RecordKind["needs"] = [
    [entry("proxy-defaults"), { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } }],
    [entry("jwt-provider"), { ...entry("jwt-provider").examples[0], Name: "issuer" }],
    [entry("service-resolver"), { ...entry("service-resolver").examples[0], Name: "api" }],
  ];
  // Only Consul's gateway controller writes a bound-api-gateway.
  const entries = CONFIG_ENTRY_KINDS.filter((kind) => kind !== "bound-api-gateway").map((kind) =>
    kind === "proxy-defaults" ? entry(kind) : { ...entry(kind), needs: http },
  );
  const acl = aclKinds(await pki.publicKeyOf(PrivateKey), Certificate);
  return [...entries, ...acl, query, ...intentionKinds(http), ...settings];
}

const ONLY_NAMES: Record<string, string> = { "proxy-defaults": "global", mesh: "mesh" };

function aclKinds(publicKey: string, CACert: string): RecordKind[] {
  const kind = (name: string, id: string, examples: Fields[]): RecordKind => ({
    name,
    schema: bodyOf("put", `/v1/acl/${name}`),
    examples,
    hints: [
      [/^(?:Accessor|Secret)ID$/, [UUID, UUID.toLowerCase().replace("9", "8")]],
      [/^ExpirationTime$/, ["2099-01-02T03:04:05Z", "2099-01-02T03:04:05.678Z"]],
      [/^Policies....ID$/, ["00000000-0000-0000-0000-000000000001"]],
      [/^(?:Policies|Roles)....Name$/, ["linked-b", "linked-a"]],
      [/TemplateName$/, ["builtin/node", "builtin/dns", "builtin/api-gateway"]],
      [/^Rules$/, ['key "B" { policy = "read" }\n\n# Why\n', '{ "operator": "read" }']],
      [/^TokenLocality$/, ["local", "global"]],
      [/^Selector$/, ["value.team  ==  Ops"]],
      [/^BindType$/, ["role", "node", "policy"]],
      [/Algs...$/, ["RS256", "ES256"]],
      [/PubKeys...$/, [publicKey, CACert]],
      [/ServiceAccountJWT$/, [`${JWT}\n`]],
    ],
    write: ["PUT", `/v1/acl/${name}`],
    path: (_, reply) => `/v1/acl/${name}/${String(reply[id])}`,
  });
  const grants: Fields[] = [
    { Policies: [{ Name: "linked-b" }, { Name: "linked-a" }] },
    { ServiceIdentities: [{ ServiceName: "web", Datacenters: ["dc2", "dc1"] }] },
    { ServiceIdentities: [{ ServiceName: "web" }, { ServiceName: "api" }] },
    { NodeIdentities: [{ NodeName: "n2", Datacenter: "dc1" }] },
    { TemplatedPolicies: [{ TemplateName: "builtin/service", TemplateVariables: { name: "web" } }] },
    { TemplatedPolicies: [{ TemplateName: "builtin/api-gateway", TemplateVariables: { name: "Edge.1" } }] },
  ];
  const policy = kind("policy", "ID", [{ Name: "web", Datacenters: ["dc2", "dc1"] }]);
  const role = kind(
    "role",
    "ID",
    grants.map((each) => ({ Name: "web", ...each })),
  );
  const token = kind("token", "AccessorID", [
    ...grants,
    { ExpirationTime: "2099-01-02T03:04:00Z" },
    { Roles: [{ Name: "linked-b" }, { Name: "linked-a" }] },
  ]);
  const linked = (of: RecordKind): [RecordKind, Fields][] => ["a", "b"].map((end) => [of, { Name: `linked-${end}` }]);
  const Config = { JWTValidationPubKeys: [publicKey], ClaimMappings: { Team: "team" } };
  const jwt = kind("auth-method", "Name", [{ Name: "web", Type: "jwt", Config }]);
  const rule = kind("binding-rule", "ID", [
    { AuthMethod: "web", BindType: "service", BindName: "web-${value.team}" },
    { AuthMethod: "web", BindType: "templated-policy", BindName: "builtin/node", BindVars: { name: "${value.team}" } },
  ]);
  const cluster = { Host: "https://cluster.invalid", CACert, ServiceAccountJWT: JWT };
  return [
    policy,
    { ...role, needs: linked(policy) },
    { ...token, needs: [...linked(policy), ...linked(role)] },
    { ...jwt, name: "jwt auth-method", schema: withConfig(jwt.schema, JWT_CONFIG) },
    {
      ...jwt,
      name: "kubernetes auth-method",
      schema: withConfig(jwt.schema, { Host: text, CACert: text, ServiceAccountJWT: text }),
      examples: [{ Name: "web", Type: "kubernetes", Config: cluster }],
    },
    { ...rule, needs: [[jwt, jwt.examples[0]!]] },
  ];
}

/** `{"alg":"RS256"}`, `{}` and a signature that nobody checks. */
const JWT = "eyJhbGciOiJSUzI1NiJ9.e30.c2ln";

const JWT_CONFIG = {
  JWTValidationPubKeys: texts,
  JWTSupportedAlgs: texts,
  BoundIssuer: text,
  BoundAudiences: texts,
  ExpirationLeeway: duration,
  NotBeforeLeeway: duration,
  ClockSkewLeeway: duration,
  ClaimMappings: names,
  ListClaimMappings: names,
};

const query: RecordKind = {
  name: "prepared query",
  schema: bodyOf("post", "/v1/query"),
  examples: [
    { Name: "web", Service: { Service: "web", Tags: ["b", "!a"] } },
    { Template: { Type: "name_prefix_match" }, Service: { Service: "${name.full}" } },
  ],
  hints: [
    [/^Template.Type$/, ["name_prefix_match"]],
    [/TTL$/, ["90s"]],
  ],
  write: ["POST", "/v1/query"],
  path: (_, { ID }) => `/v1/query/${String(ID)}`,
};

function intentionKinds(needs: RecordKind["needs"]): RecordKind[] {
  const exact = "/v1/connect/intentions/exact";
  const ends = { SourceName: "db", DestinationName: "web" };
  const Permissions = entrySchema("service-intentions").properties!["Sources"]!.items!.properties!["Permissions"]!;
  const { SourceName: _, DestinationName: __, ...content } = bodyOf("put", exact).properties!;
  const hints: Seeds["hints"] = [[/Action$/, ["allow", "deny"]], [/^SourceType$/, ["consul"]], ...ENTRY_HINTS];
  const layer7 = entryExamples({ Certificate: "", PrivateKey: "" })["service-intentions"]!.slice(1);
  return [
    {
      name: "intention by name",
      schema: { properties: { ...content, Permissions } },
      examples: [
        { ...ends, Action: "allow" },
        ...layer7.map(({ Sources }) => ({ ...ends, Permissions: (Sources as Fields[])[0]!["Permissions"] })),
      ],
      hints,
      write: ["PUT", `${exact}?source=db&destination=web`],
      path: () => `${exact}?source=db&destination=web`,
      needs,
    },
    {
      name: "intention by ID",
      schema: bodyOf("post", "/v1/connect/intentions"),
      examples: [{ ...ends, Action: "allow" }],
      hints,
      write: ["POST", "/v1/connect/intentions"],
      path: (_written, { ID }) => `/v1/connect/intentions/${String(ID)}`,
    },
  ];
}

const setting = (name: string, path: string, seeds: Partial<Seeds> & Pick<Seeds, "examples">): RecordKind => ({
  name,
  schema: bodyOf("put", path),
  ...seeds,
  write: ["PUT", path],
  path: () => path,
  isSetting: true,
});

const CA = "/v1/connect/ca/configuration";
const settings = [
  setting("autopilot", "/v1/operator/autopilot/configuration", {
    examples: [
      { CleanupDeadServers: false, LastContactThreshold: "1s", MaxTrailingLogs: 9, ServerStabilizationTime: "5s" },
      { CleanupDeadServers: true, LastContactThreshold: "-1s", MaxTrailingLogs: 0, ServerStabilizationTime: "-5s" },
    ],
  }),
  setting("CA configuration", CA, {
    schema: withConfig(bodyOf("put", CA), {
      LeafCertTTL: duration,
      IntermediateCertTTL: duration,
      RootCertTTL: duration,
      CSRMaxPerSecond: { type: "number" },
      CSRMaxConcurrent: integer,
      PrivateKeyType: text,
      PrivateKeyBits: integer,
    }),
    examples: [{ Provider: "consul", Config: { LeafCertTTL: "48h" } }],
    hints: [
      [/^Provider$/, ["consul"]],
      [/(?:Root|Intermediate)CertTTL$/, ["9000h"]],
      [/KeyType$/, ["ec"]],
      [/KeyBits$/, [256]],
    ],
  }),
];

/** Writes a record and reads it back. `during` runs before it is deleted. @throws Error if only the write works. */
export async function roundTrip(
  send: Send,
  kind: RecordKind,
  record: Fields,
  during?: () => Promise<void>,
): Promise<Outcome> {
  const written = await send(...kind.write, record);
  if (written.status !== 200) return { refusal: written.text };
  const path = kind.path(record, JSON.parse(written.text || "{}") as Fields);
  const must = async (method: string): Promise<string> => {
    const reply = await send(method, path);
    if (reply.status !== 200) throw new Error(`${method} ${path}: ${reply.text}, after ${JSON.stringify(record)}`);
    return reply.text;
  };
  const read = JSON.parse(await must("GET")) as Fields | Fields[];
  await during?.();
  if (!kind.isSetting) await must("DELETE");
  return { read: Array.isArray(read) ? read[0]! : read };
}

/** Runs `work` while the records that a kind refers to exist. */
export async function withNeeds(send: Send, needs: RecordKind["needs"], work: () => Promise<void>): Promise<void> {
  const [first, ...rest] = needs ?? [];
  if (first === undefined) return work();
  const outcome = await roundTrip(send, ...first, () => withNeeds(send, rest, work));
  if ("refusal" in outcome) throw new Error(`Cannot write a ${first[0].name}: ${outcome.refusal}`);
}
