// A command's standard output and error. A failed write never stops the command, which may be halfway through a change.
import { makeRoomFor } from "./status-line.ts";

/** A reader has gone, as after `| head`. Windows and sockets have codes of their own for that. */
const READER_GONE = new Set(["EPIPE", "ECONNRESET", "EOF"]);

/** One of the two streams. After a failure it drops all output, which Deno would otherwise keep in memory. */
export class CommandOutput {
  readonly #stream: NodeJS.WriteStream;
  /** On Bun, an empty write completes before earlier ones, so `drain` must also wait for each real write. */
  readonly #unfinished = new Set<Promise<void>>();
  #error: NodeJS.ErrnoException | null = null;
  #tell: () => void = () => {};
  #hasWritten = false;
  /** Resolves when the stream takes no more output. */
  readonly closed: Promise<void> = new Promise((resolve) => (this.#tell = resolve));

  constructor(stream: NodeJS.WriteStream) {
    this.#stream = stream;
    stream.on("error", (error: Error) => this.#fail(error));
  }

  /** Why output was lost that somebody wanted, as on a full disk. Null if the reader only had enough. */
  get failure(): Error | null {
    return this.#hasWritten && !READER_GONE.has(this.#error?.code ?? "") ? this.#error : null;
  }

  /** Never throws. */
  write(chunk: string | Uint8Array): void {
    this.#hasWritten ||= chunk.length > 0;
    if (this.#error !== null) return;
    makeRoomFor(this.#stream, chunk);
    const written = new Promise<void>((resolve, reject) => {
      this.#stream.write(chunk, (error) => (error ? reject(error) : resolve()));
    }).catch((error: Error) => this.#fail(error));
    this.#unfinished.add(written);
    void written.then(() => this.#unfinished.delete(written));
  }

  /** Waits until the output so far has been taken or lost. An agent's log on a pipe has its own wait, at the exit. */
  async drain(): Promise<void> {
    this.write("");
    await Promise.race([Promise.all(this.#unfinished), this.closed]);
  }

  #fail(error: Error): void {
    this.#error ??= error;
    this.#tell();
  }
}

let opened: Record<"stdout" | "stderr", CommandOutput> | undefined;

/** Opened on first use, because a program that imports `loadClientOptions` owns its streams. */
export function outputs(): Record<"stdout" | "stderr", CommandOutput> {
  return (opened ??= { stdout: new CommandOutput(process.stdout), stderr: new CommandOutput(process.stderr) });
}

/** Waits for both streams. */
export async function drain(): Promise<void> {
  await outputs().stdout.drain();
  await outputs().stderr.drain();
}

/** Flushes the output and ends the process. Output that could not be stored turns success into failure. */
export async function exitWith(code: number): Promise<never> {
  const { stdout, stderr } = outputs();
  await stdout.drain();
  const { failure } = stdout;
  if (failure !== null) stderr.write(`The command has run, but its output is incomplete: ${failure.message}\n`);
  await stderr.drain();
  process.exit(failure === null ? code : code || 1);
}
