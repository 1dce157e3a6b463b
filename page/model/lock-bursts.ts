// Folds the locks of one folder into one line, so that a lock for each order or job does not bury all other changes.
import { PAUSE_MS, RUN_KEPT } from "../../src/causes/busy-keys.ts";
import type { ChangeLine } from "../../src/causes/changes.ts";

/** One line of the list: a change, and the number of similar ones before it that it stands for. */
export interface ChangeListLine {
  readonly change: ChangeLine;
  readonly earlier: number;
  /** Stays the same while a busy key or folder goes on changing. */
  readonly key: unknown;
  /** The changes behind the line that the page holds. */
  readonly changes: readonly ChangeLine[];
  /** Set if the line stands for the locks of several keys. */
  readonly burst?: { readonly folder: string; readonly lines: readonly ChangeListLine[] };
}

const newestFirst = (a: ChangeListLine, b: ChangeListLine): number => b.change.row.Index - a.change.row.Index;

/**
 * The deepest folder with too many lines takes them, so `app/leader` stays apart from `app/orders/*`. What is left
 * counts towards the folder above, which catches `jobs/ID/.lock`. Top-level folders never share a line.
 */
export function foldLocks(lines: readonly ChangeListLine[]): ChangeListLine[] {
  const locked = new Set(lines.filter(({ change }) => change.kind === "locks").map(({ change }) => change.name));
  const deletions = new Map<number, number>();
  for (const { change } of lines)
    if (change.mark === "−") deletions.set(change.row.Index, (deletions.get(change.row.Index) ?? 0) + 1);
  // Clients create and delete a lock's key, one at a time. A semaphore lists its holders in `.lock`.
  const isLocking = ({ change: { kind, mark, name, row } }: ChangeListLine): boolean =>
    !(mark === "−" && deletions.get(row.Index)! > 1) &&
    (kind === "locks" || (kind === "keys" && (name.endsWith("/.lock") || (mark !== "~" && locked.has(name)))));
  const folded = byOutcome(lines.filter(isLocking)).flatMap((alike) => foldBelow("", alike));
  const kept = new Map(folded.map((line) => [line.change, line]));
  return lines.flatMap((line) => (isLocking(line) ? (kept.get(line.change) ?? []) : line));
}

/** Locks that are still held, and those that the leader has ended, must not vanish among the released ones. */
function byOutcome(lines: readonly ChangeListLine[]): ChangeListLine[][] {
  const held: ChangeListLine[] = [];
  const lost: ChangeListLine[] = [];
  const released: ChangeListLine[] = [];
  const seen = new Set<string>();
  for (const line of lines.toSorted(newestFirst)) {
    const { name, row } = line.change;
    // A busy key would jump in and out of its folder's line.
    const isHeld = row.After?.Session && !seen.has(name) && line.earlier === 0;
    (isHeld ? held : row.By?.Reason ? lost : released).push(line);
    seen.add(name);
  }
  return [held, lost, released];
}

/** Keys come from users, and the recursion must end before the stack does. */
const FOLDER_LENGTH_MAX = 512;

function foldBelow(folder: string, lines: ChangeListLine[]): ChangeListLine[] {
  if (lines.length <= RUN_KEPT || folder.length > FOLDER_LENGTH_MAX) return lines;
  const own: ChangeListLine[] = [];
  const children = new Map<string, ChangeListLine[]>();
  for (const line of lines) {
    const { name } = line.change;
    const child = name.slice(0, name.indexOf("/", folder.length) + 1);
    if (child === "") own.push(line);
    else if (children.has(child)) children.get(child)!.push(line);
    else children.set(child, [line]);
  }
  const below = [...children].flatMap(([child, inside]) => foldBelow(child, inside));
  const fold = (some: ChangeListLine[]): ChangeListLine[] => splitAtPauses(some).flatMap((run) => foldRun(folder, run));
  return folder === "" ? [...fold(own), ...below] : fold([...own, ...below]);
}

function splitAtPauses(lines: readonly ChangeListLine[]): ChangeListLine[][] {
  const runs: ChangeListLine[][] = [];
  let oldestMs = Infinity;
  for (const line of lines.toSorted(newestFirst)) {
    if (oldestMs - line.change.atMs > PAUSE_MS) runs.push([]);
    runs.at(-1)!.push(line);
    oldestMs = Math.min(oldestMs, line.changes.at(-1)!.atMs);
  }
  return runs;
}

function foldRun(folder: string, run: ChangeListLine[]): ChangeListLine | ChangeListLine[] {
  const { change } = run[0]!;
  if (run.length <= RUN_KEPT || run.every((line) => line.change.name === change.name)) return run;
  const lines = run.flatMap((line) => line.burst?.lines ?? line).sort(newestFirst);
  const changes = lines.flatMap((line) => line.changes).sort((a, b) => b.row.Index - a.row.Index);
  const earlier = lines.reduce((sum, line) => sum + 1 + line.earlier, -1);
  return { change, changes, earlier, key: `${changes.at(-1)!.row.Index} ${folder}`, burst: { folder, lines } };
}
