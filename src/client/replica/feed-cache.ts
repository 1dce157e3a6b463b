// Finds a client's feeds by their requests. A feed holds one answer of the API for the replicas that show it.
//
// A handler may follow a new key in each call, so the cache holds only the feeds that were asked for last. The others
// live, and are found, for as long as the program holds one of their replicas.
import { FEEDS_MAX } from "../retries-and-timeouts.ts";
import type { ReplicaFeedCore } from "./feed.ts";

/** The feeds of one client. */
export class FeedCache {
  /** The most recently used is last. */
  readonly recent: Map<string, ReplicaFeedCore<unknown>> = new Map();
  readonly #older = new Map<string, WeakRef<ReplicaFeedCore<unknown>>>();

  /** Returns the feed, and notes that it was asked for. */
  get(id: string, start: () => ReplicaFeedCore<unknown>): ReplicaFeedCore<unknown> {
    const { recent } = this;
    const older = this.#older;
    const feed = this.#find(id) ?? start();
    this.delete(id, feed);
    recent.set(id, feed);
    if (recent.size > FEEDS_MAX) {
      const [oldId, old] = recent.entries().next().value!;
      recent.delete(oldId);
      if (old.isWatching() && globalThis.WeakRef) {
        if (older.size % FEEDS_MAX === 0) for (const [each, ref] of older) if (!ref.deref()) older.delete(each);
        older.set(oldId, new WeakRef(old));
      }
    }
    return feed;
  }

  /** Does nothing if another feed has taken its place. */
  delete(id: string, feed: ReplicaFeedCore<unknown>): void {
    if (this.#find(id) !== feed) return;
    this.recent.delete(id);
    this.#older.delete(id);
  }

  #find(id: string): ReplicaFeedCore<unknown> | undefined {
    return this.recent.get(id) ?? this.#older.get(id)?.deref();
  }
}
