// Aligned columns, in the two forms Consul prints: tables with a header, and rows with a wide gap.
import { printableCell } from "./escape-control-characters.ts";

/** Columns two spaces apart, the last one ragged. The text ends without a newline. */
export function columns(rows: readonly (readonly string[])[]): string {
  return align(rows, 2);
}

/** Matches Consul's use of Go's tabwriter: six spaces between the longest cell and the next column. */
export function wideColumns(rows: readonly (readonly string[])[]): string {
  return align(rows, 6);
}

function align(given: readonly (readonly string[])[], gap: number): string {
  const rows = given.map((row) => row.map(printableCell));
  const widths: number[] = [];
  for (const row of rows)
    for (let i = 0; i < row.length; i++) widths[i] = Math.max(widths[i] ?? 0, width(row[i] ?? ""));
  const lines = rows.map((row) => {
    let line = "";
    for (let i = 0; i < row.length; i++) {
      const cell = row[i] ?? "";
      line += i === row.length - 1 ? cell : cell + " ".repeat((widths[i] ?? 0) - width(cell) + gap);
    }
    return line.trimEnd();
  });
  return lines.join("\n");
}

/** Counts characters, not UTF-16 units. */
function width(cell: string): number {
  return [...cell].length;
}
