// An in-memory copy of an API answer. Lookups take microseconds and report the value's age. On errors, the last value
// is served indefinitely. In a long-running process, a watch keeps the value current.
//
// On runtimes where nothing runs between requests, such as Workers, lookups trigger the refresh. A value younger than
// `freshMs` is served as is. Up to `youngMs`, it is served while a refresh runs. After that, the caller waits for the
// refresh, and gets the old value only if the refresh fails.
import type { Uint64 } from "../types/records.ts";
import type { Clock } from "./clock.ts";
import { backoffMs, within } from "./clock.ts";
import { stringifyJson } from "./json.ts";
import type { ClientStorage, Kept } from "./storage.ts";
import { kept } from "./storage.ts";
import type { Read } from "./transport.ts";
import type { Watched, WatchSource, WatchTarget } from "./watch.ts";

/**
 * How long a watch query blocks (±10% jitter), and a grace period for its reply. The grace period starts after the wait
 * and the 1/16 jitter that Consul adds.
 */
const WAIT_MS = 60_000;
const WAIT_GRACE_MS = 10_000;
/** Minimum time between queries, for values that change constantly. */
const INTERVAL_MS = 100;
/** How often an unchanged answer is rewritten to storage, to keep its timestamp current. */
const KEEP_MS = 60_000;

/** How a replica is kept up to date. */
export interface ReplicaOptions {
  /** Whether to run a background watch. Defaults to true if the runtime allows background work. */
  background?: boolean;
  /** Without a watch: values up to this age are served without a refresh. Default: 5 s. */
  freshMs?: number;
  /**
   * Without a watch: values up to this age are served while a refresh runs. For older values, the caller waits for the
   * refresh. Default: 60 s.
   */
  youngMs?: number;
  /** How long a lookup waits for a server. Default: 5 s. */
  timeoutMs?: number;
}

/** Options for a lookup that may trigger a refresh. */
export interface LookupOptions {
  signal?: AbortSignal;
  /** Keeps a refresh alive after the response: `ctx.waitUntil` of a Worker's request. */
  waitUntil?(promise: Promise<unknown>): void;
}

/** A value and its freshness. */
export interface Lookup<T> {
  readonly value: T;
  /** Time since a server last confirmed the value; Infinity if none has. */
  readonly ageMs: number;
  /** True if the value may be out of date, because the last refresh failed or a refresh is overdue. */
  readonly stale: boolean;
  /** The error from the last refresh or from decoding, or null. */
  readonly error: unknown;
  readonly index: Uint64;
  /** Where the value came from. "none" means that nothing is loaded yet and `value` is empty. */
  readonly source: "none" | "storage" | "server";
}

/** The dependencies of a replica. */
export interface ReplicaParts<W, T> {
  target: WatchTarget<W>;
  /** Decodes an answer. Passes partial failures to `report`, and throws on total failure. `before` is the old value. */
  decode(wire: W, before: T, report: (error: unknown) => void): T;
  empty: T;
  /** Together with `secret`, identifies the answer in storage. */
  question: string;
  secret: string;
  clock: Clock;
  source: WatchSource;
  storage?: ClientStorage;
  waitUntil?(promise: Promise<unknown>): void;
  closed(): void;
}

/** An in-memory copy of an answer. */
export class Replica<W, T> implements AsyncDisposable {
  readonly #parts: ReplicaParts<W, T>;
  readonly #background: boolean;
  readonly #freshMs: number;
  readonly #youngMs: number;
  readonly #timeoutMs: number;
  readonly #kept: Kept | undefined;
  /** Called at the next change. */
  readonly #waiting: (() => void)[] = [];
  #stop: AbortController | null = null;
  #isClosed = false;
  #value: T;
  #wire: W | undefined;
  #index: Uint64 = 0;
  #source: Lookup<T>["source"] = "none";
  /** When the value was last known to be current, by `clock.now`. */
  #confirmedAt = -Infinity;
  #error: unknown = null;
  #decodeError: unknown = null;
  #failures = 0;
  /** Without a watch: when the current refresh began, and when the next may begin. */
  #askedAt = -Infinity;
  #retryAt = -Infinity;
  #keptAt = -Infinity;
  #keeping: Promise<void> | null = null;

  constructor(parts: ReplicaParts<W, T>, options: ReplicaOptions = {}) {
    this.#parts = parts;
    this.#value = parts.empty;
    this.#background = options.background ?? allowsBackgroundWork();
    this.#freshMs = options.freshMs ?? 5_000;
    this.#youngMs = options.youngMs ?? 60_000;
    this.#timeoutMs = options.timeoutMs ?? 5_000;
    this.#kept =
      parts.storage &&
      kept(parts.storage, parts.question, parts.secret, (task) =>
        within(parts.clock, this.#timeoutMs, null, task).catch(() => null),
      );
    if (this.#background) {
      this.#stop = new AbortController();
      void this.#recall();
      void this.#follow(this.#stop.signal);
    }
  }

  get #ageMs(): number {
    return Math.max(0, this.#parts.clock.now() - this.#confirmedAt);
  }

  /** Returns the value from memory and never throws. With `waitUntil` and no watch, starts a refresh if one is due. */
  lookup(options?: LookupOptions): Lookup<T> {
    if (!this.#background) {
      const waitUntil = options?.waitUntil ?? this.#parts.waitUntil;
      if (waitUntil !== undefined && this.#isDue()) waitUntil(this.#refresh(options?.signal));
    }
    const ageMs = this.#ageMs;
    const error = this.#error ?? this.#decodeError;
    return {
      value: this.#value,
      ageMs,
      stale: error !== null || this.#source !== "server" || ageMs > (this.#background ? WAIT_MAX_MS : this.#freshMs),
      error,
      index: this.#index,
      source: this.#source,
    };
  }

  /**
   * Like `lookup`, but waits for a first value or, without a watch, for a recent enough one. If no server is reachable,
   * returns the cached value regardless of its age.
   * @throws the server's error, a TimeoutError or the signal's reason, if there is no value
   */
  async ready(options: LookupOptions = {}): Promise<Lookup<T>> {
    if (this.#background) {
      if (this.#source === "none") await this.#first(options.signal);
      return this.lookup();
    }
    if (this.#source === "none") await this.#recall();
    // Respect the backoff even if there is no value yet.
    if (this.#source === "none" && this.#parts.clock.now() < this.#retryAt) throw this.#error;
    const mayWait = (options.waitUntil ?? this.#parts.waitUntil) === undefined || this.#ageMs > this.#youngMs;
    if (this.#source === "none" || (mayWait && this.#isDue())) await this.#refresh(options.signal);
    if (this.#source === "none") throw this.#error ?? this.#decodeError;
    return this.lookup(options);
  }

  /** Yields the current value and then each change, until the signal aborts or the replica is closed. */
  async *changes(options: { signal?: AbortSignal } = {}): AsyncGenerator<Lookup<T>, void, undefined> {
    const { signal } = options;
    let shown: W | undefined;
    for (;;) {
      if (signal?.aborted || this.#isClosed) return;
      if (!this.#background) await this.ready({ signal }).catch(() => {});
      if (this.#source !== "none" && this.#wire !== shown) {
        shown = this.#wire;
        yield this.lookup();
      } else if (this.#background)
        await within(this.#parts.clock, Infinity, signal, () => this.#change()).catch(() => {});
      else await this.#parts.clock.sleep(this.#freshMs, signal);
    }
  }

  /** Stops the watch. The last value stays available. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#stop?.abort(new Error("closed"));
    this.#parts.closed();
    this.#changed();
    await this.#keeping;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { target, clock, source } = this.#parts;
    const read: Watched<W> = (options) => {
      const waitMs = Math.round(WAIT_MS * (0.9 + 0.2 * clock.random()));
      const limitMs = waitMs + waitMs / 16 + WAIT_GRACE_MS;
      return within(clock, limitMs, options.signal, (inner) =>
        target.read({ ...options, wait: `${waitMs}ms`, signal: inner }),
      );
    };
    const options = {
      ...clock,
      signal,
      intervalMs: INTERVAL_MS,
      retryMs: (failures: number) => backoffMs(failures, clock.random),
      onAnswer: (answer: Read<unknown>) => this.#confirmed(answer),
      onError: (error: unknown) => this.#failed(error),
    };
    try {
      for await (const answer of source({ ...target, read }, options)) this.#take(answer.value, answer.index);
    } catch (error) {
      this.#failed(error);
    }
  }

  async #refresh(signal?: AbortSignal): Promise<void> {
    const { target, clock } = this.#parts;
    const start = clock.now();
    this.#askedAt = start;
    try {
      const answer = await within(clock, this.#timeoutMs, signal, (inner) => target.read({ signal: inner }));
      // Do not wait for another request's storage write. It may have been cancelled along with that request.
      this.#keeping = null;
      this.#confirmed(answer);
      if (stringifyJson(this.#wire) !== stringifyJson(answer.value)) this.#take(answer.value, answer.index);
      await this.#keeping;
    } catch (error) {
      if (signal?.aborted) {
        // The caller aborted. The server did not fail, so no backoff applies.
        if (this.#source === "none") throw error;
      } else {
        this.#failed(error);
        this.#retryAt = clock.now() + backoffMs(this.#failures, clock.random);
      }
    } finally {
      if (this.#askedAt === start) this.#askedAt = -Infinity;
    }
  }

  /** True if a refresh is needed and no backoff applies. A refresh older than the timeout counts as cancelled. */
  #isDue(): boolean {
    const now = this.#parts.clock.now();
    return (
      !this.#isClosed && this.#ageMs > this.#freshMs && now >= this.#retryAt && now - this.#askedAt > this.#timeoutMs
    );
  }

  /** Loads the value from storage, unless a server answers first. */
  async #recall(): Promise<void> {
    const { clock } = this.#parts;
    const answer = await this.#kept?.read();
    if (!answer || this.#source !== "none") return;
    this.#confirmedAt = clock.now() - Math.max(0, clock.wall() - answer.at);
    this.#source = "storage";
    this.#take(answer.wire as W, answer.index);
  }

  #confirmed(answer: Read<unknown>): void {
    const { clock } = this.#parts;
    this.#failures = 0;
    this.#error = null;
    this.#retryAt = -Infinity;
    // A follower's answer is only as recent as its last contact with the leader.
    this.#confirmedAt = clock.now() - answer.lastContactMs;
    this.#source = "server";
    this.#index = answer.index;
    if (this.#wire !== undefined && clock.now() - this.#keptAt >= KEEP_MS) this.#keep();
  }

  #failed(error: unknown): void {
    this.#failures += 1;
    this.#error = error;
    this.#changed();
  }

  #take(wire: W, index: Uint64): void {
    this.#wire = wire;
    this.#decodeError = null;
    const report = (error: unknown): void => void (this.#decodeError ??= error);
    try {
      this.#value = this.#parts.decode(wire, this.#value, report);
    } catch (error) {
      // Keep the last value that could be decoded.
      report(error);
    }
    this.#index = index;
    if (this.#source === "server") this.#keep();
    this.#changed();
  }

  /** Saves the answer to storage. If a write is in progress, the latest answer is written after it. */
  #keep(): void {
    const { clock } = this.#parts;
    // Never overwrite a good answer with one that cannot be decoded.
    if (this.#decodeError !== null) return;
    this.#keptAt = -Infinity;
    this.#keeping ??= (async () => {
      while (this.#keptAt === -Infinity) {
        this.#keptAt = clock.now();
        await this.#kept?.write({ at: clock.wall() - this.#ageMs, index: this.#index, wire: this.#wire });
      }
      this.#keeping = null;
    })();
  }

  /** Resolves at the next change. */
  #change(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #changed(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Waits for the first value. */
  async #first(signal?: AbortSignal): Promise<void> {
    try {
      await within(this.#parts.clock, this.#timeoutMs, signal, async (inner) => {
        while (this.#source === "none" && !this.#isClosed && !inner.aborted) await this.#change();
      });
    } catch (error) {
      if (signal?.aborted || this.#error === null) throw error;
    }
    if (this.#source === "none") throw this.#error ?? new Error("closed");
  }
}

/** The longest that one watch query can take. */
const WAIT_MAX_MS = WAIT_MS * 1.1 * 1.0625 + WAIT_GRACE_MS;

/** True if the runtime allows work between requests. Edge runtimes do not. */
function allowsBackgroundWork(): boolean {
  const { navigator, EdgeRuntime } = globalThis as { navigator?: { userAgent?: string }; EdgeRuntime?: unknown };
  return navigator?.userAgent !== "Cloudflare-Workers" && EdgeRuntime === undefined;
}
