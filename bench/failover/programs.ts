// The processes of a trial, with their output and their connections.
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { Subprocess } from "../../test/support/subprocess.ts";

/** What is saved when the trial ends, by name. */
export const logs: Map<string, () => string> = new Map();

/** The trial fails if the program ends by itself. */
export function startProgram(name: string, command: readonly string[], env: object = {}): Subprocess {
  // Linux shares the CPU among sessions first. Each program has its own, as it would have its own machine.
  const program = new Subprocess().spawn(command, { env: { ...process.env, ...env }, isGroup: true, mustRun: true });
  program.log = logs.get(name)?.() ?? "";
  logs.set(name, () => program.log);
  return program;
}

const LATELY_MS = 3000;

/** Whether a process or its child has lately sent data to a host. */
export type Sends = (pid: number, host: string) => boolean;

/** Asks the kernel. */
export async function recentTraffic(): Promise<Sends> {
  const { stdout } = await promisify(execFile)("ss", ["-tinpOH", "state", "established"], { maxBuffer: 2 ** 26 });
  const sockets = stdout.split("\n").filter((line) => Number(/lastsnd:(\d+)/.exec(line)?.[1] ?? 0) < LATELY_MS);
  return (pid, host) => {
    const pids = [pid, ...readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ")];
    return sockets.some((line) => line.includes(`${host}:`) && pids.some((each) => line.includes(`pid=${each},`)));
  };
}
