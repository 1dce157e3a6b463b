// Makes long work pause now and then, so that Raft and other requests can run. It is for work that also waits for disks
// or streams, such as a snapshot, and so cannot be a generator for `long-work-turns.ts`.
import { type Chunks, slicesOf } from "../util/chunks.ts";
import type { Work } from "../util/interruptible-work.ts";
import type { Timers } from "./timers.ts";
import { turnsOf } from "./long-work-turns.ts";

/** A turn ends after this time. The count of bytes also ends it, because in a Worker the clock stands still. */
const TURN_MS = 3;
/** The bytes that one turn handles at most, give or take a step. */
const TURN_BYTES = 256 * 1024;
/** A step should handle about this many bytes. Work that is no larger never waits. */
export const STEP_BYTES: number = 64 * 1024;

/** Call it after each step, with the bytes that the step handled. It resolves when the next step may run. */
export type PaceStep = (bytes: number) => Promise<void> | void;

/**
 * Paces one piece of work. The scheduler rotates its turns between ACL tokens, and all paced work counts as one token.
 * So ten snapshots delay others like one.
 */
export function pacer(timers: Timers): PaceStep {
  let spentBytes = 0;
  let endMs = timers.now + TURN_MS;
  return (bytes) => {
    spentBytes += bytes;
    if (spentBytes < STEP_BYTES || (spentBytes < TURN_BYTES && timers.now < endMs)) return undefined;
    return ownTurn(timers).then(() => void ([spentBytes, endMs] = [0, timers.now + TURN_MS]));
  };
}

/** Feeds a decoder in small steps. */
export async function pushInTurns(
  decoder: { push(chunk: Uint8Array): void },
  bytes: Chunks,
  pace: PaceStep,
): Promise<void> {
  for await (const slice of slicesOf(bytes, STEP_BYTES)) {
    decoder.push(slice);
    await pace(slice.length);
  }
}

/** Resolves in a turn in which no other long work follows. */
export function ownTurn(timers: Timers): Promise<void> {
  const turns = turnsOf(timers);
  return new Promise((resolve) => {
    function* whole(): Work<void> {
      resolve();
      yield turns.rowsMax;
    }
    timers.afterArrivals(() => void turns.run(whole(), { token: "\0paced" }));
  });
}
