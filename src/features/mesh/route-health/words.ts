// Says which requests fail, why, and what to do. The page, alerts, `doctor` and `config write` all use these words.
import { entry } from "../../../causes/catalog.ts";
import { someOf } from "../../../causes/words.ts";
import type { RouteProblem } from "../../../types/route-health.ts";
import type { TargetPlace } from "../config-entry/chain-compiler.ts";
import type { CheckedWay, Stop } from "./chains.ts";
import type { Instances, Lack } from "./instances.ts";

/**
 * `doubtful`: only targets that are not checked can take over.
 * `absent`: none of the services in the chain is known to run in this datacenter, and there are others.
 */
export type RouteOutcome = "failing" | "planned" | "failover" | "doubtful" | "elsewhere" | "hidden" | "absent";

/** What one token can tell in this datacenter. */
export interface TokenView {
  /** Whether the token may read a service's instances. */
  readonly sees: (instances: Instances) => boolean;
  /** Whether a place is in a datacenter that this one does not know. */
  readonly isLost: (stop: Stop) => boolean;
}

/** Requests to one service that go one way. */
interface Use {
  readonly service: string;
  readonly way: CheckedWay;
  readonly hasRoutes: boolean;
  /** All other requests to the service fail too. */
  readonly isOutage: boolean;
  /** They do unless a target that is not checked takes them. */
  readonly mayBeOutage: boolean;
}

/** A place, and the requests that are sent to it. */
export interface RouteCause {
  readonly outcome: RouteOutcome;
  readonly stops: readonly Stop[];
  readonly datacenter: string;
  readonly uses: Use[];
}

const FILTER_CHARS_MAX = 100;

const inSubset = ({ subset }: TargetPlace): string => (subset === "" ? "" : ` in the subset ${subset}`);
const capital = (text: string): string => text[0]!.toUpperCase() + text.slice(1);

function nameOf({ service, subset, datacenter, peer }: TargetPlace, here: string): string {
  const where = peer === "" ? (datacenter === here ? "" : ` in ${datacenter}`) : ` at the peer ${peer}`;
  return `${service}${subset === "" ? "" : ` (${subset})`}${where}`;
}

const LACKS: Readonly<Record<Lack["why"], (subset: string) => string>> = {
  "no-instance": (subset) => `has no instance${subset}`,
  "bad-filter": (subset) => `has an invalid filter${subset}`,
  unhealthy: (subset) => `has no healthy instance${subset}`,
  maintenance: (subset) => `has only instances in maintenance${subset}`,
  "only-passing": (subset) => `has only instances with a warning${subset}, which has OnlyPassing`,
  "no-weight": (subset) => `has only instances whose weight is now 0${subset}`,
};

/** "10% of the requests to api", for each route. */
function sharesOf(uses: readonly Use[]): { text: string; percent: number }[] {
  const routes = new Map<string, { use: Use; percent: number }>();
  for (const use of uses)
    entry(routes, `${use.way.route} ${use.service}`, () => ({ use, percent: 0 })).percent += use.way.percent;
  return [...routes.values()].map(({ use: { service, way, hasRoutes }, percent: sum }) => {
    const percent = Math.min(100, Math.round(sum * 100) / 100);
    const which =
      way.route > 0
        ? `requests on route ${way.route} of ${service}`
        : `requests to ${service}${hasRoutes ? " that match no route" : ""}`;
    return { text: `${percent === 100 ? "all" : `${percent}% of the`} ${which}`, percent };
  });
}

function remedyOf({ place, lack, filter }: Stop, uses: readonly Use[]): string {
  const own = `service-resolver/${place.service}`;
  if (lack === null) return `Change ${someOf([...new Set(uses.map(({ way }) => way.entry))], "entries")}.`;
  if (lack.why === "bad-filter") return `Correct the filter in ${own}.`;
  const cut = filter.length > FILTER_CHARS_MAX ? `${filter.slice(0, FILTER_CHARS_MAX)}…` : filter;
  let mend = `Bring back an instance of ${place.service}${inSubset(place)}`;
  if (lack.why === "no-instance") mend = `Register an instance of ${place.service}${cut && ` that matches “${cut}”`}`;
  if (lack.why === "maintenance") mend = "End the maintenance";
  const entries = [...new Set(uses.flatMap(({ way }) => way.entry || (way.stops.length > 1 ? own : [])))];
  return entries.length === 0 ? `${mend}.` : `${mend}, or change ${someOf(entries, "entries")}.`;
}

/**
 * The failover targets up to the first that the token may not see. The list ends at the first healthy target, so
 * whether more follow would reveal that one's health.
 */
function shown(stops: readonly Stop[], { sees }: TokenView): readonly Stop[] {
  const at = stops.findIndex(({ instances }) => instances !== null && !sees(instances));
  return at < 0 ? stops : stops.slice(0, at + 1);
}

/** The places that may take over. */
function failoverText(others: readonly Stop[], datacenter: string, { sees }: TokenView): string {
  const names: string[] = [];
  for (const { place, instances, lack } of others) {
    const isHidden = instances !== null && !sees(instances);
    if (isHidden || lack === null)
      names.push(nameOf(place, datacenter) + (isHidden || instances === null ? " (not checked)" : ""));
  }
  return (names.length > 3 ? [names[0], "others", names.at(-1)] : names).join(", or else ");
}

const blank = (Service: string): RouteProblem => ({
  Service,
  Subset: "",
  State: "unchecked",
  Cause: "",
  Effect: "",
  Remedy: "",
  Routed: [Service],
  Outages: [],
  Share: 0,
  Node: "",
  Instance: "",
});

/** A cause in words. */
export function problemOf({ outcome, stops, datacenter, uses }: RouteCause, view: TokenView): RouteProblem {
  const first = stops[0]!;
  const { place, lack } = first;
  const shares = sharesOf(uses);
  const requests = capital(
    someOf(
      shares.map(({ text }) => text),
      "shares of requests",
    ),
  );
  const servicesOf = (some: readonly Use[]): string[] => [...new Set(some.map(({ service }) => service))];
  const common = {
    ...blank(place.service),
    Subset: place.subset,
    Routed: servicesOf(uses),
    Share: shares.reduce((most, { percent }) => Math.max(most, percent), 0) / 100,
  };
  if (outcome === "elsewhere" || outcome === "hidden" || outcome === "absent") {
    const isLocal = place.peer === "" && place.datacenter === datacenter;
    const why = {
      elsewhere: isLocal ? "is outside the catalog" : "is not in this datacenter",
      hidden: "is not fully visible to this token",
      absent: `has no instance in ${datacenter}, and may run in another datacenter`,
    };
    return {
      ...common,
      ...(outcome === "hidden" && { Hidden: true }),
      Cause: why[outcome],
      Effect: `${requests} go to ${nameOf(place, datacenter)}.`,
    };
  }
  const tried = shown(stops, view);
  const others = tried.slice(1).filter((stop) => !view.isLost(stop));
  const names = others.map((stop) => nameOf(stop.place, datacenter));
  const either = names.length === 0 ? "" : ` The failover to ${someOf(names, "targets")} finds no healthy instance.`;
  const lost = [...new Set(tried.filter(view.isLost).map((stop) => stop.place.datacenter))];
  const unknown = someOf(lost, "datacenters");
  const isSaid = lost.length === 0 || (lack === null && lost.length === 1);
  const typo = isSaid ? "" : ` The failover to ${unknown} leads nowhere: ${datacenter} knows no such datacenter.`;
  const State = outcome === "doubtful" ? "failover" : outcome;
  const effect = State === "failover" ? `fail over to ${failoverText(others, datacenter, view)}.` : `fail.${either}`;
  return {
    ...common,
    State,
    Cause:
      lack === null
        ? `is routed to ${place.datacenter}, but ${datacenter} knows no such datacenter`
        : LACKS[lack.why](inSubset(place)),
    Effect: `${requests} ${effect}${typo}`,
    Remedy: remedyOf(first, uses) + (lost.length === 0 ? "" : ` Check the spelling of ${unknown}, or join it.`),
    Outages: servicesOf(uses.filter(({ isOutage }) => isOutage)),
    Node: lack?.node ?? "",
    Instance: lack?.instance ?? "",
  };
}

/** A service whose routes were not followed. */
export const tooLarge = (service: string): RouteProblem => ({
  ...blank(service),
  Cause: "has routing entries that are too large or too complex to evaluate",
  Remedy: "Use fewer routes, splits or failover targets.",
});

/** A service with entries, in a datacenter that does not compile them. */
export const ignored = (service: string): RouteProblem => ({
  ...blank(service),
  State: "off",
  Cause: "has routing entries that have no effect",
  Effect: "The servers do not have connect.enabled.",
  Remedy: "Set connect { enabled = true } on every server, and restart them.",
});
