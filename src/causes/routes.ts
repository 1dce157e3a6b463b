// Joins the mesh routes whose requests fail or fail over with the problems of the catalog, so that each cause still
// appears once.
import type { RouteProblem } from "../types/route-health.ts";
import { type Catalog, entry, isFailure, orderOf } from "./catalog.ts";
import type { HealthProblem } from "./problems.ts";

/** Whether it counts as a problem. */
const isTrouble = ({ State }: RouteProblem): boolean => State === "failing" || State === "failover";

/** A route's problem belongs to the failing node or instances that explain it. Otherwise it is a problem of its own. */
export function withRoutes(problems: readonly HealthProblem[], routes: readonly RouteProblem[]): HealthProblem[] {
  const troubles = routes.filter(isTrouble);
  if (troubles.length === 0) return [...problems];
  const byName = new Map<string, HealthProblem[]>();
  for (const problem of problems)
    if (isFailure(problem.status))
      entry(byName, `${problem.view}/${problem.name.toLowerCase()}`, () => []).push(problem);
  const hosted = new Map<HealthProblem, RouteProblem[]>();
  const alone = new Map<string, HealthProblem>();
  for (const route of troubles) {
    const name = route.Service.toLowerCase();
    const ofService = byName.get(`services/${name}`);
    const host =
      ofService?.find(({ isOutage, instances }) => isOutage || instances.some(({ key }) => key === route.Instance)) ??
      byName.get(`nodes/${route.Node.toLowerCase()}`)?.[0] ??
      entry(alone, name, () => problemOfRoute(route));
    entry(hosted, host, () => []).push(route);
  }
  return [...problems, ...alone.values()].map((problem) => {
    const own = hosted.get(problem);
    return own === undefined ? problem : joined(problem, own);
  });
}

/** Gives each service whose requests fail, or fail over, the status of that problem. */
export function marked(services: Catalog["services"], routes: readonly RouteProblem[]): Catalog["services"] {
  const troubles = routes.filter(isTrouble);
  if (troubles.length === 0) return services;
  const all = new Map(services);
  for (const { State, Service, Routed } of troubles)
    for (const name of [Service, ...Routed]) {
      const service = all.get(name);
      const isFailing = State === "failing";
      if (service === undefined || (service.routeNote && !isFailing)) continue;
      const status = isFailing || service.status === "critical" ? "critical" : "warning";
      const routeNote = isFailing ? "a route leads nowhere" : "a route fails over";
      all.set(name, { ...service, status, order: orderOf(status, name), routeNote });
    }
  return all;
}

/** Whether a problem concerns a service's instances, or its requests. */
export const concerns = ({ instances, routes = [] }: HealthProblem, name: string): boolean =>
  instances.some(({ service }) => service === name) ||
  routes.some(({ Service, Routed }) => Service === name || Routed.includes(name));

const problemOfRoute = ({ Service, Cause }: RouteProblem): HealthProblem => ({
  key: `service/${Service}/routes`,
  view: "services",
  name: Service,
  status: "warning",
  summary: Cause,
  effect: "",
  reasons: [],
  output: "",
  instances: [],
  sinceMs: undefined,
  outages: [],
  isOutage: false,
  share: 0,
});

/** Adds routes to a problem, which may make it worse. */
export function joined(problem: HealthProblem, routes: readonly RouteProblem[]): HealthProblem {
  const outages = [...new Set([...problem.outages, ...routes.flatMap(({ Outages }) => Outages)])];
  return {
    ...problem,
    routes,
    status: routes.some(({ State }) => State === "failing") ? "critical" : problem.status,
    outages,
    isOutage: outages.length > 0,
    share: routes.reduce((most, { Share }) => Math.max(most, Share), problem.share),
  };
}
