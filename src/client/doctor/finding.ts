// What a check returns, and the words that the checks share.
import type { Unknown } from "./facts.ts";

/** `critical` does harm now, or lets anybody do harm. `warning` will, or will after one more failure. */
export type Severity = "critical" | "warning";

/** Something to mend. */
export interface Finding {
  readonly Severity: Severity;
  readonly Problem: string;
  /** What to do, in words. */
  readonly Remedy: string;
  /** Shell commands, in their order. A word in angle brackets must be filled in. */
  readonly Commands: readonly string[];
}

/** An empty list is a pass. */
export type Verdict = readonly (Finding | Unknown)[];

/** A day. */
export const DAY_MS: number = 24 * 3_600_000;
/** The command that restarts a packaged agent. */
export const RESTART = "systemctl restart proconsul";
const NAMES_MAX = 5;

/** Names and paths come from the agent, and end up in commands that people paste. */
export const forShell = (word: string): string =>
  /^[\w./:-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/** The first few names. */
export const some = (names: readonly string[]): string =>
  names.slice(0, NAMES_MAX).join(", ") + (names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : "");
