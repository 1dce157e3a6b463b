// Watches a read with blocking queries, following the rules for clients: reset the index if it goes backwards, never
// send index 0 twice, skip unchanged answers, back off after failures, and do not spin if a query fails to block.
import type { Uint64 } from "../../types/records.ts";
import { inLane } from "../budget/budget.ts";
import type { Sleep } from "../clock.ts";
import { systemClock } from "../clock.ts";
import { stringifyJson } from "../json.ts";
import { HELD_MS, WATCH_RETRY_MAX_MS, WATCH_RETRY_MS } from "../retries-and-timeouts.ts";
import type { Read, ReadOptions } from "../transport.ts";
import { isOutdated, rereads } from "./monotonic-reads.ts";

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
  const { retryMs = (failures) => Math.min(WATCH_RETRY_MS * failures ** 2, WATCH_RETRY_MAX_MS) } = options;
  let index: Uint64 | undefined;
  let hash: string | undefined;
  let shown: string | undefined;
  let newest: { index: Uint64; confirmedAt: number } | undefined;
  let failures = 0;
  for (;;) {
    if (signal?.aborted) return;
    const asked = index;
    const start = now();
    let answer: Read<T>;
    try {
      answer = await read(inLane("background", { signal, wait, index, hash }));
    } catch (error) {
      if (signal?.aborted) return;
      index = hash = undefined;
      const pauseMs = retryMs(++failures);
      options.onError?.(error, pauseMs);
      await sleep(pauseMs, signal);
      continue;
    }
    if (signal?.aborted) return;
    failures = 0;
    options.onAnswer?.(answer);
    hash = answer.contentHash ?? undefined;
    // Start over if the index went backwards.
    index = hash || (answer.index < (asked ?? 0) && !rereads.has(answer)) ? undefined : answer.index || 1;
    if (!newest || !isOutdated(answer, newest.index, now() - newest.confirmedAt)) {
      newest = { index: answer.index, confirmedAt: now() - answer.lastContactMs };
      const text = stringifyJson(answer.value);
      if (text !== shown) yield answer;
      shown = text;
    }
    const tookMs = now() - start;
    // If the endpoint does not block, poll it at intervals.
    const isHeld = hash || (answer.index && (answer.index !== asked || tookMs >= HELD_MS));
    const pauseMs = isHeld ? intervalMs - tookMs : WATCH_RETRY_MS;
    if (pauseMs > 0) await sleep(pauseMs, signal);
  }
}

/** The resource to watch, with the requests that a `WatchSource` can make for it. */
export interface WatchTarget<T> {
  /** The encoded path, relative to "/v1/". */
  path: string;
  /** Runs one blocking query. */
  read: Watched<T>;
  /** Opens the change stream at id `since`, until the signal aborts. Absent if the resource cannot be streamed. */
  stream?(since: string, signal: AbortSignal): Promise<Response>;
  /** Checks an answer from the stream, and returns the one to use. Those of `read` are already checked. */
  vet?(answer: Read<T>, signal: AbortSignal): Promise<Read<T>>;
}

/** A source of changes. It calls `onAnswer` and `onError`, and yields like `watch`. */
export type WatchSource = <T>(target: WatchTarget<T>, options: WatchOptions) => AsyncIterable<Read<T>>;

/** Uses blocking queries, which every server supports. */
export const longPolls: WatchSource = ({ read }, options) => watch(read, options);
