// The widths of a table's columns, and the positions of its rows, in pixels.

export interface WidthNeed {
  /** The width at which every cell fits on one line. */
  readonly width: number;
  /** The column has no names, so it gives way first. */
  readonly mayCut: boolean;
}

const CUT_WIDTH_MIN = 110;

export const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

/** Shares the room as evenly as it can, while no column has room to spare that another one lacks. */
export function columnWidths(needs: readonly WidthNeed[], room: number): number[] {
  const forNames = sum(needs.map(({ width, mayCut }) => (mayCut ? 0 : width)));
  const cutAt = Math.max(CUT_WIDTH_MIN, (room - forNames) / needs.filter(({ mayCut }) => mayCut).length);
  const wanted = needs.map(({ width, mayCut }) => (mayCut ? Math.min(width, cutAt) : width));
  const fits = sum(wanted) <= room;
  const widths: number[] = [];
  let left = room;
  const order = [...wanted.entries()].sort(([, a], [, b]) => (fits ? b - a : a - b));
  for (const [done, [at, width]] of order.entries()) {
    const share = left / (order.length - done);
    widths[at] = fits ? Math.max(width, share) : Math.min(width, share);
    left -= widths[at];
  }
  return widths;
}

/** A row counts as one line high until it has been drawn. */
export class RowHeights {
  readonly #line: () => number;
  /** What wrapped rows add to that, by their position. */
  readonly #extras = new Map<number, number>();

  constructor(line: () => number) {
    this.#line = line;
  }

  set(at: number, height: number): void {
    if (height > this.#line()) this.#extras.set(at, height - this.#line());
    else this.#extras.delete(at);
  }

  topOf(row: number): number {
    let top = row * this.#line();
    for (const [at, extra] of this.#extras) if (at < row) top += extra;
    return top;
  }

  rowAt(y: number): number {
    let low = 0;
    for (let high = Math.floor(y / this.#line()); low < high;) {
      const middle = Math.ceil((low + high) / 2);
      if (this.topOf(middle) <= y) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}
