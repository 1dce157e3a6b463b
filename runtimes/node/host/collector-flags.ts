// The settings of V8's garbage collector that suit an agent's present size.
//
// V8 counts new buffers against the room of the old generation, but sizes that room from objects alone. With a heap of
// 25 MiB, every 9 MiB of large values then start a full collection. And under any load the young generation grows to
// 128 MiB, which is more than all the rest of a client agent.
import { memoryShare } from "../../../src/util/memory-budget.ts";

const MIB = 1024 * 1024;
const STEP_PERCENT = 25;
/** With less, a client agent under overload spends half of its time on full collections. */
const CLIENT_PERCENT = 60;
/** If full collections are this far apart, a small machine can afford more of them. */
const CALM_MS = 20_000;
const CLIENT_YOUNG_BYTES = 16 * MIB;

const GROWTH = "heap-growing-percent";
const YOUNG_GROWTH = "semi-space-growth-factor";
const COUNTS_BUFFERS = "external-memory-accounted-in-global-limit";
const BUFFER_GROWTH = "external-memory-max-growing-factor";

/** V8 prints an error for a flag that it does not know, so they are set only on this version, which is Node 26's. */
const TRIED_V8 = "14.6.";

/** In bytes. */
export interface HeapSizes {
  objects: number;
  buffers: number;
  young: number;
  /** The limit of the old generation. */
  limit: number;
}

/** The flags that may be set on this version of V8. @param given the operator's own flags, which win */
export function tunableFlags(v8: string, given: string): string[] {
  const own = given.replaceAll("_", "-").replaceAll("semi-space-size", YOUNG_GROWTH);
  if (!v8.startsWith(TRIED_V8)) return [];
  return [GROWTH, YOUNG_GROWTH, COUNTS_BUFFERS, BUFFER_GROWTH].filter((name) => !own.includes(name));
}

/** The value of each flag. @param sinceFullMs the time since the last full collection */
export function collectorFlags(
  { objects, buffers, young, limit }: HeapSizes,
  isServer: boolean,
  memoryBytes: number = Infinity,
  sinceFullMs: number = 0,
): Record<string, number | boolean> {
  // A server may grow by this much between full collections, or by the size of its objects if that is more.
  const roomBytes = memoryShare({ memoryBytes }, "garbage");
  const percent = (100 * Math.max(roomBytes, objects)) / (objects + buffers);
  const youngBytes = isServer ? Math.max(roomBytes, objects) / 2 : Math.min(roomBytes, CLIENT_YOUNG_BYTES);
  const busyPercent = isServer ? Math.min(100, Math.ceil(percent / STEP_PERCENT) * STEP_PERCENT) : CLIENT_PERCENT;
  const isSmall = roomBytes < memoryShare({}, "garbage");
  const growthPercent = isSmall && sinceFullMs > CALM_MS ? STEP_PERCENT : busyPercent;
  return {
    [GROWTH]: growthPercent,
    // Otherwise buffers get at most 30%.
    [BUFFER_GROWTH]: 1 + growthPercent / 100,
    // Its limit is fixed at the start, but its growth can be stopped.
    [YOUNG_GROWTH]: young >= youngBytes ? 1 : 2,
    // Values may far exceed the heap's limit. If they counted then, V8 would collect all the time.
    [COUNTS_BUFFERS]: objects + buffers < limit,
  };
}
