// Combines the results of a check that runs in several regions. A failure in only one region is usually a network
// problem, so a status applies only if a majority reports it or a worse one. Silent regions do not count.
import type { CheckStatus } from "../types/records.ts";
import type { CheckOutcome } from "./alias.ts";

/** One region's result for a check. */
export interface RegionReport {
  readonly region: string;
  /** Null before its first result. */
  readonly status: CheckStatus | null;
  readonly output: string;
  /** True if the region has not reported for too long. Its last result is shown but not counted. */
  readonly isSilent: boolean;
}

/**
 * Combines the regions' reports into one status and output. Returns null if no region has a result yet. If all regions
 * are silent, uses their last results.
 */
export function verdict(reports: readonly RegionReport[]): CheckOutcome | null {
  const known = reports.filter(({ status }) => status !== null);
  if (known.length === 0) return null;
  const heard = known.filter(({ isSilent }) => !isSilent);
  const status = majority(heard.length === 0 ? known : heard);
  const [only] = reports;
  if (reports.length === 1 && only?.isSilent === false) return { status, output: only.output };
  return { status, output: reports.map(line).join("\n") };
}

/** True if the regions disagree or any is silent, in which case the caller should check again soon. */
export function needsEarlyRecheck(reports: readonly RegionReport[]): boolean {
  const heard = new Set(reports.filter(({ isSilent }) => !isSilent).map(({ status }) => status ?? ""));
  heard.delete("");
  return heard.size > 1 || reports.some(({ isSilent }) => isSilent);
}

/** Returns the worst status that a majority of the reports match or exceed. */
function majority(reports: readonly RegionReport[]): CheckStatus {
  const critical = reports.filter(({ status }) => status === "critical").length;
  if (critical * 2 > reports.length) return "critical";
  const warning = reports.filter(({ status }) => status === "warning").length;
  return (critical + warning) * 2 > reports.length ? "warning" : "passing";
}

function line({ region, status, output, isSilent }: RegionReport): string {
  if (status === null) return `${region}: no result yet`;
  return `${region}: ${status}${isSilent ? " (no recent report, not counted)" : ""}: ${output}`;
}
