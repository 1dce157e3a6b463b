// Random writes of every kind. They draw on few names and values, so that they often meet, and often change nothing.
import type { Random } from "../../src/util/random.ts";

/** One request. `{name}` in its target or body stands for an ID that each agent has made up. */
export interface Write {
  readonly kind: string;
  readonly method: string;
  readonly target: string;
  readonly body?: unknown;
  /** The name under which to keep the ID in the reply. If that record exists, `update` is sent instead. */
  readonly makes?: string;
  readonly update?: string;
  /** The name of the ID whose record it deletes. */
  readonly ends?: string;
}

type Pick = <T>(...choices: T[]) => T;
type Maker = (pick: Pick) => Omit<Write, "kind">;

const put = (path: string, body?: unknown): Omit<Write, "kind"> => ({ method: "PUT", target: `/v1/${path}`, body });
const remove = (path: string): Omit<Write, "kind"> => ({ method: "DELETE", target: `/v1/${path}` });
const node = (pick: Pick): string => pick("alpha", "beta");
const name = (pick: Pick): string => pick("web", "db", "other");
const key = (pick: Pick): string => pick("a/1", "a/2", "b/1", "c");
const status = (pick: Pick): string => pick("passing", "passing", "warning", "critical");
const onNode = (pick: Pick): object => ({ Node: node(pick), Address: "10.0.0.1", SkipNodeUpdate: true });

const nodeRecord = (pick: Pick): { Node: string; Address: string } => ({
  Node: node(pick),
  Address: pick("10.0.0.1", "10.0.0.2"),
});

function instance(pick: Pick, Service = name(pick)): object {
  return { ID: Service, Service, Port: pick(80, 81), Tags: [pick("t0", "t0", "t1")] };
}

function check(pick: Pick, ServiceID = pick("", "web", "db")): object {
  return { CheckID: `check-${ServiceID}`, Name: "check", ServiceID, Status: status(pick), Output: pick("", "more") };
}

function proxy(pick: Pick, of = name(pick)): object {
  const Proxy = { DestinationServiceName: of, Upstreams: [{ DestinationName: name(pick), LocalBindPort: 9000 }] };
  return { Kind: "connect-proxy", ID: `${of}-proxy`, Service: `${of}-proxy`, Port: pick(80, 81), Proxy };
}

const ENTRIES: readonly ((pick: Pick) => { Kind: string; Name: string } & Record<string, unknown>)[] = [
  (pick) => ({ Kind: "service-defaults", Name: name(pick), Protocol: "http", Meta: { v: pick("0", "1") } }),
  (pick) => ({ Kind: "proxy-defaults", Name: "global", Config: { protocol: "http", v: pick(0, 1) } }),
  (pick) => ({ Kind: "service-resolver", Name: name(pick), ConnectTimeout: pick("1s", "2s") }),
  (pick) => ({ Kind: "service-router", Name: "web", Routes: [{ Destination: { Service: name(pick) } }] }),
  (pick) => ({ Kind: "service-intentions", Name: name(pick), Sources: [{ Name: name(pick), Action: "allow" }] }),
  (pick) => ({ Kind: "terminating-gateway", Name: "exit", Services: [{ Name: pick("web", "db", "*") }] }),
  (pick) => ({
    Kind: "ingress-gateway",
    Name: "entry",
    Listeners: [{ Port: 8080, Protocol: "http", Services: [{ Name: pick("web", "db", "*") }] }],
  }),
  (pick) => ({ Kind: "mesh", Name: "mesh", Meta: { v: pick("0", "1") } }),
];

/** The writes and the deletion of a record with a made-up ID. */
function record(
  kind: string,
  path: string,
  method: string,
  body: (pick: Pick, slot: string) => object,
): [string, Maker][] {
  const write: Maker = (pick) => {
    const slot = kind + pick(0, 1);
    return { method, target: `/v1/${path}`, body: body(pick, slot), makes: slot, update: `/v1/${path}/{${slot}}` };
  };
  const end: Maker = (pick) => {
    const slot = kind + pick(0, 1);
    return { ...remove(`${path}/{${slot}}`), ends: slot };
  };
  return [
    [kind, write],
    [kind, write],
    [`delete ${kind}`, end],
  ];
}

const described = (pick: Pick): object => ({ Description: pick("one", "two") });

/** A kind that is listed twice is twice as likely. */
const makers = (publicKey: string): [kind: string, Maker][] => [
  ["node", (pick) => put("catalog/register", { ...nodeRecord(pick), NodeMeta: { rack: pick("r0", "r1") } })],
  ["instance", (pick) => put("catalog/register", { ...onNode(pick), Service: instance(pick) })],
  ["instance", (pick) => put("catalog/register", { ...onNode(pick), Service: instance(pick, "web") })],
  ["proxy", (pick) => put("catalog/register", { ...onNode(pick), Service: proxy(pick) })],
  [
    "gateway",
    (pick) => {
      const [Kind, Service] = pick(["terminating-gateway", "exit"], ["ingress-gateway", "entry"]);
      return put("catalog/register", { ...onNode(pick), Service: { Kind, Service, Port: pick(80, 81) } });
    },
  ],
  ["check", (pick) => put("catalog/register", { ...onNode(pick), Check: check(pick) })],
  ["check", (pick) => put("catalog/register", { ...onNode(pick), Check: check(pick) })],
  ["delete node", (pick) => put("catalog/deregister", { Node: pick("alpha", "beta", "gone", "gone") })],
  [
    "delete instance",
    (pick) =>
      put("catalog/deregister", { Node: node(pick), ServiceID: pick("web", "db", "other", "web-proxy", "exit") }),
  ],
  ["delete check", (pick) => put("catalog/deregister", { Node: node(pick), CheckID: pick("check-", "check-web") })],
  [
    "agent service",
    (pick) =>
      put("agent/service/register", {
        ID: "web-local",
        Name: "web",
        Address: pick("10.0.0.1", "10.0.0.2"),
        Port: 80,
        Connect: { SidecarService: { Port: 21_000, Check: { TTL: "1h" } } },
      }),
  ],
  ["delete agent service", () => put("agent/service/deregister/web-local")],
  ["maintenance", (pick) => put(`agent/service/maintenance/web-local?enable=${pick(true, false)}`)],
  ["agent check", (pick) => put("agent/check/register", { Name: "beat", TTL: "1h", Notes: pick("one", "two") })],
  ["agent status", (pick) => put(`agent/check/${pick("pass", "warn", "fail")}/beat`)],
  ["delete agent check", () => put("agent/check/deregister/beat")],
  ["key", (pick) => put(`kv/${key(pick)}`, pick(0, 1))],
  ["key", (pick) => put(`kv/${key(pick)}?${pick("flags=1", "cas=0")}`, pick(0, 1))],
  ["lock", (pick) => put(`kv/${key(pick)}?${pick("acquire", "release")}={session${pick(0, 1)}}`, 0)],
  ["delete key", (pick) => remove(`kv/${pick(key(pick), key(pick), "a/?recurse", "gone/?recurse")}`)],
  [
    "txn",
    (pick) =>
      put("txn", [
        { KV: { Verb: pick("set", "delete", "delete-tree"), Key: key(pick), Value: pick("MA==", "MQ==") } },
        pick<object>(
          { Node: { Verb: "set", Node: nodeRecord(pick) } },
          { Service: { Verb: pick("set", "delete"), Node: node(pick), Service: instance(pick) } },
          { Check: { Verb: pick("set", "delete"), Check: { Node: node(pick), ...check(pick) } } },
        ),
      ]),
  ],
  [
    "session",
    (pick) => ({
      ...put("session/create", { Node: pick("n1", node(pick)), Checks: [], NodeChecks: [], LockDelay: "0s" }),
      makes: `session${pick(0, 1)}`,
    }),
  ],
  ["renew session", (pick) => put(`session/renew/{session${pick(0, 1)}}`)],
  ["delete session", (pick) => put(`session/destroy/{session${pick(0, 1)}}`)],
  ...record("query", "query", "POST", (pick, Name) => ({ Name, Service: { Service: pick("web", "db") } })),
  ["config entry", (pick) => put("config", pick(...ENTRIES)(pick))],
  ["config entry", (pick) => put("config", pick(...ENTRIES)(pick))],
  ["config entry", (pick) => put("config", pick(...ENTRIES)(pick))],
  [
    "delete config entry",
    (pick) => {
      const { Kind, Name } = pick(...ENTRIES)(pick);
      return remove(`config/${Kind}/${Name}`);
    },
  ],
  [
    "named intention",
    (pick) => put(`connect/intentions/exact?source=${name(pick)}&destination=db`, { Action: pick("allow", "deny") }),
  ],
  ["delete named intention", (pick) => remove(`connect/intentions/exact?source=${name(pick)}&destination=db`)],
  ...record("intention", "connect/intentions", "POST", (pick, slot) => ({
    SourceName: "web",
    DestinationName: slot,
    Action: pick("allow", "deny"),
  })),
  ...record("policy", "acl/policy", "PUT", (pick, Name) => ({ Name, ...described(pick) })),
  ...record("role", "acl/role", "PUT", (pick, Name) => ({
    Name,
    Policies: pick([], [{ Name: "policy0" }]),
  })),
  ...record("token", "acl/token", "PUT", (pick) => ({
    ...pick<object>({}, { Policies: [{ Name: "policy0" }] }, { Roles: [{ Name: "role0" }] }),
    ServiceIdentities: [{ ServiceName: pick("web", "db") }],
  })),
  ...record("rule", "acl/binding-rule", "PUT", (pick, slot) => ({
    AuthMethod: slot.replace("rule", "method"),
    BindType: "service",
    BindName: pick("web", "db"),
  })),
  [
    "auth method",
    (pick) => {
      const Name = `method${pick(0, 1)}`;
      const body = { Name, Type: "jwt", Config: { JWTValidationPubKeys: [publicKey] }, ...described(pick) };
      return { ...put("acl/auth-method", body), makes: Name, update: `/v1/acl/auth-method/${Name}` };
    },
  ],
  ["delete auth method", () => ({ ...remove("acl/auth-method/method1"), ends: "method1" })],
  [
    "coordinate",
    (pick) => {
      const Coord = { Vec: [pick(0.001, 0.002), 0, 0, 0, 0, 0, 0, 0], Error: 1, Adjustment: 0, Height: 0.001 };
      return put("coordinate/update", { Node: node(pick), Coord });
    },
  ],
  ["event", (pick) => put(`event/fire/event${pick(0, 1)}`)],
  [
    "authority",
    (pick) => {
      const Config = { LeafCertTTL: pick("72h", "73h"), PrivateKeyType: "ec", PrivateKeyBits: pick(256, 256, 384) };
      return put("connect/ca/configuration", { Provider: "consul", Config });
    },
  ],
];

/** An endless list of writes. One in five repeats the write before it. */
export function* randomWrites(random: Random, publicKey: string): Generator<Write, never> {
  const pick: Pick = (...choices) => choices[Math.floor(random.float() * choices.length)]!;
  const all = makers(publicKey);
  for (;;) {
    const [kind, make] = pick(...all);
    const write = { kind, ...make(pick) };
    yield write;
    if (random.float() < 0.25) yield write;
  }
}
