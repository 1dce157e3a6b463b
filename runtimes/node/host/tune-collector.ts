// Keeps V8's garbage collector set as `collector-flags.ts` says. The flags apply to the whole process, so an embedded
// agent must not call this.
import { constants, PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from "node:v8";
import { v8Version } from "../workarounds.ts";
import { collectorFlags, tunableFlags } from "./collector-flags.ts";
import { heapUse } from "./heap-watch.ts";
import { memoryLimit } from "./memory-limit.ts";

const isFull = (entry: object): boolean =>
  (entry as { detail?: { kind?: number } }).detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;

/** V8 reads these flags at each collection. Call this after the start, because a change invalidates cached code. */
export function tuneCollector(isServer: boolean): void {
  const names = tunableFlags(v8Version(), [...process.execArgv, process.env["NODE_OPTIONS"]].join(" "));
  const { limit } = heapUse();
  const memoryBytes = memoryLimit();
  const current = new Map<string, unknown>();
  let fullAtMs = 0;
  const adjust = (): void => {
    const { used_heap_size: objects, external_memory: buffers } = getHeapStatistics();
    const young = getHeapSpaceStatistics().find((space) => space.space_name === "new_space")?.space_size ?? 0;
    const wanted = collectorFlags(
      { objects, buffers, young, limit },
      isServer,
      memoryBytes,
      performance.now() - fullAtMs,
    );
    for (const name of names.filter((each) => current.get(each) !== wanted[each])) {
      const value = wanted[name];
      current.set(name, value);
      setFlagsFromString(typeof value === "number" ? `--${name}=${value}` : `--${value ? "" : "no-"}${name}`);
    }
  };
  adjust();
  if (names.length === 0) return;
  new PerformanceObserver((list) => {
    if (list.getEntries().some(isFull)) fullAtMs = performance.now();
    adjust();
  }).observe({ entryTypes: ["gc"] });
}
