// Forces garbage collections on a small machine, so that garbage stays within its share of the memory limit. No runtime
// does that: each lets tens of megabytes of dead buffers pile up whatever the container's limit, and Bun and Deno have
// no setting for it once they run.
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { HeapUse } from "../../../src/platform.ts";
import { memoryShare } from "../../../src/util/memory-budget.ts";
import { IGNORES_LATE_V8_FLAGS, LACKS_V8_HEAP } from "../workarounds.ts";
import { residentUse } from "./heap-watch.ts";
import { memoryLimit } from "./memory-limit.ts";
import { ifAvailable } from "./system-answers.ts";

const CALM_MS = 200;
const BUSY_MS = 10;
/** Below this part of the limit, a collection would only cost time. */
const SHORT = 0.6;
/**
 * Replaces `SHORT` on V8. It is higher, because V8 collects in the background by itself, and a forced collection stops
 * a throttled agent for a second or two.
 */
const V8_SHORT = 0.75;
/** About what a busy runtime takes beside its heap and buffers: Bun, Deno and Node. */
const RUNTIME_BYTES = (LACKS_V8_HEAP ? 44 : IGNORES_LATE_V8_FLAGS ? 64 : 24) * 1024 * 1024;

/** A runtime's garbage collector. */
export interface Collector {
  /** In bytes, with garbage. */
  sizes(): { objects: number; buffers: number };
  collect(): void;
  /** Replaces `SHORT`. */
  readonly short?: number;
}

/** Returns a function that collects if need be, and says in how many milliseconds to call it again. */
export function garbageWatch(
  { sizes, collect, short = SHORT }: Collector,
  limit: number,
  resident: () => HeapUse,
): () => number {
  const shareBytes = memoryShare({ memoryBytes: limit }, "garbage");
  const total = ({ objects, buffers } = sizes()): number => objects + buffers;
  let lowestBytes = total();
  let lastBytes = lowestBytes;
  let waitMs = CALM_MS;
  return () => {
    const now = sizes();
    const bytes = total(now);
    waitMs = Math.abs(bytes - lastBytes) > shareBytes / 8 ? BUSY_MS : Math.min(CALM_MS, 1.5 * waitMs);
    lastBytes = bytes;
    lowestBytes = Math.min(lowestBytes, bytes);
    // A full collection's time depends on the objects, so many of them must not be collected for little.
    if (bytes - lowestBytes < Math.max(shareBytes, now.objects) / 4) return waitMs;
    const { used } = resident();
    // A process that lives beyond its limit has swap space.
    const roomBytes = used > limit ? shareBytes : Math.min(shareBytes, (limit - used) / 2);
    if (used < short * limit || bytes - lowestBytes < roomBytes) return waitMs;
    collect();
    lowestBytes = total();
    return waitMs;
  };
}

function v8Collector(): Collector {
  let gc: ((options?: { type: string }) => void) | undefined;
  return {
    short: V8_SHORT,
    sizes() {
      const { used_heap_size: objects, external_memory: buffers } = getHeapStatistics();
      return { objects, buffers };
    },
    collect() {
      // Not before it is needed, because a change of flags invalidates cached code.
      if (gc === undefined) setFlagsFromString("--expose-gc");
      gc ??= runInNewContext("gc") as NonNullable<typeof gc>;
      gc();
      // Buffers are freed in the background, and the next collection waits for that. Deno's `gc` makes two itself.
      if (!IGNORES_LATE_V8_FLAGS) gc({ type: "minor" });
    },
  };
}

function bunCollector(): Collector {
  const jsc = process.getBuiltinModule("bun:jsc") as { gcAndSweep(): void };
  return {
    sizes() {
      const { heapTotal: objects, external: buffers } = process.memoryUsage();
      return { objects, buffers };
    },
    collect: jsc.gcAndSweep,
  };
}

/** Null in an embedded agent, whose process is not ours to pause. */
let collector: Collector | null = null;

/** Implements `HostFacts.liveBytes`. */
export function liveBytes(): number {
  ifAvailable(() => collector?.collect());
  const { heapTotal = Infinity, external = 0 } = ifAvailable(process.memoryUsage) ?? {};
  return Math.min(residentUse().used, RUNTIME_BYTES + heapTotal + external);
}

/** Only for an agent that has its process to itself. Returns false, and watches nothing, on a machine with room. */
export function collectWhenShort(): boolean {
  collector = ifAvailable(LACKS_V8_HEAP ? bunCollector : v8Collector);
  const memoryBytes = memoryLimit();
  if (memoryShare({ memoryBytes }, "garbage") === memoryShare({}, "garbage")) return false;
  const look = ifAvailable(() => collector && garbageWatch(collector, memoryBytes, residentUse));
  if (look === null) return false;
  const again = (): void => void setTimeout(again, Math.ceil(ifAvailable(look) ?? CALM_MS)).unref();
  again();
  return true;
}
