// Reserves a few descriptors for files, because a server that cannot open its next log file has to stop.
import fs from "node:fs";
import { devNull } from "node:os";

const SPARE = 6;
const spare: number[] = [];
let spareWanted = 0;

/** Starts reserving descriptors for `withSpare`. */
export function keepSpareDescriptors(): void {
  spareWanted = SPARE;
  refillSpare();
}

/** Replaces the descriptors that `withSpare` used. Call it after closing a file. */
export function refillSpare(): void {
  try {
    while (spare.length < spareWanted) spare.push(fs.openSync(devNull, "r"));
  } catch {
    // Try again when the next file is closed.
  }
}

/** True if the process or the system has run out of descriptors. */
export const isOutOfDescriptors = (error: unknown): boolean => {
  const code = (error as NodeJS.ErrnoException | null)?.code;
  return code === "EMFILE" || code === "ENFILE";
};

/**
 * Runs an operation that needs a descriptor. If none is free, releases a reserved one and retries.
 * @param again a synchronous version of `first`, so that no connection can take the descriptor in between
 */
export async function withSpare<T>(first: () => Promise<T>, again: () => T): Promise<T> {
  try {
    return await first();
  } catch (error) {
    const free = isOutOfDescriptors(error) ? spare.pop() : undefined;
    if (free === undefined) throw error;
    fs.closeSync(free);
    return again();
  }
}
