// A client agent's search for a better server than the one it uses. It asks one other server at a time, and ever less
// often. So when no server is better, as in an election or an outage, thousands of agents stay put and add little load.
import { backoffMs } from "../../util/backoff.ts";
import type { Random } from "../../util/random.ts";
import type { Peer } from "../wire/peer-calls.ts";

const PAUSE_MS_MIN = 500;
/** Shorter round trips are all near, so that agents spread over the zones of a region. */
export const NEAR_MS = 25;

/** True if the first round trip is much longer than the second. One that is not measured is neither. */
export const isFarther = (roundTripMs: number | null, thanMs: number | null): boolean =>
  roundTripMs !== null && thanMs !== null && roundTripMs > 2 * thanMs + NEAR_MS;

/** One search: either for a server that has a leader, or for a nearer one. */
export class ServerSearch {
  readonly #clock: { readonly now: number };
  readonly #random: Random;
  readonly #pauseMsMax: number;
  #tries = 0;
  #nextMs = -Infinity;
  #isAsking = false;

  constructor(clock: { readonly now: number }, random: Random, pauseMsMax: number) {
    this.#clock = clock;
    this.#random = random;
    this.#pauseMsMax = pauseMsMax;
  }

  /** False while it asks or pauses. */
  get isDue(): boolean {
    return !this.#isAsking && this.#clock.now >= this.#nextMs;
  }

  /** Resolves to the next of the candidates if that is better, and otherwise to null. */
  async next(candidates: readonly Peer[], isBetter: (peer: Peer) => Promise<boolean>): Promise<Peer | null> {
    if (candidates.length === 0) return null;
    // The last search was long ago, so this is a new problem, and the pauses start short again.
    if (this.#clock.now - this.#nextMs > 2 * this.#pauseMsMax) this.#tries = 0;
    const candidate = candidates[this.#tries % candidates.length]!;
    this.#isAsking = true;
    const isFound = await isBetter(candidate).catch(() => false);
    this.#isAsking = false;
    const pauseMs = backoffMs(this.#tries++, PAUSE_MS_MIN, this.#pauseMsMax);
    this.#nextMs = this.#clock.now + pauseMs * (1 + this.#random.float() / 2);
    return isFound ? candidate : null;
  }
}
