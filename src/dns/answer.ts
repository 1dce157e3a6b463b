// An answer before encoding: rows that are shuffled for each reply, plus records that stay fixed.

import type { Random } from "../util/random.ts";
import { RCODE, type ResourceRecord } from "./record-types.ts";
import type { Result } from "./source.ts";

/** The records of one instance, node or name. A row is used whole or not at all. */
export interface DnsRow {
  /** Rows with the same key are duplicates. Only the first is used. */
  key: string;
  /** Rows are sorted by it, and shuffled only among those of the same rank. */
  rank?: number | undefined;
  answers: readonly ResourceRecord[];
  /** Additional records that belong to `answers`. */
  additionals: readonly ResourceRecord[];
}

export interface DnsAnswer {
  rcode: number;
  rows: readonly DnsRow[];
  /** True if rows of the same rank are shuffled. */
  shuffle: boolean;
  /** Maximum number of rows to use; 0 means no limit. */
  limit: number;
  authorities: readonly ResourceRecord[];
  /** Additional records that belong to no row. */
  additionals: readonly ResourceRecord[];
  /** False when the answer may differ by client network (RFC 7871 §7.2.1). */
  global: boolean;
  /**
   * The results of the queries that the answer was built from. It can be reused while none of them has changed. Null if
   * it is not cacheable.
   */
  fresh: readonly Result[] | null;
  /** True if two rows may share a key or an SRV target. If false, `arrange` skips its search for duplicates. */
  alike: boolean;
  /** Picks the first row. If null, the choice is purely random. */
  deck: Deck | null;
}

/**
 * Deals row indexes like cards: each once per round, reshuffled between rounds. Most clients use the first row, so
 * dealing it spreads load over the instances more evenly than independent random picks would.
 */
class Deck {
  readonly #places: number[];
  #dealt = 0;

  constructor(count: number) {
    this.#places = Array.from({ length: count }, (_, place) => place);
  }

  next(random: Random): number {
    if (this.#dealt === this.#places.length) this.#dealt = 0;
    const place = draw(this.#places, this.#dealt, random);
    this.#dealt += 1;
    return place;
  }
}

/** The records of one reply, in order. */
export interface Sections {
  answers: ResourceRecord[];
  authorities: readonly ResourceRecord[];
  additionals: ResourceRecord[];
  /** True if some rows did not fit. */
  more: boolean;
}

/** Creates an answer with no rows. */
export function emptyAnswer(rcode: number = RCODE.NOERROR): DnsAnswer {
  return {
    rcode,
    rows: [],
    shuffle: false,
    limit: 0,
    authorities: [],
    additionals: [],
    global: true,
    fresh: [],
    alike: true,
    deck: null,
  };
}

/** True if none of the results behind the answer has changed. */
export function isFresh(answer: DnsAnswer): boolean {
  if (answer.fresh === null) return false;
  for (const result of answer.fresh) if (result.isFresh?.() !== true) return false;
  return true;
}

/** True if two replies built from the answer may differ. */
export function varies(answer: DnsAnswer): boolean {
  return answer.shuffle && answer.rows.length > 1;
}

/**
 * Selects the records for one reply. Shuffles the rows, drops duplicates, and stops at the answer's row limit or at
 * `answersMax` answers.
 */
export function arrange(answer: DnsAnswer, random: Random, answersMax: number): Sections {
  // An incremental Fisher-Yates shuffle, so that only the rows in use are drawn.
  const shuffle = varies(answer);
  const rows = shuffle ? answer.rows.slice() : (answer.rows as DnsRow[]);
  const first = shuffle && answer.deck !== null ? answer.deck.next(random) : -1;
  if (first !== -1) swap(rows, 0, first);
  const answers: ResourceRecord[] = [];
  const additionals: ResourceRecord[] = [];
  const keys = answer.alike && rows.length > 1 ? new Set<string>() : null;
  const targets = answer.alike && rows.length > 1 ? new Set<string>() : null;
  let more = false;
  let used = 0;
  let rankEnd = 0;
  for (let at = 0; at < rows.length; at += 1) {
    if (answers.length >= answersMax) {
      more = true;
      break;
    }
    if (shuffle && at === rankEnd) rankEnd = endOfRank(rows, at);
    const row = shuffle && (at > 0 || first === -1) ? draw(rows, at, random, rankEnd) : rows[at]!;
    if (keys !== null) {
      if (keys.has(row.key)) continue;
      keys.add(row.key);
    }
    for (const record of row.answers) answers.push(record);
    if (row.additionals.length > 0 && isNewTarget(row, targets)) {
      for (const record of row.additionals) additionals.push(record);
    }
    used += 1;
    if (used === answer.limit) break;
  }
  for (const record of answer.additionals) additionals.push(record);
  return { answers, authorities: answer.authorities, additionals, more };
}

/** Counts the CNAME records. Limits on records leave them out, because they only lead to what was asked for. */
export function aliasCount(records: readonly ResourceRecord[]): number {
  let count = 0;
  for (const record of records) if (record.type === "CNAME") count += 1;
  return count;
}

/** The index after the last row that has the rank of the one at `at`. */
function endOfRank(rows: readonly DnsRow[], at: number): number {
  const { rank } = rows[at]!;
  if (rows.at(-1)!.rank === rank) return rows.length;
  let end = at + 1;
  while (rows[end]!.rank === rank) end += 1;
  return end;
}

/** Swaps a random item, from index `at` up to but not including `end`, into position `at`. */
function draw<T>(items: T[], at: number, random: Random, end = items.length): T {
  swap(items, at, at + random.below(end - at));
  return items[at]!;
}

function swap<T>(items: T[], a: number, b: number): void {
  const item = items[a]!;
  items[a] = items[b]!;
  items[b] = item;
}

/** Instances on one node share an SRV target, whose addresses are added only once. */
function isNewTarget(row: DnsRow, targets: Set<string> | null): boolean {
  const first = row.answers[0];
  if (targets === null || first?.type !== "SRV") return true;
  if (targets.has(first.target)) return false;
  targets.add(first.target);
  return true;
}

/** A shuffled copy. */
export function shuffled<T>(items: readonly T[], random: Random): T[] {
  const copy = items.slice();
  for (let at = 0; at < copy.length - 1; at += 1) draw(copy, at, random);
  return copy;
}

/** Prepares an answer for reuse from the cache. */
export function keep(answer: DnsAnswer): void {
  answer.alike = areAlike(answer.rows);
  if (varies(answer)) answer.deck = new Deck(endOfRank(answer.rows, 0));
}

/** True if two rows share a key or an SRV target. */
function areAlike(rows: readonly DnsRow[]): boolean {
  const keys = new Set<string>();
  const targets = new Set<string>();
  for (const { key, answers } of rows) {
    keys.add(key);
    targets.add(answers[0]?.type === "SRV" ? answers[0].target : key);
  }
  return keys.size < rows.length || targets.size < rows.length;
}
