// flock(2) on Linux, without native code. Such a lock belongs to the open file, so the program flock(1) can take it on
// a descriptor that it inherits, and exit. The kernel frees the lock when this process ends, however that happens.
import { spawnSync } from "node:child_process";
import fs from "node:fs";

/** A held lock. */
export interface KernelLock {
  /** The file's device and inode. */
  readonly file: string;
  release(): void;
}

type Mode = "shared" | "exclusive";
/** Null if the answer is unknown. */
type Attempt = KernelLock | "busy" | null;

interface DenoFiles {
  openSync(path: string): { tryLockSync(isExclusive: boolean): boolean; close(): void };
}

const PROGRAM_LIMIT_MS = 5_000;

/** Locks an existing file without waiting. Returns null where that is not possible. */
export function lockInKernel(path: string, mode: Mode): Attempt {
  if (process.platform !== "linux") return null;
  const lock = attempt(path, mode);
  if (lock === null || lock === "busy") return lock;
  // Some file systems grant every lock, so it counts only if it keeps a second one out.
  const second = attempt(path, "exclusive");
  if (second === "busy") return lock;
  second?.release();
  lock.release();
  return null;
}

function attempt(path: string, mode: Mode): Attempt {
  let release: (() => void) | undefined;
  let verdict: "busy" | null = null;
  try {
    const opened = open(path);
    release = opened.close;
    const isTaken = opened.tryLock(mode);
    const { dev, ino } = fs.statSync(path, { bigint: true });
    if (isTaken) return { file: `${dev}:${ino}`, release };
    verdict = "busy";
  } catch {
    // The program is missing, the file is gone, or its file system has no locks.
  }
  release?.();
  return verdict;
}

function open(path: string): { tryLock(mode: Mode): boolean; close: () => void } {
  // Deno has the call itself, and may lack the permission to run programs.
  const { Deno } = globalThis as { Deno?: DenoFiles };
  if (Deno !== undefined) {
    const file = Deno.openSync(path);
    return { tryLock: (mode) => file.tryLockSync(mode === "exclusive"), close: () => file.close() };
  }
  const descriptor = fs.openSync(path, "r");
  return { tryLock: (mode) => runFlock(descriptor, mode), close: () => fs.closeSync(descriptor) };
}

function runFlock(descriptor: number, mode: Mode): boolean {
  const { status, stderr } = spawnSync("flock", ["-n", mode === "shared" ? "-s" : "-x", "0"], {
    stdio: [descriptor, "ignore", "pipe"],
    timeout: PROGRAM_LIMIT_MS,
  });
  // BusyBox exits with 1 for errors too, but then prints one.
  if (status === 0 || (status === 1 && stderr.length === 0)) return status === 0;
  throw new Error(`flock failed with ${status}`);
}
