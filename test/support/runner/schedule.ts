// Runs jobs side by side. Their declared cores decide how many start at once, and more join while the machine idles.
import { cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";

/** Jobs that wait may all wake at once. So together they declare at most this many times the machine's cores. */
const OVERCOMMIT_MAX = 3;
const SAMPLE_MS = 1000;
const IDLE_CORES_MIN = 0.5;

/**
 * Starts the first waiting job that fits, until all have ended. A job that asks for more than `cores` gets all of them.
 * @param watchIdle resolves after a while, with whether the machine had room for another job meanwhile
 */
export async function schedule<T extends { cores: number }>(
  jobs: readonly T[],
  cores: number,
  run: (job: T) => Promise<void>,
  watchIdle?: () => Promise<boolean>,
): Promise<void> {
  const costOf = (job: T): number => Math.min(job.cores, cores);
  const waiting = [...jobs];
  const running = new Set<Promise<void>>();
  let used = 0;
  let limit = cores;
  let sample: Promise<void> | undefined;
  while (waiting.length + running.size > 0) {
    const at = waiting.findIndex((job) => used + costOf(job) <= limit);
    if (at === -1) {
      sample ??= watchIdle?.().then((isIdle) => {
        limit = isIdle ? Math.min(used + 1, OVERCOMMIT_MAX * cores) : limit - 1;
        limit = Math.max(limit, cores);
        sample = undefined;
      });
      await Promise.race(sample === undefined ? running : [...running, sample]);
      continue;
    }
    const job = waiting.splice(at, 1)[0]!;
    used += costOf(job);
    const ended: Promise<void> = run(job).then(() => {
      used -= costOf(job);
      running.delete(ended);
    });
    running.add(ended);
  }
}

/** Whether half a core idles during the next second. */
export async function watchIdleCores(): Promise<boolean> {
  const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);
  const fromMs = performance.now();
  const before = idleMs();
  await sleep(SAMPLE_MS);
  return (idleMs() - before) / (performance.now() - fromMs) >= IDLE_CORES_MIN;
}
