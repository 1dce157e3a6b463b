// The weights of a service-splitter, as they are typed.

/** A split of the entry. It may have more fields. */
export interface EntrySplit {
  Weight?: number;
  Service?: string;
  ServiceSubset?: string;
}

/** "web, subset v2". A split without a service goes to the entry's own. */
export const splitTitle = ({ Service, ServiceSubset }: EntrySplit, own: string): string =>
  `${Service || own}${ServiceSubset ? `, subset ${ServiceSubset}` : ""}`;

/** A percentage in hundredths, which add up exactly. NaN if the text is none. */
const hundredths = (text: string): number =>
  /^\d{1,3}(?:\.\d{0,2})?$/.test(text) && Number(text) <= 100 ? Math.round(Number(text) * 100) : NaN;

/** The weights after one was typed. Of two, the other takes the rest. */
export function withWeight(weights: readonly string[], at: number, text: string): string[] {
  const rest = (10_000 - hundredths(text)) / 100;
  const typed = weights.with(at, text);
  return weights.length === 2 && !Number.isNaN(rest) ? typed.with(1 - at, String(rest)) : typed;
}

/** Why the weights cannot be saved, or null. */
export function weightsFault(weights: readonly string[]): string | null {
  const sum = weights.reduce((total, text) => total + hundredths(text), 0);
  if (Number.isNaN(sum)) return "Each weight must be a number from 0 to 100, with at most two decimals.";
  if (sum === 10_000) return null;
  return `The weights add up to ${sum / 100}. ${sum < 10_000 ? "Add" : "Take away"} ${Math.abs(10_000 - sum) / 100} to make 100.`;
}
