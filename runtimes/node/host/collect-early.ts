// Bun lets its heap triple before it collects, and has no setting for that once it runs. A collection's time depends on
// the number of live objects. So an early one is cheap on a server whose memory is mostly in buffers, and on a client
// agent.
import { ifAvailable } from "./system-answers.ts";

const MIB = 1024 * 1024;
const GROWTH_BYTES_MIN = 64 * MIB;
/** With more objects than this, the pause would be felt. */
const OBJECT_BYTES_MAX = 128 * MIB;

/** A client agent's heap may grow by this much, or by half. Beyond the second size, it is left to Bun. */
const CLIENT_GROWTH_BYTES = 12 * MIB;
const CLIENT_BYTES_MAX = 64 * MIB;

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

/** Like `bufferWatch`, for the small heap of a client agent. */
export function clientHeapWatch(usage: () => Usage, collect: () => void): () => void {
  let lowestBytes = Infinity;
  return () => {
    const { heapTotal } = usage();
    lowestBytes = Math.min(lowestBytes, heapTotal);
    if (lowestBytes > CLIENT_BYTES_MAX) return;
    if (heapTotal - lowestBytes < Math.max(CLIENT_GROWTH_BYTES, lowestBytes / 2)) return;
    collect();
    lowestBytes = usage().heapTotal;
  };
}

/** Returns a function to call periodically. It is only for Bun, and for an agent that has its process to itself. */
export function earlyCollector(isServer: boolean): () => void {
  const jsc = process.getBuiltinModule("bun:jsc") as { gcAndSweep(): void } | undefined;
  if (jsc === undefined) return () => {};
  const look = (isServer ? bufferWatch : clientHeapWatch)(process.memoryUsage, jsc.gcAndSweep);
  return () => void ifAvailable(look);
}
