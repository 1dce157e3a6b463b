// Consul's index for a query often moves with writes that do not change the answer. Programs rely on that: APISIX reads
// its upstreams again only when the index of the service names moves. So this lists the further topics that each
// query's index must follow. Only the HTTP API's reads get these indexes. They are made of stored ones, so all servers
// agree on them. `scripts/compare-consul.ts indexes` finds what is missing here.
import type { StoreRead, WaitIndexes } from "../state/reads/results.ts";
import type { StateStore } from "../state/store.ts";
import { ACL_AUTH_METHODS_TOPIC } from "../state/tables/acl-auth-methods.ts";
import { ACL_BINDING_RULES_TOPIC } from "../state/tables/acl-binding-rules.ts";
import { ACL_POLICIES_TOPIC } from "../state/tables/acl-policies.ts";
import { ACL_ROLES_TOPIC } from "../state/tables/acl-roles.ts";
import { ACL_TOKENS_TOPIC } from "../state/tables/acl-tokens.ts";
import { CHECKS_TOPIC } from "../state/tables/checks.ts";
import { CONFIG_TOPIC, linkTerm } from "../state/tables/config.ts";
import { NODES_TOPIC } from "../state/tables/nodes.ts";
import { QUERIES_TOPIC } from "../state/tables/queries.ts";
import { INSTANCES_TOPIC } from "../state/tables/services.ts";
import { SESSIONS_TOPIC } from "../state/tables/sessions.ts";
import { COORDINATES_TOPIC, kvPrefixTopic, serviceTopic } from "../state/topic.ts";
import type { NodeServicesArgs, ServiceArgs } from "./catalog.ts";
import type { Narrowing } from "./filter-and-sort.ts";

/**
 * The topics that a query's index follows besides its own. A topic names a part of the store, such as all nodes, and
 * has the index of that part's last change. The topics in each list also have the effects of the lists below it.
 */
export interface Wider {
  /** A change ends a blocking query that is waiting. */
  readonly wakes?: readonly string[];
  /** A query that arrives with an index from before a change is answered at once. */
  readonly raises?: readonly string[];
  /**
   * A change only shows in the index. This is for topics of which Consul follows a part that has no index here. If they
   * ended a query, a client could spin where it does not with Consul.
   */
  readonly shows?: readonly string[];
  /**
   * Every entry of the log shows, because Consul counts a write that changes nothing, and that leaves no other trace.
   */
  readonly showsLog?: true;
}

/** @param value the answer, or undefined if that is not computed yet. */
type Rule = (args: never, value: unknown, state: StateStore) => Wider | null;

const ALL_KEYS = kvPrefixTopic("");
const CATALOG = [NODES_TOPIC, INSTANCES_TOPIC, CHECKS_TOPIC];
const CATALOG_AND_CONFIG = [...CATALOG, CONFIG_TOPIC];

const wakes = (...topics: string[]): Rule => always({ wakes: topics });
const raises = (...topics: string[]): Rule => always({ raises: topics });
const always =
  (wider: Wider): Rule =>
  () =>
    wider;

/** A service without instances has the index at which any service lost its last, or at first that of the catalog. */
function ofService({ service, connect, isMerged }: ServiceArgs, value: unknown, state: StateStore): Wider | null {
  const hasRows = !connect && Array.isArray(value) && value.length > 0;
  const exists = hasRows || (state.hasService(service).value && (!connect || state.countInstances(service, true) > 0));
  if (exists && !connect && !isMerged) return null;
  const shows = [...(exists ? [] : CATALOG), ...(connect || isMerged ? [CONFIG_TOPIC] : [])];
  if (!connect) return { shows };
  // A gateway's entry with the service `*` links it to every service. Consul keeps such a link even if the service
  // joins the mesh. The links of all gateways count too.
  return {
    wakes: withWildcard(state, "terminating-gateway"),
    raises: [serviceTopic(service)],
    shows: [...shows, INSTANCES_TOPIC],
  };
}

/** With `?tag`, Consul lists the service itself. Its `*` also covers a service of which there are only proxies. */
const ofIngress = ({ service }: ServiceArgs, _value: unknown, state: StateStore): Wider => ({
  wakes: [serviceTopic(service), INSTANCES_TOPIC, ...withWildcard(state, "ingress-gateway")],
  shows: CATALOG_AND_CONFIG,
});

/** The topics of the gateways whose entry has `*`. */
const withWildcard = (state: StateStore, kind: string): string[] =>
  state.configEntriesWith(kind, linkTerm("*")).value.map(({ Name }) => serviceTopic(Name));

function ofNode({ isMerged }: NodeServicesArgs, value: unknown): Wider | null {
  if (value !== null && !isMerged) return null;
  return { shows: [...(value === null ? [NODES_TOPIC] : []), ...(isMerged ? [CONFIG_TOPIC] : [])] };
}

/** Removing an instance counts as a change of the checks, even if it has none. */
const ofChecks = ({ nodeMeta }: Narrowing): Wider => ({
  raises: [CHECKS_TOPIC],
  shows: nodeMeta.length === 0 ? [INSTANCES_TOPIC] : [INSTANCES_TOPIC, NODES_TOPIC],
});

/** The rules, by the name of the query. */
export const CONSUL_INDEXES: ReadonlyMap<string, Rule> = new Map<string, Rule>([
  ["kv.get", (_key, value) => (value === null ? { raises: [ALL_KEYS] } : null)],
  ["catalog.nodes", raises(INSTANCES_TOPIC)],
  // Removing a node's check counts as a change of the services.
  ["catalog.services", always({ wakes: [INSTANCES_TOPIC], shows: [CHECKS_TOPIC] })],
  ["catalog.node", ofNode],
  ["catalog.service", ofService],
  ["catalog.gateway-services", always({ wakes: [INSTANCES_TOPIC], shows: [CONFIG_TOPIC] })],
  ["health.service", ofService],
  ["health.ingress", ofIngress],
  ["health.node", ofChecks],
  ["health.checks", ofChecks],
  ["health.state", ofChecks],
  ["session.info", raises(SESSIONS_TOPIC)],
  ["session.node", raises(SESSIONS_TOPIC)],
  ["query.get", always({ raises: [QUERIES_TOPIC], showsLog: true })],
  ["query.list", always({ showsLog: true })],
  ["coordinate.node", always({ raises: [COORDINATES_TOPIC], showsLog: true })],
  ["coordinate.nodes", always({ showsLog: true })],
  ["config-entry.get", raises(CONFIG_TOPIC)],
  ["config-entry.list", raises(CONFIG_TOPIC)],
  ["intention.get", raises(CONFIG_TOPIC)],
  ["intention.match", raises(CONFIG_TOPIC)],
  ["intention.list", wakes(CONFIG_TOPIC)],
  ["mesh.discovery-chain", raises(CONFIG_TOPIC)],
  ["mesh.exported-services", wakes(CONFIG_TOPIC)],
  ["mesh.imported-services", wakes(CONFIG_TOPIC)],
  ["acl.token-get", raises(ACL_TOKENS_TOPIC)],
  ["acl.token-self", raises(ACL_TOKENS_TOPIC)],
  ["acl.token-list", wakes(ACL_TOKENS_TOPIC)],
  ["acl.policy-get", raises(ACL_POLICIES_TOPIC)],
  ["acl.role-get", raises(ACL_ROLES_TOPIC)],
  ["acl.role-list", wakes(ACL_ROLES_TOPIC)],
  ["acl.auth-method-get", raises(ACL_AUTH_METHODS_TOPIC)],
  ["acl.binding-rule-get", raises(ACL_BINDING_RULES_TOPIC)],
  ["acl.binding-rule-list", wakes(ACL_BINDING_RULES_TOPIC)],
  ["ui.node", raises(...CATALOG)],
  ["ui.gateway-services", always({ wakes: [INSTANCES_TOPIC], shows: CATALOG_AND_CONFIG })],
  ["ui.gateway-intentions", wakes(INSTANCES_TOPIC, CONFIG_TOPIC)],
  ["ui.services", wakes(CONFIG_TOPIC)],
  ["ui.service-topology", wakes(...CATALOG_AND_CONFIG)],
]);

/** The index to report for a read, and those that decide about a wait. */
export function widerIndexes(
  state: StateStore,
  { index: own }: Pick<StoreRead<unknown>, "index">,
  wider: Wider,
): { index: number; waits: WaitIndexes } {
  // On storage, the exact index of all keys could take a scan.
  const indexOf = (topic: string): number => (topic === ALL_KEYS ? state.kvLatest() : state.topicIndex(topic));
  const { wakes: topics = [], raises: raising = [], shows = [], showsLog } = wider;
  const held = Math.max(own, ...topics.map(indexOf));
  const arriving = Math.max(held, ...raising.map(indexOf));
  const index = Math.max(arriving, showsLog ? state.lastIndex : 0, ...shows.map(indexOf));
  return { index, waits: { quiet: own, held, arriving, topics } };
}
