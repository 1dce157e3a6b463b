// The leader's heartbeat rounds. Every append message carries its round, and the reply echoes it. A reply therefore
// proves that the follower still accepted this leader after the round began. Read index (thesis §6.4) and lease
// (§6.4.1) both count from the start of a round, never from the arrival of a reply.

/** How many rounds are remembered. This is more than can be in flight, and a reply to an older round is useless. */
const REMEMBERED = 256;

export class Rounds {
  /** The current round; rounds count from 1, 0 is before the first. */
  current = 0;
  readonly #beganMs: number[] = [];

  /** Begins the next round and returns its number. */
  begin(now: number): number {
    this.current += 1;
    this.#beganMs[this.current % REMEMBERED] = now;
    return this.current;
  }

  /** When a round began. -Infinity if the round is too old or does not exist. */
  beganMs(round: number): number {
    if (round < 1 || round > this.current || round <= this.current - REMEMBERED) return -Infinity;
    return this.#beganMs[round % REMEMBERED]!;
  }
}
