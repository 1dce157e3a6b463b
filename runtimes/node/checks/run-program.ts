// Runs script checks and watch handlers using `node:child_process`, without a shell and in their own process group.
// Only the tail of the output is kept. A run ends when the program exits. Its background processes may continue, but
// are killed at the timeout if they still hold the output open.
import { type ChildProcess, spawn } from "node:child_process";
import type { ExecOptions, ExecResult } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { Tail } from "../../../src/util/tail.ts";
import { killChild, launchOf } from "../host/launch.ts";
import { stallAwareTimeout } from "./stall-aware-timeout.ts";

/** How long to wait for output after the program exits. One of its children may hold the pipe open forever. */
const OUTPUT_GRACE_MS = 200;
/** How long to wait for a killed program. A process stuck in the kernel cannot be killed. */
const KILL_GRACE_MS = 5000;

/** @throws OperationalError `refused` when the program cannot be started. */
export function runProgram(args: readonly string[], options: ExecOptions): Promise<ExecResult> {
  return new Promise((resolve, reject) => {
    const failed = (error: NodeJS.ErrnoException): void => {
      const why = WHY[error.code ?? ""] ?? error.message;
      reject(new OperationalError("refused", `exec: ${JSON.stringify(args[0])}: ${why}`));
    };
    try {
      const run = new Run(start(args, options), options, resolve);
      run.follow(failed);
    } catch (error) {
      failed(error as NodeJS.ErrnoException);
    }
  });
}

const WHY: Record<string, string> = { ENOENT: "executable file not found in $PATH", EACCES: "permission denied" };

function start(args: readonly string[], { env }: ExecOptions): ChildProcess {
  return spawn(
    ...launchOf(args, {
      // A separate process group lets us kill the program's children too.
      detached: true,
      env: env === undefined ? process.env : { ...process.env, ...env },
      stdio: ["pipe", "pipe", "pipe"],
    }),
  );
}

/** One run, from the start of the program to its result. */
class Run {
  readonly #child: ChildProcess;
  readonly #options: ExecOptions;
  readonly #tail: Tail;
  readonly #resolve: (result: ExecResult) => void;
  readonly #kill = (): void => this.#killGroup();
  #cancelTimeout: (() => void) | undefined;
  #grace: NodeJS.Timeout | undefined;
  #timedOut = false;
  #isKilled = false;
  #exitCode: number | null = null;

  constructor(child: ChildProcess, options: ExecOptions, resolve: (result: ExecResult) => void) {
    this.#child = child;
    this.#options = options;
    this.#tail = new Tail(options.outputBytes);
    this.#resolve = resolve;
  }

  /** @param failed called if the program could not be started */
  follow(failed: (error: NodeJS.ErrnoException) => void): void {
    const { timeoutMs, stdin, signal } = this.#options;
    const child = this.#child;
    this.#cancelTimeout = stallAwareTimeout(timeoutMs, () => {
      this.#timedOut = true;
      this.#killGroup();
    });
    for (const stream of [child.stdout, child.stderr])
      stream?.on("data", (chunk: Uint8Array) => {
        this.#tail.push(chunk);
        this.#options.onOutput?.(chunk);
      });
    child.on("error", (error: NodeJS.ErrnoException) => {
      // A failed kill also emits an error, but that is not a failure to start.
      if (child.pid !== undefined) return;
      failed(error);
      this.#end();
    });
    child.once("exit", (code) => {
      // On Windows a killed program exits with 1, which would pass for its own answer.
      this.#exitCode = this.#isKilled && process.platform === "win32" ? null : code;
      this.#grace = setTimeout(() => this.#tell(), OUTPUT_GRACE_MS);
    });
    child.once("close", () => this.#end());
    // The program is free to ignore its input.
    child.stdin?.on("error", () => {});
    child.stdin?.end(stdin);
    if (signal?.aborted === true) this.#killGroup();
    else signal?.addEventListener("abort", this.#kill, { once: true });
  }

  #killGroup(): void {
    const { pid } = this.#child;
    this.#isKilled = true;
    this.#cancelTimeout?.();
    this.#cancelTimeout = stallAwareTimeout(KILL_GRACE_MS, () => this.#end());
    if (pid === undefined) return;
    if (process.platform === "win32") return killChild(this.#child, "SIGKILL");
    try {
      process.kill(-pid, "SIGKILL");
    } catch {
      this.#child.kill("SIGKILL");
    }
  }

  /** Resolves with the result so far. Only the first call has an effect. */
  #tell(): void {
    this.#resolve({
      exitCode: this.#exitCode,
      timedOut: this.#timedOut,
      output: this.#tail.bytes(),
      outputTotal: this.#tail.total,
    });
  }

  /** Cleans up once the output has been closed or abandoned. */
  #end(): void {
    this.#tell();
    this.#cancelTimeout?.();
    clearTimeout(this.#grace);
    this.#options.signal?.removeEventListener("abort", this.#kill);
    this.#child.stdout?.destroy();
    this.#child.stderr?.destroy();
  }
}
