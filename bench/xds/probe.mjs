// Loaded into an agent before it starts. It answers two signals on standard output.
import { readFileSync } from "node:fs";

const usedMs = () => Number.parseInt(readFileSync("/proc/self/schedstat", "utf8"), 10) / 1e6;
let lastMs = 0;
let mostMs = 0;
let timer = null;

// The most CPU time that the thread has used between two runs of a timer, since this signal last came.
process.on("SIGWINCH", () => {
  console.log(`turn ${mostMs}`);
  [lastMs, mostMs] = [usedMs(), 0];
  timer ??= setInterval(() => {
    const nowMs = usedMs();
    [lastMs, mostMs] = [nowMs, Math.max(mostMs, nowMs - lastMs)];
  }, 2);
});

// The memory that is left after collecting garbage.
process.on("SIGUSR2", async () => {
  for (let round = 0; round < 3; round++) {
    if (globalThis.Bun) globalThis.Bun.gc(true);
    else globalThis.gc();
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  const { rss, heapUsed, external } = process.memoryUsage();
  // Bun counts buffers as part of its heap.
  console.log(`memory ${rss} ${heapUsed + (globalThis.Bun ? 0 : external)}`);
});
