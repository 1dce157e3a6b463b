// Shuffles a list with a seeded generator.
import type { Random } from "./random.ts";

/** Returns a shuffled copy of `items` (Fisher-Yates). */
export function shuffled<T>(items: readonly T[], random: Random): T[] {
  const list = [...items];
  for (let at = list.length - 1; at > 0; at--) {
    const other = random.below(at + 1);
    const item = list[at] as T;
    list[at] = list[other] as T;
    list[other] = item;
  }
  return list;
}
