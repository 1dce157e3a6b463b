// Filters that remove from an answer what a token may not read. Endpoints use them in their `visible`. Each returns its
// input unchanged if nothing is hidden, so that clients can still share one answer and its encodings.
import { type Rights, toRead } from "../acl/rights.ts";
import type { ServiceInstance } from "../state/reads/results.ts";
import type { HealthCheck } from "../types/records.ts";

/** The rows that pass a test. Returns `rows` itself if all of them pass. */
export function keep<T>(rows: readonly T[], isVisible: (row: T) => boolean): readonly T[] {
  const kept = rows.filter(isVisible);
  return kept.length === rows.length ? rows : kept;
}

/** Returns a copy with `fields` replaced, or `value` itself if that would change nothing. */
export function withFields<T extends object>(value: T, fields: Partial<T>): T {
  return (Object.keys(fields) as (keyof T)[]).every((name) => fields[name] === value[name])
    ? value
    : { ...value, ...fields };
}

/** Maps rows and drops those that map to null. Returns `rows` itself if none changed. */
export function redactEach<T>(rows: readonly T[], redact: (row: T) => T | null): readonly T[] {
  const shown = rows.map(redact);
  return shown.every((row, at) => row === rows[at]) ? rows : shown.filter((row) => row !== null);
}

/** True if the token may read the node. */
export const seesNode = (rights: Rights, name: string): boolean => rights.allows("node", name, "read");

/** True if the token may read the service. */
export const seesService = (rights: Rights, name: string): boolean => rights.allows("service", name, "read");

/** True if the token may read the key. */
export const seesKey = (rights: Rights, key: string): boolean => rights.allows("key", key, "read");

/** True if the token may read every key under the prefix. */
export const seesTree = (rights: Rights, prefix: string): boolean =>
  rights.meets({ ...toRead("key", prefix), scope: "prefix" });

/** The rows whose node may be read. */
export const visibleByNode = <T extends { Node: string }>(rows: readonly T[], rights: Rights): readonly T[] =>
  keep(rows, (row) => seesNode(rights, row.Node));

/** The instances whose node and service may be read. */
export const visibleInstances = <T extends ServiceInstance>(rows: readonly T[], rights: Rights): readonly T[] =>
  keep(rows, (row) => seesInstance(rights, row));

/** The checks whose node, and service if they have one, may be read. */
export const visibleChecks = (rows: readonly HealthCheck[], rights: Rights): readonly HealthCheck[] =>
  keep(rows, (row) => seesCheck(rights, row));

/**
 * Applies ACLs to a list that the client has narrowed, for example with a filter expression. If any row of the whole
 * list is hidden, the result is a copy and so counts as filtered. Otherwise the `X-Consul-Results-Filtered-By-Acls`
 * header would tell the client which expressions match a hidden row.
 * @param whole the list before narrowing, or null if it was not narrowed.
 */
export function visibleAmong<T extends W, W>(
  rows: readonly T[],
  whole: readonly W[] | null,
  isVisible: (row: W) => boolean,
): readonly T[] {
  if (whole === null) return keep(rows, isVisible);
  return whole.every(isVisible) ? rows : rows.filter(isVisible);
}

/** True if the token may read the instance's node and service. */
export const seesInstance = (rights: Rights, row: ServiceInstance): boolean =>
  seesNode(rights, row.Node.Node) && seesService(rights, row.Service.Service);

/** True if the token may read the check's node, and its service if it has one. */
export const seesCheck = (rights: Rights, row: Pick<HealthCheck, "Node" | "ServiceName">): boolean =>
  seesNode(rights, row.Node) && (row.ServiceName === "" || seesService(rights, row.ServiceName));

/** An alert is shown to whoever may read its node or its service. The datacenter's own alerts are for operators. */
export const seesAlert = (rights: Rights, { Kind, Name }: { Kind: string; Name: string }): boolean =>
  Kind === "datacenter"
    ? rights.allows("operator", "", "read")
    : (Kind === "node" ? seesNode : seesService)(rights, Name);
