// Ensures that only one agent uses a data directory. Lock files are numbered (`agent.lock.1`, …), and the highest is
// the lock. An agent takes it by creating the next number, which only one contender can do. The holder deletes the
// lower files but never the highest, so a slow contender can always detect that it lost. The file names the holder's
// process, and lock-holder.ts says whether that is alive. A process in another container cannot be seen, so the holder
// also touches the file regularly.
import fs from "node:fs";
import { dirname } from "node:path";
import { OperationalError } from "../../../src/types/error.ts";
import { errorCode, isDiskFull, nodeFileSystem, storageError } from "./file-system.ts";
import { type KernelLock, lockInKernel } from "./kernel-lock.ts";
import { describeSelf, type LockFileHolder, judgeHolder, parseHolder, type LockFileVerdict } from "./lock-holder.ts";
import { ifAvailable } from "../host/system-answers.ts";
import { onDisk } from "../host/thread-pool.ts";
import { every } from "../../shared-tick.ts";

/** A held lock on a data directory. */
export interface DataDirLock {
  /** Releases the lock. Further calls do nothing. */
  release(): Promise<void>;
}

const PREFIX = "agent.lock.";
/**
 * A lock file is first written as a draft, named by its holder's token, and then linked to its number. This matches a
 * draft, or the `.held` file that carries the kernel's lock on Windows.
 */
const DRAFT = /^agent\.lock\.[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}(?:\.held)?$/;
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
      if (found.holder === "doubtful" && hasWaited) {
        const remedy = `If that is not an agent, or has ended, delete ${path} and start again`;
        throw new OperationalError("conflict", `The data directory ${dir} may be in use by ${found.name}. ${remedy}`);
      }
      const isSilent = Date.now() - found.touched >= silentMs || hasWaited;
      if (found.holder === "unseen" ? !isSilent : found.holder !== "dead") {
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
    await removeOld(dir, highest + 1, me, silentMs);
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
async function removeOld(dir: string, mine: number, me: LockFileHolder, draftMs: number): Promise<void> {
  for (const name of await fs.promises.readdir(dir)) {
    if (!name.startsWith(PREFIX) || name.includes(me.token)) continue;
    const path = `${dir}/${name}`;
    const number = lockNumber(name);
    const isOld = number === null ? DRAFT.test(name) && (await isOlderThan(path, draftMs)) : number < mine;
    if (isOld) await fs.promises.unlink(path).catch(() => {});
  }
}

async function isOlderThan(path: string, ms: number): Promise<boolean> {
  const stats = await fs.promises.stat(path).catch(() => null);
  return stats !== null && Date.now() - stats.mtimeMs > ms;
}

/** Atomically creates the lock file with its contents. Returns null if another contender was first. */
async function create(dir: string, path: string, me: LockFileHolder): Promise<{ inKernel: KernelLock | null } | null> {
  const draft = `${dir}/${PREFIX}${me.token}`;
  let inKernel: KernelLock | null = null;
  try {
    // The draft is locked first, so that no contender finds the lock file free while its holder lives.
    const companion = companionOf(dir, me);
    inKernel = await lockNewFile(draft, companion);
    const holder = { ...me, locked: inKernel?.file };
    await writeHolder(draft, holder);
    try {
      await fs.promises.link(draft, path);
    } catch (error) {
      if (errorCode(error) === "EEXIST") throw error;
      // Without hard links, the file is briefly empty. Other contenders wait while it is.
      await writeHolder(path, companion === null ? me : holder, "wx");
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
async function writeHolder(path: string, holder: LockFileHolder, flag = "w"): Promise<void> {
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
async function look(
  path: string,
  me: LockFileHolder,
): Promise<{ holder: LockFileVerdict; name: string; touched: number } | null> {
  let holder: LockFileHolder | null;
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
  return { holder: judgeHolder(holder, me, companionOf(dirname(path), holder) ?? path), name, touched };
}

/** On Windows nobody can read a locked file, so the kernel's lock is on an empty one beside it. */
function companionOf(dir: string, { token }: LockFileHolder): string | null {
  return process.platform === "win32" ? `${dir}/${PREFIX}${token}.held` : null;
}

/** Creates the draft or its companion, and locks it if the system can. */
async function lockNewFile(draft: string, companion: string | null): Promise<KernelLock | null> {
  await fs.promises.writeFile(companion ?? draft, "");
  const taken = lockInKernel(companion ?? draft, "exclusive");
  const lock = taken === "busy" ? null : taken;
  if (companion === null) return lock;
  const release = (): void => {
    lock?.release();
    ifAvailable(() => fs.unlinkSync(companion));
  };
  if (lock === null) release();
  return lock && { file: lock.file, release };
}

function hold(
  dir: string,
  path: string,
  me: LockFileHolder,
  touchMs: number,
  inKernel: KernelLock | null,
): DataDirLock {
  let isTouching = false;
  const stopTouching = every(touchMs, async () => {
    if (isTouching) return;
    isTouching = true;
    await onDisk(() => fs.promises.utimes(path, new Date(), new Date())).catch(() => {});
    isTouching = false;
  });
  let isReleased = false;
  return {
    async release() {
      if (isReleased) return;
      isReleased = true;
      stopTouching();
      const draft = `${dir}/${PREFIX}${me.token}`;
      try {
        // If the directory has been replaced, this may be the lock of another agent.
        const found = parseHolder(await fs.promises.readFile(path, "utf8").catch(() => ""));
        if (found !== null && found.token !== me.token) return;
        await fs.promises.writeFile(draft, `${JSON.stringify({ ...me, released: true })}\n`);
        await fs.promises.rename(draft, path);
      } catch (error) {
        await fs.promises.unlink(draft).catch(() => {});
        // The directory has been moved or deleted.
        if (errorCode(error) === "ENOENT") return;
        if (!isDiskFull(error)) throw storageError(`Cannot release the data directory ${dir}`, error);
        // The next contender will see that the process is gone or that the file is stale.
        await fs.promises.utimes(path, 0, 0).catch(() => {});
      } finally {
        inKernel?.release();
      }
    },
  };
}
