// Ensures that only one agent uses a data directory. Lock files are numbered (`agent.lock.1`, …), and the highest is
// the lock. An agent takes it by creating the next number, which only one contender can do. The holder deletes the
// lower files but never the highest, so a slow contender can always detect that it lost. The file identifies the
// holder, which counts as dead if its process has exited or its PID has been reused (`/proc`). Where its process cannot
// be seen, as in another container, the kernel's lock on the file tells, and without that the time of its last touch.
import fs from "node:fs";
import { hostname } from "node:os";
import { OperationalError } from "../../../src/types/error.ts";
import { errorCode, isDiskFull, nodeFileSystem, storageError } from "./file-system.ts";
import { type KernelLock, lockInKernel } from "./kernel-lock.ts";

/** A held lock on a data directory. */
export interface DataDirLock {
  /** Releases the lock. Further calls do nothing. */
  release(): Promise<void>;
}

/** The contents of a lock file. */
interface Holder {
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
  /** The device and inode that it has locked in the kernel. Absent if it could not, or is an earlier version. */
  locked?: string | undefined;
}

/** `unseen`: only touches show whether it is alive. `holding`: it cannot be seen either, but has the kernel's lock. */
type Verdict = "dead" | "alive" | "unseen" | "holding";

const PREFIX = "agent.lock.";
const LOOK_AGAIN_MS = 250;

export interface DataDirOptions {
  /** The holder touches its file at this interval, for contenders that cannot see its process. */
  touchMs?: number;
  /** Contenders presume the holder dead after this long without a touch. A start waits at most this long. */
  silentMs?: number;
}

/**
 * Creates `dir` if needed and locks it, so that no other agent writes to the same files.
 * @throws OperationalError `conflict` if a live agent holds it; `storage-failed` if it is not a writable directory.
 */
export async function acquireDataDir(dir: string, options: DataDirOptions = {}): Promise<DataDirLock> {
  const { touchMs = 2_000, silentMs = 10_000 } = options;
  await makeDirectory(dir);
  const me = describeSelf();
  const started = performance.now();
  let lastTouch: number | null = null;
  for (;;) {
    const highest = await highestLock(dir);
    if (highest > 0) {
      const path = lockPath(dir, highest);
      const found = await look(path, me);
      if (found === null) continue;
      const isTouched = lastTouch !== null && found.touched > lastTouch;
      const hasWaited = performance.now() - started >= silentMs;
      // A holder that does not touch its file is either paused, or was just killed and is about to let go.
      const isPaused = found.holder === "holding" && hasWaited;
      if (found.holder === "alive" || (found.holder !== "dead" && isTouched) || isPaused) {
        throw new OperationalError("conflict", `The data directory ${dir} is in use by ${found.name}, as ${path} says`);
      }
      const isSilent = Date.now() - found.touched >= silentMs || hasWaited;
      if (found.holder === "holding" || (found.holder === "unseen" && !isSilent)) {
        lastTouch ??= found.touched;
        await new Promise((resolve) => setTimeout(resolve, LOOK_AGAIN_MS));
        continue;
      }
    }
    const mine = lockPath(dir, highest + 1);
    const made = await create(dir, mine, me);
    if (made === null) continue;
    // A contender that created a higher number in the meantime wins.
    if ((await highestLock(dir)) > highest + 1) {
      await fs.promises.unlink(mine).catch(() => {});
      made.inKernel?.release();
      continue;
    }
    await removeOld(dir, highest + 1, silentMs);
    return hold(dir, mine, me, touchMs, made.inKernel);
  }
}

async function makeDirectory(dir: string): Promise<void> {
  try {
    await nodeFileSystem.makeDirectory(dir);
  } catch (error) {
    if (errorCode(error) !== "ENOTDIR") throw storageError(`Cannot make the data directory ${dir}`, error);
    throw new OperationalError("storage-failed", `The data directory ${dir} is not a directory`, { cause: error });
  }
}

function lockPath(dir: string, number: number): string {
  return `${dir}/${PREFIX}${number}`;
}

/** The numbers of the lock files. */
async function lockNumbers(dir: string): Promise<number[]> {
  const names = await fs.promises.readdir(dir).catch((error: unknown) => {
    throw storageError(`Cannot read the data directory ${dir}`, error);
  });
  return names.map(lockNumber).filter((number) => number !== null);
}

/** The number of a lock file; null for drafts and other files. */
function lockNumber(name: string): number | null {
  const digits = name.startsWith(PREFIX) ? name.slice(PREFIX.length) : "";
  return /^[1-9]\d{0,14}$/.test(digits) ? Number(digits) : null;
}

/** The highest number of a lock file; 0 when there is none. */
async function highestLock(dir: string): Promise<number> {
  return (await lockNumbers(dir)).reduce((a, b) => Math.max(a, b), 0);
}

/** Removes the lock files before ours, and drafts that a crash left. */
async function removeOld(dir: string, mine: number, draftMs: number): Promise<void> {
  for (const name of await fs.promises.readdir(dir)) {
    if (!name.startsWith(PREFIX)) continue;
    const path = `${dir}/${name}`;
    const number = lockNumber(name);
    const isOld = number === null ? await isOlderThan(path, draftMs) : number < mine;
    if (isOld) await fs.promises.unlink(path).catch(() => {});
  }
}

async function isOlderThan(path: string, ms: number): Promise<boolean> {
  const stats = await fs.promises.stat(path).catch(() => null);
  return stats !== null && Date.now() - stats.mtimeMs > ms;
}

/** Atomically creates the lock file with its contents. Returns null if another contender was first. */
async function create(dir: string, path: string, me: Holder): Promise<{ inKernel: KernelLock | null } | null> {
  const draft = `${dir}/${PREFIX}${me.token}`;
  let inKernel: KernelLock | null = null;
  try {
    // The draft is locked first, so that no contender finds the lock file free while its holder lives.
    await fs.promises.writeFile(draft, "");
    const taken = lockInKernel(draft, "exclusive");
    if (taken !== "busy") inKernel = taken;
    await writeHolder(draft, { ...me, locked: inKernel?.file });
    try {
      await fs.promises.link(draft, path);
    } catch (error) {
      if (errorCode(error) === "EEXIST") throw error;
      // Without hard links, the file is briefly empty. Other contenders wait while it is.
      await writeHolder(path, me, "wx");
    }
    return { inKernel };
  } catch (error) {
    inKernel?.release();
    if (errorCode(error) === "EEXIST") return null;
    throw storageError(`Cannot write to the data directory ${dir}`, error);
  } finally {
    await fs.promises.unlink(draft).catch(() => {});
  }
}

/** On a full disk the file stays empty. As long as it is touched, contenders assume that its holder is starting. */
async function writeHolder(path: string, holder: Holder, flag = "w"): Promise<void> {
  const file = await fs.promises.open(path, flag);
  try {
    await file.writeFile(`${JSON.stringify(holder)}\n`);
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    await file.truncate(0);
  } finally {
    await file.close();
  }
}

/** Inspects a lock file. Returns null if it no longer exists. */
async function look(path: string, me: Holder): Promise<{ holder: Verdict; name: string; touched: number } | null> {
  let holder: Holder | null;
  let touched: number;
  try {
    holder = parseHolder(await fs.promises.readFile(path, "utf8"));
    touched = (await fs.promises.stat(path)).mtimeMs;
  } catch (error) {
    if (errorCode(error) === "ENOENT") return null;
    throw storageError(`Cannot read ${path}`, error);
  }
  if (holder === null) return { holder: "unseen", name: "an agent that is starting", touched };
  const name = `process ${holder.pid} on ${holder.host}`;
  if (holder.released || (holder.boot !== me.boot && holder.host === me.host)) return { holder: "dead", name, touched };
  if (holder.boot !== me.boot || holder.namespace !== me.namespace)
    return { holder: askKernel(path, holder, me), name, touched };
  return { holder: isRunning(holder) ? "alive" : "dead", name, touched };
}

/** A free lock proves death only on the same kernel and inode: another mount of a shared folder may not show it. */
function askKernel(path: string, holder: Holder, me: Holder): Verdict {
  if (holder.locked === undefined) return "unseen";
  // Shared, so that contenders do not take each other for the holder.
  const lock = lockInKernel(path, "shared");
  if (lock === "busy") return "holding";
  lock?.release();
  return me.boot !== null && holder.boot === me.boot && lock?.file === holder.locked ? "dead" : "unseen";
}

function parseHolder(text: string): Holder | null {
  try {
    const value: unknown = JSON.parse(text);
    const isHolder = typeof value === "object" && value !== null && "pid" in value && typeof value.pid === "number";
    return isHolder ? (value as Holder) : null;
  } catch {
    return null;
  }
}

function isRunning(holder: Holder): boolean {
  try {
    process.kill(holder.pid, 0);
  } catch (error) {
    // EPERM means that the process exists but belongs to another user.
    if (errorCode(error) === "ESRCH") return false;
  }
  // PIDs are reused, so compare start times too.
  const stat = processStat(holder.pid);
  if (holder.start === null || stat === null) return true;
  return stat.start === holder.start && stat.state !== "Z" && stat.state !== "X";
}

function describeSelf(): Holder {
  return {
    pid: process.pid,
    start: processStat(process.pid)?.start ?? null,
    boot: readText("/proc/sys/kernel/random/boot_id"),
    namespace: readLink("/proc/self/ns/pid"),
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

function readText(path: string): string | null {
  try {
    return fs.readFileSync(path, "utf8").trim();
  } catch {
    return null;
  }
}

function readLink(path: string): string | null {
  try {
    return fs.readlinkSync(path);
  } catch {
    return null;
  }
}

function hold(dir: string, path: string, me: Holder, touchMs: number, inKernel: KernelLock | null): DataDirLock {
  const touch = setInterval(() => {
    const now = new Date();
    fs.utimes(path, now, now, () => {});
  }, touchMs);
  touch.unref();
  let isReleased = false;
  return {
    async release() {
      if (isReleased) return;
      isReleased = true;
      clearInterval(touch);
      const draft = `${dir}/${PREFIX}${me.token}`;
      try {
        await fs.promises.writeFile(draft, `${JSON.stringify({ ...me, released: true })}\n`);
        await fs.promises.rename(draft, path);
      } catch (error) {
        await fs.promises.unlink(draft).catch(() => {});
        if (!isDiskFull(error)) throw storageError(`Cannot release the data directory ${dir}`, error);
        // The next contender will see that the process is gone or that the file is stale.
        await fs.promises.utimes(path, 0, 0).catch(() => {});
      } finally {
        inKernel?.release();
      }
    },
  };
}
