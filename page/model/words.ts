// Formats counts, durations, sizes and times. What alerts need too is in src/causes.
import { duration } from "../../src/causes/words.ts";

export { byName, compare, count, duration, firstLine, numbers, someOf } from "../../src/causes/words.ts";

/** Like `duration`, but keeps the smaller unit for longer, so that "119 min" does not become "1 h". */
export function countdown(ms: number): string {
  const seconds = Math.floor(ms / 1000);
  return seconds < 180 ? `${seconds} s` : seconds < 10_800 ? `${Math.floor(seconds / 60)} min` : duration(ms);
}

/** A session's TTL, which is stored as it was given: "600s" becomes "10 min". One with several units stays as it is. */
export function ttlText(ttl: string): string {
  const [, amount, unit] = /^(\d+)([smh])$/.exec(ttl) ?? [];
  if (unit === undefined) return ttl || "None";
  const seconds = Number(amount) * (unit === "h" ? 3600 : unit === "m" ? 60 : 1);
  if (seconds === 0) return "None";
  return seconds % 3600 === 0 ? `${seconds / 3600} h` : seconds % 60 === 0 ? `${seconds / 60} min` : `${seconds} s`;
}

export const size = (bytes: number): string => (bytes < 1024 ? `${bytes} B` : `${(bytes / 1024).toFixed(1)} KiB`);

/** "2026-12-24 14:28:03", in the reader's zone. */
export const exactTime = (ms: number): string =>
  new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace("T", " ");

/** "14:28" in the reader's zone, with the date if that was more than 12 hours ago. */
export const clockTime = (ms: number): string => exactTime(ms).slice(Date.now() - ms > 43_200_000 ? 0 : 11, 16);

/** Quotes a stored name for a command that the reader may paste into a shell. */
export const shellWord = (word: string): string =>
  /^[\w./:@-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
