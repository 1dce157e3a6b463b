// Who holds a data directory's lock, and whether it still lives. With `/proc`, its process ID and start time tell.
// Otherwise the kernel's lock does: in another container, on Windows and macOS, and on Deno without all permissions.
import fs from "node:fs";
import { hostname, ifAvailable } from "../host/system-answers.ts";
import { errorCode } from "./file-system.ts";
import { lockInKernel } from "./kernel-lock.ts";

/** The contents of a lock file. */
export interface LockFileHolder {
  pid: number;
  /** Start of the process in ticks since boot; null where there is no `/proc`. */
  start: string | null;
  /** The boot ID and PID namespace (containers have their own). `pid` is meaningless outside them. */
  boot: string | null;
  namespace: string | null;
  host: string;
  /** Unique to this acquisition of the lock. */
  token: string;
  released: boolean;
  /** The device and inode that it has locked in the kernel. Absent if it could not, and in old lock files. */
  locked?: string | undefined;
}

/**
 * `unseen`: only touches show whether it is alive. `holding`: it has the kernel's lock. `doubtful`: it took none,
 * and the process with its ID may be a paused agent or any other program.
 */
export type LockFileVerdict = "dead" | "alive" | "unseen" | "holding" | "doubtful";

/** @param lockedPath the file that the holder has locked in the kernel, if it could */
export function judgeHolder(holder: LockFileHolder, me: LockFileHolder, lockedPath: string): LockFileVerdict {
  if (holder.released) return "dead";
  const isSameHost = holder.host === me.host;
  const sharesIds = holder.boot === me.boot && holder.namespace === me.namespace;
  if (holder.boot === null || me.boot === null) {
    const verdict = askKernel(lockedPath, holder, isSameHost);
    return verdict ?? (sharesIds || isSameHost ? askProcess(holder) : "unseen");
  }
  if (holder.boot !== me.boot && isSameHost) return "dead";
  const seen = sharesIds ? askProcess(holder) : "unseen";
  if (seen === "dead" || seen === "alive") return seen;
  return askKernel(lockedPath, holder, holder.boot === me.boot) ?? seen;
}

/**
 * A free lock proves death only on the same machine and inode: another mount of a shared folder may not show it.
 * Returns null if either side has no such locks.
 */
function askKernel(path: string, holder: LockFileHolder, isSameMachine: boolean): LockFileVerdict | null {
  if (holder.locked === undefined) return null;
  // Shared, so that contenders do not take each other for the holder.
  const lock = lockInKernel(path, "shared");
  if (lock === null) return null;
  if (lock === "busy") return "holding";
  lock.release();
  return isSameMachine && lock.file === holder.locked ? "dead" : "unseen";
}

function askProcess(holder: LockFileHolder): LockFileVerdict {
  try {
    process.kill(holder.pid, 0);
  } catch (error) {
    // Otherwise the process belongs to another user, or Deno may not ask.
    if (errorCode(error) === "ESRCH") return "dead";
  }
  // PIDs are reused, so compare start times too.
  const stat = processStat(holder.pid);
  if (holder.start === null || stat === null) return "doubtful";
  return stat.start === holder.start && stat.state !== "Z" && stat.state !== "X" ? "alive" : "dead";
}

/** Returns null for a file that is empty or damaged. */
export function parseHolder(text: string): LockFileHolder | null {
  try {
    const value: unknown = JSON.parse(text);
    const isHolder = typeof value === "object" && value !== null && "pid" in value && typeof value.pid === "number";
    return isHolder ? (value as LockFileHolder) : null;
  } catch {
    return null;
  }
}

/** This process as a holder, with a new token. */
export function describeSelf(): LockFileHolder {
  return {
    pid: process.pid,
    start: processStat(process.pid)?.start ?? null,
    boot: readText("/proc/sys/kernel/random/boot_id"),
    namespace: ifAvailable(() => fs.readlinkSync("/proc/self/ns/pid")),
    host: hostname(),
    token: crypto.randomUUID(),
    released: false,
  };
}

/** Fields 3 and 22 of `/proc/<pid>/stat` (proc(5)). Parsed from the last ")", since the name can contain anything. */
function processStat(pid: number): { state: string; start: string } | null {
  const stat = readText(`/proc/${pid}/stat`);
  const fields = stat?.slice(stat.lastIndexOf(")") + 2).split(" ");
  const state = fields?.[0];
  const start = fields?.[19];
  return state === undefined || start === undefined ? null : { state, start };
}

const readText = (path: string): string | null => ifAvailable(() => fs.readFileSync(path, "utf8").trim());
