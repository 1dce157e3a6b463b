// Helpers for the builders of xDS resources. They are generators, so that a large build can pause for other work. Each
// step yields its cost, counted in rows as in `util/interruptible-work.ts`.
import type { Work } from "../../../../util/interruptible-work.ts";
import type { Mesh } from "./source.ts";

/**
 * How many items `mapped` handles in one step. A step passes through several generators, which costs more than most
 * items.
 */
const ITEMS_AT_ONCE = 32;

/** Like `Array.from` with a function. Each item counts as a row. */
export function* mapped<T, R>(items: Iterable<T>, make: (item: T) => R): Work<R[]> {
  const made: R[] = [];
  for (const item of items) if (made.push(make(item)) % ITEMS_AT_ONCE === 0) yield ITEMS_AT_ONCE;
  return made;
}

/**
 * Does `work`, or shares the result of another build that does it for the same key and the same `inputs`. That build
 * may have another token, so the work must read nothing from `mesh`.
 */
export const shared = <T>(mesh: Mesh, key: string, inputs: readonly object[], work: () => Work<T>): Work<T> =>
  mesh.share?.(key, inputs, work) ?? work();
