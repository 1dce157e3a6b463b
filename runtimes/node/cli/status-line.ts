// The one line at the bottom of a terminal that a command redraws. It is gone before any other output, and when a
// signal ends the process.
import { fstatSync } from "node:fs";

const ERASE = "\r\x1b[K";
const NEWLINE = 10;
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

let shown = "";
/** Other output has begun a line, which a redraw would overwrite. */
let isMidLine = false;
let isOff = false;
let note = "";
let hearsSignals = false;
let isStdoutFile: boolean | undefined;

/** Whether standard error is a terminal that can erase a line. */
export const hasStatusLine = (): boolean => process.stderr.isTTY === true && process.env["TERM"] !== "dumb";

/** Replaces the line. "" erases it. */
export function setStatusLine(text: string): void {
  // A line that wraps could not be erased. The margin is for the "^C" that the terminal adds.
  const width = Math.max(0, (process.stderr.columns || 80) - 3);
  // The figures after the label matter more.
  const line = isMidLine || isOff ? "" : (text.length > width ? text.replace(/^[^:]*: /, "") : text).slice(0, width);
  if (line === shown) return;
  if (!hearsSignals) eraseOnSignals();
  shown = line;
  process.stderr.write(ERASE + line);
}

/**
 * A command calls this when its output is data. If that goes to a terminal, the line is turned off, because under `ssh
 * -t` or `docker exec -t` it would end up in the same file as the data.
 */
export function keepOutOfData(): void {
  isOff = process.stdout.isTTY === true;
}

/** Sets the line that is printed if a signal ends the process. */
export function setInterruptNote(text: string): void {
  note = text;
  if (!hearsSignals) eraseOnSignals();
}

/** Call this before each write to a stream. */
export function makeRoomFor(stream: NodeJS.WriteStream, chunk: string | Uint8Array): void {
  if (chunk.length === 0) return;
  const endsLine = typeof chunk === "string" ? chunk.endsWith("\n") : chunk.at(-1) === NEWLINE;
  if (stream.isTTY) {
    setStatusLine("");
    isMidLine = !endsLine;
  }
  // The reader of a pipe may pass whole lines on to the terminal, as `tee` does.
  else if (shown !== "" && endsLine && !(isStdoutFile ??= fstatSync(1).isFile())) setStatusLine("");
}

/** A question's answer has ended its line. */
export function lineEnded(): void {
  isMidLine = false;
}

/** The listeners stay, because a signal that arrives just before their removal would be lost. */
function eraseOnSignals(): void {
  hearsSignals = true;
  for (const signal of SIGNALS) {
    const heard = (): void => {
      setStatusLine("");
      if (process.listenerCount(signal) > 1) return;
      if (note !== "") process.stderr.write(`${note}\n`);
      // The process ends as it would have without this listener.
      process.off(signal, heard);
      process.kill(process.pid, signal);
    };
    process.prependListener(signal, heard);
  }
}
