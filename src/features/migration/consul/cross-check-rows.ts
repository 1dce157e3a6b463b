// Checks the rows from a Consul snapshot against each other, and against what this build can use.
import { parsePolicy } from "../../../acl/policy.ts";
import { POLICY_TEMPLATES } from "../../../acl/templates.ts";
import { renderTemplate } from "../../../endpoint/prepared-query-template.ts";
import { fold, keyOf } from "../../../state/row-key.ts";
import { isTemplate } from "../../../state/tables/queries.ts";
import { OperationalError } from "../../../types/error.ts";
import type { PreparedQuery } from "../../../types/records.ts";
import { parseMethodConfig } from "../../login/config-and-algorithms.ts";
import type { Losses } from "./left-out.ts";
import type { RowSet } from "./row-set.ts";

/**
 * Turns sessions that outlive their node or have a strict TTL into ordinary ones, for Consul. A node that is gone comes
 * back empty, because dropping its sessions would free locks whose holders are at work.
 */
export function bindSessionsToNodes(rows: RowSet): void {
  for (const [key, { OutlivesNode, StrictTTL, ...session }] of rows.of("sessions")) {
    if (OutlivesNode !== true && StrictTTL !== true) continue;
    rows.of("sessions").set(key, session);
    const { Node, CreateIndex, ModifyIndex } = session;
    if (OutlivesNode === true && !rows.of("nodes").has(fold(Node)))
      rows.add("nodes", { ...EMPTY_NODE, Node, CreateIndex, ModifyIndex });
  }
}

const EMPTY_NODE = { ID: "", Address: "", Datacenter: "", TaggedAddresses: null, Meta: null };

/** Removes references to missing rows. Our store assumes that there are none, and Consul refuses to restore some. */
export function dropOrphans(rows: RowSet, losses: Losses): void {
  const nodes = rows.of("nodes");
  const services = rows.of("services");
  const sessions = rows.of("sessions");
  const keys = rows.of("kv");
  for (const table of ["services", "checks", "sessions", "coordinates"] as const) {
    for (const [key, { Node }] of rows.of(table)) {
      if (nodes.has(fold(Node))) continue;
      rows.of(table).delete(key);
      losses.add(`${table} of missing nodes`, Node);
    }
  }
  for (const [key, { Node, ServiceID, CheckID }] of rows.of("checks")) {
    if (ServiceID === "" || services.has(keyOf(Node, ServiceID))) continue;
    rows.of("checks").delete(key);
    losses.add("checks of missing services", `${Node}/${CheckID}`);
  }
  for (const entry of keys.values()) {
    if (entry.Session === undefined) continue;
    const { Session, ...unlocked } = entry;
    // Consul stores the ID in the letter case that the client used.
    const holder = sessions.get(fold(Session));
    keys.set(entry.Key, holder === undefined ? unlocked : { ...entry, Session: holder.ID });
    if (holder === undefined) losses.add("locks of missing sessions", entry.Key);
  }
  // Consul keeps the tombstone of a key that was written again.
  for (const key of rows.tombstones.keys()) if (keys.has(key)) rows.tombstones.delete(key);
}

/** Reports rows that do not work here. They are kept all the same, because dropping a policy could drop a `deny`. */
export function reportUnusable(rows: RowSet, losses: Losses): void {
  for (const { Name, Rules } of rows.of("aclPolicies").values())
    if (!succeeds(() => parsePolicy(Rules)))
      losses.add("policies with unsupported rules (their tokens are refused)", Name);
  for (const method of rows.of("aclAuthMethods").values())
    if (!succeeds(() => parseMethodConfig(method))) losses.add("logins with unsupported auth methods", method.Name);
  for (const table of ["aclTokens", "aclRoles"] as const)
    for (const { TemplatedPolicies = [] } of rows.of(table).values())
      for (const { TemplateName } of TemplatedPolicies)
        if (!POLICY_TEMPLATES.has(TemplateName)) losses.add("rights from unknown policy templates", TemplateName);
  for (const query of rows.of("queries").values())
    if (!renders(query)) losses.add("query templates with unsupported expressions", query.Name);
}

/** False for a query template with an expression that we cannot expand. */
export function renders(query: PreparedQuery): boolean {
  if (!isTemplate(query)) return true;
  return succeeds(() => !JSON.stringify(renderTemplate(query, query.Name).Service).includes("${"));
}

function succeeds(attempt: () => unknown): boolean {
  try {
    return attempt() !== false;
  } catch (error) {
    if (error instanceof OperationalError) return false;
    throw error;
  }
}
