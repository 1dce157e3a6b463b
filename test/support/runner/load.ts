// Busy loops, beside which a test shows whether it depends on the machine's speed.
import { spawn } from "node:child_process";

/** It ends when its input does, so it cannot outlive the runner. */
const LOOP = `process.stdin.on("end", process.exit).resume();
(function spin() { for (const end = Date.now() + 100; Date.now() < end; ); setImmediate(spin); })();`;

/** Does the work beside this many busy loops. */
export async function besideLoops(count: number, work: () => Promise<void>): Promise<void> {
  // Linux shares the processors between sessions first, so each loop needs its own to weigh as much as a job.
  const loops = Array.from({ length: count }, () =>
    spawn(process.execPath, ["-e", LOOP], {
      stdio: ["pipe", "ignore", "inherit"],
      detached: process.platform !== "win32",
    }),
  );
  const ended = loops.map((loop) => new Promise((resolve) => loop.once("exit", resolve)));
  try {
    await work();
  } finally {
    for (const loop of loops) loop.kill("SIGKILL");
    await Promise.all(ended);
  }
}
