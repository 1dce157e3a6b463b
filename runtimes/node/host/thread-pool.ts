// Shares out the runtime's thread pool, which runs file operations, name lookups and compression. A call to a stalled
// disk cannot be cancelled, so disk work waits for its turn here, where it holds no thread. See ../DESIGN.md.
import { availableParallelism } from "./system-answers.ts";
import { THREAD_POOL } from "../workarounds.ts";

/** Runs `work` in its turn. It must use one thread at a time, and must not wait for another turn. */
export type InTurn = <T>(work: () => Promise<T>) => Promise<T>;

/** More would not make a disk faster, and lookups may take half of a large pool. */
const DISK_THREADS_MAX = 4;

/** The number of threads in the pool. */
export function poolThreads(): number {
  const isWindows = process.platform === "win32";
  if (THREAD_POOL === "fixed") return isWindows ? 8 : 32;
  const usual = THREAD_POOL === "per-core" && !isWindows ? availableParallelism() : 4;
  return Number(process.env["UV_THREADPOOL_SIZE"]) || usual;
}

/** The turns of disk work in a pool of this size. */
export function diskShares(threads: number): { disk: InTurn; archive: InTurn } {
  const share = Math.min(Math.floor(threads / 2), DISK_THREADS_MAX);
  // An archive is often on another disk. If that hangs, it must not hold the data directory's only turn.
  if (share < 2) return { disk: atMost(1), archive: (work) => work() };
  const both = atMost(share);
  return { disk: both, archive: both };
}

let shares: ReturnType<typeof diskShares> | undefined;

/** For all file operations of a running agent, except the Raft log's writes, which never wait for a turn. */
export const onDisk: InTurn = (work) => (shares ??= diskShares(poolThreads())).disk(work);

/** For an archive of backups in a directory, which makes one request at a time. */
export const onArchiveDisk: InTurn = (work) => (shares ??= diskShares(poolThreads())).archive(work);

function atMost(count: number): InTurn {
  const waiting: (() => void)[] = [];
  let free = count;
  return async (work) => {
    if (free > 0) free -= 1;
    else await new Promise<void>((start) => waiting.push(start));
    try {
      return await work();
    } finally {
      const next = waiting.shift();
      if (next === undefined) free += 1;
      else next();
    }
  };
}
