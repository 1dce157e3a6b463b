// The archive's code is pure and has no `AbortSignal`, which the storages need.
import type { Ahead } from "../../../src/types/object-storage.ts";

/** Aborts when an object that is read ahead is no longer needed. */
export function unneededSignal({ unneeded }: Ahead): AbortSignal {
  const reading = new AbortController();
  void unneeded.then(() => reading.abort());
  return reading.signal;
}
