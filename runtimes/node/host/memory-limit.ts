// How much memory the process may use. The runtimes' own figure takes a soft limit for a hard one, and misses the
// limits of the cgroups above: https://docs.kernel.org/admin-guide/cgroup-v2.html#memory-interface-files.
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { OperationalError } from "../../../src/types/error.ts";
import { isPermitted } from "../lookup/resolver-files.ts";
import { ifAvailable } from "./system-answers.ts";

const VARIABLE = "PROCONSUL_MEMORY_LIMIT";
/** Deno opens /proc only to a program that has all of these. */
const PERMISSIONS = ["read", "write", "net", "env", "sys", "run", "ffi"];
/** A container can be resized while it runs. */
const FRESH_MS = 5000;

/** False if Deno would refuse /proc and /sys, or ask for them. */
export const mayReadProc = (): boolean => PERMISSIONS.every((name) => isPermitted({ name }));

/** The lowest hard limit of this process's cgroup and those above it. Null if no file tells. */
export function cgroupLimit(root = ""): number | null {
  const read = (path: string): string => ifAvailable(() => readFileSync(root + path, "latin1")) ?? "";
  const own = read("/proc/self/cgroup");
  const v1 = /^\d+:(?:[^:]*,)?memory(?:,[^:]*)?:(.*)/m.exec(own);
  const names = ((v1 ?? /^0::(.*)/m.exec(own))?.[1] ?? "").split("/");
  // A container may see its own cgroup as the root. Under version 1, that still tells the limits above it.
  const limits = names.flatMap((_, at) => {
    const path = names.slice(0, at + 1).join("/");
    const text = read(v1 ? `/sys/fs/cgroup/memory${path}/memory.stat` : `/sys/fs/cgroup${path}/memory.max`);
    const limit = /^(?:hierarchical_memory_limit )?(\d+|max)$/m.exec(text)?.[1];
    return limit === undefined ? [] : [Number(limit) || Infinity];
  });
  return limits.length === 0 ? null : Math.min(...limits);
}

/** The limit that the environment states, or null. @throws OperationalError if it is no size */
export function statedLimit(): number | null {
  const text = isPermitted({ name: "env", variable: VARIABLE }) ? process.env[VARIABLE] : "";
  if (!text) return null;
  const [, count, unit] = /^(\d+)(?:([MG])iB?)?$/.exec(text) ?? [];
  const bytes = Number(count) * (unit === "G" ? 2 ** 30 : unit === "M" ? 2 ** 20 : 1);
  if (bytes >= 2 ** 20) return bytes;
  throw new OperationalError("refused", `${VARIABLE} is "${text}": give a size such as 512MiB or 2GiB, or in bytes`);
}

const ask = (read: () => number): number =>
  (isPermitted({ name: "sys", kind: "systemMemoryInfo" }) && ifAvailable(read)) || Infinity;

/** The runtime's own figure, by which V8 sizes its heap. */
export const runtimeLimit = (): number =>
  Math.min(
    ask(totalmem),
    ask(() => process.constrainedMemory()),
  );

let last = { bytes: Infinity, atMs: -Infinity };

/** The memory of the machine, or of the container. Infinity if that is unknown. */
export function memoryLimit(): number {
  if (performance.now() - last.atMs < FRESH_MS) return last.bytes;
  const hard = ifAvailable(statedLimit) ?? (mayReadProc() ? cgroupLimit() : null);
  const bytes = hard === null ? runtimeLimit() : Math.min(hard, ask(totalmem));
  last = { bytes, atMs: performance.now() };
  return bytes;
}
