// Keeps a repeated write from being applied again after its idempotency key has been dropped. A strict write carries
// its start: the time of its first attempt. When a key is dropped, its start joins a few spans of time, and an unknown
// key whose start lies in one of them is refused. See "Idempotency keys" in ../DESIGN.md.
//
// All of this decides what a command does, so it can change only with the format version.

import type { Tables } from "../tables.ts";
import { forgottenStarts, type Span } from "../tables/forgotten-starts.ts";
import { KEPT_MS, type KeptWrite } from "../tables/idempotency-keys.ts";
import type { Transaction } from "./in-progress.ts";

const SPANS_MAX = 16;

const floorOf = (tables: Tables): number => tables.idempotencyFloor.record?.StartMs ?? 0;

/** The starts that the store refuses, in the order of their beginnings. */
function refused(tables: Tables): Span[] {
  return [{ FromMs: 0, ToMs: floorOf(tables) }, ...(tables.forgottenStarts.record?.Spans ?? [])];
}

/** The first start from `timeMs` on that no dropped key can have had. */
export const firstFreeStart = (tables: Tables, timeMs: number): number =>
  refused(tables).reduce(
    (freeMs, { FromMs, ToMs }) => (freeMs >= FromMs && freeMs <= ToMs ? ToMs + 1 : freeMs),
    Math.max(timeMs, 0),
  );

/** The starts of these rows. Each span begins a minute early, because a later step of a delete has several starts. */
export function startsOf(rows: Iterable<KeptWrite>): Span[] {
  const spans: Span[] = [];
  for (const { FirstStartMs = 0, StartMs } of rows)
    if (StartMs > 0) spans.push({ FromMs: Math.max(0, FirstStartMs - KEPT_MS), ToMs: StartMs });
  return spans;
}

/** The starts of all writes that the store has applied. */
export const usedStarts = (tables: Tables): Span[] =>
  joined([...refused(tables), ...startsOf(tables.idempotencyKeys.rows())]).filter(({ ToMs }) => ToMs > 0);

/** Refuses these starts from now on. Below format 6, that includes all earlier ones. */
export function forgetStarts(tx: Transaction, spans: readonly Span[]): void {
  const { tables } = tx;
  if (spans.length === 0) return;
  if (tables.formatVersion >= forgottenStarts.formatVersion) {
    const before = tables.forgottenStarts.record;
    const all = joined([...(before?.Spans ?? []), ...spans]);
    // A restore has no time, so it could close the gap that holds the present. It leaves that to the next sweep.
    const Spans = tx.atMs === 0 ? all : fewer(all, Math.floor(tx.atMs));
    return tx.write({ table: "forgottenStarts", key: "", before, after: { Spans } });
  }
  const StartMs = spans.reduce((latestMs, { ToMs }) => Math.max(latestMs, ToMs), 0);
  if (StartMs > floorOf(tables))
    tx.write({ table: "idempotencyFloor", key: "", before: tables.idempotencyFloor.record, after: { StartMs } });
}

/** Sorts the spans, and joins those that touch. */
function joined(spans: readonly Span[]): Span[] {
  const result: Span[] = [];
  for (const span of spans.toSorted((a, b) => a.FromMs - b.FromMs)) {
    const last = result.at(-1);
    if (last === undefined || span.FromMs > last.ToMs + 1) result.push(span);
    else if (span.ToMs > last.ToMs) result[result.length - 1] = { FromMs: last.FromMs, ToMs: span.ToMs };
  }
  return result;
}

/** Closes the gaps that are smallest for their distance from now. The one that a clock has just jumped over stays. */
function fewer(spans: Span[], nowMs: number): Span[] {
  while (spans.length > SPANS_MAX) {
    const worths = spans.slice(1).map(({ FromMs: endMs }, at) => {
      const beginMs = spans[at]!.ToMs;
      return (endMs - beginMs) / Math.max(1, beginMs - nowMs, nowMs - endMs);
    });
    const at = worths.indexOf(worths.reduce((least, worth) => Math.min(least, worth)));
    spans.splice(at, 2, { FromMs: spans[at]!.FromMs, ToMs: spans[at + 1]!.ToMs });
  }
  return spans;
}
