// The probe order (SWIM §4.3). Each round probes every member once, in a new random order, so a failure is detected
// within two rounds.
import type { Random } from "../util/random.ts";
import { shuffled } from "../util/shuffle.ts";
import type { Member, MemberTable } from "./member-table.ts";
import { isSpoke, isReachable } from "./member-table.ts";

/** The members to probe in the current round. */
export class ProbeRing {
  readonly #table: MemberTable;
  readonly #random: Random;
  readonly #self: Member;
  #round: Member[] = [];
  #next = 0;

  constructor(table: MemberTable, random: Random, self: Member) {
    this.#table = table;
    this.#random = random;
    this.#self = self;
  }

  /** Inserts a member at a random position. The member that it displaces moves to the end. */
  add(member: Member): void {
    const at = this.#random.below(this.#round.length + 1);
    const moved = this.#round[at];
    this.#round[at] = member;
    if (moved !== undefined) this.#round.push(moved);
  }

  /** The next member to probe, or null if there is none. */
  next(): Member | null {
    for (let fresh = false; ; fresh = true) {
      while (this.#next < this.#round.length) {
        const member = this.#round[this.#next] as Member;
        this.#next += 1;
        if (this.#isProbed(member)) return member;
      }
      if (fresh) return null;
      this.#round = shuffled(
        this.#table.all.filter((member) => this.#isProbed(member)),
        this.#random,
      );
      this.#next = 0;
    }
  }

  #isProbed(member: Member): boolean {
    return member !== this.#self && isReachable(member) && !isSpoke(member.record);
  }
}
