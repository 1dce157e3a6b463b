// Under `npm start`, `npx` or a script without `exec`, this process is the child of a shell. A supervisor's signal
// kills that shell but not this process, which would keep running and hold its ports. So the end of a shell that only
// waits for this process counts as the signal. A shell that has started it with `&` may end when it likes.
import { readlinkSync } from "node:fs";
import { hasProc, INIT, type ProcessRow, procFile, procRow, SHELL } from "./process-table.ts";
import { ifAvailable } from "./system-answers.ts";

const LOOK_MS = 250;
/**
 * Matches an npm script that consists of our command alone, so its shell only waits for us. Unlike /proc, the script's
 * text is known on every system, and even after the shell has died.
 */
const ONE_COMMAND = /^(?:"?proconsul\b|node agent\.ts\b)[^&|;]*$/;

/** Calls `ended` when a shell that waits for this process exits. @returns a function that stops watching */
export function whenShellEnds(ended: () => void): () => void {
  const chain = waiters();
  if (chain.length === 0 && !ONE_COMMAND.test(process.env.npm_lifecycle_script ?? "")) return () => {};
  const firstParent = (globalThis as { PROCONSUL_SHELL?: number }).PROCONSUL_SHELL ?? process.ppid;
  const timer = setInterval(() => {
    // A process that ends gives its children another parent at once, whereas its own ID may stay as a zombie.
    const isLeft = ({ pid, parent }: ProcessRow): boolean => (procRow(pid)?.parent ?? parent) !== parent;
    if (process.ppid === firstParent && !chain.slice(0, -1).some(isLeft)) return;
    clearInterval(timer);
    ended();
  }, LOOK_MS);
  timer.unref();
  return () => clearInterval(timer);
}

/**
 * Whether a shell waits for this process on behalf of a container or a systemd unit. That shell ignores the stop signal
 * as process 1, or else it dies, and everything is killed at once.
 */
export function isStuckBehindShell(): boolean {
  const chain = waiters();
  if (!chain.some((row) => SHELL.test(row.name()))) return false;
  const top = chain.at(-1)!;
  if (top.pid === 1 || String(top.pid) === process.env.SYSTEMD_EXEC_PID) return true;
  return top.parent === 1 && INIT.test(procRow(1)?.name() ?? "");
}

/** The ancestors that do nothing but wait for this process, from the parent upwards. Only Linux tells. */
function waiters(): ProcessRow[] {
  const chain: ProcessRow[] = [];
  for (let child = hasProc() ? procRow(process.pid) : null; child !== null;) {
    const parent = procRow(child.parent);
    // A shell with job control gives each command a group, and leaves its fate to SIGHUP and `nohup`.
    if (parent?.group !== child.group) break;
    if (parent.name() !== "npm" && !(SHELL.test(parent.name()) && waitsOnlyFor(parent.pid, child.pid))) break;
    chain.push((child = parent));
  }
  return chain;
}

/** Whether a shell is blocked on a child, and has no other, except one that reads that child's output. */
function waitsOnlyFor(shell: number, child: number): boolean {
  const link = (pid: number | string, fd: number): string | null =>
    ifAvailable(() => readlinkSync(`/proc/${pid}/fd/${fd}`));
  const output = link(child, 1);
  const isReader = (pid: string): boolean => output?.startsWith("pipe:") === true && link(pid, 0) === output;
  // It counts the shell's turns on a CPU. If that stays the same, the shell has not moved between the looks.
  const turns = (): string | undefined => /^voluntary_ctxt_switches.*/m.exec(procFile(shell, "status"))?.[0];
  const before = turns();
  const children = procFile(shell, `task/${shell}/children`).match(/\d+/g);
  return (
    children?.every((pid) => Number(pid) === child || isReader(pid)) === true &&
    procFile(shell, "wchan") === "do_wait" &&
    turns() === before
  );
}
