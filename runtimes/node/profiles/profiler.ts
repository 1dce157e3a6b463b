// Profiles this process through an inspector session, which opens no port. Profiles hold only function names and
// amounts. Never add heap snapshots here: they hold every token, key and value.
import { type HeapProfiler, type Profiler, Session } from "node:inspector";
import { setTimeout as sleep } from "node:timers/promises";
import type { ProfileOrder } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { encodeProfile, type StackFrame, type StackSample, type ValueType } from "./pprof.ts";
import { LACKS_V8_HEAP } from "../workarounds.ts";

/** The sampling rates are Go's. */
const CPU_INTERVAL_US = 10_000;
const HEAP_INTERVAL_BYTES = 512 * 1024;

let session: Session | undefined;
let isProfilingCpu = false;
let isSamplingHeap = false;

/** Implements `Platform.profile`. */
export async function takeProfile({ kind, durationMs, signal }: ProfileOrder): Promise<Uint8Array<ArrayBuffer>> {
  const wait = (): Promise<void> => sleep(durationMs, undefined, { signal }).catch(() => {});
  if (kind === "cpu") return encodeProfile(["cpu", "nanoseconds"], await cpuSamples(wait), durationMs);
  const type: ValueType = LACKS_V8_HEAP ? ["inuse_objects", "count"] : ["inuse_space", "bytes"];
  const read = LACKS_V8_HEAP ? objectCounts : heapSamples;
  const first = await read();
  if (durationMs === 0) return encodeProfile(type, first, 0);
  await wait();
  return encodeProfile(type, difference(await read(), first), durationMs);
}

function post<T>(method: string, params: object = {}): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    if (session === undefined) (session = new Session()).connect();
    session.post(method, params, (error, result) => (error ? reject(error) : resolve(result as T)));
  }).catch((error: Error) => {
    throw new OperationalError("unsupported", `This runtime cannot take the profile: ${error.message}`, {
      status: 501,
    });
  });
}

async function cpuSamples(wait: () => Promise<void>): Promise<StackSample[]> {
  if (isProfilingCpu)
    throw new OperationalError("refused", "Could not enable CPU profiling: cpu profiling already in use");
  isProfilingCpu = true;
  try {
    await post("Profiler.enable");
    await post("Profiler.setSamplingInterval", { interval: CPU_INTERVAL_US });
    await post("Profiler.start");
    await wait();
    const { profile } = await post<Profiler.StopReturnType>("Profiler.stop");
    await post("Profiler.disable");
    // V8 also samples while the process waits.
    return byStack(profile).filter(({ stack }) => stack[0]?.functionName !== "(idle)");
  } finally {
    isProfilingCpu = false;
  }
}

function byStack({ nodes, samples = [], timeDeltas = [] }: Profiler.Profile): StackSample[] {
  const parents = new Map(nodes.flatMap((node) => (node.children ?? []).map((id) => [id, node] as const)));
  const timesUs = new Map<number, number>();
  // Bun takes no samples while it waits, so a long gap is not work.
  for (const [at, id] of samples.entries())
    timesUs.set(id, (timesUs.get(id) ?? 0) + Math.max(0, Math.min(timeDeltas[at] ?? 0, CPU_INTERVAL_US)));
  return nodes
    .filter(({ id }) => timesUs.has(id))
    .map((leaf) => {
      const stack: StackFrame[] = [];
      for (let node = leaf; parents.has(node.id); node = parents.get(node.id) as typeof leaf)
        stack.push(node.callFrame);
      return { stack, value: (timesUs.get(leaf.id) as number) * 1000 };
    });
}

/** Live memory by the stack that allocated it. Sampling starts with the first call, and then stays on. */
async function heapSamples(): Promise<StackSample[]> {
  if (!isSamplingHeap) await post("HeapProfiler.startSampling", { samplingInterval: HEAP_INTERVAL_BYTES });
  isSamplingHeap = true;
  const { profile } = await post<HeapProfiler.GetSamplingProfileReturnType>("HeapProfiler.getSamplingProfile");
  const samples: StackSample[] = [];
  const visit = ({ selfSize, children }: HeapProfiler.SamplingHeapProfileNode, stack: StackFrame[]): void => {
    if (selfSize > 0) samples.push({ stack, value: selfSize });
    for (const child of children) visit(child, [child.callFrame, ...stack]);
  };
  visit(profile.head, []);
  const rest = process.memoryUsage().heapUsed - samples.reduce((sum, { value }) => sum + value, 0);
  return [...samples, labelled("(not sampled)", Math.max(0, rest))];
}

/** Bun cannot sample allocations, but it can count live objects by type. */
function objectCounts(): StackSample[] {
  const jsc = process.getBuiltinModule("bun:jsc") as unknown as {
    heapStats(): { objectTypeCounts: Record<string, number> };
  };
  return Object.entries(jsc.heapStats().objectTypeCounts).map(([type, count]) => labelled(type, count));
}

const labelled = (functionName: string, value: number): StackSample => ({
  stack: [{ functionName, url: "", lineNumber: -1 }],
  value,
});

function difference(after: readonly StackSample[], before: readonly StackSample[]): StackSample[] {
  const sums = new Map<string, StackSample>();
  for (const { stack, value } of [...after, ...before.map((old) => ({ ...old, value: -old.value }))]) {
    const key = JSON.stringify(stack);
    sums.set(key, { stack, value: value + (sums.get(key)?.value ?? 0) });
  }
  return [...sums.values()].filter(({ value }) => value !== 0);
}
