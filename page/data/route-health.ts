// The routes that lead to no healthy instance, as the servers find them.
import { computed, effect } from "@preact/signals";
import type { RouteHealth, RouteProblem } from "../../src/types/route-health.ts";
import { agent } from "./agent.ts";
import { PageFeed } from "./feed.ts";
import { use } from "./live.ts";

const feed = new PageFeed<RouteProblem>({
  of: "routes/health",
  poll: { path: "routes/health", rows: ({ Problems }: RouteHealth) => Problems.map((row, at) => [`${at}`, row]) },
});

export const routeProblems = computed(() => [...feed.state.value.rows.values()]);

/** Undefined while the answer is on its way. False if there will be none. */
export const areRoutesChecked = computed(() => {
  const { isLoaded, error } = feed.state.value;
  return isLoaded || (agent.value?.ChecksRoutes && error === undefined ? undefined : false);
});

/** An agent that does not know a watch refuses the whole stream, so it is not asked. */
export function followRoutes(): void {
  effect(() => {
    if (!agent.value?.ChecksRoutes) return undefined;
    use(feed, 1);
    return () => use(feed, -1);
  });
}
