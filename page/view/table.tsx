// A table that draws only the rows near the window. A name that does not fit wraps, and is never cut.
import { computed } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { hasJournal, lastChangeMs, oldestHeldMs } from "../data/store.ts";
import type { InstanceOnNode } from "../../src/causes/catalog.ts";
import { RowHeights } from "../model/table-layout.ts";
import { count } from "../model/words.ts";
import { fitColumns } from "./fit-columns.ts";
import { release, useHeld } from "./held.ts";
import { rowHash, selectRow } from "./keyboard.ts";
import { Age, Empty, KeyAge } from "./parts.tsx";

interface Column<T> {
  readonly title: string;
  /**
   * CSS classes: a fixed width (`xs`, `s`, `m`, `l`), `end` to align right, `wide` to hide on a phone, `cut` not to
   * wrap.
   */
  readonly class?: string;
  cell(row: T): ComponentChildren;
}

interface Props<T> {
  label: string;
  rows: readonly T[];
  keyOf: (row: T) => string;
  columns: readonly Column<T>[];
  /** Adds a column of times from the journal, if there is one. `kind` and the row's key say what to look up. */
  age?: { title: string; kind: string; instancesOf?(row: T): readonly InstanceOnNode[] };
  empty?: ComponentChildren;
  /** The cells depend on nothing but their row, so an unchanged row is not drawn again. */
  isPure?: boolean;
}

/** Rows are drawn in blocks, so that most scroll events change nothing. */
const BLOCK = 4;
/** Shorter tables are drawn whole, so that the browser's own search finds every row. */
const WHOLE_MAX = 40;
/** Must match `--row` in the style sheet. */
const tall = matchMedia("(pointer: coarse), (max-width: 760px)");
const rowHeight = (): number => (tall.matches ? 36 : 28);

export const Waiting = ({ amount, what }: { amount: number; what: string }) =>
  amount === 0 ? null : (
    <button type="button" class="waiting" onClick={release}>
      Show {count(amount, `new ${what}`)}
    </button>
  );

export function Table<T>({
  label,
  rows: items,
  keyOf,
  columns: given,
  age,
  isPure,
  empty = <Empty>Nothing matches the filter.</Empty>,
}: Props<T>) {
  const { rows, waiting, classOf } = useHeld(items, keyOf);
  const box = useRef<HTMLDivElement>(null);
  const [first, setFirst] = useState(0);
  const [visible, setVisible] = useState(28);
  const isLong = rows.length > WHOLE_MAX;
  const heights = useLayout(box, rows.length > 0);
  useEffect(() => {
    if (!isLong) return undefined;
    const measure = (): void => {
      const top = box.current?.getBoundingClientRect().top ?? 0;
      const blockAt = (y: number): number => heights.rowAt(y - top) / BLOCK;
      const start = Math.max(0, Math.floor(blockAt(0) - 0.5));
      setFirst(start * BLOCK);
      setVisible(Math.max(2, Math.ceil(blockAt(innerHeight) + 0.25) - start) * BLOCK);
    };
    // The table also moves when something above it grows or shrinks. The observer fires once at its start.
    const layout = new ResizeObserver(measure);
    layout.observe(box.current!.parentElement!);
    const stop = new AbortController();
    stop.signal.addEventListener("abort", () => layout.disconnect());
    for (const event of ["scroll", "resize"]) addEventListener(event, measure, { signal: stop.signal });
    return () => stop.abort();
  }, [isLong]);
  // Return to the row that the address names.
  useEffect(() => {
    const at = location.hash ? rows.findIndex((row) => rowHash(keyOf(row)) === location.hash) : -1;
    if (at < 0) return;
    scrollBy(0, box.current!.getBoundingClientRect().top + heights.topOf(at) - innerHeight / 2);
    setFirst(Math.max(0, at - BLOCK));
    requestAnimationFrame(() => selectRow(box.current?.querySelector(`[aria-rowindex="${at + 2}"]`)));
  }, []);
  const elementKeys = useElementKeys(isPure);
  if (rows.length === 0) return <>{empty}</>;
  const columns = [...given];
  if (age && hasJournal.value) {
    const { kind, instancesOf } = age;
    const after = age.title === "Changed" ? " ago" : "";
    const cell = (row: T) =>
      kind === "kv" || kind === "lock" ? (
        <KeyAge kind={kind} name={keyOf(row)} after={after} />
      ) : (
        <LastChange kind={kind} name={keyOf(row)} instances={instancesOf?.(row)} after={after} />
      );
    columns.splice(columns.findLastIndex((column) => !column.class?.includes("controls")) + 1, 0, {
      title: age.title,
      class: "s end wide",
      cell,
    });
  }
  const titles = columns.map(({ title }) => title).join();
  const drawn = isLong ? visible : rows.length;
  const from = Math.max(0, Math.min(first, rows.length - drawn));
  const shown = rows.slice(from, from + drawn);
  const keys = elementKeys(shown.map(keyOf));
  const spacer = (start: number, end: number) =>
    end > start && <tr aria-hidden="true" style={{ height: `${heights.topOf(end) - heights.topOf(start)}px` }} />;
  return (
    <div class="table" data-list ref={box}>
      <Waiting amount={waiting} what="row" />
      <table aria-label={label} aria-rowcount={rows.length + 1}>
        <thead>
          <tr aria-rowindex={1}>
            {columns.map((column) => (
              <th class={column.class}>
                <span>{column.title}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {spacer(0, from)}
          {shown.map((row, at) => (
            <tr key={keys[at]} class={classOf(row)} data-row={keyOf(row)} aria-rowindex={from + at + 2}>
              <Cells row={row} columns={columns} version={isPure ? titles : columns} />
            </tr>
          ))}
          {spacer(from + drawn, rows.length)}
        </tbody>
      </table>
    </div>
  );
}

const isCramped = (row: HTMLElement): boolean =>
  row.offsetHeight > rowHeight() ||
  [...row.querySelectorAll(".cut, .tags")].some((cell) => cell.scrollWidth > cell.clientWidth);

/** Fits the columns and notes the rows' heights, before each paint that may have changed them. */
function useLayout(box: { current: HTMLElement | null }, hasRows: boolean): RowHeights {
  const [{ heights, widest }] = useState(() => ({ heights: new RowHeights(rowHeight), widest: new Map() }));
  const [, setSize] = useState("");
  const fitted = useRef("");
  useLayoutEffect(() => {
    if (!box.current) return;
    const rows = [...box.current.querySelectorAll<HTMLElement>("[data-row]")];
    // Fitting takes two more layouts. Most changes need none, because all cells fit and no column comes or goes.
    const shape = `${box.current.offsetWidth} ${box.current.querySelector("thead")!.textContent}`;
    if (shape !== fitted.current || rows.some(isCramped)) fitColumns(box.current, widest);
    fitted.current = shape;
    for (const row of rows) heights.set(Number(row.ariaRowIndex) - 2, row.getBoundingClientRect().height);
  });
  // The window can change, and some cells load their text later.
  useEffect(() => {
    const observer = new ResizeObserver(([entry]) =>
      requestAnimationFrame(() => setSize(`${entry!.contentRect.width} ${entry!.contentRect.height}`)),
    );
    if (box.current) observer.observe(box.current);
    return () => observer.disconnect();
  }, [hasRows]);
  return heights;
}

/**
 * Gives each row the key of its element. A row keeps its element, and with it the focus. While the filter is being
 * typed, new rows take over the elements of dropped ones, which is cheaper than creating them.
 */
function useElementKeys(mayReuse?: boolean): (names: readonly string[]) => object[] {
  const last = useRef(new Map<string, object>());
  return (names) => {
    const old = last.current;
    const free =
      mayReuse && document.activeElement?.id === "filter" ? [...old].filter(([name]) => !names.includes(name)) : [];
    const keys = names.map((name) => old.get(name) ?? free.shift()?.[1] ?? {});
    last.current = new Map(names.map((name, at) => [name, keys[at]!]));
    return keys;
  };
}

function Cells<T>({ row, columns, version }: { row: T; columns: readonly Column<T>[]; version: unknown }) {
  return useMemo(
    () => (
      <>
        {columns.map((column) => (
          <td class={column.class}>{column.cell(row)}</td>
        ))}
      </>
    ),
    [row, version],
  );
}

/** An instance that is out with its node changed when the node did. */
function LastChange({
  kind,
  name,
  instances,
  after,
}: {
  kind: string;
  name: string;
  instances?: readonly InstanceOnNode[];
  after: string;
}) {
  const latest = useMemo(() => {
    const lost = [...new Set(instances?.filter(({ status }) => status === "hit").map(({ node }) => node))];
    return computed(() =>
      Math.max(lastChangeMs(kind, name) ?? 0, ...lost.map((node) => lastChangeMs("nodes", node) ?? 0)),
    );
  }, [kind, name, instances]);
  // Only keys have an index in the journal. Finding another record's older change would search all of it.
  return latest.value ? (
    <Age ms={latest.value} after={after} />
  ) : (
    <Age ms={oldestHeldMs.value} before="over " after={after} />
  );
}
