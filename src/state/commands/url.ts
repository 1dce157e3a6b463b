// The commands for URLs that the servers check. Such a URL is an instance on one node without an agent, `URL_NODE`, and
// the leader runs its checks. Their results and their removal are ordinary writes to the catalog.

import type { HealthCheck, NodeService, Unindexed } from "../../types/records.ts";
import { URL_NODE } from "../../types/url-node.ts";
import { flag, list, record, text } from "../../util/shape-check.ts";
import { userMap } from "../../util/user-map.ts";
import { fold } from "../row-key.ts";
import { checkForm } from "../tables/checks.ts";
import { serviceForm } from "../tables/services.ts";
import { type UrlCheck, urlChecks, type UrlSpec, urlSpecForm } from "../tables/url-checks.ts";
import { checkDelete, ensureCheck, ensureNode, ensureService } from "./catalog.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import type { Transaction } from "./in-progress.ts";

/** The leader runs them all, beside its other work. */
const CHECKS_MAX = 2000;
const RUNS_PER_SECOND_MAX = 200;

/** True if the checks stay within this part of the limits. */
export function fits(specs: readonly Pick<UrlSpec, "intervalMs">[], share = 1): boolean {
  // Rounded, so that many short intervals add up exactly.
  const runsPerDay = specs.reduce((sum, { intervalMs }) => sum + Math.floor(86_400_000 / intervalMs), 0);
  return specs.length <= CHECKS_MAX * share && runsPerDay <= RUNS_PER_SECOND_MAX * 86_400 * share;
}

/** An instance with all its checks. Their statuses count only for new checks. */
export interface UrlRegistration {
  service: Unindexed<NodeService>;
  checks: { check: Unindexed<HealthCheck>; spec: UrlSpec }[];
  /** The client agent at which it was registered. It is "" for a server. */
  via: string;
  /** It replaces the instance with this ID, whichever agent that came from. */
  takesOver: boolean;
}

/** Why the servers leave a URL to its agent: its ID or a check's ID is another's, or they have no room. */
export type UrlDeclined = "taken" | "full";

/** True if the instance is not the one that a client agent means. Machines may use one ID for their own instances. */
export const isAnothers = (held: NodeService, heldVia: string, { service, via, takesOver }: UrlRegistration): boolean =>
  !takesOver && via !== "" && via !== heldVia && !isSameUrl(held, service);

/** True if both are one service at one URL. */
export const isSameUrl = (a: Unindexed<NodeService>, b: Unindexed<NodeService>): boolean =>
  a.Service === b.Service &&
  a.Address === b.Address &&
  a.Port === b.Port &&
  a.Meta?.["base_path"] === b.Meta?.["base_path"];

/** Registers an instance on `URL_NODE`. It replaces each check whole, so no header can follow a changed URL. */
export const urlRegisterCommand: CommandDescriptor<
  { type: "url.register"; datacenter: string; cluster: string } & UrlRegistration,
  true | UrlDeclined
> = {
  type: "url.register",
  formatVersion: urlChecks.formatVersion,
  metric: ["url", "register"],
  fields: {
    datacenter: text,
    cluster: text,
    service: serviceForm,
    checks: list(record<UrlRegistration["checks"][number]>({ check: checkForm, spec: urlSpecForm })),
    via: text,
    takesOver: flag,
  },
  apply(tx, command) {
    const { service, checks, cluster: Cluster, via: Via } = command;
    const { tables } = tx;
    const all = tables.urlChecks.all();
    const isOwn = ({ ServiceID }: { ServiceID: string }): boolean => fold(ServiceID) === fold(service.ID);
    const own = all.filter(isOwn);
    const held = tables.services.get(URL_NODE, service.ID);
    // Only an agent gives its node an ID.
    if (tables.nodes.get(URL_NODE)?.ID) return "taken";
    if (held !== undefined && isAnothers(held, own[0]?.Via ?? "", command)) return "taken";
    const namesakes = checks.flatMap(({ check }) => tables.checks.get(URL_NODE, check.CheckID) ?? []);
    if (!namesakes.every(isOwn)) return "taken";
    const specs = [...all.filter((row) => !isOwn(row)).map(({ Spec }) => Spec), ...checks.map(({ spec }) => spec)];
    if (!fits(specs)) return "full";

    const node = { ID: "", Node: URL_NODE, Address: "urls.invalid", Datacenter: command.datacenter };
    const refusal =
      (tables.nodes.get(URL_NODE) ? null : ensureNode(tx, { ...node, TaggedAddresses: null, Meta: userMap() })) ??
      ensureService(tx, { ...service, Node: URL_NODE });
    if (refusal !== null) return refusal;
    const named = new Set(checks.map(({ check }) => fold(check.CheckID)));
    for (const { CheckID } of own) if (!named.has(fold(CheckID))) checkDelete(tx, URL_NODE, CheckID);
    for (const { check, spec: Spec } of checks) {
      const { Status, Output } = tables.checks.get(URL_NODE, check.CheckID) ?? check;
      const refused = ensureCheck(tx, { ...check, Node: URL_NODE, ServiceID: service.ID, Status, Output });
      if (refused !== null) return refused;
      put(tx, { CheckID: check.CheckID, ServiceID: service.ID, Cluster, Via, Spec });
    }
    return true;
  },
};

function put(tx: Transaction, after: UrlCheck): void {
  const key = urlChecks.key(after);
  tx.write({ table: "urlChecks", key, before: tx.tables.urlChecks.records.get(key) ?? null, after });
}

/** With "", a rebuild or a restore releases all checks. With its ID, the cluster claims the released ones. */
export const urlHandOverCommand: CommandDescriptor<{ type: "url.hand-over"; cluster: string }, true> = {
  type: "url.hand-over",
  formatVersion: urlChecks.formatVersion,
  metric: ["url", "hand-over"],
  fields: { cluster: text },
  apply(tx, { cluster: Cluster }) {
    for (const row of tx.tables.urlChecks.all()) if (Cluster === "" || row.Cluster === "") put(tx, { ...row, Cluster });
    return true;
  },
};
