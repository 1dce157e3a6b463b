// Compares several sides on a machine whose speed drifts. All sides run at once, each is loaded for a moment in turn,
// and only results from the same round are divided by each other.

/** The flags that choose sides and rounds, for `parseArgs`. */
export const TURN_FLAGS: {
  runtimes: { type: "string"; default: string };
  side: { type: "string"; multiple: true; default: string[] };
  rounds: { type: "string"; default: string };
  only: { type: "string"; default: string };
} = {
  runtimes: { type: "string", default: "node,bun" },
  side: { type: "string", multiple: true, default: [] },
  rounds: { type: "string", default: "10" },
  only: { type: "string", default: "" },
};

/** The sides by name: each `--side name=command`, then this version on each runtime, whose command is null. */
export function sidesOf(flags: { runtimes: string; side: readonly string[] }): Map<string, string | null> {
  const sides = new Map<string, string | null>();
  for (const side of flags.side) sides.set(side.slice(0, side.indexOf("=")), side.slice(side.indexOf("=") + 1));
  for (const runtime of flags.runtimes.split(",")) if (runtime !== "") sides.set(runtime, null);
  return sides;
}

const WARM_UP_ROUNDS = 3;
const NAME_WIDTH = 44;
const CELL_WIDTH = 30;

/** The value that this share of the values does not exceed. */
export function quantile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  const at = (sorted.length - 1) * share;
  const below = sorted[Math.floor(at)] as number;
  const above = sorted[Math.ceil(at)] as number;
  return below + (above - below) * (at % 1);
}

/** Measures and prints rows. A cell has the median, then the median and quartiles of its ratio to the first side. */
export class Turns<S> {
  readonly #sides: readonly S[];
  readonly #rounds: number;
  #passes = 0;

  constructor(sides: ReadonlyMap<string, S>, rounds: number) {
    this.#sides = [...sides.values()];
    this.#rounds = rounds;
    printRow(`medians of ${rounds} rounds`, [...sides.keys()]);
  }

  /** @param measure loads one side for about a second, and returns its figures by row. */
  compare(measure: (side: S) => Promise<Record<string, number>>): Promise<void> {
    return this.compareInSlices(1, measure, (figures) => figures);
  }

  /**
   * The machine's speed also changes within a round, so here each side gets several shorter turns in it.
   * @param measure loads one side for a slice, and returns amounts that can be added up, such as a time and a count.
   * @param figuresOf turns the sums of a round into its figures by row.
   */
  async compareInSlices<K extends string>(
    slices: number,
    measure: (side: S) => Promise<Record<K, number>>,
    figuresOf: (sums: Record<K, number>) => Record<string, number>,
  ): Promise<void> {
    const rows = new Map<string, number[][]>();
    for (let round = -WARM_UP_ROUNDS; round < this.#rounds; round++) {
      const sums = this.#sides.map(() => ({}) as Record<K, number>);
      for (let slice = 0; slice < slices; slice++)
        for (const [at, side] of this.#inOrder())
          for (const [name, amount] of Object.entries(await measure(side)) as [K, number][])
            sums[at]![name] = (sums[at]![name] ?? 0) + amount;
      if (round < 0) continue;
      for (const [at, sum] of sums.entries())
        for (const [row, value] of Object.entries(figuresOf(sum)))
          rows.getOrInsertComputed(row, () => this.#sides.map(() => []))[at]!.push(value);
    }
    for (const [row, columns] of rows) printFigures(row, columns);
  }

  /** The order alternates, so that no side always follows the same one. */
  #inOrder(): [number, S][] {
    const order = [...this.#sides.entries()];
    return this.#passes++ % 2 === 0 ? order : order.toReversed();
  }

  /** Prints a figure that can be measured only once for each side. */
  async once(row: string, measure: (side: S) => number | Promise<number>): Promise<void> {
    const columns: number[][] = [];
    for (const side of this.#sides) columns.push([await measure(side)]);
    printFigures(row, columns);
  }
}

function printFigures(row: string, columns: readonly number[][]): void {
  const cells = columns.map((values, at) => {
    const median = quantile(values, 0.5);
    if (Number.isNaN(median)) return "–";
    const shown = median.toLocaleString("en", { maximumFractionDigits: median < 100 ? 1 : 0 });
    if (at === 0 || values.length === 1) return shown;
    const ratios = values.map((value, round) => value / (columns[0]?.[round] as number));
    const [low, middle, high] = [0.25, 0.5, 0.75].map((share) => quantile(ratios, share).toFixed(2));
    return `${shown}  ${middle}× (${low}–${high})`;
  });
  printRow(row, cells);
}

function printRow(name: string, cells: readonly string[]): void {
  console.log(name.padEnd(NAME_WIDTH) + cells.map((cell) => cell.padStart(CELL_WIDTH)).join(""));
}
