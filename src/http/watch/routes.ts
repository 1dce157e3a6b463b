// Watches as change streams: /v1/watch/<path> follows the read at /v1/<path>. See docs/watching.md. Consul has no
// equivalent: its clients repeat a blocking query, receive everything on each change, and must infer deletions.
import { changeFeed, type WatchedData, parsePlace, withFirstRead } from "./feed.ts";
import type { Context } from "../handler-context.ts";
import { encodingFor } from "./packed.ts";
import { eventStream } from "./sse.ts";
import type { QueryString } from "../query-string.ts";
import type { Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";
import { compactReply } from "./compact.ts";
import { invalidParam, MemberRequest } from "./member.ts";
import { type FoundWatch, mergedReply } from "./merged.ts";
import { checksOf, instancesOf, keysOf, nodesOf, servicesOf, sessionsOf } from "./sources.ts";

/** The parameters that every watch takes. */
export const WATCH_PARAMS: readonly string[] = ["since", "gzip", "stale", "consistent", "max_stale"];
const NARROWING: readonly string[] = ["filter", "node-meta"];
/** Read parameters that do not apply to streams, each with the reason. */
const REFUSED: readonly (readonly [string, string])[] = [
  ["index", "a stream resumes from ?since or Last-Event-ID"],
  ["near", "a stream has no order"],
  ["keys", "a stream always sends whole entries"],
  ["raw", "a stream always sends whole entries"],
];

/** A route below /v1/watch/. Its stream can also be one of several in `/v1/watch?of=`. */
export interface WatchRoute extends Omit<RouteRow, "method" | "handle"> {
  /** Only prepares the watch: nothing is read until the result is used. @throws OperationalError for bad parameters. */
  follow(c: Context): WatchedData;
}

/** Features add theirs. */
export const coreWatches: readonly WatchRoute[] = [
  {
    path: "/v1/watch/kv/*",
    tail: "key",
    params: ["recurse", ...WATCH_PARAMS],
    summary: "Streams a key, or the keys below a prefix, followed by every change; not in Consul",
    follow: keysOf,
  },
  {
    path: "/v1/watch/health/service/*",
    tail: "service",
    params: ["passing", "tag", ...NARROWING, ...WATCH_PARAMS],
    summary: "Streams the instances of a service with their checks, followed by every change; not in Consul",
    follow: instancesOf,
  },
  {
    path: "/v1/watch/catalog/nodes",
    params: [...NARROWING, ...WATCH_PARAMS],
    summary: "Streams the nodes, followed by every change; not in Consul",
    follow: nodesOf,
  },
  {
    path: "/v1/watch/catalog/services",
    params: [...NARROWING, ...WATCH_PARAMS],
    summary: "Streams the names of services with their tags, followed by every change; not in Consul",
    follow: servicesOf,
  },
  {
    path: "/v1/watch/health/state/*",
    tail: "state",
    params: [...NARROWING, ...WATCH_PARAMS],
    summary: "Streams the checks in a state, followed by every change; not in Consul",
    follow: checksOf,
  },
  {
    path: "/v1/watch/session/list",
    params: WATCH_PARAMS,
    summary: "Streams the sessions, followed by every change; not in Consul",
    follow: sessionsOf,
  },
];

/** A route for each watch, and the route that merges them. */
export const watchRoutes = (watches: readonly WatchRoute[]): RouteRow[] => [
  ...watches.map(({ follow, ...row }): RouteRow => ({
    ...row,
    method: "GET",
    handle(c) {
      checkParams(c.query);
      if (c.request instanceof MemberRequest) return c.request.serve(c, follow);
      return streamed(c, follow);
    },
  })),
  {
    method: "GET",
    path: "/v1/watch",
    params: ["of", "once", "compact", ...WATCH_PARAMS],
    summary: "Streams several watches in one reply; not in Consul",
    handle(c) {
      checkParams(c.query);
      const find = (path: string): FoundWatch | undefined => watchAt(path, watches);
      return c.query.has("compact") ? compactReply(c, (path) => find(path) !== undefined) : mergedReply(c, find);
    },
  },
];

function checkParams(query: QueryString): void {
  for (const [name, why] of REFUSED) if (query.has(name)) throw invalidParam(`${name}: ${why}`);
}

function watchAt(path: string, watches: readonly WatchRoute[]): FoundWatch | undefined {
  const watch = watches.find((each) =>
    each.tail === undefined ? path === each.path : path.startsWith(each.path.slice(0, -1)),
  );
  if (watch === undefined) return undefined;
  return {
    tail: watch.tail === undefined ? "" : path.slice(watch.path.length - 1),
    check(c) {
      checkParams(c.query);
      watch.follow(c);
    },
  };
}

/** Streams one watch. It waits for the first message, so that an early failure becomes an ordinary HTTP error. */
async function streamed(c: Context, follow: WatchRoute["follow"]): Promise<Reply> {
  const { query, request } = c;
  const since = query.get("since") ?? request.header("last-event-id") ?? "";
  const encode = encodingFor(c);
  const over = new AbortController();
  const feed = changeFeed(follow(c), since === "" ? null : parsePlace(since), over.signal);
  const forget = request.onGone(() => over.abort());
  const rest = await withFirstRead(feed, () => {
    forget();
    over.abort();
  });
  return eventStream(rest, encode, () => over.abort());
}
