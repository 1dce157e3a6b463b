// What the rest of the client sees of a feed. A feed keeps the answer to one GET in memory and up to date, by a watch
// or by refreshes. All replicas that need that answer share it, each with its own codec. `replica-feed.ts` implements
// it.
import type { ConnectionBudget } from "../budget/budget.ts";
import type { Clock } from "../clock.ts";
import type { BatchedFeed } from "./refresh-together.ts";
import type { Lookup, LookupOptions, Replica } from "./replica.ts";
import type { FeedAnswers, Decode } from "./decoder.ts";
import type { AnswerSlot } from "./storage.ts";
import type { Read, ReadOptions } from "../transport.ts";

/** How a feed of a list reports the rows that ACLs hide. */
export interface Hiding<W> {
  /** Names the missing right. */
  readonly message: string;
  /** Whether the answer is empty only for lack of the right. The feed then keeps what it has `known`. */
  hidesAll?(
    answer: Read<W>,
    known: () => Promise<W | undefined>,
    nowMs: number,
    ask: (path: string) => Promise<unknown>,
  ): Promise<boolean>;
}

/** With `isUrgent`, a caller waits for a refresh that `waitUntil` would let run after the response. */
export type ReadyOptions = LookupOptions & { isUrgent?: boolean };

/** With `isPassive`, the loop does not count as a use, and keeps no process alive. */
export type ChangesOptions = { signal?: AbortSignal; isPassive?: boolean };

/** What a feed knew when its client was closed. */
export interface FeedState<W> extends FeedAnswers<W>, Pick<Lookup<W>, "index" | "source" | "error"> {
  confirmedAt: number;
}

/** A feed, as its watch sees it. */
export interface FeedWatcher<W> {
  /** Checks an answer before it is used. One from a server that is behind, or that ACLs hide, keeps the old value. */
  vet(answer: Read<W>, signal?: AbortSignal): Promise<Read<W>>;
  /** A part of an answer has arrived, for the watch or for a refresh. */
  onProgress(): void;
  onAnswer(answer: Read<unknown>): void;
  onError(error: unknown, pauseMs?: number): void;
  /** The first value of a watch may be the one that the feed has. */
  onValue(value: W, isFirst: boolean): void;
  /** The feed may have missed changes. @param lostMs time that the monotonic clock has not counted */
  onGap(lostMs: number): void;
  /** The pause after the next failure. */
  retryMs(): number;
  /** The limit on silence for a read that does not block. */
  silenceMs(): number;
}

/** A watch, as its feed sees it. */
export interface FeedWatch {
  isRunning(): boolean;
  /** Notes a use, and starts the watch if the client has room for it. A `lookup` passes its `hold`. */
  use(hold?: object): void;
  /** While a replica refers to this, the watch does not give way to others. */
  hold(): object;
  /** Connects again. */
  restart(): void;
  stop(): void;
}

/** The shared part of the replicas of one question. */
export interface ReplicaFeedCore<W> extends BatchedFeed {
  /** Whether a use starts a watch. */
  readonly background: boolean;
  isWatching(): boolean;
  readonly watcher: FeedWatcher<W>;
  state(): FeedState<W>;
  /**
   * Returns a new replica, and a function that reads it without starting a refresh. Replicas with the same `codec`
   * share the decoded value. `empty` is the value before the first answer. Closing it drops the shared value of `key`.
   */
  open<T>(
    codec: object,
    decode: Decode<W, T>,
    empty: T,
    waitUntil: LookupOptions["waitUntil"],
    key?: object,
  ): [replica: Replica<T>, peek: () => Lookup<T>];
  /** Returns the value that the feed keeps for `key`. The first call makes it. */
  shared<T>(key: object, make: () => T): T;
  /** Reads another path with the same datacenter, token and consistency. A 404 gives null. */
  ask(path: string, options: ReadOptions): Promise<Read<unknown>>;
  /** Whether ACLs removed rows from the answer. */
  filteredByAcls(): boolean;
  /** Whether the last read has failed, and the next one is not due yet. */
  isPausing(): boolean;
  /** Whether the last read has met an outage. */
  isAway(): boolean;
  /** When a server first answered after the last outage. */
  backAt(): number;
  /**
   * For a caller who cannot use the value: waits for another read, if the last one met an outage or is older than
   * `ageMs`. A watch that works needs none. Never rejects.
   */
  renew(options: LookupOptions, ageMs: number): Promise<unknown>;
  /**
   * Keeps a value that is rarely needed in memory. It is refreshed in the batches of other feeds, and starts a read of
   * its own only when it is old.
   */
  standBy(signal?: AbortSignal): Promise<unknown> | undefined;
  /** Waits for a read that begins now. @throws TimeoutError if a watch stays silent */
  reload(): Promise<unknown>;
  /** Closes all its replicas. */
  close(): Promise<void>;
}

/** What a feed gets from its client. */
export interface FeedContext<W> {
  readonly clock: Clock;
  /** Absent if it may not watch. */
  readonly watch?: FeedWatch;
  /** Its slot in the storage. */
  readonly kept?: AnswerSlot;
  readonly hiding?: Hiding<W>;
  readonly initial?: FeedState<W>;
  readonly budget: ConnectionBudget;
  /** Called once. */
  readonly onClose: () => void;
  /** Refreshes this feed, along with others that have been looked up since `sinceMs`. */
  readonly together: (sinceMs: number, signal?: AbortSignal) => Promise<unknown>;
}
