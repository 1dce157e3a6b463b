// Writes to a standard stream that is a pipe or a socket, whose reader may be slow or may never read. The runtimes' own
// streams either block, or queue without limit and lose the queue in a crash. See "Output" in ../DESIGN.md.
import { writeSync } from "node:fs";
import { Socket } from "node:net";
import { ifAvailable } from "../host/system-answers.ts";
import { STANDARD_STREAMS_BLOCK } from "../workarounds.ts";

/** Linux's PIPE_BUF. Such a write is taken whole or not at all, and no other process can write into its middle. */
const PIECE_BYTES = 4096;
const BACKLOG_CHARS_MAX = 4_000_000;
/** With a full backlog, a reader that has taken nothing for this long loses lines. */
const STALLED_MS = 1000;
/** At the exit, a reader may take nothing for this long. */
const EXIT_WAIT_MS = 3000;
const RETRY_MS = { min: 5, max: 250 };
const NEWLINE = 10;

interface Handle {
  setBlocking?(isBlocking: boolean): unknown;
}

const opened = new Map<number, PipeOutput>();
let isOwnProcess = false;

/** One of the two streams, with the text that its reader has not taken yet. */
export class PipeOutput {
  /** Returns the line that stands in for dropped ones. */
  describeLoss: (lines: number) => string = (lines) => `==> ${lines} lines were dropped\n`;
  readonly #descriptor: 1 | 2;
  readonly #stream: NodeJS.WriteStream;
  readonly #socket: { _handle?: Handle } | null;
  /** The rest of the text that is being written. It is never dropped, so that no line is cut. */
  #begun: Uint8Array = new Uint8Array();
  #backlog: string[] = [];
  #backlogChars = 0;
  #droppedLines = 0;
  /** When the reader last took something, or had nothing to take. */
  #movedMs = 0;
  #timer: NodeJS.Timeout | undefined;
  #isReaderGone = false;

  private constructor(descriptor: 1 | 2) {
    this.#descriptor = descriptor;
    this.#stream = descriptor === 1 ? process.stdout : process.stderr;
    const open = (): object => new Socket({ fd: descriptor, readable: false, writable: true }).unref();
    this.#socket = STANDARD_STREAMS_BLOCK ? ifAvailable(open) : (this.#stream as object);
  }

  /** The one writer of standard output (1) or standard error (2). */
  static of(descriptor: 1 | 2): PipeOutput {
    if (opened.size === 0) process.on("exit", () => PipeOutput.finish());
    if (!opened.has(descriptor)) opened.set(descriptor, new PipeOutput(descriptor));
    return opened.get(descriptor)!;
  }

  /** Says that no program embeds this agent, so nothing else expects the streams to block. */
  static ownProcess(): void {
    isOwnProcess = true;
  }

  /** Blocks until all is written, or the readers have stopped reading. No timer runs after an exit or a crash. */
  static finish(): void {
    const outputs = [...opened.values()];
    const startMs = performance.now();
    const movedMs = (): number => Math.max(startMs, ...outputs.map((output) => output.#movedMs));
    for (const output of outputs) {
      while (!output.#flush() && performance.now() - movedMs() < EXIT_WAIT_MS) pause();
      // Whoever shares the pipe may go on writing to it.
      if (STANDARD_STREAMS_BLOCK) output.#setBlocking(true);
    }
  }

  /** Takes whole lines, and never throws. It waits only while the backlog is full and the reader is reading. */
  write(text: string): void {
    if (this.#isReaderGone) return;
    if (this.#isEmpty) this.#movedMs = performance.now();
    const last = this.#backlog.at(-1);
    if (last !== undefined && last.length + text.length <= PIECE_BYTES) this.#backlog[this.#backlog.length - 1] += text;
    else this.#backlog.push(text);
    this.#backlogChars += text.length;
    // A program that embeds the agent may be in the middle of a line of its own.
    if (this.#stream.writableLength === 0) this.#flush();
    while (this.#backlogChars > BACKLOG_CHARS_MAX) {
      if (performance.now() - this.#movedMs >= STALLED_MS) this.#droppedLines += this.#shift().split("\n").length - 1;
      else if (!this.#flush()) pause();
    }
    this.#retryLater();
  }

  /** Leaves the text to `finish`. */
  writeAtExit(text: string): void {
    this.#backlog.push(text);
    this.#backlogChars += text.length;
  }

  get #isEmpty(): boolean {
    return this.#begun.length === 0 && this.#backlog.length === 0 && this.#droppedLines === 0;
  }

  #shift(): string {
    const text = this.#backlog.shift()!;
    this.#backlogChars -= text.length;
    return text;
  }

  #retryLater(): void {
    if (this.#isEmpty || this.#timer !== undefined) return;
    const delayMs = Math.min(RETRY_MS.max, Math.max(RETRY_MS.min, performance.now() - this.#movedMs));
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      if (this.#stream.writableLength === 0) this.#flush();
      this.#retryLater();
    }, delayMs).unref();
  }

  /** Writes as much as the pipe takes now. Returns true if nothing is left. */
  #flush(): boolean {
    if (this.#isEmpty) return true;
    // The mode belongs to the pipe, so any process that shares it may have changed it.
    this.#setBlocking(false);
    try {
      while (!this.#isEmpty) this.#writePiece();
    } catch (error) {
      // An agent outlives the reader of its log.
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") this.#discard();
    }
    if (STANDARD_STREAMS_BLOCK && !isOwnProcess) this.#setBlocking(true);
    return this.#isEmpty;
  }

  #writePiece(): void {
    if (this.#begun.length === 0) {
      this.#begun = Buffer.from(this.#droppedLines > 0 ? this.describeLoss(this.#droppedLines) : this.#shift());
      this.#droppedLines = 0;
    }
    const length = this.#begun.lastIndexOf(NEWLINE, PIECE_BYTES - 1) + 1 || Math.min(this.#begun.length, PIECE_BYTES);
    this.#begun = this.#begun.subarray(writeSync(this.#descriptor, this.#begun, 0, length));
    this.#movedMs = performance.now();
  }

  #discard(): void {
    this.#isReaderGone = true;
    this.#begun = new Uint8Array();
    this.#backlog = [];
    this.#backlogChars = 0;
    this.#droppedLines = 0;
  }

  #setBlocking(isBlocking: boolean): void {
    // oxlint-disable-next-line no-underscore-dangle -- no runtime has a public way to set the mode
    ifAvailable(() => this.#socket?._handle?.setBlocking?.(isBlocking));
  }
}

function pause(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS.min);
}
