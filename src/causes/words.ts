// Formats counts, durations and lists of names, and sorts names.

/** "1,200". */
export const numbers = (value: number): string => String(value).replace(/\B(?=(\d{3})+$)/g, ",");

/** "1 key", "1,200 keys". */
export const count = (amount: number, one: string, many: string = `${one}s`): string =>
  `${numbers(amount)} ${amount === 1 ? one : many}`;

/** A duration in its largest unit. Clocks differ, so a negative one counts as zero. */
export function duration(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172_800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86_400)} days`;
}

/** "cart and ledger", or "cart, ledger, search and 6 more". `plural` says what the others are: "6 more services". */
export function someOf(names: readonly string[], plural: string = ""): string {
  const more = `${numbers(names.length - 3)} more ${plural}`.trimEnd();
  const shown = names.length > 4 ? [...names.slice(0, 3), more] : names;
  return shown.length < 2 ? shown.join("") : `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}`;
}

/** The first line that is not blank, cut to 400 characters. */
export const firstLine = (text: string): string => /\S.{0,399}/.exec(text)?.[0] ?? "";

/** Sorts "web-2" before "web-10". */
export const byName = (a: string, b: string): number => compare(sortKeyOf(a), sortKeyOf(b));

/** Comparing these keys is several times faster than `Intl.Collator`. */
export const sortKeyOf = (name: string): string =>
  name.toLowerCase().replace(/\d+/g, (digits) => digits.padStart(10, "0"));
/** Compares by code units, as `sort` needs it. */
export const compare = (a: string, b: string): number => (a < b ? -1 : +(a > b));
