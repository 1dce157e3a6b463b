// Says what a restore would change, by comparing the backup with a snapshot of the datacenter.
import { count } from "../../../causes/words.ts";
import type { Invocation } from "../../../cli/command.ts";
import { fetchSnapshot, recordsOf, urlsText } from "../../../cli/snapshot-file.ts";
import type { CommandClient } from "../../../client/command-client.ts";
import { isAccessRecord } from "../../../server/acl/rewrite-restored-access.ts";
import { unpackSnapshotFile } from "../../../server/snapshots/pack-snapshot-file.ts";
import { isOverdue } from "../../../state/kv-deadlines.ts";
import type { SnapshotRecord, StateSnapshot } from "../../../state/snapshot.ts";
import { StateHash } from "../../../state/state-hash.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { AccessReport } from "../../../types/restore-access.ts";
import { quote } from "../../../util/quote.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such keys are counted apart" }>;

type Named = readonly [kind: string, name: string];

/**
 * Prints how many records are removed, reverted and brought back. With `-show` it also names them. Tokens and policies
 * are left to `access`, unless the backup's simply replace them.
 */
export async function printChanges(
  call: Invocation,
  client: CommandClient,
  backup: StateSnapshot,
  access: AccessReport | null,
): Promise<void> {
  const isPlain = access === null || (access.Mode === "replace" && access.Stayed === 0);
  const nowMs = call.io.wall();
  // An overdue key is absent, before the restore and after it.
  const isAbsent = (row: SnapshotRecord): boolean => row.table === "kv" && isOverdue(row.record, nowMs);
  const shownName = (row: SnapshotRecord): Named | null =>
    (isPlain || !isAccessRecord(row)) && !isAbsent(row) ? nameOf(row) : null;
  const unmatched = new Map<string, SnapshotRecord>();
  const urls = new Set<string>();
  for (const record of backup.records()) {
    if (record.table === "urlChecks") urls.add(record.record.ServiceID);
    const named = shownName(record);
    if (named !== null) unmatched.set(named.join(), record);
  }
  const removed: Named[] = [];
  const reverted: Named[] = [];
  const { state } = await unpackSnapshotFile(await fetchSnapshot(call, client));
  for (const record of recordsOf(state)) {
    const named = shownName(record);
    if (named === null) continue;
    const old = unmatched.get(named.join());
    unmatched.delete(named.join());
    if (old === undefined) removed.push(named);
    else if (hashOf(old) !== hashOf(record)) reverted.push(named);
  }
  const missing = Array.from(unmatched.values(), (record) => nameOf(record) as Named);
  for (const [verb, records] of Object.entries({ removes: removed, reverts: reverted, "brings back": missing })) {
    if (records.length > 0) call.print(`The restore ${verb} ${summaryOf(records)}.`);
    if (call.flags.bool("show")) for (const [kind, name] of records) call.print(`  ${kind} ${quote(name)}`);
  }
  if (urls.size > 0) call.print(urlsText(urls.size));
}

function summaryOf(records: readonly Named[]): string {
  const counts = new Map<string, number>();
  for (const [kind] of records) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  return Array.from(counts, ([kind, amount]) => count(amount, kind, `${kind.replace(/(?<!e)y$/, "ie")}s`)).join(", ");
}

function hashOf(record: SnapshotRecord): string {
  const hash = new StateHash();
  hash.add("", "", record);
  return hash.toString();
}

/** Names the records that people create. */
function nameOf(row: SnapshotRecord): Named | null {
  if (row.table === "kv") return [row.record.ExpiresAtMs === undefined ? "key" : "expiring key", row.record.Key];
  if (row.table === "services")
    return row.record.ID === "consul" ? null : ["instance", `${row.record.Node}/${row.record.ID}`];
  if (row.table === "sessions") return ["session", row.record.ID];
  if (row.table === "config") return ["configuration entry", `${row.record.Kind}/${row.record.Name}`];
  if (row.table === "queries") return ["prepared query", row.record.Name || row.record.ID];
  if (row.table === "aclTokens") return ["token", row.record.AccessorID];
  if (row.table === "aclPolicies") return ["policy", row.record.Name];
  if (row.table === "aclRoles") return ["role", row.record.Name];
  if (row.table === "aclAuthMethods") return ["auth method", row.record.Name];
  if (row.table === "aclBindingRules") return ["binding rule", row.record.ID];
  return null;
}
