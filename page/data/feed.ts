// A list that the server keeps up to date, by the shared stream or by blocking queries.
import { batch, signal } from "@preact/signals";
import { ClientError, type Query } from "../../src/client/transport.ts";
import type { Uint64 } from "../../src/types/records.ts";
import { agent, api, inTime, isRefusal } from "./agent.ts";
import { pause, report } from "./connection.ts";

export interface FeedSource<T> {
  /** The path below /v1/watch/, with its query. Absent if there is no such watch. */
  of?: string;
  /** The blocking query to use without a stream, and how to key its items. An object is one item. */
  readonly poll?: { readonly path: string; readonly query?: Query; rows(item: never): [string, T][] };
  /** Applies changes in place of the default, which keeps them in `rows`. */
  apply?(changes: readonly FeedChange<T>[], whole?: StateFields): void;
  /** Called before each read of `poll`. */
  reading?(): void;
  /** Keeps the rows current after a read at `index`, in place of blocking. Resolves when they must be read again. */
  follow?(feed: PageFeed<T>, index: Uint64, stop: AbortSignal): Promise<void> | undefined;
  changed?(before: T | undefined, after: T | undefined): void;
}

/** What comes with a whole state. */
export interface StateFields {
  Begins?: { Time: string };
  Earlier?: boolean;
}

/** A deletion has no value. */
export interface FeedChange<T> {
  Key: string;
  Value?: T;
}

export interface PageFeedState<T> {
  /** Changed in place. The state around it is new after each change. */
  readonly rows: ReadonlyMap<string, T>;
  readonly isLoaded: boolean;
  readonly error?: unknown;
}

export const RETRY_MS = 1500;
export const REFUSED_RETRY_MS = 30_000;
/** A busy Consul would otherwise send the whole list as fast as the page can read it. */
const POLL_GAP_MS = 500;

/** One write often changes several feeds. Gathering them draws once, and bounds the work in a busy datacenter. */
const GATHER_MS = 60;
const unpublished = new Set<PageFeed<unknown>>();

export class PageFeed<T> {
  readonly source: FeedSource<T>;
  readonly #rows = new Map<string, T>();
  #latest: PageFeedState<T> = { rows: this.#rows, isLoaded: false };
  readonly state = signal(this.#latest);
  /** Where the stream resumes. */
  id = "";

  constructor(source: FeedSource<T>) {
    this.source = source;
  }

  /** With `whole`, the changes replace all rows. */
  receive(changes: readonly FeedChange<T>[], whole?: StateFields): void {
    if (this.source.apply) this.source.apply(changes, whole);
    else {
      if (whole) for (const key of this.#rows.keys()) this.#set(key, undefined);
      for (const { Key, Value } of changes) this.#set(Key, Value);
    }
    this.#publish({ rows: this.#rows, isLoaded: true }, whole ? 0 : GATHER_MS);
  }

  #set(key: string, value: T | undefined): void {
    this.source.changed?.(this.#rows.get(key), value);
    if (value === undefined) this.#rows.delete(key);
    else this.#rows.set(key, value);
  }

  /** A refusal also drops the rows, since the reader may no longer see them. */
  fail(error: unknown): void {
    if (isRefusal(error)) {
      this.id = "";
      this.receive([], {});
    } else if (this.#latest.isLoaded) return;
    this.#publish({ rows: this.#rows, isLoaded: false, error }, 0);
  }

  #publish(state: PageFeedState<T>, delayMs: number): void {
    this.#latest = state;
    if (unpublished.size === 0)
      setTimeout(
        () =>
          batch(() => {
            for (const feed of unpublished) feed.state.value = feed.#latest;
            unpublished.clear();
          }),
        delayMs,
      );
    unpublished.add(this);
  }

  /** Repeats the blocking query until `stop` aborts. */
  async poll(stop: AbortSignal): Promise<void> {
    const { poll } = this.source;
    if (poll === undefined)
      return this.fail(
        new ClientError(404, "This needs a streaming connection, which the agent or a proxy does not allow."),
      );
    const consistency = agent.peek()?.Sleeps ? "default" : "stale";
    let index: Uint64 | undefined;
    this.id = "";
    stop.addEventListener("abort", () => report(stop, false));
    while (!stop.aborted) {
      try {
        this.source.reading?.();
        const read = await api.read<never[] | null>(
          poll.path,
          { ...inTime(), index, wait: "50s", consistency, signal: stop },
          poll.query,
          null,
        );
        if (read.index !== index)
          this.receive(
            [read.value ?? []]
              .flat()
              .flatMap(poll.rows)
              .map(([Key, Value]) => ({ Key, Value })),
            {},
          );
        index = read.index || 1;
        report(stop, false);
        const following = this.source.follow?.(this, index, stop);
        if (following) index = undefined;
        await following;
        await pause(POLL_GAP_MS);
      } catch (error) {
        if (stop.aborted) return;
        index = undefined;
        this.fail(error);
        report(stop, !isRefusal(error));
        await pause(isRefusal(error) ? REFUSED_RETRY_MS : RETRY_MS);
      }
    }
  }
}
