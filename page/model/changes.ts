// Turns the server's journal into lines for people, and answers "since when?".
import type { JournalRow as ApiRow } from "../../src/types/journal.ts";
import { type Catalog, type CheckRow, type ServiceRow, type Status, statusOfCheck } from "./catalog.ts";
import { type KeyEntry, mentions } from "./keys.ts";
import type { Problem } from "./problems.ts";
import { firstLine } from "./words.ts";

type Fields = Partial<
  KeyEntry & CheckRow & ServiceRow & { ServiceName: string; Description: string; Withheld: string }
>;

/** A row of /v1/watch/changes, with the fields that the page reads. */
export interface JournalRow extends Omit<ApiRow, "Before" | "After"> {
  Before: Fields | null;
  After: Fields | null;
}

export interface Change {
  readonly row: JournalRow;
  readonly atMs: number;
  readonly kind: "health" | "catalog" | "keys" | "locks" | "config" | "access";
  readonly mark: Status | "+" | "−" | "~" | "lock";
  readonly title: string;
  readonly text: string;
  readonly detail?: string;
  /** Where the title leads. */
  readonly view: string;
  readonly name: string;
  readonly node?: string;
}

export const authorOf = ({ By }: JournalRow): string =>
  By?.Name || By?.Reason || By?.Accessor?.slice(0, 8) || By?.Address || "";

/** Null for rows that would only be noise, such as the passing check of a new instance. */
function changeOf(row: JournalRow): Change | null {
  const { Kind, Key, Before, After } = row;
  const { Node: node = "", ID = "", Service = "" } = After ?? Before ?? {};
  const step = !Before ? 0 : After ? 1 : 2;
  const common = {
    row,
    atMs: timeOf(row),
    mark: (["+", "~", "−"] as const)[step],
    title: Key,
    name: Key,
    text: (["created", "changed", "deleted"] as const)[step],
  };
  switch (Kind) {
    case "kv":
      if ((Before?.Session ?? "") === (After?.Session ?? "")) return { ...common, kind: "keys", view: "kv" };
      return { ...common, kind: "locks", view: "kv", mark: "lock", text: After?.Session ? "locked" : "released" };
    case "config":
      return { ...common, kind: "config", view: "config" };
    case "node":
      return { ...common, kind: "catalog", view: "nodes", node, text: (["joined", "changed", "left"] as const)[step] };
    case "service":
      return {
        ...common,
        kind: "catalog",
        view: "services",
        node,
        name: Service,
        title: ID,
        text: `${["added on", "changed on", "left"][step]} ${node}`,
      };
    case "token":
    case "policy":
    case "role":
      return {
        ...common,
        kind: "access",
        view: "acls",
        title: `${Kind} ${(After ?? Before)?.Name || (After ?? Before)?.Description || Key}`,
        name: `${Kind === "policy" ? "policies" : `${Kind}s`}/${ID || Key}`,
      };
    case "check":
      return healthChange(row);
    default:
      return null;
  }
}

function healthChange(row: JournalRow): Change | null {
  const check = (row.After ?? row.Before) as CheckRow & Fields;
  const [from, to] = [statusIn(row.Before), statusIn(row.After)];
  if (from === to || (!row.After && from !== "maintenance")) return null;
  let text = to === "passing" ? "passes again" : row.Before ? `${from} → ${to}` : `starts as ${to}`;
  if (to === "maintenance") text = "entered maintenance";
  else if (from === "maintenance") text = "left maintenance";
  else if (check.CheckID === "serfHealth") text = to === "passing" ? "answers again" : "stopped answering";
  return {
    row,
    atMs: timeOf(row),
    kind: "health",
    mark: to,
    text,
    node: check.Node,
    title: check.ServiceID || check.Node,
    view: check.ServiceID ? "services" : "nodes",
    name: check.ServiceName || check.Node,
    detail: to === "passing" ? "" : firstLine(check.Output || check.Notes || ""),
  };
}

const statusIn = (check: Fields | null | undefined): Status => (check ? statusOfCheck(check as CheckRow) : "passing");
const timeOf = ({ Time }: JournalRow): number => Date.parse(Time);

const ROWS_MAX = 10_000;
const HINT_MS = 60_000;

/** The rows received so far, oldest first. */
export class History {
  changes: Change[] = [];
  /** A new array after each reset. */
  rows: JournalRow[] = [];
  /** Nothing is known before this time. */
  beginsMs = 0;
  readonly #times = new Map<string, number>();

  add(row: JournalRow): void {
    const atMs = timeOf(row);

    this.rows.push(row);
    const { Node, CheckID, ServiceID, ID } = row.After ?? row.Before ?? {};
    if (row.Kind === "check" && row.Before?.Status !== row.After?.Status)
      this.#times.set(`check/${Node}/${CheckID}`, atMs);
    const change = changeOf(row);
    if (change !== null) {
      this.changes.push(change);
      this.#times.set(`${change.view}/${change.name}`, atMs);
      if (change.view === "services") this.#times.set(`instance/${Node}/${ServiceID ?? ID}`, atMs);
      if (change.kind === "locks") this.#times.set(`lock/${change.name}`, atMs);
    }
    if (this.rows.length > 2 * ROWS_MAX) this.reset(timeOf(this.rows.at(-ROWS_MAX)!), this.rows.slice(-ROWS_MAX));
  }

  reset(beginsMs: number, rows: readonly JournalRow[] = []): void {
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
  hint({ view, name, status, sinceMs }: Problem): Change | undefined {
    if (sinceMs === undefined || view !== "services" || status === "maintenance") return undefined;
    return this.changes.findLast(
      (change) =>
        change.atMs < sinceMs &&
        change.atMs >= sinceMs - HINT_MS &&
        change.kind !== "health" &&
        change.kind !== "locks" &&
        change.kind !== "access" &&
        change.view !== "nodes" &&
        mentions(change.name, name),
    );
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
