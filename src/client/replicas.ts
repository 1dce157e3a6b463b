// Creates a client's replicas, and closes them when the client closes.
import type { Clock } from "./clock.ts";
import type { Replica, ReplicaOptions, ReplicaParts } from "./replica.ts";
import type { ClientStorage } from "./storage.ts";
import type { Query, Read, ReadOptions, Transport } from "./transport.ts";
import type { WatchOptions, WatchSource, WatchTarget } from "./watch.ts";

/** Options shared by all replicas of a client. */
export interface ReplicasOptions {
  clock: Clock;
  source: WatchSource;
  storage?: ClientStorage;
  waitUntil?(promise: Promise<unknown>): void;
}

/** The replicas of one client. */
export class Replicas {
  readonly #transport: Transport;
  readonly #options: ReplicasOptions;
  readonly #open = new Set<{ close(): Promise<void> }>();

  constructor(transport: Transport, options: ReplicasOptions) {
    this.#transport = transport;
    this.#options = options;
  }

  /** Opens a replica of a GET. `parts` defines how to decode the JSON and which value a 404 maps to. */
  open<W, T, R extends Replica<W, T>>(
    path: string,
    query: Query,
    options: ReplicaOptions & ReadOptions,
    parts: Pick<ReplicaParts<W, T>, "decode" | "empty"> & { missing?: W; closed?(): void },
    make: (parts: ReplicaParts<W, T>) => R,
  ): R {
    const { consistency = "stale", filter, near, nodeMeta } = options;
    const reads: ReadOptions = { ...options, consistency };
    const { token: secret = "", ...place } = this.#transport.identity(reads);
    const replica = make({
      ...this.#options,
      ...parts,
      target: this.#target(path, query, reads, parts.missing),
      question: JSON.stringify([place, path, query, filter, near, nodeMeta]),
      secret,
      closed: () => {
        this.#open.delete(replica);
        parts.closed?.();
      },
    });
    this.#open.add(replica);
    return replica;
  }

  /** Yields the answers of a GET as they change, without caching them. */
  watch<W>(path: string, query: Query, missing: W, options: WatchOptions = {}): AsyncIterable<Read<W>> {
    return this.#options.source(this.#target(path, query, {}, missing), options);
  }

  #target<W>(path: string, query: Query, reads: ReadOptions, missing?: W): WatchTarget<W> {
    const target: WatchTarget<W> = {
      path,
      read: (given) => this.#transport.read<W>(path, { ...reads, ...given }, query, missing),
    };
    // Streams cannot sort by distance.
    if (reads.near === undefined)
      target.stream = (since, signal) =>
        this.#transport.send({
          method: "GET",
          path: `watch/${path}`,
          query: { ...query, since: since || undefined },
          options: { ...reads, signal },
        });
    return target;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#open].map((replica) => replica.close()));
  }
}
