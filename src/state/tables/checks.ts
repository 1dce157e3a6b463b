// The table of health checks, indexed by node, instance, service name and status.

import type { CheckStatus, HealthCheck, Unindexed } from "../../types/records.ts";
import { CHECK_FIELDS } from "../../util/catalog-fields.ts";
import type { Validator } from "../../util/shape-check.ts";
import { formOf } from "../form-from-fields.ts";
import { GroupIndex } from "../storage/group-index.ts";
import { exact, fold, join, keyOf, prefixEnd, under } from "../row-key.ts";
import { collect, createOrderedMap, hasPrefix, type OrderedMap, valuesOf } from "../storage/ordered-map.ts";
import { RowTable } from "../storage/row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";
import { type AffectsServices, serviceTopic } from "../topic.ts";

/** All checks. */
export const CHECKS_TOPIC = "checks";

/** A node's checks and its services' checks. */
export function nodeChecksTopic(node: string): string {
  return "node-checks:" + fold(node);
}

/** The checks in one state. */
export function checkStateTopic(status: CheckStatus | string): string {
  return "check-state:" + status;
}

/** The topics of these states are never reaped. */
const STANDING_STATES: ReadonlySet<string> = new Set(["passing", "warning", "critical"]);

/** True for a check that the leader makes critical unless it is written again within its `Definition.TTL`. */
export const isHeartbeat = (check: Pick<HealthCheck, "Type">): boolean => check.Type === "heartbeat";

/** The form of a check in a command. */
export const checkForm: Validator<Unindexed<HealthCheck>> = formOf(CHECK_FIELDS);

/** Checks, keyed by node and check ID. Later writes change the returned lists, so copy a list to keep it. */
export class CheckTable extends RowTable<HealthCheck> {
  readonly #byNode: GroupIndex<HealthCheck> = new GroupIndex();
  /** By node and service ID. The service ID is "" for node checks. */
  readonly #byInstance: GroupIndex<HealthCheck> = new GroupIndex();
  readonly #byService: GroupIndex<HealthCheck> = new GroupIndex();
  /** Only checks of type "session", by node. */
  readonly #ofSessions: GroupIndex<HealthCheck> = new GroupIndex();
  /** By status, node and check ID. A tree, because these groups are too large for lists. */
  readonly #byStatus: OrderedMap<HealthCheck> = createOrderedMap<HealthCheck>();

  override write(key: string, before: HealthCheck | null, after: HealthCheck | null): void {
    if (before !== null) this.#unindex(key, before, after);
    if (after === null) {
      this.records.delete(key);
      return;
    }
    this.records.set(key, after);
    this.#byNode.set(fold(after.Node), key, after);
    this.#byInstance.set(keyOf(after.Node, after.ServiceID), key, after);
    this.#byStatus.set(join(after.Status, key), after);
    if (after.Type === "session") this.#ofSessions.set(fold(after.Node), key, after);
    if (after.ServiceName !== "") this.#byService.set(fold(after.ServiceName), key, after);
  }

  /** Removes the index entries that `after` will not overwrite. */
  #unindex(key: string, check: HealthCheck, after: HealthCheck | null): void {
    if (after === null) this.#byNode.delete(fold(check.Node), key);
    if (check.Type === "session") this.#ofSessions.delete(fold(check.Node), key);
    if (after === null || after.ServiceID !== check.ServiceID) {
      this.#byInstance.delete(keyOf(check.Node, check.ServiceID), key);
    }
    if (after === null || after.Status !== check.Status) this.#byStatus.delete(join(check.Status, key));
    if (check.ServiceName !== "" && (after === null || after.ServiceName !== check.ServiceName)) {
      this.#byService.delete(fold(check.ServiceName), key);
    }
  }

  get(node: string, checkId: string): HealthCheck | undefined {
    return this.records.get(keyOf(node, checkId));
  }

  /** All checks on a node, including service checks, sorted by check ID. */
  onNode(node: string): readonly HealthCheck[] {
    return this.#byNode.list(fold(node));
  }

  /** A node's checks of type "session", sorted by check ID. */
  ofSessions(node: string): readonly HealthCheck[] {
    return this.#ofSessions.list(fold(node));
  }

  /** The checks of one instance, or the node checks if the service ID is "". */
  ofInstance(node: string, serviceId: string): readonly HealthCheck[] {
    return this.#byInstance.list(keyOf(node, serviceId));
  }

  /** The checks of a service's instances, sorted by node and check ID. */
  ofService(name: string): readonly HealthCheck[] {
    return this.#byService.list(fold(name));
  }

  /** The checks with this status, sorted by node and check ID. */
  inStatus(status: string): HealthCheck[] {
    return collect(this.#byStatus, under(exact(status)));
  }

  /** The checks with a status, or all of them for "any", as they are now. Later writes do not affect the result. */
  snapshotInState(state: string): Iterable<HealthCheck> {
    return state === "any"
      ? valuesOf(this.records.snapshot(), "")
      : valuesOf(this.#byStatus.snapshot(), under(exact(state)));
  }

  /** Counts those checks, up to `max`. */
  countInState(state: string, max: number): number {
    if (state === "any") return this.records.size;
    const prefix = under(exact(state));
    let count = 0;
    this.#byStatus.visitKeys(prefix, prefixEnd(prefix), () => (count += 1) < max);
    return count;
  }

  /** True if any check has this status. */
  hasStatus(status: string): boolean {
    return hasPrefix(this.#byStatus, under(exact(status)));
  }
}

/** The descriptor of the `checks` table. */
export const checks: TableDescriptor<HealthCheck, CheckTable, AffectsServices> = {
  formatVersion: 1,
  position: 3,
  label: "Check",
  form: withIndexes(checkForm),
  key: (check) => keyOf(check.Node, check.CheckID),
  create: () => new CheckTable(),
  topics(change) {
    const topics = [CHECKS_TOPIC, ...change.concerns];
    for (const check of [change.before, change.after]) {
      if (check === null) continue;
      topics.push(checkStateTopic(check.Status), nodeChecksTopic(check.Node));
      if (check.ServiceName !== "") topics.push(serviceTopic(check.ServiceName));
    }
    return topics;
  },
  topicExists: {
    "node-checks": (table, node) => table.onNode(node).length > 0,
    service: (table, name) => table.ofService(name).length > 0,
    "check-state": (table, status) => STANDING_STATES.has(status) || table.hasStatus(status),
  },
  lookupName: (check) => fold(check.ServiceID),
};
