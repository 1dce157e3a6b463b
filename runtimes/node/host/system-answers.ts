// Questions that a system may refuse: a sandbox forbids the call, Deno lacks a permission, or only Linux has the file.
import os from "node:os";

/** Returns null if `read` throws. */
export function ifAvailable<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}

/** For reports. A node's default name must not come from here, because a guess could rename the node. */
export const hostname = (): string => ifAvailable(os.hostname) ?? "";
/** Empty if unknown, as under systemd's `RestrictAddressFamilies` without `AF_NETLINK`. */
export const networkInterfaces = (): ReturnType<typeof os.networkInterfaces> => ifAvailable(os.networkInterfaces) ?? {};
/** Empty if unknown. */
export const cpus = (): os.CpuInfo[] => ifAvailable(() => os.cpus().map((cpu) => ({ ...cpu }))) ?? [];
/** 0 if unknown. */
export const availableParallelism = (): number => ifAvailable(os.availableParallelism) ?? 0;
/** In bytes; 0 if unknown. */
export const freemem = (): number => ifAvailable(os.freemem) ?? 0;
/** In bytes; 0 if unknown. */
export const totalmem = (): number => ifAvailable(os.totalmem) ?? 0;
/** In seconds; 0 if unknown. */
export const uptime = (): number => ifAvailable(os.uptime) ?? 0;
/** Zeros if unknown. */
export const loadavg = (): number[] => ifAvailable(os.loadavg) ?? [0, 0, 0];
/** The kernel's version; empty if unknown. */
export const release = (): string => ifAvailable(os.release) ?? "";
