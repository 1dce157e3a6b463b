// Formats counts, durations, sizes and times.

const numbers = (value: number): string => String(value).replace(/\B(?=(\d{3})+$)/g, ",");

/** "1 key", "1,200 keys". */
export const count = (amount: number, one: string, many: string = `${one}s`): string =>
  `${numbers(amount)} ${amount === 1 ? one : many}`;

/** A duration in its largest unit. Clocks differ, so a negative one counts as zero. */
export function duration(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172_800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86_400)} d`;
}

/** Like `duration`, but keeps the smaller unit for longer, so that "119 min" does not become "1 h". */
export function countdown(ms: number): string {
  const seconds = Math.floor(ms / 1000);
  return seconds < 180 ? `${seconds} s` : seconds < 10_800 ? `${Math.floor(seconds / 60)} min` : duration(ms);
}

export const size = (bytes: number): string => (bytes < 1024 ? `${bytes} B` : `${(bytes / 1024).toFixed(1)} KiB`);

/** "2026-12-24 14:28:03", in the reader's zone. */
export const exactTime = (ms: number): string =>
  new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace("T", " ");

/** "14:28" in the reader's zone, with the date if that was more than 12 hours ago. */
export const clockTime = (ms: number): string => exactTime(ms).slice(Date.now() - ms > 43_200_000 ? 0 : 11, 16);

/** "cart, ledger, search and 6 more". */
export const someOf = (names: readonly string[]): string =>
  names.slice(0, 3).join(", ") + (names.length > 3 ? ` and ${names.length - 3} more` : "");

export const firstLine = (text: string): string => /\S.{0,399}/.exec(text)?.[0] ?? "";

/** Sorts "web-2" before "web-10". */
export const byName = (a: string, b: string): number => compare(sortKeyOf(a), sortKeyOf(b));

/** Comparing these keys is several times faster than `Intl.Collator`. */
export const sortKeyOf = (name: string): string =>
  name.toLowerCase().replace(/\d+/g, (digits) => digits.padStart(10, "0"));
export const compare = (a: string, b: string): number => (a < b ? -1 : +(a > b));

/** Quotes a stored name for a command that the reader may paste into a shell. */
export const shellWord = (word: string): string =>
  /^[\w./:@-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
