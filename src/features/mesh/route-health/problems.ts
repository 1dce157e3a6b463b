// Reduces the chains to their causes, as one asker may see them. A cause is a place, however many routes lead to it.
import { type Rights, toRead } from "../../../acl/rights.ts";
import { entry } from "../../../causes/catalog.ts";
import { byName } from "../../../causes/words.ts";
import { seesNode, seesService } from "../../../endpoint/acl-filter.ts";
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import type { RouteProblem } from "../../../types/route-health.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { type Chain, Chains, type CheckedWay } from "./chains.ts";
import type { Instances } from "./instances.ts";
import { placeKey } from "./ways.ts";
import { type Cause, ignored, type Outcome, problemOf, tooLarge } from "./words.ts";

/** What to check, and the settings that decide the result. */
export interface RouteQuestion {
  readonly datacenter: string;
  /** The `connect.enabled` setting. */
  readonly isEnabled: boolean;
  /** There are other datacenters. They all have the same entries, but not the same services. */
  readonly isFederated: boolean;
  /** Only the requests that are sent to this service, or through it. "" for all. */
  readonly service?: string;
  /** Also its requests that no entry steers. */
  readonly withPlain?: boolean;
}

/** All problems, the worst first. `isPartial` says that the asker may not read some routed service. */
export interface RouteProblems {
  readonly problems: RouteProblem[];
  readonly isPartial: boolean;
  /** The chains that are too large to check. */
  readonly skipped: readonly Chain[];
}

const STATES: readonly RouteProblem["State"][] = ["failing", "off", "failover", "planned", "unchecked"];

/** It reads the store as it goes, so its result may be newer than its start. */
export function* routeProblems(state: StateStore, question: RouteQuestion, rights: Rights): Work<RouteProblems> {
  const { datacenter, isEnabled, service = "", withPlain = false } = question;
  const chains = Chains.of(state, datacenter);
  const isAsked = (name: string): boolean => service === "" || fold(name) === fold(service);
  const isPartial = chains.routed.some((name) => !seesService(rights, name));
  if (!isEnabled) {
    const names = chains.routed.filter((name) => isAsked(name) && seesService(rights, name));
    return { problems: names.map(ignored), isPartial, skipped: [] };
  }
  const all = yield* chains.all();
  if (withPlain && service !== "" && !chains.routed.some(isAsked)) all.push(yield* chains.check(service));
  const sees = seer(rights);
  const causes = new Map<string, Cause>();
  const skipped: Chain[] = [];
  for (const chain of all) {
    yield 1 + chain.read.size;
    if (!seesService(rights, chain.service) || (chain.isSound && [...chain.read].every(sees))) continue;
    if (chain.ways === null) {
      if (isAsked(chain.service)) skipped.push(chain);
      continue;
    }
    const isAbsent = question.isFederated && ![...chain.read].some((each) => sees(each) && each.nodes.length > 0);
    const outcomes = new Map<CheckedWay["stops"], Outcome | null>();
    const isPlainAsked = withPlain && isAsked(chain.service);
    // A service without an instance is no problem in itself, and many exist only for their routes.
    const ways = chain.ways.filter(({ entry: by, stops }) => by !== "" || stops.length > 1 || isPlainAsked);
    for (const { stops } of chain.ways) {
      if (!outcomes.has(stops)) outcomes.set(stops, outcomeOf(stops, sees, isAbsent));
      yield 1;
    }
    const isOutage = [...outcomes.values()].every((outcome) => outcome === "failing");
    const hasRoutes = chain.ways.some(({ route }) => route > 0);
    for (const way of ways) {
      const { place, path, stops } = way;
      const outcome = outcomes.get(stops) ?? null;
      yield service === "" ? 2 : 2 + stops.length;
      if (outcome === null) continue;
      if (!path.some(isAsked) && !stops.slice(1).some((stop) => stop.path.some(isAsked))) continue;
      const cause = entry(causes, `${outcome} ${placeKey(place)}`, () => ({ outcome, stops, datacenter, uses: [] }));
      cause.uses.push({ service: chain.service, way, hasRoutes, isOutage });
    }
  }
  const problems = skipped.map(({ service: name }) => tooLarge(name));
  for (const cause of causes.values()) {
    problems.push(problemOf(cause, sees));
    yield 16 + cause.uses.length + cause.stops.length;
  }
  problems.sort((a, b) => STATES.indexOf(a.State) - STATES.indexOf(b.State) || b.Share - a.Share);
  for (const { Routed } of problems) Routed.sort(byName);
  return { problems, isPartial, skipped };
}

/** Whether the asker may read all instances of a service. */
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
function outcomeOf(stops: CheckedWay["stops"], sees: (of: Instances) => boolean, isAbsent: boolean): Outcome | null {
  const { instances, lack } = stops[0]!;
  if (instances === null) return "elsewhere";
  if (!sees(instances)) return "hidden";
  if (lack === null) return null;
  if (isAbsent) return "absent";
  if (stops.some((stop) => stop.instances === null || !sees(stop.instances) || stop.lack === null)) return "failover";
  return instances.isPlanned ? "planned" : "failing";
}
