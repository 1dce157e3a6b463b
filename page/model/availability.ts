// The words and shapes of a strip of availability, and the catalog of an earlier moment.
import {
  type Catalog,
  CatalogBuilder,
  type CheckRow,
  type NodeRow,
  type ServiceRow,
} from "../../src/causes/catalog.ts";
import type { AvailabilitySlice, AvailabilityState, StateTimes } from "../../src/types/availability.ts";

/** The class, the height and the name of each state, worst first. A slice looks like the first one that it has. */
export const STATE_LOOKS: Readonly<Record<AvailabilityState, readonly [kind: string, height: number, name: string]>> = {
  Down: ["critical", 20, "down"],
  Degraded: ["warning", 15, "degraded"],
  Maintenance: ["maintenance", 14, "in maintenance"],
  Passing: ["passing", 9, "passing"],
  Unregistered: ["absent", 3, "not registered"],
  Unknown: ["unknown", 0, "unknown"],
};

/** The states in which any time was spent, worst first. */
export const statesIn = (times: StateTimes): AvailabilityState[] =>
  (Object.keys(STATE_LOOKS) as AvailabilityState[]).filter((state) => times[state]);

/** Rounds down, so that only a period without any outage is "100%". */
export const percent = (share: number): string =>
  `${share < 1 ? Math.min(9999, Math.floor(share * 1e4 + 1e-6)) / 100 : 100}%`;

const UNITS = [
  [86_400_000, "days"],
  [3_600_000, "h"],
  [60_000, "min"],
  [1000, "s"],
] as const;

/** A duration in its two largest units: "1 h 59 min". */
export function timeSpent(ms: number): string {
  const first = UNITS.findIndex(([unitMs]) => ms >= unitMs);
  if (first < 0) return "less than a second";
  return UNITS.slice(first, first + 2)
    .map(([unitMs, unit], at) => `${Math.floor((at === 0 ? ms : ms % UNITS[first]![0]) / unitMs)} ${unit}`)
    .filter((part) => !part.startsWith("0"))
    .join(" ")
    .replace(/^1 days/, "1 day");
}

/** "down for 3 min, passing for 12 min". */
export const timesText = (times: StateTimes): string =>
  statesIn(times)
    .map((state) => `${STATE_LOOKS[state][2]} for ${timeSpent(times[state]!)}`)
    .join(", ");

/** The position of the slice that contains a time, or -1. */
export const sliceAt = (slices: readonly AvailabilitySlice[], ms: number): number =>
  slices.findLastIndex(({ Start }) => Date.parse(Start) <= ms);

/** The next slice in a direction with a failure in it, or `from` if there is none. */
export function nextFailure(slices: readonly AvailabilitySlice[], from: number, step: 1 | -1): number {
  for (let at = from + step; slices[at]; at += step)
    if (slices[at]!.Milliseconds.Down || slices[at]!.Milliseconds.Degraded) return at;
  return from;
}

/** A row of /v1/health/service. */
export interface HealthRow {
  Node: NodeRow;
  Service: Omit<ServiceRow, "Node">;
  Checks: CheckRow[] | null;
}

/** The catalog that the rows of one service make up. */
export function catalogOf(rows: readonly HealthRow[]): Catalog {
  const builder = new CatalogBuilder();
  const nodes = new Set<string>();
  for (const { Node, Service, Checks } of rows) {
    // Each instance repeats its node and that node's checks.
    const isFirst = !nodes.has(Node.Node);
    nodes.add(Node.Node);
    const checks = (Checks ?? []).filter(({ ServiceID }) => isFirst || ServiceID);
    for (const row of [Node, { ...Service, Node: Node.Node }, ...checks]) builder.change(undefined, row);
  }
  return builder.read();
}
