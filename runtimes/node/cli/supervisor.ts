// What the commands `run` and `lock` need besides a child process.
import { connect } from "node:net";
import type { Supervisor } from "../../../src/cli/io.ts";
import { isStuckBehindShell, whenShellEnds } from "../host/waiting-shell.ts";

/** Implements `CliIo.supervisor`. */
export const supervisor: Supervisor = {
  whenShellEnds,
  isStuckBehindShell,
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
