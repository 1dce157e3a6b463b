// The time that a suspect has to refute (Lifeguard §IV-B, LHA-Suspicion). It starts long and shrinks with each
// independent confirmation. The formula is separate from the timer.
import { logRatio } from "./logarithm.ts";

/**
 * The remaining suspicion time in milliseconds, negative once expired. The timeout falls logarithmically from `maxMs`
 * with no confirmations to `minMs` with `wanted` confirmations.
 */
export function remainingSuspicionMs(
  confirmations: number,
  wanted: number,
  elapsedMs: number,
  minMs: number,
  maxMs: number,
): number {
  const share = logRatio(confirmations + 1, wanted + 1);
  return Math.max(minMs, Math.floor(maxMs - share * (maxMs - minMs))) - elapsedMs;
}

/** The timer of one suspicion. */
export class Suspicion {
  readonly #wanted: number;
  readonly #minMs: number;
  readonly #maxMs: number;
  /** The accusers. The first does not count as a confirmation. */
  #from: readonly string[];
  confirmations = 0;
  #startMs: number;
  #deadlineMs: number;
  /** Another member has declared the suspect dead, and this one has called it to check. */
  isChecked = false;

  /** @param wanted the confirmations needed to reach `minMs`. With 0, the timeout starts at `minMs`. */
  constructor(from: string, wanted: number, minMs: number, maxMs: number, now: number) {
    this.#from = [from];
    this.#wanted = wanted;
    this.#minMs = minMs;
    this.#maxMs = maxMs;
    this.#startMs = now;
    this.#deadlineMs = now + (wanted < 1 ? minMs : maxMs);
  }

  /** When the suspect is declared dead, unless it refutes. */
  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  /** Records a confirmation and returns true if it counts. Never cuts the remaining time below `graceMs`. */
  confirm(from: string, now: number, graceMs = 0): boolean {
    if (this.confirmations >= this.#wanted || this.#from.includes(from)) return false;
    // `push` would reserve room for many more, and a partition leaves thousands of suspects.
    this.#from = this.#from.concat(from);
    this.confirmations += 1;
    const elapsedMs = now - this.#startMs;
    const leftMs = remainingSuspicionMs(this.confirmations, this.#wanted, elapsedMs, this.#minMs, this.#maxMs);
    this.#deadlineMs = Math.min(this.#deadlineMs, now + Math.max(graceMs, leftMs));
    return true;
  }

  /** How long the suspicion has lasted, without local stalls. */
  ageMs(now: number): number {
    return now - this.#startMs;
  }

  /** Brings the deadline forward. */
  endBy(atMs: number): void {
    this.#deadlineMs = Math.min(this.#deadlineMs, atMs);
  }

  /** Extends the timeout by the length of a local stall. */
  extend(ms: number): void {
    this.#startMs += ms;
    this.#deadlineMs += ms;
  }
}
