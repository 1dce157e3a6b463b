// Deterministic logarithms for protocol state. `Math.log` and related functions differ between engines in the last
// bits, so these use integer arithmetic or round those bits away.

/** The smallest integer e with 10^e ≥ n; 0 for n ≤ 1. */
export function ceilLog10(n: number): number {
  let exponent = 0;
  for (let power = 1; power < n; power *= 10) exponent += 1;
  return exponent;
}

/** The smallest integer e with 2^e ≥ n; 0 for n ≤ 1. */
export function ceilLog2(n: number): number {
  let exponent = 0;
  for (let power = 1; power < n; power *= 2) exponent += 1;
  return exponent;
}

/** 1000 × log10(n), rounded down, for an integer n from 1 to 10^9; 0 below. */
export function log10Thousandths(n: number): number {
  // Round to 10^-6 of a unit first: log10(1000) is slightly less than 3 on some engines.
  return n <= 1 ? 0 : Math.floor(Math.round(Math.log10(n) * 1e9) / 1e6);
}

/** log(n) / log(base), rounded to 10^-6, for integers n ≥ 1 and base ≥ 2. */
export function logRatio(n: number, base: number): number {
  return Math.round((Math.log(n) / Math.log(base)) * 1e6) / 1e6;
}
