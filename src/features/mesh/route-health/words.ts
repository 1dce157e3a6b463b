// Says which requests fail, why, and what to do. The page, alerts, `doctor` and `config write` all use these words.
import { entry } from "../../../causes/catalog.ts";
import { someOf } from "../../../causes/words.ts";
import type { RouteProblem } from "../../../types/route-health.ts";
import type { Place } from "../config-entry/chain-compiler.ts";
import type { CheckedWay, Stop } from "./chains.ts";
import type { Instances, Lack } from "./instances.ts";

/** `absent`: none of the services in the chain runs in this datacenter, and there are others. */
export type Outcome = "failing" | "planned" | "failover" | "elsewhere" | "hidden" | "absent";

/** Requests to one service that go one way. */
interface Use {
  readonly service: string;
  readonly way: CheckedWay;
  readonly hasRoutes: boolean;
  /** All other requests to the service fail too. */
  readonly isOutage: boolean;
}

/** A place, and the requests that are sent to it. */
export interface Cause {
  readonly outcome: Outcome;
  readonly stops: readonly Stop[];
  readonly datacenter: string;
  readonly uses: Use[];
}

const FILTER_CHARS_MAX = 100;

const inSubset = ({ subset }: Place): string => (subset === "" ? "" : ` in the subset ${subset}`);
const capital = (text: string): string => text[0]!.toUpperCase() + text.slice(1);

function nameOf({ service, subset, datacenter, peer }: Place, here: string): string {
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
  if (lack!.why === "bad-filter") return `Correct the filter in ${own}.`;
  const cut = filter.length > FILTER_CHARS_MAX ? `${filter.slice(0, FILTER_CHARS_MAX)}…` : filter;
  let mend = `Bring back an instance of ${place.service}${inSubset(place)}`;
  if (lack!.why === "no-instance") mend = `Register an instance of ${place.service}${cut && ` that matches “${cut}”`}`;
  if (lack!.why === "maintenance") mend = "End the maintenance";
  const entries = [...new Set(uses.flatMap(({ way }) => way.entry || (way.stops.length > 1 ? own : [])))];
  return entries.length === 0 ? `${mend}.` : `${mend}, or change ${someOf(entries, "entries")}.`;
}

/** The places that may take over. The list ends at a hidden one, because its length would tell that one's health. */
function failoverText({ stops, datacenter }: Cause, sees: (instances: Instances) => boolean): string {
  const names: string[] = [];
  for (const { place, instances, lack } of stops.slice(1)) {
    const isHidden = instances !== null && !sees(instances);
    if (isHidden || lack === null)
      names.push(nameOf(place, datacenter) + (isHidden || instances === null ? " (not checked)" : ""));
    if (isHidden) break;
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

/** @param sees whether the asker may read a service's instances. */
export function problemOf(cause: Cause, sees: (instances: Instances) => boolean): RouteProblem {
  const { outcome, stops, datacenter, uses } = cause;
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
    return { ...common, Cause: why[outcome], Effect: `${requests} go to ${nameOf(place, datacenter)}.` };
  }
  const others = stops.slice(1).map((stop) => nameOf(stop.place, datacenter));
  const either = others.length === 0 ? "" : ` The failover to ${someOf(others, "targets")} finds no healthy instance.`;
  return {
    ...common,
    State: outcome,
    Cause: LACKS[lack!.why](inSubset(place)),
    Effect:
      outcome === "failover" ? `${requests} fail over to ${failoverText(cause, sees)}.` : `${requests} fail.${either}`,
    Remedy: remedyOf(first, uses),
    Outages: servicesOf(uses.filter(({ isOutage }) => isOutage)),
    Node: lack!.node,
    Instance: lack!.instance,
  };
}

/** A service whose routes were not followed. */
export const tooLarge = (service: string): RouteProblem => ({
  ...blank(service),
  Cause: "has routing entries that are too large or too tangled to follow",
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
