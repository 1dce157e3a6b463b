// A client's feeds, one for each question, so that a handler can ask for a replica in every request.
import type { Clock } from "./clock.ts";
import { isEdgeRuntime } from "./clock.ts";
import { batches } from "./refresh-together.ts";
import type { Feed, Hiding } from "./replica-feed.ts";
import { openFeed } from "./replica-feed.ts";
import { FEEDS_MAX, WATCHES_MAX } from "./retries-and-timeouts.ts";
import type { ReplicaOptions } from "./replica.ts";
import type { ClientStorage } from "./replica-storage.ts";
import { kept } from "./replica-storage.ts";
import type { Query, ReadOptions, Transport } from "./transport.ts";
import type { WatchSource, WatchTarget } from "./blocking-watch.ts";

/** Returns the feed of a GET, and starts it if there is none. */
export type FeedOf = <W>(
  path: string,
  query: Query,
  options: ReplicaOptions & ReadOptions,
  missing?: W,
  hiding?: Hiding<W>,
) => Feed<W>;

/** Returns the `FeedOf` that keeps its feeds in `feeds`, the most recently used last. */
export function sharedFeeds(
  feeds: Map<string, Feed<unknown>>,
  transport: Transport,
  clock: Clock,
  source: WatchSource,
  storage: ClientStorage | undefined,
): FeedOf {
  let watches = 0;
  const together = batches(transport, clock.now);
  /** Feeds share a request only if they have one asker, and none would keep the others waiting. */
  const groups = new WeakMap<object, string>();
  return <W>(path: string, query: Query, options: ReplicaOptions & ReadOptions, missing?: W, hiding?: Hiding<W>) => {
    const id = JSON.stringify([path, query, options]);
    let feed = feeds.get(id);
    if (!feed) {
      const {
        consistency = "stale",
        filter,
        near,
        nodeMeta,
        background = watches < WATCHES_MAX && !isEdgeRuntime(),
      } = options;
      const { token = "", ...place } = transport.identity(options);
      const settled = { ...options, consistency, background, reload: () => made.reload() };
      const slot = storage && kept(storage, JSON.stringify([place, path, query, filter, near, nodeMeta]), token);
      watches += +background;
      const group = JSON.stringify([place, token, consistency, options.timeoutMs]);
      const closed = (): void => {
        watches -= +background;
        if (feeds.get(id) === made) feeds.delete(id);
      };
      const refresh = (sinceMs: number, signal?: AbortSignal): Promise<unknown> => {
        const others = [...feeds.values()].filter((each) => groups.get(each) === group);
        return together(made, others, sinceMs, { datacenter: place.datacenter, token, consistency }, signal);
      };
      const target = watchTarget(transport, path, query, settled, missing);
      const made: Feed<unknown> = openFeed(target, settled, clock, source, slot, closed, refresh, hiding);
      groups.set((feed = made), group);
    }
    feeds.delete(id);
    feeds.set(id, feed);
    for (const [oldId, old] of feeds) {
      if (feeds.size <= FEEDS_MAX + watches) break;
      if (!old.background) feeds.delete(oldId);
    }
    return feed as Feed<W>;
  };
}

/** The requests with which a GET can be watched. `missing` is the value for a 404. */
export function watchTarget<W>(
  transport: Transport,
  path: string,
  query: Query,
  reads: ReadOptions,
  missing?: W,
): WatchTarget<W> {
  return {
    path,
    read: (given) => transport.read<W>(path, { ...reads, ...given }, query, missing),
    // Streams cannot sort by distance.
    stream:
      reads.near === undefined
        ? (since, signal) =>
            transport.send({
              method: "GET",
              path: `watch/${path}`,
              query: { ...query, since: since || undefined },
              options: { ...reads, signal },
            })
        : undefined,
  };
}
