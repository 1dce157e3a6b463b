// Runs a program as a service, for the command `run`.
import { type ChildProcess, spawn } from "node:child_process";
import { connect } from "node:net";
import { constants } from "node:os";
import type { SupervisedProgram, Supervisor } from "../../../src/cli/io.ts";
import { killChild, launchOf } from "../host/launch.ts";

const IS_WINDOWS = process.platform === "win32";
/** Without a listener, each would end this process, or open Node's debugger. */
const FORWARDED = IS_WINDOWS ? [] : (["SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"] as const);

/** Implements `CliIo.supervisor`. */
export const supervisor: Supervisor = {
  start,
  connect: (host, port, signal) =>
    new Promise((resolve, reject) => {
      const socket = connect({ host, port });
      const end = (error?: unknown): void => {
        signal.removeEventListener("abort", abort);
        socket.destroy();
        if (error === undefined) resolve();
        else reject(error as Error);
      };
      const abort = (): void => end(signal.reason);
      signal.addEventListener("abort", abort);
      socket.on("error", end).once("connect", () => end());
    }),
};

function start(words: readonly string[]): SupervisedProgram {
  let child: ChildProcess | undefined;
  const kill = (signal: NodeJS.Signals): void => {
    if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
    if (IS_WINDOWS) return killChild(child, signal);
    try {
      // After `child.kill`, Deno reports that the signal ended the child, even if it handled it.
      process.kill(child.pid, signal);
    } catch {
      // It has just ended.
    }
  };
  for (const signal of FORWARDED) process.on(signal, () => kill(signal));
  const exit = new Promise<{ code: number }>((resolve, reject) => {
    child = spawn(...launchOf(words, { stdio: "inherit" }));
    child.once("error", reject);
    child.once("exit", (code, signal) => resolve({ code: code ?? 128 + constants.signals[signal!] }));
  }).catch(({ code, message }: NodeJS.ErrnoException) =>
    code === "ENOENT"
      ? { code: 127, failure: "there is no such program. Check its path, and PATH" }
      : { code: 126, failure: code === "EACCES" ? "it is not executable" : message },
  );
  return { exit, kill };
}
