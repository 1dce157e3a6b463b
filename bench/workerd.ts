// Starts a Worker and finds its workerd process. On a busy machine, CPU time is more reliable than wall time.
import { readFileSync } from "node:fs";
import { LocalWorker, type LocalWorkerOptions } from "../test/runtimes/cloudflare/local-worker.ts";

/** A Worker and its process. */
export interface Measured {
  readonly worker: LocalWorker;
  /** The process id of workerd. */
  readonly pid: number;
}

/** Starts a Worker. Must not be called concurrently. */
export async function start(options: LocalWorkerOptions): Promise<Measured> {
  const before = children();
  const worker = await LocalWorker.start(options);
  return { worker, pid: children().find((pid) => !before.includes(pid)) as number };
}

const children = (): number[] =>
  readFileSync(`/proc/${process.pid}/task/${process.pid}/children`, "utf8").trim().split(" ").map(Number);
