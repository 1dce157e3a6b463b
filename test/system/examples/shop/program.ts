// A process of the shop or of its datacenter.
import { type ChildProcess, spawn } from "node:child_process";
import { connect } from "node:net";
import { eventually } from "../../../support/eventually.ts";
import { childEnvironment } from "../../../support/process.ts";

const running = new Set<ChildProcess>();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

export class Program {
  log = "";
  /** When the test sent SIGKILL. All times here are from `Date.now`, which the processes share. */
  killedAt = Infinity;
  readonly ended: Promise<number | null>;
  readonly #child: ChildProcess;

  constructor([program, ...words]: readonly string[], cwd: string, variables: Record<string, string>) {
    const child = spawn(program!, words, { cwd, env: childEnvironment(variables), stdio: ["ignore", "pipe", "pipe"] });
    this.#child = child;
    running.add(child);
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (this.log += text));
    this.ended = new Promise((resolve) => child.once("close", resolve));
    void this.ended.then(() => running.delete(child));
  }

  /** Waits for a condition. @throws Error with the log if the process ends first */
  async until(what: string, holds: () => unknown): Promise<void> {
    const check = (): unknown => {
      if (!running.has(this.#child)) throw new Error(`it ended before ${what}:\n${this.log}`);
      return holds();
    };
    await eventually(what, check);
  }

  /** Sends SIGTERM. @returns the exit code, or null if it is still there after 40 s */
  stop(): Promise<number | null> {
    this.#child.kill("SIGTERM");
    const force = setTimeout(() => this.kill(), 40_000);
    return this.ended.finally(() => clearTimeout(force));
  }

  kill(): Promise<unknown> {
    this.killedAt = Math.min(this.killedAt, Date.now());
    this.#child.kill("SIGKILL");
    return this.ended;
  }
}

export const accepts = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1");
    socket.on("error", () => resolve(false)).on("connect", () => (socket.destroy(), resolve(true)));
  });
