// Lookups in the table of routes.
import type { RouteRow } from "../../src/http/route-table.ts";
import { routes } from "../whole-api.ts";

/** False for a route that only says that its feature is missing. */
export const isServed = ({ summary }: RouteRow): boolean => !summary.endsWith("(not supported)");

/** The route with exactly this path, or else the longest wildcard that covers it. */
export function routeFor(method: string, path: string): RouteRow | undefined {
  const rows = routes.filter((route) => route.method === method);
  const covering = rows.filter((route) => route.path.endsWith("/*") && path.startsWith(route.path.slice(0, -1)));
  return rows.find((route) => route.path === path) ?? covering.sort((a, b) => b.path.length - a.path.length)[0];
}
