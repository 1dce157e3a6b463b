// A view of a map whose scans pass over all but some ranges of keys, without reading what lies between. On storage each
// row that is read is billed, so a list for a token that may see only some keys should not read all the others.
//
// A scan also yields one key from outside the ranges, if there is one. So the caller's usual filter still notices that
// something is hidden. This view only saves work: it is that filter which decides what a token sees.
import type { OrderedMap, OrderedMapView } from "./ordered-map.ts";

/** The keys from `from` up to but not including `to`. Null is the end of the map. */
export type KeySpan = readonly [from: string, to: string | null];

type Visitor<V> = (value: V, key: string) => boolean | void;

const isBelow = (key: string, end: string | null): boolean => end === null || key < end;

/** It is made for one read, and cannot be written. */
export class NarrowedMap<V> implements OrderedMap<V> {
  readonly whole: OrderedMapView<V>;
  readonly #spans: readonly KeySpan[];
  /** The hidden key of each scan, by its end. The later pages of a scan must not find further ones. */
  readonly #hidden = new Map<string | null, { from: string; key: string | null }>();

  /** @param spans in order, and apart from each other */
  constructor(map: OrderedMapView<V>, spans: readonly KeySpan[]) {
    this.whole = map;
    this.#spans = spans;
  }

  get size(): number {
    return this.whole.size;
  }

  /** Whether any span overlaps this range. */
  reaches(from: string, to: string | null): boolean {
    return this.#spans.some(([start, end]) => isBelow(start, to) && isBelow(from, end));
  }

  get(key: string): V | undefined {
    return this.whole.get(key);
  }

  has(key: string): boolean {
    return this.whole.has(key);
  }

  first(from?: string): [string, V] | undefined {
    return this.whole.first(from);
  }

  last(): [string, V] | undefined {
    return this.whole.last();
  }

  maxWeight(from: string | null, to: string | null): number {
    return this.whole.maxWeight(from, to);
  }

  *scan(from: string | null = null, to: string | null = null): Generator<[string, V]> {
    for (const span of this.#within(from ?? "", to)) yield* this.whole.scan(...span);
  }

  visit(from: string | null, to: string | null, visit: Visitor<V>): void {
    this.#each(from, to, visit, (span, each) => this.whole.visit(...span, each));
  }

  visitKeys(from: string | null, to: string | null, visit: (key: string) => boolean | void): void {
    this.#each(from, to, visit, (span, each) => this.whole.visitKeys(...span, each));
  }

  visitAbove(from: string | null, to: string | null, weight: number, visit: Visitor<V>): void {
    this.#each(from, to, visit, (span, each) => this.whole.visitAbove(...span, weight, each));
  }

  snapshot(): OrderedMapView<V> {
    return new NarrowedMap((this.whole as OrderedMap<V>).snapshot(), this.#spans);
  }

  set(): never {
    throw new Error("a narrowed map cannot be written");
  }

  delete(): never {
    return this.set();
  }

  #each<A extends unknown[]>(
    from: string | null,
    to: string | null,
    visit: (...row: A) => boolean | void,
    scan: (span: KeySpan, each: (...row: A) => boolean) => void,
  ): void {
    let goesOn = true;
    const each = (...row: A): boolean => (goesOn = visit(...row) !== false);
    for (const span of this.#within(from ?? "", to)) {
      scan(span, each);
      if (!goesOn) return;
    }
  }

  /** The spans that a scan reads, in order. */
  #within(from: string, to: string | null): KeySpan[] {
    const spans = this.#spans
      .map(([start, end]): KeySpan => [start < from ? from : start, end !== null && isBelow(end, to) ? end : to])
      .filter(([start, end]) => isBelow(start, end));
    let hidden = this.#hidden.get(to);
    if (hidden === undefined || from < hidden.from)
      this.#hidden.set(to, (hidden = { from, key: this.#firstBetween(spans, from, to) }));
    const { key } = hidden;
    if (key === null || key < from) return spans;
    return [...spans, [key, `${key}\0`] as const].sort(([a], [b]) => (a < b ? -1 : 1));
  }

  #firstBetween(spans: readonly KeySpan[], from: string, to: string | null): string | null {
    const found: string[] = [];
    for (let at = 0; at <= spans.length && found.length === 0; at++) {
      const start = at === 0 ? from : spans[at - 1]![1];
      const end = spans[at]?.[0] ?? to;
      if (start !== null && isBelow(start, end)) this.whole.visitKeys(start, end, (key) => found.push(key) < 1);
    }
    return found[0] ?? null;
  }
}
