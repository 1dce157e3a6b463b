// Judges the memory of a datacenter that cannot measure its heap, as on Workers. Such a datacenter counts the size of
// its records against a budget, and refuses new ones when that is used up.
import { HELD_WARNING, type HeldMemory, heldText, MAKE_ROOM } from "../types/held-memory.ts";
import type { AgentFacts } from "./facts.ts";
import type { Finding, CheckVerdict } from "./finding.ts";

/** The share of the budget from which memory counts as full: an ordinary registration may then not fit. */
const FULL = 0.98;

const AGENT = "registrations with the agent";
const VARIABLES = "curl needs the datacenter's address in CONSUL_HTTP_ADDR, and a token in CONSUL_HTTP_TOKEN.";

const curl = (path: string): string =>
  `curl -sS -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" "$CONSUL_HTTP_ADDR/v1/${path}"`;
const list = (path: string, fields: string): string => `${curl(path)} | jq -c '${fields}'`;
const deregister = (fields: string): string => `${curl("catalog/deregister")} -X PUT -d '{"Node":"<node>"${fields}}'`;
const servicesOn = (node: string): string => list(`catalog/node-services/${node}`, ".Services[] | {ID, Service}");

/**
 * The commands that list and remove an agent's own services and checks. They list from the catalog, which answers even
 * if the agent cannot load its own lists.
 */
const atAgent = (node: string): string[] => [
  servicesOn(encodeURIComponent(node)),
  "proconsul services deregister -id=<id>",
  list(`health/node/${encodeURIComponent(node)}`, ".[] | {CheckID, ServiceID}"),
  `${curl("agent/check/deregister/<check>")} -X PUT`,
];

/** How to list and delete the records of each kind. */
const COMMANDS: Readonly<Record<string, readonly string[]>> = {
  nodes: ["proconsul catalog nodes", deregister("")],
  services: ["proconsul catalog nodes", servicesOn("<node>"), deregister(',"ServiceID":"<id>"')],
  checks: [list("health/state/any", ".[] | {Node, CheckID}"), deregister(',"CheckID":"<check>"')],
  sessions: [list("session/list", ".[] | {ID, Node, TTL}"), `${curl("session/destroy/<id>")} -X PUT`],
  "config entries": [list("config/", ".[] | {Kind, Name}"), "proconsul config delete -kind=<kind> -name=<name>"],
  "prepared queries": [list("query", ".[] | {ID, Name}"), `${curl("query/<id>")} -X DELETE`],
  "ACL policies and roles": [
    "proconsul acl policy list",
    "proconsul acl policy delete -id=<id>",
    "proconsul acl role list",
    "proconsul acl role delete -id=<id>",
  ],
};

/** The commands for the largest kind that a user can delete. */
function commandsFor({ Parts }: HeldMemory, node: string): string[] {
  const largest = Parts.find(({ Kind }) => Kind === AGENT || Object.hasOwn(COMMANDS, Kind));
  if (largest === undefined) return [];
  // The catalog has a copy of what the agent registers. Deleted there, it would come back.
  const agentBytes = Parts.find(({ Kind }) => Kind === AGENT)?.Bytes ?? 0;
  const isCopy = ["services", "checks"].includes(largest.Kind) && 2 * agentBytes > largest.Bytes;
  return largest.Kind === AGENT || isCopy ? atAgent(node) : [...COMMANDS[largest.Kind]!];
}

/** The finding for an agent whose services and checks do not fit in memory. */
export const notLoaded = (node: string): Finding => ({
  Severity: "critical",
  Problem:
    "The agent's services are not loaded, because they do not fit in memory. Its checks do not run, and keep their last status.",
  Remedy: `Deregister services or checks until the rest fit. The checks then start again by themselves. ${VARIABLES}`,
  Commands: atAgent(node),
});

/** Null on a platform without a budget. */
export function heldMemory({ Held, Node }: AgentFacts): CheckVerdict | null {
  if (Held === undefined) return null;
  const part = Held.Used / Held.Limit;
  if (part < HELD_WARNING) return [];
  const state = part < FULL ? "is filling up" : "is full, and new records are refused";
  const Commands = commandsFor(Held, Node);
  return [
    {
      Severity: part < FULL ? "warning" : "critical",
      Problem: `The datacenter's memory ${state}: ${heldText(Held)}.`,
      Remedy: Commands.some((command) => command.startsWith("curl")) ? `${MAKE_ROOM} ${VARIABLES}` : MAKE_ROOM,
      Commands,
    },
  ];
}
