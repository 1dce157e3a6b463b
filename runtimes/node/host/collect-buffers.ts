// Bun lets dead buffers grow as large as the live ones before it collects, which doubles a server with large values.
// A collection's time depends on the number of objects, so an early one is cheap when most memory is in buffers.
import { ifAvailable } from "./system-answers.ts";

const MIB = 1024 * 1024;
const CHECK_MS = 200;
const GROWTH_BYTES_MIN = 64 * MIB;
/** With more objects than this, the pause would be felt. */
const OBJECT_BYTES_MAX = 128 * MIB;

type Usage = Pick<NodeJS.MemoryUsage, "arrayBuffers" | "heapTotal">;

/** Returns a function to call periodically. It collects when buffers have grown enough to pay for that. */
export function bufferWatch(usage: () => Usage, collect: () => void): () => void {
  let lowestBytes = 0;
  return () => {
    const { arrayBuffers, heapTotal } = usage();
    lowestBytes = Math.min(lowestBytes, arrayBuffers);
    if (heapTotal > OBJECT_BYTES_MAX) return;
    if (arrayBuffers - lowestBytes < Math.max(GROWTH_BYTES_MIN, 2 * heapTotal, lowestBytes / 5)) return;
    collect();
    lowestBytes = usage().arrayBuffers;
  };
}

/** Only for Bun, and for an agent that has its process to itself. */
export function collectBuffersEarly(): void {
  // Bun 1.2.0 has no getBuiltinModule.
  const jsc = process.getBuiltinModule?.("bun:jsc") as { gcAndSweep(): void } | undefined;
  if (jsc === undefined) return;
  const look = bufferWatch(process.memoryUsage, jsc.gcAndSweep);
  setInterval(() => ifAvailable(look), CHECK_MS).unref();
}
