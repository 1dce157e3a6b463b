// The anti-replay window of RFC 4303 §3.4.3, implemented as in RFC 6479. It holds the highest counter seen from a
// sender and one bit for each recent counter below it. Anything older is treated as a replay.

/** How many later calls from the same sender may overtake a call. */
const WINDOW = 16_384;
const WORD_BITS = 32;
/** One extra word, because the newest word also covers counters above the highest seen. */
const WORDS = WINDOW / WORD_BITS + 1;

/** Most members of a large pool call rarely. Up to this many counters are listed, which saves 2 KiB of bits. */
const LISTED_MAX = 16;

/** The window for one sender. */
export class ReplayWindow {
  #seen: number[] | ReplayBits = [];

  /** Marks `counter` as seen. Returns false if it was seen before, is too old or is negative. */
  take(counter: number): boolean {
    const seen = this.#seen;
    if (seen instanceof ReplayBits) return seen.take(counter);
    const tooOld = Math.max(counter, ...seen) - WINDOW;
    if (counter < 0 || counter <= tooOld || seen.includes(counter)) return false;
    const listed = seen.filter((each) => each > tooOld).concat(counter);
    this.#seen = listed.length > LISTED_MAX ? new ReplayBits(listed) : listed;
    return true;
  }
}

/** How many later large calls from the same sender may overtake a large call that the window has passed. */
const LARGE_MAX = 256;

/**
 * The counters of one sender's recent large calls. A sender has one counter for all its peers. So while a large call
 * crosses a thin link, a busy sender may count so far that the call falls out of the window. This list still accepts
 * it, once.
 */
export class ReplayList {
  /** In ascending order. */
  readonly #seen: number[] = [];
  /** The highest counter that is no longer listed. */
  #floor = -1;

  /** As `ReplayWindow.take`. */
  take(counter: number): boolean {
    const seen = this.#seen;
    const before = seen.findLastIndex((each) => each <= counter);
    if (counter <= this.#floor || seen[before] === counter) return false;
    seen.splice(before + 1, 0, counter);
    if (seen.length > LARGE_MAX) this.#floor = seen.shift()!;
    return true;
  }
}

class ReplayBits {
  readonly #bits = new Uint32Array(WORDS);
  #highest = -1;

  constructor(seen: readonly number[]) {
    for (const counter of seen) this.take(counter);
  }

  take(counter: number): boolean {
    if (counter < 0) return false;
    const word = Math.floor(counter / WORD_BITS);
    const highestWord = Math.floor(this.#highest / WORD_BITS);
    if (counter > this.#highest) {
      const fresh = Math.min(word - highestWord, WORDS);
      for (let i = 1; i <= fresh; i += 1) this.#bits[(highestWord + i + WORDS) % WORDS] = 0;
      // A jump past the whole window has cleared every word, so their order does not matter.
      this.#highest = counter;
    } else if (counter <= this.#highest - WINDOW) return false;
    const at = word % WORDS;
    const bit = (1 << (counter % WORD_BITS)) >>> 0;
    const bits = this.#bits[at] as number;
    if ((bits & bit) !== 0) return false;
    this.#bits[at] = (bits | bit) >>> 0;
    return true;
  }
}
