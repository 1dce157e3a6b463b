// Makes garbage as an agent does, and prints what the collector did. Its arguments are the role and the live MiB.
import { constants, PerformanceObserver } from "node:perf_hooks";
import { setImmediate } from "node:timers/promises";
import { getHeapSpaceStatistics } from "node:v8";
import { tuneCollector } from "../../../../runtimes/node/host/tune-collector.ts";

const [role, liveMiB] = process.argv.slice(2);
if (role !== "untuned") tuneCollector(role === "server");
let full = 0;
let youngMiB = 0;
new PerformanceObserver((list) => {
  full += list.getEntries().filter(({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR).length;
  youngMiB = Math.max(youngMiB, getHeapSpaceStatistics().find((s) => s.space_name === "new_space")!.space_size >> 20);
}).observe({ entryTypes: ["gc"] });

const live: unknown[] = [];
for (let round = 0; round < 6_000; round++) {
  if (liveMiB) live[round % (4 * +liveMiB)] = new Uint8Array(256 * 1024);
  else live[round % 400] = Array.from({ length: 1_000 }, (_, at) => ({ at }));
  await setImmediate();
}
console.log(JSON.stringify({ full, youngMiB }));
