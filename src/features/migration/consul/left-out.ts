// Collects what a conversion could not carry over.
import type { LeftOut } from "../../../types/left-out.ts";

export type { LeftOut };

/** How many names are kept as examples of each kind of loss. */
const NAMES_MAX = 5;

/** Counts losses by kind. */
export class Losses {
  readonly #kinds = new Map<string, LeftOut>();

  add(What: string, name = ""): void {
    const kind = this.#kinds.getOrInsert(What, { What, Count: 0, Names: [] });
    kind.Count++;
    if (name !== "" && kind.Names.length < NAMES_MAX) kind.Names.push(name);
  }

  list(): LeftOut[] {
    return [...this.#kinds.values()];
  }
}
