// Finds the services that have vanished because they failed. An instance that stops its heartbeats turns critical, and
// is later deregistered. If it was the last one, its service is in no list of the catalog. Without alerts, only the
// journal of changes still knows it.
import { ENDED_CHECK, hasHeartbeats } from "../types/heartbeat-check.ts";
import { isMaintenanceId } from "../types/maintenance.ts";
import { type ChangesRow, timeOf } from "./changes.ts";

/** How long a vanished service is reported. Nothing dismisses such a report, so it must end by itself. */
const TOLD_MS = 3_600_000;
/**
 * A check that was critical this long before its removal has failed. `DeregisterCriticalServiceAfter` waits for at
 * least a minute.
 */
const FAILED_MS = 50_000;

/** Whether a removed critical check shows a failure. An earlier removal counts as deliberate, except after a crash. */
export const hadFailed = ({ Name }: { Name?: string }, criticalMs: number): boolean =>
  criticalMs >= FAILED_MS || Name === ENDED_CHECK;

/** A service, and the last output of its last instance. */
export interface ExpiredService {
  readonly name: string;
  readonly output: string;
}

/** The services whose latest removal, within the last hour, was that of a failed instance with heartbeats. */
export function expiredServices(rows: readonly ChangesRow[], nowMs: number): ExpiredService[] {
  const changedAt = new Map<string, number>();
  const latest = new Map<string, ChangesRow>();
  const heldAt = new Set<number>();
  for (const row of rows) {
    if (row.Kind !== "check") continue;
    if (row.After !== null) changedAt.set(row.Key, timeOf(row));
    else if (isMaintenanceId(row.Before?.CheckID ?? "")) heldAt.add(row.Index);
    else if (hasHeartbeats(row.Before?.Notes)) latest.set(row.Before?.ServiceName ?? "", row);
  }
  const hasExpired = (row: ChangesRow): boolean =>
    row.Before?.Status === "critical" &&
    !heldAt.has(row.Index) &&
    hadFailed(row.Before, timeOf(row) - (changedAt.get(row.Key) ?? 0)) &&
    nowMs - timeOf(row) < TOLD_MS;
  return [...latest]
    .filter(([, row]) => hasExpired(row))
    .map(([name, { Before }]) => ({ name, output: Before?.Output ?? "" }));
}
