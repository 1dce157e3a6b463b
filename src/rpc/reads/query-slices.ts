// Runs a blocking query as a series of shorter ones, which notices a server that no longer gets updates. Each slice may
// go to another server. Only the last one needs a value, so an idle query costs its link next to nothing.
import { type Answer, waitIndexOf } from "../answer.ts";
import { isHungUp } from "../forward/hang-up.ts";
import type { QueryRequest } from "../request.ts";

const SLICE_MS = 30_000;

/** The agent that runs one query. */
export interface SliceHost<A, R> {
  /** Monotonic milliseconds. */
  now(): number;
  /** This server leads the query's datacenter, so it needs no slices. */
  isLeader(): boolean;
  /** The agent is about to stop, so the current slice is the last. */
  isEnding(): boolean;
  read(slice: QueryRequest<A, R>): Promise<Answer<R>>;
}

/** Repeats the query until its index moves or its time is up. @throws as `host.read` */
export async function inSlices<A, R>(request: QueryRequest<A, R>, host: SliceHost<A, R>): Promise<Answer<R>> {
  const { read } = request;
  let until = host.now() + read.waitMs;
  let { fingerprint, asConsul } = read;
  let isGone = false;
  const forget = read.onGone?.(() => {
    isGone = true;
  });
  try {
    for (;;) {
      const leftMs = Math.max(0, until - host.now());
      const waitMs = host.isLeader() ? leftMs : Math.min(leftMs, SLICE_MS);
      const sliceEndMs = host.now() + waitMs;
      const onlyNews = read.onlyNews === true || waitMs < leftMs;
      const answer = await host.read({ ...request, read: { ...read, waitMs, fingerprint, asConsul, onlyNews } });
      ({ fingerprint } = answer.shared);
      // A query that has waited for a whole slice has not just arrived, so the next slice is judged as a wait that goes
      // on.
      if (asConsul === "arriving" && host.now() >= sliceEndMs) asConsul = "held";
      const hasMoved = waitIndexOf(answer, asConsul) > read.index || answer.shared.replaced === true;
      if (hasMoved || isGone || host.isEnding() || host.now() >= until) {
        if (answer.isUnchanged !== true || read.onlyNews === true) return answer;
        if (isGone) return new Promise(() => {});
        // This slice was not meant to be the last, so one more fetches the value.
        until = host.now();
      }
      answer.shared.read.rest?.close();
    }
  } catch (error) {
    // As at the server itself, a caller that has left gets no answer.
    if (isGone && isHungUp(error)) return new Promise(() => {});
    throw error;
  } finally {
    forget?.();
  }
}
