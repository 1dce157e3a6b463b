// A histogram for estimating quantiles of positive numbers. Buckets are at most a quarter of an octave wide. They are
// indexed by the bits of a 32-bit float, so adding needs no logarithm or allocation. The relative error is at most
// 1/16.

/** The top three bits of the fraction select the bucket within an octave. */
const FRACTION_BITS = 3;
const PER_OCTAVE = 2 ** FRACTION_BITS;
const OCTAVES = 46;
const BUCKETS = OCTAVES * PER_OCTAVE;
/** A 32-bit float has 23 fraction bits. Above them is the exponent, biased by 127. */
const SHIFT = 23 - FRACTION_BITS;
/** The buckets span 2^-11 to 2^35: from half a microsecond in milliseconds to half a minute in nanoseconds. */
const EXPONENT_MIN = -11;
const FIRST = (127 + EXPONENT_MIN) * PER_OCTAVE;

const float = new Float32Array(1);
const bits = new Int32Array(float.buffer);

/** Counts values by bucket. */
export class Histogram {
  /** Allocated on first use, since most of an agent's histograms stay empty. */
  #counts: Uint32Array | null = null;
  #total = 0;

  /** Values outside [2^-11, 2^35) go into the lowest or highest bucket. */
  add(value: number): void {
    float[0] = value;
    const at = ((bits[0] as number) >> SHIFT) - FIRST;
    const bucket = at < 0 ? 0 : at < BUCKETS ? at : BUCKETS - 1;
    const counts = (this.#counts ??= new Uint32Array(BUCKETS));
    counts[bucket] = (counts[bucket] as number) + 1;
    this.#total += 1;
  }

  /** Returns quantile `q` (0 to 1) of both histograms combined, as a bucket midpoint. NaN if both are empty. */
  quantile(q: number, other: Histogram): number {
    const total = this.#total + other.#total;
    if (total === 0) return Number.NaN;
    const rank = Math.max(1, Math.ceil(q * total));
    let below = 0;
    for (let bucket = 0; bucket < BUCKETS; bucket++) {
      below += (this.#counts?.[bucket] ?? 0) + (other.#counts?.[bucket] ?? 0);
      if (below >= rank) return middle(bucket);
    }
    return middle(BUCKETS - 1);
  }

  clear(): void {
    if (this.#total === 0) return;
    this.#counts?.fill(0);
    this.#total = 0;
  }
}

/** Returns a bucket's midpoint, or 0 for the lowest bucket, which extends down to 0. */
function middle(bucket: number): number {
  if (bucket === 0) return 0;
  const octave = Math.floor(bucket / PER_OCTAVE);
  return 2 ** (octave + EXPONENT_MIN) * (1 + ((bucket % PER_OCTAVE) + 0.5) / PER_OCTAVE);
}
