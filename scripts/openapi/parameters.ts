// The type and meaning of each parameter. The routes say which ones they take.
import { POLICY_TEMPLATES } from "../../src/acl/templates.ts";
import { CONFIG_ENTRY_KINDS } from "../../src/types/config-entry-kinds.ts";
import { ACCESS_MODES } from "../../src/types/restore-access.ts";
import { BOOLEAN, type Components, DURATION_TEXT, listOf, type Schema, STRING, UINT64, wordsOf } from "./schema.ts";

type Parameter = readonly [schema: Schema, description: string, required?: "required"];

/** Only its presence counts, so `?recurse=false` is on too. */
const FLAG: Schema = { type: "boolean", enum: [true] };
const COUNT: Schema = { type: "integer", minimum: 0 };
const STRINGS = listOf(STRING);

/** Query parameters that mean the same on most routes that take them. */
const QUERY: Record<string, Parameter> = {
  access: [wordsOf(...ACCESS_MODES), "What the restore does to tokens and policies. Default: the datacenter's."],
  accessor: [STRING, "The token to explain. Default: the request's token."],
  acquire: [STRING, "Locks the key for this session."],
  address: [STRING, "The server's address and port. Give this or `id`."],
  "assume-dc": [STRINGS, "Counts these datacenters as known, so that routes to them are not checked."],
  at: [STRING, "Answers for an earlier moment: an index, an RFC 3339 time, or an age such as 10m."],
  authmethod: [STRING, "Only those of this auth method."],
  by: [wordsOf("source", "destination"), "The side of an intention that must match.", "required"],
  cached: [FLAG, "Lets the agent answer from its cache."],
  cas: [UINT64, "Writes only if this is the record's ModifyIndex. 0 means that the record must not exist."],
  "compile-dc": [STRING, "The datacenter of targets that name none."],
  connect: [BOOLEAN, "When the query runs, returns only mesh-capable instances."],
  consistent: [FLAG, "Makes the leader confirm that it still leads. Excludes `stale` and `cached`."],
  dc: [STRING, "The datacenter. Default: the agent's. Routes about the agent itself ignore it."],
  destination: [STRING, "The destination service.", "required"],
  "dry-run": [FLAG, "Only reports what would happen."],
  force: [FLAG, "Restores even if the leader seems to lack the memory."],
  enable: [BOOLEAN, "Turns maintenance mode on or off.", "required"],
  expanded: [FLAG, "Includes the token's policies and roles."],
  filter: [STRING, "Only rows that match this filter expression."],
  flags: [UINT64, "A number to store with the value."],
  flat: [FLAG, "Sends one row for each node, instance and check."],
  fold: [FLAG, "In the state, counts the older changes of busy keys instead of sending them, and leaves out sessions."],
  global: [FLAG, "Counts in all datacenters."],
  hash: [STRING, "Blocks while the service has this ContentHash."],
  index: [UINT64, "Blocks until the answer changes. Pass the X-Consul-Index of the previous answer."],
  keys: [FLAG, "Lists the keys below the prefix, without their values."],
  lead: [STRING, "The Lead of the recovery plan.", "required"],
  leader: [FLAG, "Asks the leader, even if `discovery_max_stale` is set."],
  limit: [COUNT, "The maximum number of rows."],
  "local-only": [BOOLEAN, "Asks only the local datacenter."],
  logjson: [FLAG, "Writes each line as JSON."],
  loglevel: [wordsOf("trace", "debug", "info", "warn", "error"), "The lowest level to show. Default: info."],
  max_stale: [DURATION_TEXT, "Lets any server answer that has heard from the leader within this time."],
  "merge-central-config": [FLAG, "Applies proxy-defaults and service-defaults to proxies and gateways."],
  near: [STRING, "Sorts by distance from this node. `_agent` is the agent's own node."],
  "node-meta": [STRINGS, "Only nodes with all of these metadata, each written as key:value."],
  note: [STRING, "The check's new output."],
  notice: [FLAG, "Keeps a ready agent from leaving for 2.5 s, in which an app can register elsewhere."],
  of: [STRINGS, "The watches, each as its path below /v1/watch/.", "required"],
  gzip: [FLAG, "Sends large messages as compressed frames, which `EventSource` cannot read."],
  once: [FLAG, "Ends the reply when every watch is up to date."],
  passing: [BOOLEAN, "Only instances whose checks all pass."],
  peer: [STRING, "A peer's name. There is no cluster peering, so nothing matches."],
  pem: [BOOLEAN, "Returns the certificates as PEM instead of JSON."],
  policy: [STRING, "Only those that have the policy with this ID."],
  prefix: [STRING, "Only rows whose key starts with this."],
  pretty: [FLAG, "Indents the JSON."],
  prune: [FLAG, "Also removes the member from the list."],
  quiet: [FLAG, "With `index`, waits until what the query reads has changed. Not in Consul."],
  raw: [FLAG, "Returns only the value, as it was stored. As in Consul, an empty one is labelled as JSON."],
  reason: [STRING, "A note for the maintenance check."],
  reconnect: [FLAG, "Closes the connection, so that a balancer picks an agent again. Not in Consul."],
  recurse: [FLAG, "Treats the key as a prefix."],
  "relay-factor": [{ ...COUNT, maximum: 5 }, "How many other agents try to reach an agent that does not answer."],
  release: [STRING, "Unlocks the key, if this session holds it."],
  "if-notes": [
    STRING,
    "Answers 409 if the check, or the service's check `service:ID`, has other notes. Not in Consul.",
  ],
  "prefer-servers": [FLAG, "Says that the service is a URL, which the servers check if they can. Not in Consul."],
  "take-over": [FLAG, "Also replaces another URL with this ID that came from another agent. Not in Consul."],
  "replace-existing-checks": [BOOLEAN, "Removes the service's checks that the body does not list."],
  rights: [FLAG, "Also tells whether the token may write anything."],
  role: [STRING, "Only tokens that have the role with this ID."],
  rotate: [BOOLEAN, "Also generates a new root."],
  segment: [STRING, "Only this network segment. The default segment has an empty name."],
  separator: [STRING, "With `keys`, cuts each key after the first separator that follows the prefix."],
  servicename: [STRING, "Only tokens with an identity for this service."],
  source: [STRING, "The source service.", "required"],
  "source-type": [wordsOf("consul"), "The type of the source."],
  stale: [FLAG, "Lets any server answer, even without a leader."],
  tag: [STRINGS, "Only instances with all of these tags."],
  ttl: [STRING, "The key is absent after this duration, such as 30s, from 1s to ten years. Not in Consul."],
  wait: [DURATION_TEXT, "The longest time to block, such as 30s. Default: `default_query_time`."],
  wan: [BOOLEAN, "Uses the WAN pool instead of the LAN pool."],
};

/** Parameters whose meaning depends on the route, by the start of its path. Path parameters are in braces. */
const BY_PATH: Record<string, Record<string, Parameter>> = {
  "/debug/pprof/": {
    "{profile}": [wordsOf("profile", "heap"), "CPU time, or live memory."],
    seconds: [{ ...COUNT, maximum: 3600 }, "How long to record. Default: 30 for CPU time, and 0 for memory."],
  },
  "/v1/acl/policy/name/": { "{policy}": [STRING, "The policy's name."] },
  "/v1/acl/role/name/": { "{role}": [STRING, "The role's name."] },
  "/v1/acl/templated-policy/": { "{policy}": [wordsOf(...POLICY_TEMPLATES.keys()), "The template's name."] },
  "/v1/agent/": { node: [STRING, "Acts on this node's agent instead."] },
  "/v1/agent/health/": {
    format: [wordsOf("text"), "Returns only the status, as text."],
    "{name}": [STRING, "The service's name."],
    "{service}": [STRING, "The instance's ID."],
  },
  "/v1/agent/metrics": { format: [wordsOf("prometheus"), "Returns Prometheus's text format."] },
  "/v1/agent/service/": { "{service}": [STRING, "The instance's ID."] },
  "/v1/agent/token/": { "{kind}": [STRING, "The token's purpose, such as default, agent, dns or replication."] },
  "/v1/batch": {
    read: [STRINGS, "The reads, each as its path below /v1/ with its own parameters.", "required"],
    stale: [FLAG, "Says that the reads are stale ones, so that a region's replica on Cloudflare may answer."],
    tag: [STRINGS, "The Tag of each read's last answer, in the same order. An unchanged body is left out."],
  },
  "/v1/config/": {
    "{kind}": [wordsOf(...CONFIG_ENTRY_KINDS), "The kind of entry."],
    "{name}": [STRING, "The entry's name."],
  },
  "/v1/connect/intentions/match": { name: [STRINGS, "The services.", "required"] },
  "/v1/discovery-chain/": { bounded: [FLAG, "Refuses a chain with more than 5,000 failover targets in all."] },
  "/v1/event/": {
    "{name}": [STRING, "The event's name."],
    name: [STRING, "Only events with this name."],
    node: [STRING, "Only for nodes whose name matches this regular expression."],
    service: [STRING, "Only for nodes with a service that matches this regular expression."],
    tag: [STRING, "That service must also have a tag that matches this regular expression."],
  },
  "/v1/routes/health": {
    service: [STRING, "Only the requests that are sent to this service, or through it."],
  },
  "/v1/history": {
    "{entry}": [STRING, "The entry as kind/name, or only a kind."],
    cas: [COUNT, "The X-Consul-Index of the read that the undo is based on.", "required"],
    id: [STRING, "Only the instance with this ID. It needs `node`."],
    kind: [STRINGS, "Only changes to these kinds of record, such as kv, service or check."],
    limit: [COUNT, "Ends the page with the write that reaches this many rows. Default: 100."],
    node: [STRING, "The node of the instance in `id`."],
    of: [COUNT, "The index of the restore.", "required"],
    since: [STRING, "Only changes after this moment: an index, an RFC 3339 time, or an age such as 10m."],
    to: [STRING, "The moment to go back to.", "required"],
    until: [STRING, "Only changes up to this moment. Pass a page's Next to get the following page."],
  },
  "/v1/internal/ui/acl-tokens": { words: [STRING, "Words that each token must contain, separated by spaces."] },
  "/v1/internal/ui/exported-services": { peer: [STRING, "The peer's name.", "required"] },
  "/v1/internal/ui/metrics-proxy/": { "{path}": [STRING, "The path below `metrics_proxy.base_url`."] },
  "/v1/internal/ui/service-topology/": { kind: [wordsOf("", "ingress-gateway"), "The service's kind.", "required"] },
  "/v1/operator/migration": {
    "dry-run": [BOOLEAN, "Only reports what stands in the way of the step."],
    force: [BOOLEAN, "Takes the step despite its Obstacles."],
    ignore: [STRING, "The names of the Checks to override, separated by commas."],
    "no-refresh": [BOOLEAN, "Reads no new snapshot of Consul for the status."],
    timeout: [DURATION_TEXT, "How long writes may be held, from 1s to 2m. Default: 15s."],
  },
  "/v1/operator/primary/follow": { digest: [STRING, "The Digest of the preview that you accept."] },
  "/v1/operator/primary": {
    force: [FLAG, "Moves the primary despite the plan's Refusals."],
    to: [STRING, "The new primary datacenter. A move requires it."],
  },
  "/v1/operator/raft/": {
    id: [STRING, "The server's ID."],
    index: [COUNT, "The LastIndex of the recovery plan.", "required"],
  },
  "/v1/xds/service/{service}": { node: [STRING, "Asks only the agent of this node."] },
  "/v1/watch": {
    compact: [FLAG, "Allows 256 watches. Each message has only its own watch's ID, and one progress confirms all."],
    kind: [STRINGS, "Only changes to these kinds of record, such as kv, service or check."],
    since: [STRING, "Resumes after the message with this ID."],
  },
};

const PATH: Record<string, Parameter> = {
  "{address}": [STRING, "An agent's host, with or without its gossip port."],
  "{check}": [STRING, "The check's ID."],
  "{client}": [STRING, "The xDS client's ID or name."],
  "{proxy}": [STRING, "The ID of a proxy of this agent."],
  "{datacenter}": [STRING, "The datacenter's name."],
  "{gateway}": [STRING, "The gateway's service name."],
  "{intention}": [STRING, "The intention's ID."],
  "{key}": [STRING, "The key or prefix. Its slashes may be escaped or not."],
  "{method}": [STRING, "The auth method's name."],
  "{node}": [STRING, "The node's name."],
  "{policy}": [STRING, "The policy's ID."],
  "{invitation}": [STRING, "The invitation's ID."],
  "{query}": [STRING, "The query's ID. To run or explain a query, its name also works."],
  "{receiver}": [STRING, "The receiver's name."],
  "{role}": [STRING, "The role's ID."],
  "{rule}": [STRING, "The binding rule's ID."],
  "{service}": [STRING, "The service's name."],
  "{session}": [STRING, "The session's ID."],
  "{state}": [wordsOf("any", "passing", "warning", "critical"), "The status of the checks."],
  "{token}": [STRING, "The token's AccessorID."],
};

/** The parameters of an operation in OpenAPI's form. @throws Error for one that is not described here. */
export function parametersOf(path: string, params: readonly string[], components: Components): object[] {
  const keys = new Set([
    ...(path.match(/\{.*?\}/g) ?? []),
    ...params,
    ...(path.startsWith("/v1/") ? ["dc", "pretty"] : []),
  ]);
  return Array.from(keys, (key) => {
    const own = Object.entries(BY_PATH).findLast(([start, known]) => path.startsWith(start) && key in known)?.[1][key];
    const found = own ?? QUERY[key] ?? PATH[key];
    if (found === undefined) throw new Error(`Describe ${key} of ${path} in scripts/openapi/parameters.ts`);
    const [schema, description, required] = found;
    if (key.startsWith("{")) return { name: key.slice(1, -1), in: "path", required: true, description, schema };
    const parameter = { name: key, in: "query", ...(required && { required: true }), description, schema };
    return own === undefined ? components.add("parameters", key, parameter) : parameter;
  });
}

/** The header of a route that takes an idempotency key. */
export const IDEMPOTENCY_KEY: object = {
  name: "Idempotency-Key",
  in: "header",
  description: "A repeat within a minute gets the first reply, if X-Proconsul-Idempotency says honoured",
  schema: { type: "string" },
};
