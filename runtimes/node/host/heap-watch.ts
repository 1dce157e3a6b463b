// Warns when the heap is nearly full. Garbage collection then dominates, and a start can take a minute, not seconds.
// It also warns when the machine or container is nearly full, because the values of keys lie outside the heap.
import { readFileSync } from "node:fs";
import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import type { HeapUse } from "../../../src/platform.ts";
import { cacheBytesFor } from "../../../src/util/memory-budget.ts";
import { mayReadProc, memoryLimit, runtimeLimit } from "./memory-limit.ts";
import { ifAvailable } from "./system-answers.ts";
import { IGNORES_V8_FLAGS_IN_NODE_OPTIONS, LACKS_V8_HEAP } from "../workarounds.ts";

/** The heap usage that triggers the warning. From 80%, V8 may give up. */
const HEAP_LEVELS = [0.7];
/** A warning is re-armed when the usage is this far below its level. */
const ROOM_AGAIN = 0.1;
/** A process seldom gives memory back, so it is warned again on its way to the limit. */
const RESIDENT_LEVELS = [0.7, 0.85, 0.95];
const MIB = 1024 * 1024;
/** Deno ignores this flag in NODE_OPTIONS. */
const FLAGS_VARIABLE = IGNORES_V8_FLAGS_IN_NODE_OPTIONS ? "DENO_V8_FLAGS" : "NODE_OPTIONS";

/** What decides how V8 divides its heap. */
export interface HeapSetting {
  readonly memoryBytes: number;
  /** The process's flags. Of two with the same name, the later wins. */
  readonly flags: string;
}

/**
 * The limit of the old generation, which is the one that fills up. V8 reports only `wholeBytes`, which includes three
 * semi-spaces for the young generation.
 */
export function oldGenerationBytes(wholeBytes: number, { memoryBytes, flags }: HeapSetting): number {
  const given = (name: string): number => {
    const found = [...flags.replaceAll("_", "-").matchAll(new RegExp(`-max-${name}-size[= ](\\d+)`, "g"))];
    return Number(found.at(-1)?.[1] ?? 0) * MIB;
  };
  if (given("old-space") > 0 && given("old-space") < wholeBytes) return given("old-space");
  // By default a semi-space is a 128th of the first 4 GiB of memory.
  const young = 3 * (given("semi-space") || Math.min(memoryBytes, 4096 * MIB) / 128);
  // If V8 divides a given total by itself, the young generation gets at most 3 parts in 35.
  return given("heap") > 0 || young >= wholeBytes ? (wholeBytes * 32) / 35 : wholeBytes - young;
}

function oldGeneration(): HeapUse {
  const { used_heap_size: all, heap_size_limit: whole } = getHeapStatistics();
  const young = getHeapSpaceStatistics().filter((space) => space.space_name.startsWith("new_"));
  const flags = [ifAvailable(() => process.env[FLAGS_VARIABLE]), ...process.execArgv].join(" ");
  return {
    used: young.reduce((used, space) => used - space.space_used_size, all),
    limit: oldGenerationBytes(whole, { memoryBytes: runtimeLimit(), flags }),
  };
}

/** Implements `HostFacts.heap`. Bun's heap has no limit, so there it compares the process with the machine. */
export const heapUse = (): HeapUse => (LACKS_V8_HEAP ? residentUse() : oldGeneration());

/** Implements `HostFacts.resident`. */
export function residentUse(): HeapUse {
  return { used: ifAvailable(ownBytes) ?? 0, limit: memoryLimit() };
}

/** What the kernel cannot reclaim, by the text of /proc/PID/status. It can drop the pages of the program's file. */
export function unreclaimableBytes(status: string): number | null {
  if (!status.includes("RssAnon:")) return null;
  const fields = [...status.matchAll(/^(?:RssAnon|RssShmem|VmPTE):\s+(\d+)/gm)];
  return fields.reduce((sum, [, kib]) => sum + Number(kib) * 1024, 0);
}

function ownBytes(): number {
  if (process.platform !== "linux") return process.memoryUsage.rss();
  const bytes = mayReadProc()
    ? ifAvailable(() => unreclaimableBytes(readFileSync("/proc/self/status", "latin1")))
    : null;
  if (bytes !== null) return bytes;
  const { rss, heapTotal, external } = process.memoryUsage();
  return Math.min(rss, heapTotal + external);
}

/** Implements `Platform.cacheBytes`. */
export const cacheBytes = (): number => cacheBytesFor(memoryLimit(), heapUse().limit);

/** Returns a function to call periodically. @param warn called once each time the heap becomes nearly full */
export function heapWatch(warn: (message: string) => void, use: () => HeapUse = oldGeneration): () => void {
  return whenFull(use, HEAP_LEVELS, (figures) =>
    warn(
      `The heap is nearly full: ${figures}. Everything takes much longer, and the agent may run out of memory. ` +
        `Raise the limit, for example with ${FLAGS_VARIABLE}=--max-old-space-size=4096 (MiB), or store less data`,
    ),
  );
}

/** Like `heapWatch`, for the whole process. */
export function residentWatch(
  warn: (message: string) => void,
  use: () => HeapUse = residentUse,
  isServer = true,
): () => void {
  return whenFull(use, RESIDENT_LEVELS, (figures) =>
    warn(
      `The agent uses most of the memory of its machine or container: ${figures}. The system may kill it. ` +
        `Give it more memory, or ${isServer ? "store less data" : "move some of its checks and watches to another agent"}`,
    ),
  );
}

function whenFull(use: () => HeapUse, levels: readonly number[], say: (figures: string) => void): () => void {
  let said = 0;
  return () => {
    const { used, limit } = use();
    const part = used / limit;
    const reached = levels.filter((level) => part >= level).length;
    said = Math.min(said, levels.filter((level) => part >= level - ROOM_AGAIN).length);
    if (reached <= said) return;
    said = reached;
    say(`${Math.round(used / MIB)} of ${Math.round(limit / MIB)} MiB`);
  };
}
