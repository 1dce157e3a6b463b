// Keeps rows in place while the pointer or the keyboard's focus is in a list. All lists hold together, because a row
// added to one would move those below it.
import { signal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { place } from "../data/place.ts";
import { writes } from "../data/reads.ts";

const isHeld = signal(false);

export function release(): void {
  isHeld.value = false;
}

export function holdUnderPointer(): void {
  let isPointedAt = false;
  const update = (): void => {
    isHeld.value = isPointedAt || document.querySelector("[data-list] :focus-visible") !== null;
  };
  addEventListener("pointermove", ({ pointerType, target }) => {
    isPointedAt = pointerType === "mouse" && (target as Element).closest("[data-list]") !== null;
    update();
  });
  const leave = (): void => {
    isPointedAt = false;
    release();
  };
  addEventListener("focusin", update);
  addEventListener("blur", leave);
  document.documentElement.addEventListener("pointerleave", leave);
  // People expect the results of their own actions at once.
  place.subscribe(leave);
  writes.subscribe(leave);
}

interface Held<T> {
  readonly rows: readonly T[];
  /** The number of new rows that wait for the release. */
  readonly waiting: number;
  /** The CSS class of a row that is new, or that no longer exists. */
  classOf(row: T): string;
}

const FRESH_MS = 2000;

export function useHeld<T>(items: readonly T[], keyOf: (item: T) => unknown): Held<T> {
  const last = useRef({ rows: items, place: place.peek(), addedMs: new Map<unknown, number>() }).current;
  if ((last.place !== place.peek() && !isHeld.peek()) || last.rows.length === 0)
    Object.assign(last, { rows: items, place: place.peek() });
  let current: Map<unknown, T> | undefined;
  let waiting = 0;
  const holds = isHeld.value;
  if (items !== last.rows) {
    const shown = new Set(last.rows.map(keyOf));
    const added = items.map(keyOf).filter((key) => !shown.has(key));
    if (holds) {
      current = new Map(items.map((item) => [keyOf(item), item]));
      waiting = added.length;
    } else if (added.length > 0) last.addedMs = new Map(added.map((key) => [key, Date.now()]));
    last.rows = holds ? last.rows.map((row) => current?.get(keyOf(row)) ?? row) : items;
  }
  const classOf = (row: T): string =>
    current?.has(keyOf(row)) === false
      ? "gone"
      : Date.now() - (last.addedMs.get(keyOf(row)) ?? 0) < FRESH_MS
        ? "fresh"
        : "";
  return { rows: last.rows, waiting, classOf };
}
