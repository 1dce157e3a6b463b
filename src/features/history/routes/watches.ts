// The feature's routes below /v1/watch.
import { checkRows, followList } from "../../../http/watch/sources.ts";
import { type WatchRoute, WATCH_PARAMS } from "../../../http/watch/routes.ts";
import { journalSince } from "../endpoints/journal-stream.ts";
import { FollowedJournal } from "./watch-changes.ts";

/** The watches that need the journal. */
export const historyWatches: readonly WatchRoute[] = [
  {
    path: "/v1/watch/health/since",
    params: WATCH_PARAMS,
    summary:
      "Streams the failing checks with the time of their last status change, followed by every change; not in Consul",
    follow: (c) => followList(c, journalSince, null, checkRows),
  },
  {
    path: "/v1/watch/changes",
    params: ["kind", "prefix", "limit", "fold", ...WATCH_PARAMS],
    summary: "Streams the journal of recent changes, followed by every change; not in Consul",
    follow: (c) => new FollowedJournal(c),
  },
];
