// The rows of the server's journal that the page has read. Answers "since when?".
import { RUN_KEPT, Runs } from "../../src/causes/busy-keys.ts";
import type { Catalog, CheckRow } from "../../src/causes/catalog.ts";
import {
  type ChangeLine,
  changeBefore,
  changeOf,
  changesStatus,
  type ChangesRow,
  timeOf,
} from "../../src/causes/changes.ts";
import type { HealthProblem } from "../../src/causes/problems.ts";
import { foldLocks, type ChangeListLine } from "./lock-bursts.ts";
import { compare } from "./words.ts";

const ROWS_MAX = 10_000;

/** The lines for these changes, newest first. A busy key has one line, and so has a folder of busy locks. */
export function linesOf(oldestFirst: readonly ChangeLine[]): ChangeListLine[] {
  const runs = new Runs<ChangeLine>();
  const placed = oldestFirst.toReversed().map((change) => {
    const { Kind, Key, Before, After } = change.row;
    const run = Kind === "kv" ? runs.of(Key, Before, After, change.atMs) : [];
    run.push(change);
    return { change, run };
  });
  const lines = placed.flatMap(({ change, run }): ChangeListLine[] => {
    if (run.length <= RUN_KEPT && !run.at(-1)!.row.Folded)
      return [{ change, changes: [change], earlier: 0, key: change }];
    if (change !== run[0]) return [];
    return [
      {
        change,
        changes: run,
        earlier: run.reduce((sum, { row }) => sum + 1 + (row.Folded ?? 0), -1),
        key: run.at(-1)!.row,
      },
    ];
  });
  // Busy keys stand first in their minute, by name. In the order of time they would swap places all the time.
  const rank = ({ change, earlier, burst }: ChangeListLine): string =>
    burst ? `0 ${burst.folder}` : earlier ? `0 ${change.name} ${change.kind}` : "1";
  return foldLocks(lines).sort((a, b) => minuteOf(b.change) - minuteOf(a.change) || compare(rank(a), rank(b)));
}

export const minuteOf = (change?: ChangeLine): number => Math.floor((change?.atMs ?? 0) / 60_000);

/** The rows received so far, oldest first. */
export class ReceivedHistory {
  changes: ChangeLine[] = [];
  /** A new array after each reset. */
  rows: ChangesRow[] = [];
  /** Nothing is known before this time. */
  beginsMs = 0;
  /** It has let go of rows that the server may still have. */
  hasDropped = false;
  readonly #times = new Map<string, number>();

  add(row: ChangesRow): void {
    const atMs = timeOf(row);

    this.rows.push(row);
    const { Node, CheckID, ServiceID, ID } = row.After ?? row.Before ?? {};
    if (changesStatus(row)) this.#times.set(`check/${Node}/${CheckID}`, atMs);
    const change = changeOf(row);
    if (change !== null) {
      this.changes.push(change);
      this.#times.set(`${change.view}/${change.name}`, atMs);
      if (change.view === "services") this.#times.set(`instance/${Node}/${ServiceID ?? ID}`, atMs);
      if (change.kind === "locks") this.#times.set(`lock/${change.name}`, atMs);
    }
    if (this.rows.length > 2 * ROWS_MAX) this.#shrink();
  }

  /** Folds busy keys as the server does, so that the oldest rows go only if that is not enough. */
  #shrink(): void {
    const runs = new Runs<ChangesRow>();
    const kept: ChangesRow[] = [];
    for (const row of this.rows.toReversed()) {
      const run = row.Kind === "kv" ? runs.of(row.Key, row.Before, row.After, timeOf(row)) : [];
      const oldest = run[RUN_KEPT - 1];
      if (oldest) oldest.Folded = (oldest.Folded ?? 0) + 1 + (row.Folded ?? 0);
      else if (row.Kind !== "session") {
        run.push(row);
        kept.push(row);
      }
    }
    this.reset(kept.length > ROWS_MAX ? timeOf(kept[ROWS_MAX]!) : this.beginsMs, kept.slice(0, ROWS_MAX).reverse());
    this.hasDropped ||= kept.length > ROWS_MAX;
  }

  reset(beginsMs: number, rows: readonly ChangesRow[] = []): void {
    this.beginsMs = beginsMs;
    this.changes = [];
    this.rows = [];
    this.#times.clear();
    for (const row of rows) this.add(row);
  }

  /** When something last changed. `kind` is a view, "check", "instance" or "lock". */
  lastMs(kind: string, name: string): number | undefined {
    return this.#times.get(`${kind}/${name}`);
  }

  /** The last key, entry or registration with the service's name that changed shortly before it failed. */
  hint(problem: HealthProblem): ChangeLine | undefined {
    return changeBefore(problem, this.changes);
  }

  /**
   * How many of today's instances were out at the end of each minute, oldest first. It undoes the journal's rows one by
   * one, and stops at an hour or where the journal begins.
   */
  outByMinute({ nodes }: Catalog, nowMs: number): number[] {
    const critical = new Map<string, CheckRow>();
    const note = (check: CheckRow, status: string | undefined): unknown =>
      status === "critical"
        ? critical.set(`${check.Node}/${check.CheckID}`, check)
        : critical.delete(`${check.Node}/${check.CheckID}`);
    for (const node of nodes.values())
      if (node.counts.passing < node.instances.length)
        for (const { checks } of [node, ...node.instances]) for (const check of checks) note(check, check.Status);
    const counts: number[] = [];
    for (let at = this.rows.length - 1; counts.length < 60 && nowMs - counts.length * 60_000 >= this.beginsMs;) {
      const out = [...critical.values()].flatMap(({ Node, ServiceID }) =>
        ServiceID ? `${Node}/${ServiceID}` : (nodes.get(Node.toLowerCase())?.instances.map(({ key }) => key) ?? []),
      );
      counts.unshift(new Set(out).size);
      for (; at >= 0 && timeOf(this.rows[at]!) > nowMs - counts.length * 60_000; at--) {
        const { Kind, Before, After } = this.rows[at]!;
        if (Kind === "check") note((Before ?? After) as CheckRow, Before?.Status);
      }
    }
    return counts;
  }
}
