// Where feeds have no watch, as at the edge, each would need a request of its own to refresh its answer. This refreshes
// those of one client in one request, `GET /v1/batch`. The feed that is due takes others along, its riders. Each runs
// its usual read, which gets its response from the batch instead of the network.
import type { BatchAnswer } from "../../types/read-batch.ts";
import { inLane } from "../budget/budget.ts";
import { BATCH_CHARS_MAX, BATCH_MAX, BATCH_PAUSE_MS, BATCH_UNKNOWN_MS } from "../retries-and-timeouts.ts";
import type { ClientError, ReadOptions, Transport, Via } from "../transport.ts";

/** Ends the read of a feed that was taken along and got no answer. That is no failure: it refreshes when it is due. */
export const LEFT_OUT: object = {};

/** A feed, as a batch sees it. */
export interface BatchedFeed {
  /** Whether it has been looked up since then, and a refresh is worth its while. */
  wants(sinceMs: number): boolean;
  /** Refreshes it. Never rejects. */
  ride(via: Via, signal?: AbortSignal): Promise<void>;
  /** Its last answer from a batch. */
  last?: BatchAnswer;
  /** It stays out of batches until then, because its answer did not fit. */
  aloneUntil?: number;
}

/**
 * Runs the refresh of a feed that is due, and those of the others that want one.
 * @param others feeds that agree with it in `options`, the most recently used last
 */
export type Together = (
  due: BatchedFeed,
  others: BatchedFeed[],
  sinceMs: number,
  options: ReadOptions,
  signal?: AbortSignal,
) => Promise<unknown>;

/** Returns the `Together` of one client. */
export function batches(transport: Transport, now: () => number): Together {
  let pausedUntil = -Infinity;
  return (due, others, sinceMs, options, outer) => {
    const mayRide = ({ aloneUntil = pausedUntil }: BatchedFeed): boolean => now() >= Math.max(aloneUntil, pausedUntil);
    const riders = others.filter((each) => each !== due && mayRide(each) && each.wants(sinceMs)).slice(1 - BATCH_MAX);
    if (!riders.length || !mayRide(due)) return due.ride(undefined, outer);
    const read: string[] = [];
    const tag: string[] = [];
    const listeners: ((() => void) | undefined)[] = [];
    const onProgress = (): void => listeners.forEach((listener) => listener?.());
    let chars = 0;
    let answers: Promise<BatchAnswer[] | undefined> | undefined;
    const send = async (signal?: AbortSignal): Promise<BatchAnswer[] | undefined> => {
      // Every read of this batch begins in this tick.
      await Promise.resolve();
      try {
        const { value } = await transport.read<BatchAnswer[]>(
          "batch",
          inLane("background", { ...options, signal, onProgress }),
          {
            read,
            tag,
          },
        );
        if (value.length === read.length && value.every((each) => each.Status)) return value;
        throw value;
      } catch (error) {
        // Consul does not know the route. After any other failure, single reads tell its cause.
        if (!outer?.aborted)
          pausedUntil = now() + ((error as ClientError)?.status === 404 ? BATCH_UNKNOWN_MS : BATCH_PAUSE_MS);
        signal?.throwIfAborted();
      }
    };
    const ride = (rider: BatchedFeed): Promise<void> => {
      let isSeated = false;
      return rider.ride(async (target, signal, listener) => {
        // A read may take further requests. Those go alone.
        if (isSeated) return;
        isSeated = true;
        const { last } = rider;
        if ((chars += encodeURIComponent(target).length) < BATCH_CHARS_MAX) {
          const at = read.push(target) - 1;
          listeners.push(listener);
          tag.push(last?.Tag ?? "");
          const answer = (await (answers ??= send(signal)))?.[at];
          if (answer?.Status === 413) rider.aloneUntil = now() + BATCH_PAUSE_MS;
          else if (answer) {
            const { Body, Status, Headers } = (rider.last = { ...last, ...answer });
            return new Response(Body, { status: Status, headers: Headers });
          }
        }
        if (rider !== due) throw LEFT_OUT;
      }, outer);
    };
    return Promise.all([due, ...riders].map(ride));
  };
}
