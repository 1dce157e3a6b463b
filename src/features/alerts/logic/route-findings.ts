// Finds the mesh routes that lead to no healthy instance, with the mesh's own check, and tells which writes can change
// them.
import { ALL_RIGHTS } from "../../../acl/rights.ts";
import { loadPatternsFor } from "../../../filter/regex.ts";
import type { Change } from "../../../state/change.ts";
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import type { StoredAlert } from "../../../state/tables/alerts.ts";
import { connectTarget } from "../../../state/topic.ts";
import type { RouteProblem } from "../../../types/route-health.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { isRoutingKind, ROUTING_KINDS } from "../../mesh/config-entry/chain-rules.ts";
import { Chains } from "../../mesh/route-health/chains.ts";
import type { Subset } from "../../mesh/route-health/instances.ts";
import { routeProblems, type RouteQuestion } from "../../mesh/route-health/problems.ts";
import { servicesIn } from "../../mesh/config-entry/chain-reach.ts";
import { type FindingOutcome, plain } from "./finding.ts";

/** An alert about a service always has failing instances, unless only its routes fail. */
export const isAboutRoutes = ({
  Kind,
  Instances,
  GoneMs,
}: Pick<StoredAlert, "Kind" | "Instances" | "GoneMs">): boolean =>
  Kind === "service" && Instances.length === 0 && GoneMs === undefined;

/** What the routes of a store add to its findings. */
export interface RouteFindings {
  readonly problems: readonly RouteProblem[];
  /** For each problem whose failover is not known to work, what it would be if that failed too. */
  readonly atWorst: ReadonlyMap<RouteProblem, RouteProblem>;
  /** For open alerts whose routes are too large to check, or now lead elsewhere. Neither is a recovery. */
  readonly unknown: readonly FindingOutcome[];
}

/** Checks the routes. */
export function* findRoutes(state: StateStore, question: RouteQuestion): Work<RouteFindings> {
  if (!question.isEnabled) return { problems: [], atWorst: new Map(), unknown: [] };
  const { problems, skipped, atWorst } = yield* routeProblems(state, question, ALL_RIGHTS);
  const unchecked = problems.filter(({ State }) => State === "unchecked");
  const open = new Set(
    unchecked.length === 0
      ? []
      : state
          .alerts()
          .filter(isAboutRoutes)
          .map(({ Name }) => fold(Name)),
  );
  const unknown = new Map<string, FindingOutcome[1]>();
  if (open.size === 0) return { problems, atWorst, unknown: [] };
  for (const { Service: Name, Effect } of unchecked) {
    const Summary = plain(`${Effect} That is not checked here.`);
    unknown.set(fold(Name), { Kind: "service", Name, Summary, Headline: Summary, Instances: [], wanted: new Map() });
  }
  for (const { service, read } of skipped) {
    const named = ROUTING_KINDS.flatMap((kind) => state.configEntry(kind, service).value ?? []).flatMap(servicesIn);
    for (const name of [...named, ...[...read].map((each) => each.service)]) unknown.set(fold(name), "held");
    yield 1 + named.length + read.size;
  }
  return {
    problems,
    atWorst,
    unknown: [...unknown].flatMap(([name, found]) => (open.has(name) ? [[`service/${name}`, found]] : [])),
  };
}

/** Loads RE2 if a subset's filter needs it. Null if there is nothing to wait for. */
export function loadRoutePatterns(state: StateStore): Promise<void> | null {
  if (!state.hasConfigEntries("service-resolver")) return null;
  for (const { Subsets } of state.configEntries("service-resolver").value)
    for (const subset of Object.values((Subsets ?? {}) as Record<string, Subset | null>)) {
      const loading = loadPatternsFor(subset?.Filter);
      if (loading !== null) return loading;
    }
  return null;
}

/** Whether a write may change where routes lead, in a way that the health of checks does not show. */
export function steersRoutes(state: StateStore, datacenter: string, changes: readonly Change[]): boolean {
  const named = (): ReadonlySet<string> => Chains.of(state, datacenter).named;
  return changes.some((change) => {
    if (change.table === "config") {
      const { Kind, Name } = (change.after ?? change.before)!;
      return isRoutingKind(Kind) || (Kind === "service-defaults" && named().has(fold(Name)));
    }
    // A subset's filter can read the fields of an instance and of its node.
    if (change.table === "nodes") return change.before !== null && change.after !== null && named().size > 0;
    if (change.table !== "services") return false;
    return [change.before, change.after].some(
      (row) => row !== null && [row.Service, connectTarget(row) ?? ""].some((name) => named().has(fold(name))),
    );
  });
}
