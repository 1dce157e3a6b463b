// What a reader of one family asks each query. A new query needs a row here.
import type { Family } from "./families.ts";

/** A query that names what it wants. `shown` leaves out the fields that report the progress of the whole store. */
// oxlint-disable-next-line typescript/no-explicit-any -- each endpoint has its own answer
type Narrow = { ask: (f: Family) => unknown[]; shown?: (value: any) => unknown };

const plain = { nodeMeta: [], filter: "", near: "" };
const onRack = { ...plain, nodeMeta: [["rack", "1"]] };
const of = (service: string, more: object = {}) => ({ ...plain, service, tags: [], connect: false, ...more });
const instances = (f: Family) => [
  of(f.web),
  of(f.web, { connect: true, isMerged: true }),
  of(f.legacy, { connect: true }),
];
const nodeNames = (f: Family) => [f.node, f.id.node, f.id.node.slice(0, 6)];
const pair = (f: Family) => ({ source: f.web, destination: f.db });
const gateways = (f: Family) => [f.ingress, f.exit];
const idOrName = (f: Family, id: string) => [{ id }, { name: f.name }, { name: `${f.name}-new` }];
const queryNames = (f: Family) => [f.id.query, f.name, `${f.template}-x`];
const noFilter = { policy: "", role: "", authMethod: "", serviceName: "" };
const routing = { datacenter: "dc1", primaryDatacenter: "dc1", datacenters: ["dc1"], isEnabled: true };
const feed = (f: Family) => ({ prefix: f.folder, index: 0, after: "", versionsMax: 10, bytesMax: 10_000 });

export const NARROW: Record<string, Narrow> = {
  "catalog.node-record": { ask: nodeNames },
  "catalog.node": { ask: (f) => nodeNames(f).map((node) => ({ node, filter: "", isMerged: true })) },
  "catalog.node-by-address": { ask: (f) => [f.address] },
  "catalog.service-by-address": { ask: (f) => [f.address] },
  "catalog.service": { ask: instances },
  "catalog.gateway-services": { ask: gateways },
  "coordinate.node": { ask: (f) => [f.node] },
  "health.service": { ask: instances },
  "health.ingress": { ask: (f) => [of(f.web)] },
  "health.checks": { ask: (f) => [plain, onRack].map((each) => ({ ...each, of: f.web })) },
  "health.node": { ask: (f) => [plain, onRack].map((each) => ({ ...each, of: f.node })) },
  "kv.get": { ask: (f) => [`${f.folder}key`] },
  "kv.list": { ask: (f) => [f.folder] },
  "kv.keys": { ask: (f) => [{ prefix: f.folder, separator: "/" }] },
  "kv.since": { ask: (f) => [{ key: f.folder, recurse: true, index: 0 }], shown: (since) => since.Changes },
  "kv.range": { ask: (f) => [feed(f)], shown: (page) => page.Versions },
  "kv.changes": {
    ask: (f) => [feed(f)],
    shown: (page) => page.Versions.filter(({ Value }: { Value: unknown }) => Value !== null),
  },
  "session.info": { ask: (f) => [f.id.session] },
  "session.node": { ask: (f) => [f.node] },
  "query.get": { ask: (f) => [f.id.query] },
  "query.explain": { ask: queryNames },
  "query.execute": {
    ask: (f) => queryNames(f).map((idOrName) => ({ idOrName, near: f.node, agent: "", connect: false })),
    // As in Consul, new coordinates change the order but not the index.
    shown: ({ query, nodes }) => [query, nodes.map((each: object) => JSON.stringify(each)).sort()],
  },
  "query.execute-elsewhere": { ask: (f) => [{ query: { Service: { Service: f.web, Peer: "" } }, connect: false }] },
  "acl.policy-get": { ask: (f) => idOrName(f, f.id.policy) },
  "acl.role-get": { ask: (f) => idOrName(f, f.id.role) },
  "acl.role-list": { ask: (f) => [{ policy: f.id.policy }] },
  "acl.token-get": { ask: (f) => [false, true].map((expanded) => ({ id: f.id.token, expanded })) },
  "acl.token-self": { ask: (f) => [{ secret: f.name }] },
  "acl.token-list": {
    ask: (f) =>
      [{ policy: f.id.policy }, { role: f.id.role }, { authMethod: f.name }, { serviceName: f.web }].map((each) => ({
        ...noFilter,
        ...each,
      })),
  },
  "acl.auth-method-get": { ask: (f) => [{ id: f.name }] },
  "acl.binding-rule-get": { ask: (f) => [{ id: f.id.rule }] },
  "acl.binding-rule-list": { ask: (f) => [{ method: f.name }] },
  "config-entry.get": { ask: (f) => [{ kind: "service-defaults", name: f.web }] },
  "intention.get": { ask: (f) => [f.id.intention, pair(f)] },
  "intention.authorize": { ask: (f) => [pair(f)] },
  "intention.check": { ask: (f) => [pair(f)] },
  "intention.match": {
    ask: (f) => [
      { by: "destination", names: [f.db] },
      { by: "source", names: [f.web] },
    ],
  },
  "mesh.proxy-defaults": { ask: (f) => [{ service: f.web, upstreams: [f.db] }] },
  "mesh.discovery-chain": { ask: (f) => [{ service: f.web, datacenter: "dc1", trustDomain: "t", overrides: {} }] },
  "mesh.route-health": { ask: (f) => [f.web, f.db, f.template].map((service) => ({ ...routing, service })) },
  "virtual-ip.get": { ask: (f) => [f.web, f.legacy] },
  "ui.node": { ask: nodeNames },
  "ui.gateway-services": { ask: gateways },
  "ui.gateway-intentions": { ask: gateways },
  "ui.service-topology": { ask: (f) => [f.web, f.db] },
};

const LIST = "it lists a whole table";
const ONE_ROW = "its table has one row";
const JOURNAL = "it reads the journal, which every write extends";

/** The other queries, each with the reason and with arguments, if the families can show anything about it. */
export const WHOLE: Record<string, [reason: string, ...args: unknown[]]> = {
  "url.lookup": ["all URLs share one node, and only a read with ?hash waits"],
  "catalog.nodes": [LIST, plain],
  "catalog.services": [LIST, plain, onRack],
  "coordinate.nodes": [LIST, ""],
  "health.state": [LIST, { ...plain, of: "any" }, { ...onRack, of: "passing" }],
  "session.list": [LIST, null],
  "query.list": [LIST, null],
  "config-entry.list": [LIST, { kind: "", filter: "" }, { kind: "service-defaults", filter: "" }],
  "intention.list": [LIST, ""],
  "acl.policy-list": [LIST, null],
  "acl.auth-method-list": [LIST, null],
  "invitation.list": [LIST],
  "ui.nodes": [LIST, ""],
  "ui.services": [LIST, ""],
  "ui.locks": [LIST, null],
  "ui.acl-tokens": [LIST, { words: "" }],
  "mesh.exported-services": ["it lists all that is exported, which may be every service", ""],
  "acl.digests": ["it sums up whole tables for another datacenter"],
  "operator.usage": ["it counts the rows of all tables"],
  "ui.catalog-overview": ["it counts the whole catalog", null],
  "ui.key-counts": ["it counts all keys", null],
  "federation.get": [ONE_ROW],
  "operator.autopilot-configuration": [ONE_ROW],
  "ca.roots": [ONE_ROW],
  "mesh.imported-services": ["it is always empty"],
  "mesh.peerings": ["it is always empty"],
  "kv.touched": ["it says only which keys have changed after the indexes that it is given"],
  "txn.read": ["it never blocks"],
  "acl.page": ["it never blocks"],
  "history.read": [JOURNAL],
  "history.kept-keys": [JOURNAL],
  "history.availability": [JOURNAL],
  "history.deletions": [JOURNAL],
  "journal.page": [JOURNAL],
  "journal.since": ["it lists all checks that fail"],
};
