// A client's feeds. A feed keeps the answer to one GET up to date, and calls that ask for the same share it. So a
// handler can ask for a replica in every request.
import type { ConnectionBudget } from "../budget/budget.ts";
import type { Clock } from "../clock.ts";
import { isEdgeRuntime, onAbort } from "../clock.ts";
import { FEEDS_MAX } from "../retries-and-timeouts.ts";
import type { Query, Read, ReadOptions, Transport } from "../transport.ts";
import { keepAlive } from "../unref.ts";
import type { WatchOptions } from "../watch/blocking-watch.ts";
import { watchTarget } from "../watch/target.ts";
import type { ReplicaFeedCore, Hiding, FeedState } from "./feed.ts";
import { FeedCache } from "./feed-cache.ts";
import { batches } from "./refresh-together.ts";
import type { ReplicaOptions } from "./replica.ts";
import { openFeed } from "./replica-feed.ts";
import type { ClientStorage } from "./storage.ts";
import { kept } from "./storage.ts";
import { FeedRef, feedWatch } from "./watch.ts";
import { watchingOf, type WatchingOptions } from "./watching.ts";

/** Stands for a token function in the names of stored answers, so that they outlast each token. */
const ROTATING = "\nrotating";

/** Returns the feed of a GET, and starts it if there is none. */
export type FeedOf = <W>(
  path: string,
  query: Query,
  options: ReplicaOptions & ReadOptions,
  missing?: W,
  hiding?: Hiding<W>,
) => ReplicaFeedCore<W>;

/** The feeds and the watches of one client. */
export interface Feeds {
  readonly feedOf: FeedOf;
  /** Yields each state of a key, without a replica. It keeps the process alive, until the client is closed. */
  readonly watchKey: <W>(path: string, options: WatchOptions) => AsyncIterable<Read<W[]>>;
  /** Closes them all. Later feeds have their values until the agent answers. */
  close(closing?: (feed: ReplicaFeedCore<unknown>) => unknown): Promise<unknown>;
}

/** Returns the feeds and watches of a new client. */
export function sharedFeeds(
  transport: Transport,
  clock: Clock,
  budget: ConnectionBudget,
  given: WatchingOptions & { storage?: ClientStorage },
): Feeds {
  const { storage } = given;
  const watching = watchingOf(budget, clock, given);
  const { background } = watching;
  const together = batches(transport, clock.now);
  const feeds = new FeedCache();
  /** Feeds share a request only if they have one token and datacenter, and none would keep the others waiting. */
  const groups = new WeakMap<object, string>();
  const keyWatches = new Set<AbortController>();
  /** What the feeds knew when the client was closed. */
  let finalStates = new Map<string, FeedState<unknown>>();

  const start = (
    id: string,
    ...[path, query, options, missing, hiding]: Parameters<FeedOf>
  ): ReplicaFeedCore<unknown> => {
    const { datacenter, token, consistency = "stale", filter, near, nodeMeta } = options;
    const mayWatch = options.background ?? !isEdgeRuntime();
    const { token: ownToken, ...place } = transport.identity(options);
    const group = JSON.stringify([place, ownToken, consistency, options.timeoutMs]);
    const question = JSON.stringify([place, path, query, filter, near, nodeMeta]);
    const ref = new FeedRef();
    const reads = {
      ...options,
      consistency,
      reload: ref.reload,
      onProgress: ref.onProgress,
      background: mayWatch ? background : undefined,
    };
    const target = { ...watchTarget(transport, path, query, reads, missing), isPinned: options.background };
    const watch = mayWatch ? feedWatch(watching, target, ref) : undefined;
    const feed: ReplicaFeedCore<unknown> = openFeed(target, options, {
      clock,
      hiding,
      budget,
      watch,
      kept: storage && kept(storage, question, ownToken ?? (typeof given.token === "function" ? ROTATING : "")),
      initial: finalStates.get(id),
      onClose: () => feeds.delete(id, feed),
      together(sinceMs, signal): Promise<unknown> {
        const others = [...feeds.recent.values()].filter((each) => groups.get(each) === group);
        return together(feed, others, sinceMs, { datacenter, token, consistency }, signal);
      },
    });
    groups.set(feed, group);
    ref.set(feed, mayWatch && !target.isPinned);
    watch?.use();
    return feed;
  };

  return {
    feedOf<W>(path: string, query: Query, options: ReplicaOptions & ReadOptions, missing?: W, hiding?: Hiding<W>) {
      const id = JSON.stringify([path, query, options]);
      return feeds.get(id, () => start(id, path, query, options, missing, hiding)) as ReplicaFeedCore<W>;
    },
    async *watchKey(path, options) {
      const over = new AbortController();
      const { signal } = over;
      const target = watchTarget(transport, path, {}, { background }, []);
      // A shared stream cannot follow one watch's timing.
      const group = options.retryMs || options.sleep ? undefined : target.group;
      const { sleep = background.sleep, now = clock.now } = options;
      // At the edge, a signal belongs to one request.
      if (!isEdgeRuntime()) keyWatches.add(over);
      onAbort(options.signal, () => over.abort(), signal);
      let letGo = keepAlive();
      try {
        for await (const read of watching.source(
          { ...target, group, isPinned: isEdgeRuntime() },
          { ...options, sleep, now, signal },
        )) {
          letGo();
          yield read;
          letGo = keepAlive();
        }
      } finally {
        letGo();
        over.abort();
        keyWatches.delete(over);
      }
    },
    close(closing) {
      const states = [...feeds.recent].map(([id, feed]) => [id, feed.state()] as const);
      finalStates = new Map([...finalStates, ...states].slice(-FEEDS_MAX));
      for (const each of keyWatches) each.abort();
      const watched = [...watching.watched.keys()].flatMap((ref) => ref.deref() ?? []);
      const open = [...new Set([...feeds.recent.values(), ...watched])];
      const closed = [...open.map((feed) => closing?.(feed)), ...open.map((feed) => feed.close())];
      // The feeds of these were collected a moment ago.
      for (const stop of watching.watched.values()) stop();
      return Promise.all(closed);
    },
  };
}
