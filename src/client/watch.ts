// Watches a read with blocking queries, following the rules for clients: reset the index if it goes backwards, never
// send index 0 twice, skip unchanged answers, back off after failures, and do not spin if a query fails to block.
import type { Uint64 } from "../types/records.ts";
import type { Sleep } from "./clock.ts";
import { systemClock } from "./clock.ts";
import { stringifyJson } from "./json.ts";
import type { Read, ReadOptions } from "./transport.ts";

/** Retries wait 5 s, 20 s, 45 s and so on, up to this limit. */
const RETRY_MAX_MS = 180_000;
const RETRY_MS = 5_000;
/** A query that returns an unchanged index faster than this did not block. */
const HELD_MS = 500;

/** Timing and callbacks for a watch. */
export interface WatchOptions {
  /** Ends the watch. */
  signal?: AbortSignal;
  /** How long each query blocks. Default: "2m", which is below the timeouts of common `fetch` implementations. */
  wait?: string;
  /** Called before each retry. */
  onError?(error: unknown, retryMs: number): void;
  /** Called with every answer, even if it is unchanged. */
  onAnswer?(answer: Read<unknown>): void;
  /** Returns the delay after consecutive failures. Defaults to the backoff of Consul's watches. */
  retryMs?(failures: number): number;
  /** Minimum time between queries. Default: 0. */
  intervalMs?: number;
  sleep?: Sleep;
  /** Monotonic milliseconds. */
  now?(): number;
}

/** A read that takes `index` or `hash`. */
export type Watched<T> = (options: ReadOptions & { hash?: string }) => Promise<Read<T>>;

/** Yields the first answer and then each change, until the signal is aborted. */
export async function* watch<T>(
  read: Watched<T>,
  options: WatchOptions = {},
): AsyncGenerator<Read<T>, void, undefined> {
  const { signal, wait = "2m", sleep = systemClock.sleep, now = systemClock.now, intervalMs = 0 } = options;
  const retryAfterMs = options.retryMs ?? ((failures) => Math.min(RETRY_MS * failures ** 2, RETRY_MAX_MS));
  let index: Uint64 | undefined;
  let hash: string | undefined;
  let shown: string | null = null;
  let failures = 0;
  for (;;) {
    if (signal?.aborted) return;
    const asked = index;
    const start = now();
    let answer: Read<T>;
    try {
      answer = await read({ signal, wait, index, hash });
    } catch (error) {
      if (signal?.aborted) return;
      failures += 1;
      index = undefined;
      hash = undefined;
      const retryMs = retryAfterMs(failures);
      options.onError?.(error, retryMs);
      await sleep(retryMs, signal);
      continue;
    }
    if (signal?.aborted) return;
    failures = 0;
    options.onAnswer?.(answer);
    hash = answer.contentHash ?? undefined;
    index = hash === undefined ? nextIndex(index, answer.index) : undefined;
    const text = stringifyJson(answer.value);
    if (text !== shown) {
      shown = text;
      yield answer;
    }
    const tookMs = now() - start;
    // If the endpoint does not block, poll it at intervals.
    const isHeld = hash !== undefined || (answer.index !== 0 && (answer.index !== asked || tookMs >= HELD_MS));
    const pauseMs = isHeld ? intervalMs - tookMs : RETRY_MS;
    if (pauseMs > 0) await sleep(pauseMs, signal);
  }
}

/** Returns the index for the next query, or undefined to start over if the index went backwards. */
function nextIndex(before: Uint64 | undefined, index: Uint64): Uint64 | undefined {
  if (before !== undefined && index < before) return undefined;
  return index > 0 ? index : 1;
}

/** The resource to watch, with the requests that a `WatchSource` can make for it. */
export interface WatchTarget<T> {
  /** The encoded path, relative to "/v1/". */
  path: string;
  /** Runs one blocking query. */
  read: Watched<T>;
  /** Opens the change stream at id `since`, until the signal aborts. Absent if the resource cannot be streamed. */
  stream?(since: string, signal: AbortSignal): Promise<Response>;
}

/** A source of changes. It calls `onAnswer` and `onError`, and yields like `watch`. */
export type WatchSource = <T>(target: WatchTarget<T>, options: WatchOptions) => AsyncIterable<Read<T>>;

/** Uses blocking queries, which every server supports. */
export const longPolls: WatchSource = ({ read }, options) => watch(read, options);
