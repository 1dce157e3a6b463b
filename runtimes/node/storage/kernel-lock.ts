// A lock on a file that the kernel frees when this process ends, however that happens. On Linux it is flock(2), which
// belongs to the open file, so the program flock(1) can take it on a descriptor that it inherits, and exit. On macOS
// open(2) takes the same lock. On Windows the file is opened without sharing.
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { toNamespacedPath } from "node:path";
import { errorCode } from "./file-system.ts";
import { LACKS_EXCLUSIVE_OPEN_ON_WINDOWS, SANDBOX_API } from "../workarounds.ts";

/** A held lock. */
export interface KernelLock {
  /** The file's device and inode. */
  readonly file: string;
  release(): void;
}

type Mode = "shared" | "exclusive";
/** Null if the answer is unknown. */
type Attempt = KernelLock | "busy" | null;

interface OpenFile {
  tryLock(): boolean;
  close: () => void;
}

interface BunFfi {
  dlopen(
    name: string,
    symbols: object,
  ): { symbols: Record<"CreateFileW" | "CloseHandle", (...args: unknown[]) => bigint> };
}

const PROGRAM_LIMIT_MS = 5_000;
/** The flags with which opening locks: O_SHLOCK or O_EXLOCK with O_NONBLOCK, and libuv's UV_FS_O_EXLOCK. */
const LOCKING_FLAGS: Partial<Record<string, Record<Mode, number>>> = {
  darwin: { shared: 0x14, exclusive: 0x24 },
  win32: { shared: 0x1000_0000, exclusive: 0x1000_0000 },
};
const GENERIC_READ = 0x8000_0000;
const OPEN_EXISTING = 3;

/** Locks an existing file without waiting. Returns null where that is not possible. */
export function lockInKernel(path: string, mode: Mode): Attempt {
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
    const { dev, ino } = fs.statSync(path, { bigint: true });
    const opened = open(path, mode);
    release = opened.close;
    const isTaken = opened.tryLock();
    if (isTaken) return { file: `${dev}:${ino}`, release };
    verdict = "busy";
  } catch (error) {
    // Otherwise the program is missing, the file is gone, or its file system has no locks.
    if (process.platform in LOCKING_FLAGS && ["EBUSY", "EAGAIN"].includes(errorCode(error) ?? "")) verdict = "busy";
  }
  release?.();
  return verdict;
}

function open(path: string, mode: Mode): OpenFile {
  // Deno has the call itself, and may lack the permission to run programs.
  if (SANDBOX_API !== undefined) {
    const file = SANDBOX_API.openSync(path);
    return { tryLock: () => file.tryLockSync(mode === "exclusive"), close: () => file.close() };
  }
  if (LACKS_EXCLUSIVE_OPEN_ON_WINDOWS) return openUnshared(path);
  const flags = LOCKING_FLAGS[process.platform]?.[mode];
  const descriptor = fs.openSync(path, flags ?? "r");
  return { tryLock: () => flags !== undefined || runFlock(descriptor, mode), close: () => fs.closeSync(descriptor) };
}

/** Bun ignores libuv's flag. It may also overwrite the last error, so any failure counts as a lock that is held. */
function openUnshared(path: string): OpenFile {
  const { symbols } = (process.getBuiltinModule("bun:ffi") as unknown as BunFfi).dlopen("kernel32.dll", {
    CreateFileW: { args: ["ptr", "u32", "u32", "ptr", "u32", "u32", "ptr"], returns: "i64" },
    CloseHandle: { args: ["i64"], returns: "i32" },
  });
  const name = Buffer.from(`${toNamespacedPath(path)}\0`, "utf16le");
  const handle = symbols.CreateFileW(name, GENERIC_READ, 0, null, OPEN_EXISTING, 0, null);
  return { tryLock: () => handle !== -1n, close: () => void (handle !== -1n && symbols.CloseHandle(handle)) };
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
