// Grows random records. Most fields depend on others, so a record made from nothing is nearly always refused. Instead,
// each new record is an accepted one with one place changed.
import type { Random } from "../../../../src/util/random.ts";
import { ITEM, type Place, placesOf, type Schema, VALUE } from "./schema.ts";

/** A record, or a part of one. */
export type Fields = Record<string, unknown>;

/** What records of one kind are grown from. */
export interface Seeds {
  schema: Schema;
  /** Valid records. Together they satisfy the rules between fields. */
  examples: Fields[];
  /** Valid values that the schema does not name, by a pattern for the place. */
  hints?: [place: RegExp, values: unknown[]][];
}

/** The usual values of each type come first. They are not in order, so that sorting shows. */
const VALUES: Record<string, [usual: unknown[], odd: unknown[]]> = {
  string: [
    ["zeta", "Api", "db-1"],
    ["", "*", "default", "/Path", 'café "✓"', " a b ", "a.b_c"],
  ],
  integer: [
    [7, 80],
    [0, -1, 101, 70_000],
  ],
  number: [[100], [0, 33.333]],
  boolean: [[true], [false]],
  duration: [
    ["1m30s", "2h0m0s"],
    ["90s", "0s", "-5s", "1.5ms", 120_000_000_000],
  ],
  any: [
    [{ z: [2, 1], A: "", empty: [] }, "Text"],
    [0, false, [], {}],
  ],
};
const KEYS = ["zeta", "alpha", "Mixed_Key"];
const POOL_MAX = 4;

/** Makes the records of one kind. */
export class Grower {
  readonly places: Place[];
  readonly #seeds: Seeds;
  readonly #random: Random;
  readonly #accepted: Fields[] = [];

  constructor(seeds: Seeds, random: Random) {
    this.places = placesOf(seeds.schema);
    this.#seeds = seeds;
    this.#random = random;
  }

  /** Lets later records build on this one. */
  keep(record: Fields): void {
    this.#accepted.push(record);
    if (this.#accepted.length > POOL_MAX) this.#accepted.shift();
  }

  /** A record with a new value at `place`. An odd value is empty, out of range or oddly spelt. */
  next(place: Place, isOdd: boolean): Fields {
    const { steps } = place;
    const pool = [...this.#seeds.examples, ...(this.#random.below(2) === 0 ? this.#accepted : [])];
    const depths = pool.map((each) => depthOf(each, steps));
    const deepest = Math.max(...depths);
    const record = structuredClone(this.#pick(pool.filter((_, at) => depths[at] === deepest)));
    let parent = record;
    for (const [at, step] of steps.entries()) {
      const key = this.#keyIn(parent, step);
      if (at < steps.length - 1) parent = (parent[key] = container(parent[key], steps[at + 1]!)) as Fields;
      else parent[key] = this.#value(place, isOdd, parent[key]);
    }
    return record;
  }

  #keyIn(parent: Fields, step: string): string {
    if (step !== ITEM && step !== VALUE) return step;
    const keys = Object.keys(parent);
    if (keys.length > 0 && this.#random.below(4) > 0) return this.#pick(keys);
    const key = step === ITEM ? String(keys.length) : this.#pick(KEYS);
    if (keys.length > 0) parent[key] = structuredClone(parent[this.#pick(keys)]);
    return key;
  }

  #value({ steps, schema }: Place, isOdd: boolean, before: unknown): unknown {
    const hinted = this.#seeds.hints?.find(([pattern]) => pattern.test(steps.join(".")))?.[1];
    const words = hinted ?? schema.enum?.filter((word) => word !== "") ?? [];
    if (words.length > 0 && (!isOdd || this.#random.below(2) === 0)) {
      const word = structuredClone(this.#pick(words));
      return isOdd && typeof word === "string" ? word.toUpperCase() : word;
    }
    // A null in a list can crash Consul.
    if (schema.type === "object") return isOdd ? this.#pick(steps.at(-1) === ITEM ? [{}] : [{}, null]) : (before ?? {});
    if (schema.type !== "array") return structuredClone(this.#pick(VALUES[schema.type ?? "any"]![isOdd ? 1 : 0]));
    if (isOdd) return this.#pick([[], [], null]);
    return Array.isArray(before) ? before.toReversed() : [];
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#random.below(from.length)]!;
  }
}

const container = (value: unknown, next: string): unknown =>
  typeof value === "object" && value !== null ? value : next === ITEM ? [] : {};

/** How many of the steps lead to something in `value`. */
function depthOf(value: unknown, [step, ...rest]: string[]): number {
  if (step === undefined || typeof value !== "object" || value === null) return 0;
  const parts = step === ITEM || step === VALUE ? Object.values(value) : [(value as Fields)[step]];
  return Math.max(0, ...parts.map((part) => (part === undefined ? 0 : 1 + depthOf(part, rest))));
}
