// /v1/routes/health and its watch. Not in Consul.
import type { Context } from "../../../http/handler-context.ts";
import { PRESENT_PARAMS, type RouteRow } from "../../../http/route-table.ts";
import type { WatchedData } from "../../../http/watch/feed.ts";
import { followList, keyedBy } from "../../../http/watch/sources.ts";
import { type WatchRoute, WATCH_PARAMS } from "../../../http/watch/routes.ts";
import type { RouteHealth, RouteProblem } from "../../../types/route-health.ts";
import { routeHealth, type RouteHealthArgs } from "../endpoints/route-health.ts";
import { meshSettingsOrLast } from "./settings.ts";

async function argsOf(c: Context): Promise<RouteHealthArgs> {
  const { isEnabled, federation } = await meshSettingsOrLast(c);
  const service = c.query.get("service") ?? "";
  return { ...federation, isEnabled, service };
}

/** `plan` tries its changes in an agent that has joined no other datacenter. `?assume-dc` tells it which ones exist. */
const withAssumed = (args: RouteHealthArgs, names: readonly string[]): RouteHealthArgs => ({
  ...args,
  datacenters: [...new Set([...args.datacenters, ...names.map((name) => name.toLowerCase())])],
});

/** The route. */
export const routeHealthRoute: RouteRow = {
  method: "GET",
  path: "/v1/routes/health",
  params: ["service", "assume-dc", ...PRESENT_PARAMS],
  summary: "Lists the routes, splits and failovers that lead to no healthy instance; not in Consul",
  handle: (c) => argsOf(c).then((args) => c.readJson(routeHealth, withAssumed(args, c.query.all("assume-dc")))),
};

const problemRows = keyedBy<RouteProblem>(({ Service, Subset, State, Effect }) =>
  [State, Service, Subset, State === "unchecked" ? Effect : ""].join("/"),
);

/** The same problems as a stream. */
export const routeHealthWatch: WatchRoute = {
  path: "/v1/watch/routes/health",
  params: WATCH_PARAMS,
  summary: "Streams the routes that lead to no healthy instance, followed by every change; not in Consul",
  follow(c) {
    let list: WatchedData | undefined;
    let args: RouteHealthArgs;
    const opened = async (): Promise<WatchedData> =>
      (list ??= followList(c, routeHealth, (args = await argsOf(c)), ({ Problems }: RouteHealth) =>
        problemRows(Problems),
      ));
    return {
      get lastContactMs() {
        return list?.lastContactMs ?? 0;
      },
      state: async (signal) => (await opened()).state(signal),
      resume: async (place, signal) => (await opened()).resume(place, signal),
      async next(place, signal) {
        const step = await (await opened()).next(place, signal);
        // A datacenter that joins changes the answer without a write, so the state is sent again.
        if (JSON.stringify(await argsOf(c).catch(() => args)) === JSON.stringify(args)) return step;
        list = undefined;
        return { place, rows: null };
      },
    };
  },
};
