// One timer for the periodic work of a process. On an idle machine, a wake-up costs more than most of that work.

const TICK_MS = 1000;

interface Task {
  readonly periodMs: number;
  readonly fire: () => void;
  /** It runs at the first tick after this time. */
  dueMs: number;
}

const tasks = new Set<Task>();
let timer: NodeJS.Timeout | undefined;

/**
 * Like `setInterval`, but it does not keep the process alive. Periods of whole seconds share their wake-ups, so their
 * first call may come up to a second early. Returns a function that cancels it.
 */
export function every(periodMs: number, fire: () => void): () => void {
  if (periodMs % TICK_MS !== 0) {
    const own = setInterval(fire, periodMs).unref();
    return () => clearInterval(own);
  }
  const task = { periodMs, fire, dueMs: performance.now() + periodMs - TICK_MS };
  if (tasks.size === 0) timer = setInterval(tick, TICK_MS).unref();
  tasks.add(task);
  return () => {
    if (tasks.delete(task) && tasks.size === 0) clearInterval(timer);
  };
}

function tick(): void {
  const nowMs = performance.now();
  for (const task of tasks) {
    if (nowMs <= task.dueMs) continue;
    // The tick nearest to the period's end, which a timer misses by a little either way.
    task.dueMs = nowMs + task.periodMs - TICK_MS / 2;
    task.fire();
  }
}
