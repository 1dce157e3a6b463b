// Turns the checked routes of chains.ts into a list of problems, as one token may see them. Many routes may lead to the
// same "place" (a service or a subset, in a datacenter). If it has no healthy instance, that is one problem.
import { type Rights, toRead } from "../../../acl/rights.ts";
import { entry } from "../../../causes/catalog.ts";
import { byName } from "../../../causes/words.ts";
import { seesNode, seesService } from "../../../endpoint/acl-filter.ts";
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import { alertKey } from "../../../state/tables/alerts.ts";
import { serviceTopic } from "../../../state/topic.ts";
import type { RouteProblem } from "../../../types/route-health.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { type Chain, Chains, type CheckedWay, type Stop } from "./chains.ts";
import type { Instances } from "./instances.ts";
import { placeKey } from "./ways.ts";
import { type RouteCause, ignored, type RouteOutcome, problemOf, tooLarge, type TokenView } from "./words.ts";

/** What to check, and the settings that decide the result. */
export interface RouteQuestion {
  readonly datacenter: string;
  /** The `connect.enabled` setting. */
  readonly isEnabled: boolean;
  /** The known datacenters with this one, in lower case. They all have the same entries, but not the same services. */
  readonly datacenters: readonly string[];
  /** Only the requests that are sent to this service, or through it. "" for all. */
  readonly service?: string;
}

/** All problems, the worst first. `isPartial` says that the token may not read some routed service. */
export interface RouteProblems {
  readonly problems: RouteProblem[];
  readonly isPartial: boolean;
  /** The chains that are too large to check. */
  readonly skipped: readonly Chain[];
  /** For each problem whose failover is not known to work, what it is if that fails too. */
  readonly atWorst: ReadonlyMap<RouteProblem, RouteProblem>;
}

const STATES: readonly RouteProblem["State"][] = ["failing", "off", "failover", "planned", "unchecked"];

/**
 * It reads the store as it goes, so its result may be newer than its start.
 * @param routed the services whose routes can concern the question.
 */
export function* routeProblems(
  state: StateStore,
  question: RouteQuestion,
  rights: Rights,
  routed: readonly string[] = Chains.of(state, question.datacenter).routed,
): Work<RouteProblems> {
  const { datacenter, datacenters, isEnabled, service = "" } = question;
  const isAsked = (name: string): boolean => service === "" || fold(name) === fold(service);
  const isPartial = routed.some((name) => !seesService(rights, name));
  if (!isEnabled) {
    const names = routed.filter((name) => isAsked(name) && seesService(rights, name));
    return { problems: names.map(ignored), isPartial, skipped: [], atWorst: new Map() };
  }
  const all = yield* Chains.of(state, datacenter).all(routed);
  const sees = seer(rights);
  const runsHere = witness(state);
  const isLost = ({ place }: Stop): boolean =>
    place.peer === "" && !datacenters.includes(place.datacenter.toLowerCase());
  const view = { sees, isLost };
  const causes = new Map<string, RouteCause>();
  const skipped: Chain[] = [];
  for (const chain of all) {
    yield 1 + chain.read.size;
    if (!seesService(rights, chain.service) || (chain.isSound && [...chain.read].every(sees))) continue;
    if (chain.ways === null) {
      if (isAsked(chain.service)) skipped.push(chain);
      continue;
    }
    const isAbsent = datacenters.length > 1 && ![...chain.read].some((each) => sees(each) && runsHere(each));
    const outcomes = new Map<CheckedWay["stops"], RouteOutcome | null>();
    // A service without an instance is no problem in itself, and many exist only for their routes.
    const ways = chain.ways.filter(({ entry: by, stops }) => by !== "" || stops.length > 1);
    for (const { stops } of chain.ways) {
      if (!outcomes.has(stops)) outcomes.set(stops, outcomeOf(stops, view, isAbsent));
      yield 1;
    }
    const isOutage = [...outcomes.values()].every((outcome) => outcome === "failing");
    const mayBeOutage = [...outcomes.values()].every((outcome) => outcome === "failing" || outcome === "doubtful");
    const hasRoutes = chain.ways.some(({ route }) => route > 0);
    for (const way of ways) {
      const { place, path, stops } = way;
      const outcome = outcomes.get(stops) ?? null;
      yield service === "" ? 2 : 2 + stops.length;
      if (outcome === null) continue;
      if (!path.some(isAsked) && !stops.slice(1).some((stop) => stop.path.some(isAsked))) continue;
      const cause = entry(causes, `${outcome} ${placeKey(place)}`, () => ({ outcome, stops, datacenter, uses: [] }));
      cause.uses.push({ service: chain.service, way, hasRoutes, isOutage, mayBeOutage });
    }
  }
  const problems = skipped.map(({ service: name }) => tooLarge(name));
  const atWorst = new Map<RouteProblem, RouteProblem>();
  for (const cause of causes.values()) {
    const problem = problemOf(cause, view);
    problems.push(problem);
    if (cause.outcome === "doubtful") {
      const Outages = cause.uses.flatMap((use) => (use.mayBeOutage ? use.service : []));
      atWorst.set(problem, { ...problem, State: "failing", Outages });
    }
    yield 16 + cause.uses.length + cause.stops.length;
  }
  problems.sort((a, b) => STATES.indexOf(a.State) - STATES.indexOf(b.State) || b.Share - a.Share);
  for (const { Routed } of problems) Routed.sort(byName);
  return { problems, isPartial, skipped, atWorst };
}

/**
 * Whether a service is known to belong in this datacenter. The store remembers its last instance for some minutes. That
 * is long enough to open an alert, which then remembers it.
 */
function witness(state: StateStore): (instances: Instances) => boolean {
  let alerted: Set<string> | undefined;
  return ({ service, nodes }) =>
    nodes.length > 0 ||
    state.hasTopic(serviceTopic(service)) ||
    (alerted ??= new Set(state.alerts().map(alertKey))).has(alertKey({ Kind: "service", Name: service }));
}

/** Whether the token may read all instances of a service. */
function seer(rights: Rights): (instances: Instances) => boolean {
  const seesNodes = rights.meets({ ...toRead("node"), scope: "prefix" });
  const known = new Map<Instances, boolean>();
  return (instances) =>
    entry(
      known,
      instances,
      () =>
        seesService(rights, instances.service) &&
        (seesNodes || instances.nodes.every((node) => seesNode(rights, node))),
    );
}

/** Null if the place takes its requests. Nothing in the result depends on the health of a hidden service. */
function outcomeOf(stops: readonly Stop[], { sees, isLost }: TokenView, isAbsent: boolean): RouteOutcome | null {
  const { instances, lack } = stops[0]!;
  if (!isLost(stops[0]!)) {
    if (instances === null) return "elsewhere";
    if (!sees(instances)) return "hidden";
    if (lack === null) return null;
    if (isAbsent) return "absent";
  }
  const others = stops.slice(1).filter((stop) => !isLost(stop));
  if (others.some((stop) => stop.instances !== null && !sees(stop.instances))) return "doubtful";
  if (others.some((stop) => stop.instances !== null && stop.lack === null)) return "failover";
  if (others.some((stop) => stop.instances === null)) return "doubtful";
  return instances?.isPlanned ? "planned" : "failing";
}
