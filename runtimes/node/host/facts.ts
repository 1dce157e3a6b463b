// Describes the machine for /v1/agent/host, and the runtime for `info`. The field names are Consul's.
import { readdirSync, readFileSync, statfsSync } from "node:fs";
import { arch, networkInterfaces, platform } from "node:os";
import {
  availableParallelism,
  cpus,
  freemem,
  hostname,
  ifAvailable,
  loadavg,
  release,
  totalmem,
  uptime,
} from "./system-answers.ts";
import { RUNTIME_NAME } from "../workarounds.ts";

/** The line of /proc/meminfo for each field. */
const MEMORY_LINES = {
  active: "Active",
  inactive: "Inactive",
  buffers: "Buffers",
  cached: "Cached",
  dirty: "Dirty",
  writeBack: "Writeback",
  shared: "Shmem",
  slab: "Slab",
  sreclaimable: "SReclaimable",
  sunreclaim: "SUnreclaim",
  pageTables: "PageTables",
  mapped: "Mapped",
  commitLimit: "CommitLimit",
  committedAS: "Committed_AS",
  swapCached: "SwapCached",
  swapTotal: "SwapTotal",
  swapFree: "SwapFree",
};

const GO_NAMES: Readonly<Record<string, string>> = { x64: "amd64", ia32: "386", win32: "windows" };

/** The `runtime` section of `info`. */
export function runtimeFacts(): Record<string, string | number> {
  const name = RUNTIME_NAME.toLowerCase();
  return {
    arch: GO_NAMES[process.arch] ?? process.arch,
    cpu_count: availableParallelism(),
    os: GO_NAMES[process.platform] ?? process.platform,
    version: `${name}${process.versions[name]}`,
  };
}

/** The body of /v1/agent/host. What the system does not reveal is zero, empty or null. */
export function hostFacts(): Record<string, unknown> {
  const system = textOf("/etc/os-release");
  const said = (name: string): string => new RegExp(`^${name}="?([^"\\s]*)`, "m").exec(system)?.[1] ?? "";
  return {
    Memory: memory(),
    CPU: cpus().map((cpu, at) => ({
      cpu: at,
      vendorId: "",
      family: "",
      model: "",
      stepping: 0,
      physicalId: "",
      coreId: "",
      cores: 1,
      modelName: cpu.model,
      mhz: cpu.speed,
      cacheSize: 0,
      flags: null,
      microcode: "",
    })),
    Host: {
      hostname: hostname(),
      uptime: Math.round(uptime()),
      bootTime: Math.round(Date.now() / 1000 - uptime()),
      procs: ifAvailable(() => readdirSync("/proc").filter((name) => /^\d+$/.test(name)).length) ?? 0,
      os: platform(),
      platform: platform(),
      platformFamily: said("ID_LIKE") || said("ID"),
      platformVersion: said("VERSION_ID"),
      kernelVersion: release(),
      kernelArch: arch(),
      virtualizationSystem: "",
      virtualizationRole: "",
      hostId: "",
    },
    Disk: ifAvailable(rootDisk),
    CollectionTime: Date.now() * 1e6,
    Errors: null,
    Load: loadavg(),
  };
}

/** The addresses that the machine has now, or null if the system does not tell. */
export function ownAddresses(): string[] | null {
  return ifAvailable(() =>
    Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address.split("%")[0] as string)),
  );
}

function memory(): Record<string, number> {
  const total = totalmem();
  const free = freemem();
  const lines = textOf("/proc/meminfo");
  const bytes = (line: string): number => 1024 * Number(new RegExp(`^${line}: *(\\d+)`, "m").exec(lines)?.[1] ?? 0);
  return {
    total,
    available: free,
    used: total - free,
    usedPercent: percent(total - free, total),
    free,
    ...Object.fromEntries(Object.entries(MEMORY_LINES).map(([field, line]) => [field, bytes(line)])),
  };
}

function rootDisk(): Record<string, string | number> {
  const { bsize, blocks, bfree, bavail, files, ffree } = statfsSync("/");
  const used = blocks - bfree;
  return {
    path: "/",
    fstype: [...textOf("/proc/mounts").matchAll(/^\S+ \/ (\S+)/gm)].at(-1)?.[1] ?? "",
    total: blocks * bsize,
    free: bavail * bsize,
    used: used * bsize,
    // Like df, this leaves out the blocks that are reserved for root.
    usedPercent: percent(used, used + bavail),
    inodesTotal: files,
    inodesUsed: files - ffree,
    inodesFree: ffree,
    inodesUsedPercent: percent(files - ffree, files),
  };
}

const percent = (part: number, whole: number): number => (whole === 0 ? 0 : (part / whole) * 100);

const textOf = (path: string): string => ifAvailable(() => readFileSync(path, "utf8")) ?? "";
