// Finds what serves a path. As in Go's mux, an exact path wins, and then the longest wildcard.
import { RegExpRouter } from "hono/router/reg-exp-router";

const isWildcard = (path: string): boolean => path.endsWith("/*");

/** Strips a trailing wildcard but keeps the slash before it. */
const stem = (path: string): string => (isWildcard(path) ? path.slice(0, -1) : path);

/** Finds the wildcards that cover another route, and the routes that they cover. */
function overlapsOf(routes: ReadonlyMap<string, unknown>): Set<string> {
  const found = new Set<string>();
  for (const path of routes.keys())
    for (let slash = path.indexOf("/"); slash !== -1; slash = path.indexOf("/", slash + 1)) {
      const wildcard = `${path.slice(0, slash)}/*`;
      if (wildcard !== path && routes.has(wildcard)) found.add(wildcard).add(path);
    }
  return found;
}

type Find<T> = (path: string) => T | undefined;

/** Returns a function that looks a request's path up in `routes`. */
export function routerOf<T>(routes: ReadonlyMap<string, T>): Find<T> {
  const overlaps = overlapsOf(routes);
  // Keys are asked for most often, and the pattern that matches all wildcards at once takes 6 % of a put.
  const keys = overlaps.has("/v1/kv/*") ? undefined : routes.get("/v1/kv/*");
  // Building that pattern takes milliseconds, which the first request should not wait for without need.
  let byWildcard: Find<T> | undefined;
  return (path) => {
    if (keys !== undefined && path.startsWith("/v1/kv/")) return keys;
    return routes.get(path) ?? (byWildcard ??= wildcardRouter(routes, overlaps))(path);
  };
}

function wildcardRouter<T>(routes: ReadonlyMap<string, T>, overlaps: ReadonlySet<string>): Find<T> {
  const router = new RegExpRouter<{ prefix: string; value: T }>();
  // `/v1/kv/*` also serves `/v1/kv`. A wildcard that overlaps with another route needs its slash.
  for (const path of [...routes.keys()].filter(isWildcard).sort((a, b) => b.length - a.length))
    router.add("ALL", path, { prefix: overlaps.has(path) ? stem(path) : "", value: routes.get(path) as T });
  return (path) => {
    for (const [{ prefix, value }] of router.match("ALL", path)[0]) if (path.startsWith(prefix)) return value;
    return undefined;
  };
}
