// How to call each method of the client. `every-method.test.ts` fails for a method that is not here.
import { text } from "../../src/client/index.ts";

const id = "11111111-1111-4111-8111-111111111111";
const pair = { source: "a", destination: "b" };
const intention = { SourceName: "a", DestinationName: "b", Action: "allow" };

const each = (area: string, names: string, ...given: unknown[]): [string, unknown[]][] =>
  names.split(" ").map((name) => [area ? `${area}.${name}` : name, given]);

/** Methods that return an object with further methods, and their arguments. */
export const HANDLES = new Map([...each("kv", "entry follow followTree", "a", text), ...each("", "discover", "web")]);

const REPLICAS = ["kv.follow", "kv.followTree", "discover"];

/** Methods that wait for no reply, or that all others are built on. */
export const UNTRIED = new Map([
  ...each("", "close discover.pick"),
  ...REPLICAS.flatMap((replica) => each(replica, "lookup close")),
  ...each("transport", "identity token limit noteLag send ask read write"),
]);

/** Methods that wait out an outage. */
export const PATIENT = new Map([
  ...each("", "lock", "a"),
  ...each("", "lead", "a", () => {}),
  ...each("kv.entry", "watch"),
  ...REPLICAS.flatMap((replica) => each(replica, "changes")),
]);

/** Methods that fail by a time limit of their own. */
export const TIMED = new Map([
  ...each("", "register", { Name: "web" }),
  ...REPLICAS.flatMap((replica) => each(replica, "ready")),
  ...each("discover", "fetch", "/"),
]);

/** Requests that rightly take long, and have a limit only if the call sets one. */
export const LONG = new Map([
  ...each("agent", "leave reload monitor"),
  ...each("agent", "join forceLeave", "a"),
  ...each("ca", "configure", {}),
  ...each("history", "undo forget", "a"),
  ...each("history", "undoRestore", 1),
  ...each("operator", "keyringList raftKeep"),
  ...each("operator", "migrate", "copy"),
  ...each("operator", "raftTransferLeader movePrimary testAlerts keyringInstall keyringUse keyringRemove", "a"),
  ...each("operator", "raftRemovePeer raftRecover setAutopilotConfiguration", {}),
  ...each("snapshot", "save"),
  ...each("snapshot", "restore restoreWith", new Uint8Array(1)),
]);

/** All other methods, with the arguments that come before their options. */
export const PLAIN = new Map([
  ...each("", "txn", [{ KV: { Verb: "set", Key: "a", Value: "b" } }]),
  ...each("", "registerUrl", "api", "http://127.0.0.1/"),
  ...each("kv", "get list keys delete deleteTree increment take", "a"),
  ...each("kv", "expire", "a", 1_000),
  ...each("kv", "put", "a", "b"),
  ...each("kv.entry", "get delete take"),
  ...each("kv.entry", "set", "b"),
  ...each("kv.entry", "update", () => null),
  ...each("catalog", "register deregister", { Node: "a", Address: "127.0.0.1" }),
  ...each("catalog", "datacenters nodes services"),
  ...each("catalog", "service node nodeServices", "a"),
  ...each("health", "node checks service state", "any"),
  ...each("agent", "registerService", { Name: "a" }),
  ...each("agent", "registerCheck", { Name: "a", TTL: "1h" }),
  ...each("agent", "updateCheck", "a", "passing", ""),
  ...each("agent", "serviceMaintenance", "a", false, ""),
  ...each("agent", "maintenance", false, ""),
  ...each("agent", "maintenanceAt", "test", false),
  ...each("agent", "setToken", "default", ""),
  ...each("agent", "self services checks host version metrics members xdsClients"),
  ...each("agent", "service serviceHealth serviceHealthByName xdsClient xdsService", "a"),
  ...each("agent", "deregisterService deregisterCheck", "a"),
  ...each("session", "create", {}),
  ...each("session", "destroy renew info node", id),
  ...each("session", "list"),
  ...each("query", "create", { Service: { Service: "a" } }),
  ...each("query", "update", id, {}),
  ...each("query", "execute read delete explain", id),
  ...each("query", "list"),
  ...each("status", "leader peers"),
  ...["token", "policy", "role", "authMethod", "bindingRule"].flatMap((kind) => [
    ...each(`acl.${kind}`, "create", {}),
    ...each(`acl.${kind}`, "update", id, {}),
    ...each(`acl.${kind}`, "read delete", id),
    ...each(`acl.${kind}`, "list"),
  ]),
  ...each("acl", "token.self templatedPolicy.list bootstrap logout replication"),
  ...each("acl", "token.readExpanded token.clone policy.readByName role.readByName templatedPolicy.read", id),
  ...each("acl", "templatedPolicy.preview", "builtin/dns", {}),
  ...each("acl", "login", {}),
  ...each("acl", "explain", []),
  ...each("ca", "roots configuration"),
  ...each("ca", "leaf", "a"),
  ...each("changes", "follow recent failing"),
  ...each("changes", "watch", ["kv/a"]),
  ...each("history", "all"),
  ...each("history", "kv service node session", id),
  ...each("history", "config", "service-defaults", "a"),
  ...each("event", "fire", "a", "b"),
  ...each("event", "list"),
  ...each("config", "set", { Kind: "service-defaults", Name: "a" }),
  ...each("config", "list", "service-defaults"),
  ...each("config", "get delete", "service-defaults", "a"),
  ...each("config", "exportedServices"),
  ...each("intention", "create set", intention),
  ...each("intention", "list"),
  ...each("intention", "match", "source", "a"),
  ...each("intention", "get check delete", pair),
  ...each("operator", "raftConfiguration raftRecoveryPlan migration replication primary backup alerts usage"),
  ...each("operator", "autopilotConfiguration autopilotHealth autopilotState"),
  ...each("operator", "primaryPlan retireService", "a"),
  ...each("coordinate", "datacenters nodes"),
  ...each("coordinate", "node", "a"),
]);
