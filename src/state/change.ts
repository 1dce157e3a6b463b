// The changes that a command makes. Their ordered list is the single source for topics, rollback and the state hash. A
// topic names something that a query can depend on, such as a key or a service. A change touches topics, which wakes
// the blocking queries that wait on them.

import { type ChangeOf, TABLE_BY_NAME, type TableName } from "./schema.ts";
import type { RowChange } from "./table-descriptor.ts";
import { kv } from "./tables/kv.ts";
import { type ServiceName, serviceNameTopic, SERVICES_TOPIC } from "./tables/services.ts";
import { kvTopic } from "./topic.ts";

/** One row created, replaced or removed. The derived table `service-names` is neither hashed nor stored. */
export type Change =
  | { [N in TableName]: ChangeOf<N> }[TableName]
  | ({ table: "service-names" } & RowChange<ServiceName>);

/** The distinct topics that a change touches. KV prefixes are not included, because they follow from the key. */
export function topicsOf(change: Change): string[] {
  // KV writes are the hot path, so they skip the lookup.
  return change.table === "kv" ? kv.topics(change) : [...new Set(listedTopics(change))];
}

function listedTopics(change: Change): string[] {
  if (change.table === "service-names") return [SERVICES_TOPIC, serviceNameTopic(change.key)];
  return TABLE_BY_NAME.get(change.table)!.topics(change);
}

/** The distinct topics that the changes of one apply touch. */
export function topicsOfAll(changes: readonly Change[]): string[] {
  if (changes.length === 1) return topicsOf(changes[0]!);
  // A tree is deleted in key order, so its topics are distinct already.
  if (changes.every(({ table, key }, at) => table === "kv" && (at === 0 || changes[at - 1]!.key < key)))
    return changes.map(({ key }) => kvTopic(key));
  const topics = new Set<string>();
  let known: readonly string[] | null = null;
  for (let change of changes) {
    if (change.table === "checks") {
      // The checks of a node share one list, which has a topic for each service on the node.
      if (change.concerns === known) change = { ...change, concerns: [] };
      else if (change.concerns.length > 2) known = change.concerns;
    }
    for (const topic of listedTopics(change)) topics.add(topic);
  }
  return [...topics];
}
