// Limits how many requests may wait for a connection to the agent. Each one takes memory, so the limit depends on the
// heap: a program with a small heap must have a call refused before it runs out of memory.
import { HEAP_BYTES_PER_CALL, QUEUE_MAX, QUEUE_STEP } from "../retries-and-timeouts.ts";

interface V8 {
  getHeapStatistics(): { heap_size_limit: number };
  getHeapSpaceStatistics(): { space_name: string; space_size: number }[];
}

/** V8 lets its young generation grow to this size. */
const YOUNG_BYTES_MAX = 192 * 2 ** 20;

/**
 * Whether a queue of this length takes no further request. Asking V8 for the heap's size takes time, so that is done
 * only when the length is a multiple of `QUEUE_STEP`.
 */
export function isQueueFull(length: number): boolean {
  if (length >= QUEUE_MAX) return true;
  return length > 0 && length % QUEUE_STEP === 0 && length * HEAP_BYTES_PER_CALL > lastingBytes();
}

/** How much memory there is for objects that live long. */
function lastingBytes(): number {
  const { process } = globalThis as { process?: { getBuiltinModule(name: "v8"): V8 } };
  try {
    const v8 = process!.getBuiltinModule("v8");
    const size = v8.getHeapSpaceStatistics().find((space) => space.space_name === "new_space")!.space_size;
    // The limit includes the young generation, which is half as large again as that space, and may still double.
    const young = Math.min(3 * size, YOUNG_BYTES_MAX);
    // Bun reports no size, and a limit that it does not have.
    return size ? v8.getHeapStatistics().heap_size_limit - young : Infinity;
  } catch {
    // The runtime has no V8, or does not tell.
    return Infinity;
  }
}
