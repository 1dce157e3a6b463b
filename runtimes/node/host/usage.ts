// Measurements of the runtime and the machine, for metrics. On Linux, proc(5) has more detail than `node:os`.
import { readFile } from "node:fs/promises";
import { performance, PerformanceObserver } from "node:perf_hooks";
import type { HostUsage, EngineFacts } from "../../../src/platform.ts";
import { diskSpace } from "./disk-space.ts";
import { cpus, freemem, totalmem, uptime } from "./system-answers.ts";
import { LACKS_ENGINE_METRICS } from "../workarounds.ts";

/** Bun and Deno have these functions too, but they report nothing. */
export const engineFacts: EngineFacts | undefined = LACKS_ENGINE_METRICS
  ? undefined
  : { onCollection, eventLoop: () => performance.eventLoopUtilization() };

function onCollection(paused: (ms: number) => void): () => void {
  const observer = new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries()) paused(duration);
  });
  observer.observe({ entryTypes: ["gc"] });
  return () => observer.disconnect();
}

/** Implements `HostFacts.usage`. */
export async function hostUsage(directory: string): Promise<HostUsage> {
  return {
    uptimeSeconds: Math.round(uptime()),
    memory: await memory(),
    cores: await cores(),
    disk: await disk(directory).catch(() => null),
  };
}

const readProc = (name: string): Promise<string> => readFile(`/proc/${name}`, "utf8").catch(() => "");
const sum = (numbers: number[]): number => numbers.reduce((a, b) => a + b, 0);

async function memory(): Promise<HostUsage["memory"]> {
  const info = await readProc("meminfo");
  const bytes = (field: RegExp): number => {
    const kib = field.exec(info)?.[1];
    return kib === undefined ? freemem() : Number(kib) * 1024;
  };
  return { total: totalmem(), available: bytes(/^MemAvailable: +(\d+)/m), free: bytes(/^MemFree: +(\d+)/m) };
}

async function cores(): Promise<HostUsage["cores"]> {
  const rows = (await readProc("stat")).match(/^cpu\d.*/gm);
  if (rows === null)
    return cpus().map(({ times }) => ({ ...times, system: times.sys, all: sum(Object.values(times)) }));
  return rows.map((row) => {
    // The later columns are guest times, which the first two already include.
    const times = row.split(/ +/).slice(1, 9).map(Number);
    const [user = 0, , system = 0, idle = 0, iowait = 0] = times;
    return { user, system, idle, iowait, all: sum(times) };
  });
}

async function disk(directory: string): Promise<HostUsage["disk"]> {
  const space = await diskSpace(directory);
  if (space === null) return null;
  const { bsize, blocks, bfree, bavail, files, ffree } = space;
  return {
    size: blocks * bsize,
    used: (blocks - bfree) * bsize,
    available: bavail * bsize,
    inodes: files,
    inodesUsed: files - ffree,
  };
}
