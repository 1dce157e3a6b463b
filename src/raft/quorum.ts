// Quorum arithmetic. It is pure and independent of roles.

/** The size of a majority of `count` voters. */
export function majority(count: number): number {
  return (count >> 1) + 1;
}

/**
 * The largest value that a majority has reached, given one value per voter. Returns 0 if there are no voters. Sorts
 * `values` in place, so the caller can reuse the array.
 */
export function reachedByMajority(values: number[]): number {
  if (values.length === 0) return 0;
  // Insertion sort, largest first: there are seldom more than seven.
  for (let i = 1; i < values.length; i += 1) {
    const value = values[i]!;
    let at = i;
    for (; at > 0 && values[at - 1]! < value; at -= 1) values[at] = values[at - 1]!;
    values[at] = value;
  }
  return values[majority(values.length) - 1]!;
}

export type ElectionResult = "won" | "lost" | "pending";

/** The votes of one election or pre-election. */
export class VoteTally {
  readonly #votes = new Map<string, boolean>();

  /** Only a server's first vote counts. */
  record(id: string, granted: boolean): void {
    if (!this.#votes.has(id)) this.#votes.set(id, granted);
  }

  /** A server's vote. Undefined if it has not answered. */
  of(id: string): boolean | undefined {
    return this.#votes.get(id);
  }

  /** The election result, counting only the given voters. */
  result(voters: readonly string[]): ElectionResult {
    let granted = 0;
    let refused = 0;
    for (const id of voters) {
      const vote = this.#votes.get(id);
      if (vote === true) granted += 1;
      else if (vote === false) refused += 1;
    }
    if (granted >= majority(voters.length)) return "won";
    return voters.length - refused < majority(voters.length) ? "lost" : "pending";
  }
}
