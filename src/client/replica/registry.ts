// A client's feeds, one for each question, so that a handler can ask for a replica in every request.
import type { WatchOptions, WatchSource } from "../watch/blocking-watch.ts";
import { longPolls } from "../watch/blocking-watch.ts";
import type { Clock } from "../clock.ts";
import { isEdgeRuntime, onAbort, systemClock } from "../clock.ts";
import type { Feed, Hiding, FeedState } from "./feed.ts";
import { batches } from "./refresh-together.ts";
import { openFeed } from "./replica-feed.ts";
import { FEEDS_MAX, OTHER_WATCHES_MAX, WATCHES_MAX } from "../retries-and-timeouts.ts";
import type { ReplicaOptions } from "./replica.ts";
import type { ClientStorage } from "./storage.ts";
import { kept } from "./storage.ts";
import type { Query, Read, ReadOptions, TokenSource, Transport } from "../transport.ts";
import { keepAlive, unrefFetch, unrefSleep } from "../unref.ts";
import { connections } from "../watch/connections.ts";
import { lifetimes } from "../watch/lifetimes.ts";
import { sharedSource } from "../watch/shared-source.ts";
import { watchTarget } from "../watch/target.ts";

/** Stands for a token function in the names of stored answers, so that they outlast each token. */
const ROTATING = "\nrotating";

/** Returns the feed of a GET, and starts it if there is none. */
export type FeedOf = <W>(
  path: string,
  query: Query,
  options: ReplicaOptions & ReadOptions,
  missing?: W,
  hiding?: Hiding<W>,
) => Feed<W>;

/** The feeds and the watches of one client. */
export interface Feeds {
  readonly feedOf: FeedOf;
  /** Yields each state of a key, without a replica. It keeps the process alive, until the client is closed. */
  readonly watchKey: <W>(path: string, options: WatchOptions) => AsyncIterable<Read<W[]>>;
  /** Closes them all. Later feeds begin with their values, and never watch. */
  close(closing?: (feed: Feed<unknown>) => unknown): Promise<unknown>;
}

/** Returns those of a new client. */
export function sharedFeeds(
  transport: Transport,
  clock: Clock,
  given: { storage?: ClientStorage; watchSource?: WatchSource; clock?: Partial<Clock>; token?: TokenSource },
): Feeds {
  const { storage, watchSource } = given;
  const background = { fetch: unrefFetch, sleep: clock.sleep === systemClock.sleep ? unrefSleep : clock.sleep };
  const unrefClock = { ...clock, sleep: background.sleep };
  const share = connections(transport.identity({}).base, clock.now, given.clock);
  const isOwnSource = !watchSource || watchSource === longPolls;
  const watching = {
    source: isOwnSource ? sharedSource(share.reserve, !watchSource) : watchSource,
    lifetimes: lifetimes(unrefClock, isOwnSource ? WATCHES_MAX : OTHER_WATCHES_MAX, share.areWanted),
    clock: unrefClock,
  };
  const together = batches(transport, clock.now);
  /** The most recently used is last. */
  const feeds = new Map<string, Feed<unknown>>();
  /** Feeds share a request only if they have one asker, and none would keep the others waiting. */
  const groups = new WeakMap<object, string>();
  const keyWatches = new Set<AbortController>();
  /** Set once the client is closed. */
  let finalStates: Map<string, FeedState<unknown>> | undefined;

  const start = (id: string, ...[path, query, options, missing, hiding]: Parameters<FeedOf>): Feed<unknown> => {
    const { datacenter, token, consistency = "stale", filter, near, nodeMeta } = options;
    const mayWatch = (options.background ?? !isEdgeRuntime()) && !finalStates;
    const { token: ownToken, ...place } = transport.identity(options);
    const group = JSON.stringify([place, ownToken, consistency, options.timeoutMs]);
    const question = JSON.stringify([place, path, query, filter, near, nodeMeta]);
    const reload = (): Promise<unknown> => feed.reload();
    const reads = { ...options, consistency, reload, background: mayWatch ? background : undefined };
    const { queue, progress } = share.readsOf(place.datacenter);
    const target = watchTarget(transport, path, query, reads, missing, queue);
    const feed = openFeed({ ...target, isPinned: options.background }, options, {
      clock,
      hiding,
      progress,
      watching: mayWatch ? watching : undefined,
      kept: storage && kept(storage, question, ownToken ?? (typeof given.token === "function" ? ROTATING : "")),
      initial: finalStates?.get(id),
      onClose: () => void (feeds.get(id) === feed && feeds.delete(id)),
      together(sinceMs, signal): Promise<unknown> {
        const others = [...feeds.values()].filter((each) => groups.get(each) === group);
        return together(feed, others, sinceMs, { datacenter, token, consistency }, signal);
      },
    });
    groups.set(feed, group);
    return feed;
  };

  return {
    feedOf<W>(path: string, query: Query, options: ReplicaOptions & ReadOptions, missing?: W, hiding?: Hiding<W>) {
      const id = JSON.stringify([path, query, options]);
      const feed = feeds.get(id) ?? start(id, path, query, options, missing, hiding);
      feeds.delete(id);
      feeds.set(id, feed);
      for (const [oldId, old] of feeds) {
        if (feeds.size <= FEEDS_MAX + watching.lifetimes.count()) break;
        if (!old.isWatching()) feeds.delete(oldId);
      }
      return feed as Feed<W>;
    },
    async *watchKey(path, options) {
      const over = new AbortController();
      const { signal } = over;
      const { queue } = share.readsOf(transport.identity({}).datacenter);
      const target = watchTarget(transport, path, {}, { background }, [], queue);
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
      finalStates ??= new Map();
      for (const [id, feed] of feeds) finalStates.set(id, feed.state());
      for (const each of keyWatches) each.abort();
      const open = [...feeds.values()];
      const closed = [...open.map((feed) => closing?.(feed)), ...open.map((feed) => feed.close())];
      // A feed that was forgotten while it was idle may have a watch again.
      watching.lifetimes.close();
      return Promise.all(closed);
    },
  };
}
