// What an application sees of an in-memory copy of an API answer. `replica-feed.ts` implements it.
import type { Uint64 } from "../../types/records.ts";

/** How a replica is kept up to date. */
export interface ReplicaOptions {
  /** True keeps a watch until `close`, and false starts none. By default one runs while you can read the replica. */
  background?: boolean;
  /** Without a watch: values up to this age are served without a refresh. Default: 5 s. */
  freshMs?: number;
  /**
   * Without a watch: values up to this age are served while a refresh runs. For older values, the caller waits for the
   * refresh. Default: 60 s.
   */
  youngMs?: number;
  /**
   * How long a lookup waits for a server. By default, a first read goes on while its answer is arriving, and fails
   * after 5 s of silence. If it is queued behind others it gets up to 60 s, as long as those are being answered.
   */
  timeoutMs?: number;
  /** The default `waitUntil` of the object that this call returns. It does not keep the replica from being shared. */
  waitUntil?(promise: Promise<unknown>): void;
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
  /**
   * True if there is trouble: an error, no answer from a server yet, or a server that has lost its leader. Rows that
   * ACLs hide count only if none is left.
   */
  readonly stale: boolean;
  /**
   * Why the last refresh or decoding failed, why no refresh can start, or which permission is missing. Otherwise null.
   */
  readonly error: unknown;
  readonly index: Uint64;
  /** Where the value came from. "none" means that nothing is loaded yet and `value` is empty. */
  readonly source: "none" | "storage" | "server";
}

/** An in-memory copy of an answer. After any error it keeps its last good value. */
export interface Replica<T> {
  /** Calls `close`. */
  [Symbol.asyncDispose](): Promise<void>;
  /**
   * Returns the value from memory and never throws. Without a watch, starts a refresh if one is due. An edge runtime
   * needs `waitUntil` for that, and `error` says so if it is missing.
   */
  lookup(options?: LookupOptions): Lookup<T>;
  /**
   * Like `lookup`, but waits for a first value or, without a watch, for a recent enough one. After the process was
   * suspended, it waits up to 1 s. If no server is reachable, returns the cached value regardless
   * of its age.
   * @throws the server's error, a TimeoutError or the signal's reason, if there is no value
   */
  ready(options?: LookupOptions): Promise<Lookup<T>>;
  /** Yields the current value and then each change, until the signal aborts or the replica is closed. */
  changes(options?: { signal?: AbortSignal }): AsyncGenerator<Lookup<T>, void, undefined>;
  /**
   * Releases this object's reference to the shared replica. The watch stops when the last one is released. The value
   * stays available.
   */
  close(): Promise<void>;
}
