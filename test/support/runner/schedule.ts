// Runs jobs side by side, and never hands out more cores than there are.

/**
 * Starts the first waiting job that fits, until all have ended. A job that asks for more than `cores` gets all of them.
 */
export async function schedule<T extends { cores: number }>(
  jobs: readonly T[],
  cores: number,
  run: (job: T) => Promise<void>,
): Promise<void> {
  const costOf = (job: T): number => Math.min(job.cores, cores);
  const waiting = [...jobs];
  const running = new Set<Promise<void>>();
  let free = cores;
  while (waiting.length + running.size > 0) {
    const at = waiting.findIndex((job) => costOf(job) <= free);
    if (at === -1) {
      await Promise.race(running);
      continue;
    }
    const job = waiting.splice(at, 1)[0]!;
    free -= costOf(job);
    const ended: Promise<void> = run(job).then(() => {
      free += costOf(job);
      running.delete(ended);
    });
    running.add(ended);
  }
}
