// Tells of long work on standard error, and decides on colour.
import { numbers } from "../../../causes/words.ts";
import type { CliIo } from "../../../cli/io.ts";
import { cut, visible } from "./safe-text.ts";

/** Shorter work shows nothing. */
const QUIET_MS = 1000;
const REDRAW_MS = 100;
const LINE_MS = 10_000;
/** A line that wraps could not be erased. */
const WHAT_CHARS_MAX = 40;
const ERASE = "\r\u001b[K";

type Streams = Pick<CliIo, "env" | "isTerminal">;

const isCapable = (io: Streams, stream: "stdout" | "stderr"): boolean =>
  io.isTerminal?.(stream) === true && io.env["TERM"] !== "dumb";

/** Whether standard output gets colour. See https://no-color.org. */
export const usesColour = (io: Streams): boolean => isCapable(io, "stdout") && !io.env["NO_COLOR"];

/** Call `end` before any other output. A later `step` begins new work. */
export interface ProgressLine {
  /** @param total 0 if it is not known. */
  step(what: string, done: number, total: number): void;
  end(): void;
}

/** One line that is redrawn in a terminal, and a line every ten seconds anywhere else. */
export function progressOf(io: Streams & Pick<CliIo, "stderr" | "now">): ProgressLine {
  const isInPlace = isCapable(io, "stderr");
  const quietMs = isInPlace ? QUIET_MS : LINE_MS;
  let dueAt: number | null = io.now() + quietMs;
  let isDrawn = false;
  return {
    step(what, done, total) {
      const now = io.now();
      if (now < (dueAt ??= now + quietMs)) return;
      dueAt = now + (isInPlace ? REDRAW_MS : LINE_MS);
      const amount = total > 0 ? `: ${numbers(done)} of ${numbers(total)}` : done > 0 ? `: ${numbers(done)}` : "";
      const line = cut(visible(what), WHAT_CHARS_MAX) + amount;
      io.stderr(isInPlace ? ERASE + line : `${line}\n`);
      isDrawn = isInPlace;
    },
    end() {
      if (isDrawn) io.stderr(ERASE);
      [isDrawn, dueAt] = [false, null];
    },
  };
}
