// Watches as change streams: /v1/watch/<path> follows the read at /v1/<path>. See docs/watching.md. Consul has no
// equivalent: its clients repeat a blocking query, receive everything on each change, and must infer deletions.
import { OperationalError } from "../../types/error.ts";
import { changeFeed, type WatchFeed, type WatchedData, parsePlace, withFirstRead } from "./feed.ts";
import type { Context } from "../handler-context.ts";
import { encodingFor } from "./packed.ts";
import { eventStream } from "./sse.ts";
import { BLOCKED, isBlocked } from "../access-guard.ts";
import { mergedFeed, type NamedWatch } from "./merged-feed.ts";
import { QueryString } from "../query-string.ts";
import type { Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";
import { decodeTail } from "../canonical-path.ts";
import { compactReply } from "./compact.ts";
import { MemberRequest } from "./member.ts";
import { caughtUp } from "./once.ts";
import { checksOf, instancesOf, keysOf, nodesOf, servicesOf, sessionsOf } from "./sources.ts";

const WATCH_PATH = "/v1/watch/";
const WATCHES_MAX = 16;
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
  /** @throws OperationalError for invalid parameters. */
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
      return streamed(c, (since, signal) => changeFeed(follow(c), since === "" ? null : parsePlace(since), signal));
    },
  })),
  {
    method: "GET",
    path: "/v1/watch",
    params: ["of", "once", "compact", ...WATCH_PARAMS],
    summary: "Streams several watches in one reply; not in Consul",
    handle(c) {
      checkParams(c.query);
      if (c.query.has("compact")) return compactReply(c, (path) => watchAt(path, watches) !== undefined);
      return streamed(c, (since, signal) => mergedFeed(watchesOf(c, watches), since, signal), c.query.has("once"));
    },
  },
];

const invalid = (why: string): OperationalError =>
  new OperationalError("invalid-request", `Invalid query parameter: ${why}`);

function checkParams(query: QueryString): void {
  for (const [name, why] of REFUSED) if (query.has(name)) throw invalid(`${name}: ${why}`);
}

const watchAt = (path: string, watches: readonly WatchRoute[]): WatchRoute | undefined =>
  watches.find((each) => (each.tail === undefined ? path === each.path : path.startsWith(each.path.slice(0, -1))));

function watchesOf(c: Context, watches: readonly WatchRoute[]): NamedWatch[] {
  const names = c.query.all("of");
  if (names.length === 0 || names.length > WATCHES_MAX || new Set(names).size < names.length)
    throw invalid(`of: name 1 to ${WATCHES_MAX} different watches, such as ?of=health/state/any&of=kv/config/`);
  return names.map((name) => namedWatch(c, name, watches));
}

/** @param name the part after /v1/watch/ in the URL that would request this watch on its own. */
function namedWatch(c: Context, name: string, watches: readonly WatchRoute[]): NamedWatch {
  const [encoded = ""] = name.split("?", 1);
  const own = new QueryString(name.slice(encoded.length + 1));
  const path = WATCH_PATH + decodeTail(encoded);
  const watch = watchAt(path, watches);
  if (watch === undefined) throw invalid(`of: ${JSON.stringify(encoded)} is not a path below ${WATCH_PATH}`);
  checkParams(own);
  for (const shared of ["token", "since"])
    if (own.has(shared)) throw invalid(`of: give ${shared} once, for the whole stream`);
  const query = new QueryString(`${own.text}&${c.query.text}${path.endsWith("/") ? "&recurse" : ""}`);
  const followed = watch.follow(c.nested(query, watch.tail === undefined ? "" : path.slice(watch.path.length - 1)));
  const source = isBlocked(c.agent.config.httpConfig.blockEndpoints, path) ? BLOCKED_SOURCE : followed;
  return { name, open: (since, signal) => changeFeed(source, since, signal) };
}

const refuse = (): Promise<never> => Promise.reject(new OperationalError("permission-denied", BLOCKED));
const BLOCKED_SOURCE = { lastContactMs: 0, state: refuse, resume: refuse, next: refuse };

/** Waits for the first message before replying, so that an early failure becomes an ordinary HTTP error. */
async function streamed(
  c: Context,
  open: (since: string, signal: AbortSignal) => WatchFeed,
  isOnce = false,
): Promise<Reply> {
  const { query, request } = c;
  const since = query.get("since") ?? request.header("last-event-id") ?? "";
  const encode = encodingFor(c);
  const over = new AbortController();
  const feed = open(since, over.signal);
  const forget = request.onGone(() => over.abort());
  const rest = await withFirstRead(feed, () => {
    forget();
    over.abort();
  });
  if (isOnce) return caughtUp(rest, query.all("of").length);
  return eventStream(rest, encode, () => over.abort());
}
