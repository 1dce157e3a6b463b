// The values of `bootstrap_expect`, and the versions, in a run with `--forming`.
import type { Random } from "../../../src/util/random.ts";
import { chance, pick } from "../streams.ts";

export const FORMING_SERVERS = [3, 4, 5, 5, 5, 7];

/** The other kinds need a group, or an operator who has one to work with. */
export const isFormingFault = (name: string): boolean =>
  /^(net-|crash|freeze|clock-|timer-|disk-(slow|lost-writes))/.test(name);

/**
 * Draws a value for each server, so that they can form a cluster. No two separate sets of them can, because no rule
 * could keep sets that never meet from forming one each.
 */
export function makeExpects(random: Random, servers: number): number[] {
  for (;;) {
    const values = pick(random, [[3], [0, 3], [0, 0, 0, 3], [0, servers], [0, 0, 2, 3, 4, 5]]);
    const expects = Array.from({ length: servers }, () => pick(random, values));
    const [least = Infinity, next = Infinity] = expects.filter((expect) => expect > 0).sort((a, b) => a - b);
    const isEnough = (size: number): boolean => size > 0 && expects.filter((expect) => expect <= size).length >= size;
    if (least + next > servers && expects.some(isEnough)) return expects;
  }
}

/** Draws the numbers of the servers that run 0.8.0. At least one server does, and at least one does not. */
export function makeOldServers(random: Random, servers: number): number[] {
  for (;;) {
    const old = Array.from({ length: servers }, (_, at) => at).filter(() => chance(random, 0.5));
    if (old.length > 0 && old.length < servers) return old;
  }
}
