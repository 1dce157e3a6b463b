// Families of records that have nothing to do with each other: one row of every kind, all named after a number.
import { anonymousToken } from "../../src/acl/builtin-records.ts";
import type { Command } from "../../src/state/command.ts";
import type { StateStore } from "../../src/state/store.ts";
import { check, deregister, kv, node, query, register, service, session } from "../state/fixtures.ts";

const KINDS = ["node", "session", "query", "template", "intention", "policy", "role", "token", "rule"] as const;

/** The names and IDs of one family. No name is the prefix of another family's. */
export function family(number: number) {
  const hex = number.toString(16).padStart(4, "0");
  const ids = KINDS.map((kind, at) => [kind, `${hex}000${at}-0000-4000-8000-000000000000`]);
  return {
    id: Object.fromEntries(ids) as Record<(typeof KINDS)[number], string>,
    node: `node-${hex}`,
    address: `10.0.${number >> 8}.${number & 255}`,
    web: `web-${hex}`,
    db: `db-${hex}`,
    legacy: `legacy-${hex}`,
    ingress: `ingress-${hex}`,
    exit: `exit-${hex}`,
    name: `name-${hex}`,
    template: `template-${hex}`,
    folder: `folder-${hex}/`,
  };
}
export type Family = ReturnType<typeof family>;

/** A write to family `f`. It refers to `to`, which is usually the same. Each `turn` writes another value. */
export type Write = (f: Family, to: Family, turn: number, store: StateStore) => Command;

const entry = (Kind: string, Name: string, fields: object): Command =>
  ({ type: "config.set", entry: { Kind, Name, ...fields }, cas: null }) as Command;
const noEntry = (kind: string, name: string): Command => ({ type: "config.delete", kind, name, cas: null });
const intentions = (destination: string, Name: string, turn: number, LegacyID?: string): Command => {
  const Precedence = (destination === "*" ? 5 : 8) + Number(Name !== "*");
  const source = { Name, Action: turn % 2 ? "allow" : "deny", Precedence, Type: "consul" };
  return entry("service-intentions", destination, { Sources: [{ ...source, ...(LegacyID && { LegacyID }) }] });
};
const ingress = (name: string, Name: string, Port: number): Command =>
  entry("ingress-gateway", name, { Listeners: [{ Port, Protocol: "http", Services: [{ Name }] }] });
const exit = (name: string, Name: string): Command => entry("terminating-gateway", name, { Services: [{ Name }] });
const host = (f: Family, more: object = {}) => node(f.node, { ID: f.id.node, Address: f.address, ...more });
const instance = (f: Family, name: string, more: object, ...checks: ReturnType<typeof check>[]): Command =>
  register(host(f), { service: service(name, { ID: name, ...more }), checks, skipNodeUpdate: true });
const stored = (id: string, name: string, to: Family, more: object = {}): Command => {
  const { Service, ...rest } = query(id, name, more);
  return { type: "query.set", query: { ...rest, Service: { ...Service, Service: to.web } } };
};
const TEMPLATE = { Template: { Type: "name_prefix_match", Regexp: "", RemoveEmptyTags: false } };
const named = (Name: string, turn: number) => ({ Name, Description: String(turn), Hash: "" });
const policy = (f: Family, name: string, turn: number, store: StateStore): Command => ({
  type: "acl.policy-set",
  policy: { ...named(name, turn), ID: f.id.policy, Rules: "" },
  isNew: store.aclPolicy(f.id.policy).value === null,
});
const role = (f: Family, name: string, to: Family, turn: number, store: StateStore): Command => ({
  type: "acl.role-set",
  role: { ...named(name, turn), ID: f.id.role, Policies: [{ ID: to.id.policy, Name: "" }] },
  isNew: store.aclRole(f.id.role).value === null,
});

/** In this order they create a family. Repeated, they change it. */
export const CREATIONS: Record<string, Write> = {
  node: (f, to, turn) => register(host(f, { Address: to.address, Meta: { rack: String(turn % 2) } })),
  web: (f, to, turn) =>
    instance(f, to.web, { Address: to.address, Port: turn }, check("web", { ServiceID: to.web, Output: String(turn) })),
  db: (f, to, Port) => instance(f, to.db, { Port }),
  proxy: (f, to, Port) =>
    instance(f, `${f.web}-proxy`, {
      Kind: "connect-proxy",
      Port,
      Proxy: { DestinationServiceName: f.web, Upstreams: [{ DestinationName: to.db, LocalBindPort: 1 }] },
    }),
  "ingress instance": (f, _to, Port) => instance(f, f.ingress, { Kind: "ingress-gateway", Port }),
  "exit instance": (f, _to, Port) => instance(f, f.exit, { Kind: "terminating-gateway", Port }),
  coordinate: (f, _to, Height) => ({
    type: "coordinate.update",
    updates: [{ Node: f.node, Segment: "", Coord: { Vec: [0], Error: 0, Adjustment: 0, Height } }],
  }),
  session: (f, to) => ({ type: "session.create", session: session(f.id.session, to.node) }),
  key: (f, _to, turn) => kv.set(`${f.folder}key`, String(turn)),
  query: (f, to, turn) => stored(f.id.query, to.name, to, { DNS: { TTL: `${turn}s` } }),
  template: (f, to, turn) => stored(f.id.template, to.template, to, { ...TEMPLATE, DNS: { TTL: `${turn}s` } }),
  defaults: (f, _to, turn) => entry("service-defaults", f.web, { Protocol: "http", MaxInboundConnections: turn }),
  "upstream's defaults": (f, _to, turn) => entry("service-defaults", f.db, { Protocol: turn % 2 ? "http" : "grpc" }),
  resolver: (f, to, turn) =>
    entry("service-resolver", f.web, { ConnectTimeout: `${turn}s`, Failover: { "*": { Service: to.db } } }),
  intentions: (f, to, turn) => intentions(f.db, to.web, turn, to.id.intention),
  "intentions behind a gateway": (f, to, turn) => intentions(f.legacy, to.web, turn),
  ingress: (f, to, turn) => ingress(f.ingress, to.web, turn),
  exit: (f, to) => exit(f.exit, to.legacy),
  policy: (f, to, turn, store) => policy(f, to.name, turn, store),
  role: (f, to, turn, store) => role(f, to.name, to, turn, store),
  method: (f, _to, turn) => ({
    type: "acl.auth-method-set",
    method: { Name: f.name, Type: "jwt", Description: String(turn), Config: {} },
  }),
  rule: (f, to, turn, store) => ({
    type: "acl.binding-rule-set",
    rule: {
      ID: f.id.rule,
      Description: String(turn),
      AuthMethod: to.name,
      Selector: "",
      BindType: "role",
      BindName: "r",
    },
    isNew: store.aclBindingRule(f.id.rule).value === null,
  }),
  token: (f, to, turn, store) => ({
    type: "acl.token-set",
    token: {
      ...anonymousToken(1),
      AccessorID: f.id.token,
      SecretID: f.name,
      Description: String(turn),
      AuthMethod: f.name,
      Policies: [{ ID: f.id.policy, Name: "" }],
      Roles: [{ ID: to.id.role, Name: "" }],
      ServiceIdentities: [{ ServiceName: to.web }],
    },
    isNew: store.aclToken(f.id.token).value === null,
  }),
};

/** In this order they rename, extend and then delete a family. */
export const CHANGES: Record<string, Write> = {
  "route to a service": (f, to) => entry("service-router", f.name, { Routes: [{ Destination: { Service: to.exit } }] }),
  "split it": (f, to) => entry("service-splitter", f.exit, { Splits: [{ Weight: 100, Service: to.template }] }),
  "redirect the split": (f, to) => entry("service-resolver", f.template, { Redirect: { Service: to.folder } }),
  "fail over from the redirect": (f, to) =>
    entry("service-resolver", f.folder, { Failover: { "*": { Targets: [{ Service: to.web.toUpperCase() }] } } }),
  "fail over elsewhere": (f, to) => entry("service-resolver", f.folder, { Failover: { "*": { Service: to.db } } }),
  "register a gateway's service": (f, to) => instance(f, to.legacy, {}),
  "deregister a gateway's service": (f) => deregister(f.node, { serviceId: f.legacy }),
  "add intentions to the web": (f, to, turn) => intentions(f.web, to.db, turn),
  "give it a destination": (f) => entry("service-defaults", f.legacy, { Destination: { Addresses: ["a"], Port: 1 } }),
  "add a longer template": (f, to) => stored(f.id.query, `${to.template}-x`, to, TEMPLATE),
  "rename the template": (f, to) => stored(f.id.template, `${to.template}-other`, to, TEMPLATE),
  "rename the policy": (f, to, turn, store) => policy(f, `${to.name}-new`, turn, store),
  "rename the role": (f, to, turn, store) => role(f, `${to.name}-new`, to, turn, store),
  "name another source": (f, to, turn) => intentions(f.db, to.ingress, turn),
  "rename an instance": (f, to) => instance(f, to.legacy, { ID: f.db }),
  "delete the splitter": (f) => noEntry("service-splitter", f.exit),
  "delete the router": (f) => noEntry("service-router", f.name),
  "delete the redirect": (f) => noEntry("service-resolver", f.template),
  "delete the policy": (f) => ({ type: "acl.policy-delete", id: f.id.policy }),
  "delete the role": (f) => ({ type: "acl.role-delete", id: f.id.role }),
  "delete the method, with its rule and token": (f) => ({
    type: "acl.auth-method-delete",
    id: f.name,
    isPrimary: true,
  }),
  "delete the query": (f) => ({ type: "query.delete", id: f.id.query }),
  "delete the template": (f) => ({ type: "query.delete", id: f.id.template }),
  "delete the key": (f) => kv.deleteTree(f.folder),
  "end the session": (f) => ({ type: "session.destroy", id: f.id.session }),
  "delete the intentions": (f) => noEntry("service-intentions", f.db),
  "delete the web's intentions": (f) => noEntry("service-intentions", f.web),
  "delete the resolver": (f) => noEntry("service-resolver", f.web),
  "delete the defaults": (f) => noEntry("service-defaults", f.web),
  "delete the ingress": (f) => noEntry("ingress-gateway", f.ingress),
  "delete its destination": (f) => noEntry("service-defaults", f.legacy),
  "delete its intentions": (f) => noEntry("service-intentions", f.legacy),
  "delete the exit": (f) => noEntry("terminating-gateway", f.exit),
  "deregister the proxy": (f) => deregister(f.node, { serviceId: `${f.web}-proxy` }),
  "deregister the web": (f) => deregister(f.node, { serviceId: f.web }),
  "rename the node": (f) => register(host(f, { Node: `${f.node}-new` })),
  "deregister the renamed node": (f) => deregister(`${f.node}-new`),
};

/** Writes that may concern every family. */
export const SHARED: Record<string, Write> = {
  "an intention to all": (_f, to, turn) => intentions("*", to.web, turn),
  "an intention from all": (f, _to, turn) => intentions(f.db, "*", turn),
  "no intention to all": () => noEntry("service-intentions", "*"),
  "an ingress for all": (f, _to, turn) => ingress(f.ingress, "*", turn),
  "an exit for all": (f) => exit(f.exit, "*"),
  "the proxies' defaults": (_f, _to, turn) => entry("proxy-defaults", "global", { Config: { turn } }),
  "no proxies' defaults": () => noEntry("proxy-defaults", "global"),
  "export all": () => entry("exported-services", "default", { Services: [{ Name: "*", Consumers: [{ Peer: "p" }] }] }),
  "a template for all": (f, to) => stored(f.id.template, "", to, TEMPLATE),
  "another node's ID": (f, to) => register(node(f.node, { ID: to.id.node.replace(/0$/, "1") })),
  "virtual IPs": () => ({ type: "virtual-ip.start", cidr: "240.0.0.0/4" }),
  reap: (_f, _to, _turn, store) => ({ type: "tombstone.reap", index: store.lastIndex }),
};
