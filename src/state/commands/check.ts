// Every write of a health check goes through `writeCheck`. It finds the services that the check affects, and queues
// sessions for invalidation when their check fails.

import type { HealthCheck, NodeService } from "../../types/records.ts";
import { URL_NODE } from "../../types/url-node.ts";
import { fold, keyOf } from "../row-key.ts";
import type { Tables } from "../tables.ts";
import { instanceTopics } from "../topic.ts";
import type { Transaction } from "./in-progress.ts";

/** The topics of the services that a check affects: its own instance, or every instance on the node. */
function checkConcerns(tx: Transaction, { Node: node, ServiceID: serviceId }: HealthCheck): readonly string[] {
  if (serviceId === "") {
    if (tx.concerns?.node !== node) tx.concerns = { node, topics: serviceTopicsOfNode(tx.tables, node) };
    return tx.concerns.topics;
  }
  const service = tx.tables.services.get(node, serviceId);
  return service === undefined ? [] : instanceTopics(service);
}

/** The topics of the services with an instance on the node. Their answers include the node and its node checks. */
export function serviceTopicsOfNode(tables: Tables, node: string): string[] {
  const topics = new Set<string>();
  for (const service of tables.services.onNode(node)) addInstanceTopics(topics, service);
  return [...topics];
}

function addInstanceTopics(topics: Set<string>, service: NodeService): void {
  for (const topic of instanceTopics(service)) topics.add(topic);
}

/** Writes a check, or removes it if `after` is null. A critical or removed check invalidates its sessions. */
export function writeCheck(tx: Transaction, before: HealthCheck | null, after: HealthCheck | null): void {
  const check = after ?? before;
  if (check === null) return;
  let concerns = checkConcerns(tx, check);
  if (before !== null && before.ServiceID !== check.ServiceID)
    concerns = [...new Set([...concerns, ...checkConcerns(tx, before)])];
  tx.write({ table: "checks", key: keyOf(check.Node, check.CheckID), before, after, concerns });
  if (after === null || after.Status === "critical") invalidateBoundSessions(tx, check);
  if (before !== null && after?.ServiceID !== before.ServiceID && fold(before.Node) === URL_NODE)
    endUrlCheck(tx, before);
}

/** The servers stop calling a URL once its check is gone, or belongs to another instance. */
function endUrlCheck(tx: Transaction, { CheckID }: HealthCheck): void {
  const key = fold(CheckID);
  const before = tx.tables.urlChecks.records.get(key);
  if (before !== undefined) tx.write({ table: "urlChecks", key, before, after: null });
}

/** Queues the sessions bound to a check for invalidation. */
export function invalidateBoundSessions(tx: Transaction, check: HealthCheck): void {
  for (const { ID } of tx.tables.sessions.boundTo(check.Node, check.CheckID)) tx.doomed.push(ID);
}
