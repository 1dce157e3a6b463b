// Models in addition to the register in linearizability.ts: a table of keys with transactions, a lock with a fencing
// token, and grow-only lists and sets.
import type { Call, Model } from "./linearizability.ts";

const NONE: readonly never[] = [];

/** A transaction's step on one key. Null means absent. */
export type TxnStep =
  | { kind: "get"; key: string; result: string | null }
  | { kind: "set"; key: string; value: string }
  | { kind: "delete"; key: string }
  /** Aborts the transaction unless the key has this value. */
  | { kind: "check"; key: string; expected: string | null };

/** All steps or none; `ok` says which. */
export interface TxnOperation {
  steps: readonly TxnStep[];
  ok: boolean;
}

type Table = Readonly<Record<string, string>>;

/** Several keys as one object. */
export const TABLE: Model<Table, TxnOperation> = {
  initial: {},
  step(table, { steps, ok }, isKnown) {
    const next = new Map(Object.entries(table));
    let isDone = true;
    for (const step of steps) {
      const value = next.get(step.key) ?? null;
      if (step.kind === "set") next.set(step.key, step.value);
      else if (step.kind === "delete") next.delete(step.key);
      else if (step.kind === "check") isDone &&= value === step.expected;
      else if (isKnown && ok && value !== step.result) return NONE;
    }
    if (isKnown && isDone !== ok) return NONE;
    return [isDone && steps.some(({ kind }) => kind === "set" || kind === "delete") ? Object.fromEntries(next) : table];
  },
  isRead: ({ steps, ok }) => !ok || steps.every(({ kind }) => kind === "get" || kind === "check"),
  key: (table) =>
    Object.keys(table)
      .sort()
      .map((key) => `${key}=${table[key]}`)
      .join("&"),
};

/** A lock operation. Session names are never reused. */
export type LockOperation =
  | { kind: "acquire"; session: string; ok: boolean }
  | { kind: "release"; session: string; ok: boolean }
  /** The session is destroyed or its TTL expires. An expiry may happen late, or never. */
  | { kind: "end"; session: string }
  | { kind: "read"; session: string | null; fence: number };

/** Who holds it, how often it was taken, and whether a lock delay may be running. */
interface Lock {
  holder: string | null;
  fence: number;
  isDelayed: boolean;
}

/** A key that sessions lock; `fence` is its LockIndex. */
export const LOCK: Model<Lock, LockOperation> = {
  initial: { holder: null, fence: 0, isDelayed: false },
  step(lock, operation, isKnown) {
    const { holder, fence } = lock;
    switch (operation.kind) {
      case "read":
        return !isKnown || (operation.session === holder && operation.fence === fence) ? [lock] : NONE;
      case "end":
        return [holder === operation.session ? { holder: null, fence, isDelayed: true } : lock];
      case "release": {
        const isHeld = holder === operation.session;
        if (isKnown && isHeld !== operation.ok) return NONE;
        return [isHeld ? { ...lock, holder: null } : lock];
      }
      case "acquire": {
        const { session, ok } = operation;
        const isFree = holder === null || holder === session;
        // Acquiring during a possible delay is valid: the delay may have expired, or been lost in a leader change.
        const taken = holder === session ? lock : { holder: session, fence: fence + 1, isDelayed: false };
        if (!isKnown) return isFree ? [taken] : NONE;
        if (ok) return isFree ? [taken] : NONE;
        // A lock is refused for a while after its holder's session ends.
        return isFree && !(holder === null && lock.isDelayed) ? NONE : [lock];
      }
    }
  },
  isRead: (operation) => operation.kind === "read" || (operation.kind !== "end" && !operation.ok),
  key: ({ holder, fence, isDelayed }) => `${holder ?? ""}|${fence}|${isDelayed ? 1 : 0}`,
};

/** An operation on a grow-only list. Each element is appended once. */
export type ListOperation = { kind: "append"; element: string } | { kind: "read"; elements: readonly string[] };

/**
 * Describes what is wrong with an ordered list's history, or returns null. The check is exact and needs no search: each
 * read must be a prefix of every longer read, and the order must agree with the call and return times.
 */
export function listProblem(history: readonly Call<ListOperation>[]): string | null {
  const reads = history.flatMap(({ operation, calledMs, returnedMs }) =>
    operation.kind === "read" && returnedMs !== null ? [{ elements: operation.elements, calledMs, returnedMs }] : [],
  );
  reads.sort((a, b) => a.elements.length - b.elements.length);
  const longest = reads.at(-1)?.elements ?? [];
  for (const { elements } of reads)
    for (const [at, element] of elements.entries())
      if (longest[at] !== element) return `a read shows ${element} at ${at}, another one ${longest[at]}`;
  const appends = new Map<string, Call<ListOperation>>();
  for (const call of history) if (call.operation.kind === "append") appends.set(call.operation.element, call);
  const places = new Map<string, number>();
  for (const [at, element] of longest.entries()) {
    if (places.has(element)) return `${element} is there twice`;
    if (!appends.has(element)) return `${element} was never added`;
    places.set(element, at);
  }
  const events: Placed[] = [];
  for (const { elements, calledMs, returnedMs } of reads)
    events.push({ place: elements.length - 0.5, calledMs, returnedMs, what: `a read of ${elements.length}` });
  for (const [element, { calledMs, returnedMs }] of appends) {
    const place = places.get(element);
    if (place === undefined && returnedMs === null) continue;
    events.push({ place: place ?? Infinity, calledMs, returnedMs: returnedMs ?? Infinity, what: `adding ${element}` });
  }
  return orderProblem(events);
}

/** The same check for a set, whose reads may return the elements in any order. */
export function setProblem(history: readonly Call<ListOperation>[]): string | null {
  const added = new Map<string, Call<ListOperation>>();
  const reads: { elements: ReadonlySet<string>; calledMs: number; returnedMs: number }[] = [];
  for (const call of history) {
    const { operation, calledMs, returnedMs } = call;
    if (operation.kind === "append") added.set(operation.element, call);
    else if (returnedMs !== null) reads.push({ elements: new Set(operation.elements), calledMs, returnedMs });
  }
  reads.sort((a, b) => a.elements.size - b.elements.size);
  // For each element, the position of the first sorted read that contains it.
  const shownFrom = new Map<string, number>();
  for (const [at, { elements }] of reads.entries()) {
    const before = at === 0 ? null : reads[at - 1]!.elements;
    if (before !== null) for (const element of before) if (!elements.has(element)) return `${element} comes and goes`;
    for (const element of elements) {
      if (!added.has(element)) return `${element} was never added`;
      if (!shownFrom.has(element)) shownFrom.set(element, at);
    }
  }
  // Reads of one size are equal; an element takes effect just before the first size that shows it.
  const events: Placed[] = reads.map((read, at) => ({
    place: shownPlace(reads, at),
    calledMs: read.calledMs,
    returnedMs: read.returnedMs,
    what: `a read of ${read.elements.size}`,
  }));
  for (const [element, { calledMs, returnedMs }] of added) {
    const from = shownFrom.get(element);
    if (from === undefined && returnedMs === null) continue;
    const place = from === undefined ? Infinity : shownPlace(reads, from) - 0.5;
    events.push({ place, calledMs, returnedMs: returnedMs ?? Infinity, what: `adding ${element}` });
  }
  return orderProblem(events);
}

/** An operation whose place in the order of effects is known. */
interface Placed {
  place: number;
  calledMs: number;
  returnedMs: number;
  what: string;
}

/** No operation may return before an earlier-placed one is called. Operations with the same place are unordered. */
function orderProblem(events: Placed[]): string | null {
  events.sort((a, b) => a.place - b.place);
  /** The last-called operation among earlier places, and among all places so far. */
  let earlier: Placed | null = null;
  let latest: Placed | null = null;
  let place = -Infinity;
  for (const event of events) {
    if (event.place > place) {
      place = event.place;
      earlier = latest;
    }
    if (earlier !== null && event.returnedMs < earlier.calledMs)
      return `${event.what} was over before ${earlier.what} began, and must come after it`;
    if (latest === null || event.calledMs > latest.calledMs) latest = event;
  }
  return null;
}

/** A read has the same place as the first read of equal size. */
function shownPlace(reads: readonly { elements: ReadonlySet<string> }[], at: number): number {
  let first = at;
  while (first > 0 && reads[first - 1]!.elements.size === reads[at]!.elements.size) first -= 1;
  return first;
}
