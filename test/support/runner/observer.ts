// Runs inside each job, and writes down what explains a failure: the longest stall, and what its agents logged.
import type { ChildProcess } from "node:child_process";
import { subscribe } from "node:diagnostics_channel";
import { openSync, writeSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { setInterval } from "node:timers";

const TICK_MS = 100;
const LOG_BYTES_MAX = 32 * 1024 * 1024;
const SERVER = /\b(?:agent|envoy|workerd)\b/;

const folder = process.env.PROCONSUL_TEST_JOB;
// Processes that inherit this one's flags must not write there too.
delete process.env.PROCONSUL_TEST_JOB;
if (folder !== undefined) {
  noteStalls(openSync(join(folder, "stalls"), "a"));
  keepLogs(openSync(join(folder, "agents.log"), "a"));
}

/** Writes each new longest delay of a timer at once, so that it is known after a crash. */
function noteStalls(file: number): void {
  // Tests may replace the clock.
  const now = performance.now.bind(performance);
  let lastMs = now();
  let longestMs = 0;
  setInterval(() => {
    const stallMs = Math.round(now() - lastMs - TICK_MS);
    lastMs = now();
    if (stallMs <= longestMs) return;
    longestMs = stallMs;
    writeSync(file, `${stallMs}\n`);
  }, TICK_MS).unref();
}

function keepLogs(file: number): void {
  let bytes = 0;
  subscribe("child_process", (message) => {
    const child = (message as { process: ChildProcess }).process;
    const write = (text: string | Buffer): void => {
      if (bytes < LOG_BYTES_MAX)
        bytes += writeSync(file, `${String(text).trimEnd().replaceAll(/^/gm, `${child.pid} `)}\n`);
    };
    child.once("spawn", () => {
      const command = child.spawnargs.join(" ");
      if (!SERVER.test(command)) return;
      write(`$ ${command}`);
      // Unlike `on`, this does not make the stream flow before the test reads it.
      for (const stream of [child.stdout, child.stderr]) stream?.prependListener("data", write);
    });
  });
}
