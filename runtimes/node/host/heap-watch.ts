// Warns when the heap is nearly full. Garbage collection then dominates, and a start can take a minute, not seconds.
// It also warns when the machine or container is nearly full, because the values of keys lie outside the heap.
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import type { HeapUse } from "../../../src/platform.ts";
import { cacheBytesFor } from "../../../src/util/memory-budget.ts";
import { ifAvailable } from "./system-answers.ts";
import { IGNORES_V8_FLAGS_IN_NODE_OPTIONS, LACKS_V8_HEAP } from "../workarounds.ts";

/** The heap usage that triggers the warning, and the usage below which it is re-armed. From 80%, V8 may give up. */
const FULL = 0.7;
const ROOM_AGAIN = 0.6;
const MIB = 1024 * 1024;
/** Deno ignores this flag in NODE_OPTIONS. */
const FLAGS_VARIABLE = IGNORES_V8_FLAGS_IN_NODE_OPTIONS ? "DENO_V8_FLAGS" : "NODE_OPTIONS";

/** V8's limit includes 3 × 64 MiB for the young generation, but only the old generation fills up. */
const YOUNG_BYTES = 192 * MIB;

/** The heap's usage and limit, in bytes. */
export type HeapFacts = Pick<ReturnType<typeof getHeapStatistics>, "used_heap_size" | "heap_size_limit">;

const oldGeneration = ({ used_heap_size: used, heap_size_limit: whole }: HeapFacts): HeapUse => ({
  used,
  limit: Math.max(whole - YOUNG_BYTES, whole / 8),
});

/** Implements `HostFacts.heap`. Bun's heap has no limit, so there it compares the process with the machine. */
export const heapUse = (): HeapUse => (LACKS_V8_HEAP ? residentUse() : oldGeneration(getHeapStatistics()));

/** Implements `HostFacts.resident`. */
export function residentUse(): HeapUse {
  return { used: ifAvailable(() => process.memoryUsage.rss()) ?? 0, limit: memoryLimit() };
}

/** The memory of the machine, or of the container. Infinity if Deno may not ask. */
function memoryLimit(): number {
  try {
    return Math.min(totalmem(), process.constrainedMemory?.() || Infinity);
  } catch {
    return Infinity;
  }
}

/** Implements `Platform.cacheBytes`. */
export const cacheBytes = (): number => cacheBytesFor(memoryLimit(), heapUse().limit);

/** Returns a function to call periodically. @param warn called once each time the heap becomes nearly full */
export function heapWatch(warn: (message: string) => void, facts: () => HeapFacts = getHeapStatistics): () => void {
  return whenFull(
    () => oldGeneration(facts()),
    (figures) =>
      warn(
        `The heap is nearly full: ${figures}. Everything takes much longer, and the agent may run out of memory. ` +
          `Raise the limit, for example with ${FLAGS_VARIABLE}=--max-old-space-size=4096 (MiB), or store less data`,
      ),
  );
}

/** Like `heapWatch`, for the whole process. */
export function residentWatch(warn: (message: string) => void, use: () => HeapUse = residentUse): () => void {
  return whenFull(use, (figures) =>
    warn(
      `The agent uses most of the memory of its machine or container: ${figures}. The system may kill it. ` +
        "Give it more memory, or store less data",
    ),
  );
}

function whenFull(use: () => HeapUse, say: (figures: string) => void): () => void {
  let isSaid = false;
  return () => {
    const { used, limit } = use();
    const part = used / limit;
    if (part < ROOM_AGAIN) isSaid = false;
    if (isSaid || part < FULL) return;
    isSaid = true;
    say(`${Math.round(used / MIB)} of ${Math.round(limit / MIB)} MiB`);
  };
}
