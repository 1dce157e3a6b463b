// A secondary index for small groups, such as the instances of a service. Each group is a list sorted by row key. A
// lookup is one hash access and returns the list without copying it. An insert or delete shifts the rest of the list.
import { lowerBound } from "./bplus-tree.ts";

/** One group, as parallel arrays of keys and values. */
interface Group<V> {
  keys: string[];
  values: V[];
}

const NONE: readonly never[] = [];

/** Lists of values by group, each in the order of keys (by code unit). */
export interface Groups<V> {
  /** Puts a value at its key in a group. */
  set(group: string, key: string, value: V): void;
  /** Removes a key from a group, if it is there. */
  delete(group: string, key: string): void;
  /** The group's values in order. Later writes change the returned list, so copy it to keep it. */
  list(group: string): readonly V[];
  /** True when the group has a value. */
  has(group: string): boolean;
}

/** The lists in memory. */
export class GroupIndex<V> implements Groups<V> {
  readonly #groups: Map<string, Group<V>> = new Map();

  set(group: string, key: string, value: V): void {
    const found = this.#groups.get(group);
    if (found === undefined) {
      this.#groups.set(group, { keys: [key], values: [value] });
      return;
    }
    // A snapshot's rows come in key order, so they are appended without a search.
    const { length } = found.keys;
    const at = found.keys[length - 1]! < key ? length : lowerBound(found.keys, key);
    if (at === length || found.keys[at] === key) {
      found.keys[at] = key;
      found.values[at] = value;
      return;
    }
    found.keys.splice(at, 0, key);
    found.values.splice(at, 0, value);
  }

  delete(group: string, key: string): void {
    const found = this.#groups.get(group);
    if (found === undefined) return;
    const at = lowerBound(found.keys, key);
    if (found.keys[at] !== key) return;
    if (found.keys.length === 1) {
      this.#groups.delete(group);
      return;
    }
    found.keys.splice(at, 1);
    found.values.splice(at, 1);
  }

  list(group: string): readonly V[] {
    return this.#groups.get(group)?.values ?? NONE;
  }

  has(group: string): boolean {
    return this.#groups.has(group);
  }

  /** The groups that have values, in no particular order. */
  groups(): Iterable<string> {
    return this.#groups.keys();
  }
}
