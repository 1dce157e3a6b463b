// Looks in the journal for the change just before a service failed, as the web UI does, so that the alert can name it.
// It reads names and never values.
import type { Agent } from "../../../agent/agent.ts";
import { type ChangeLine, changeBefore, changeOf, HINT_MS, type ChangesRow, leadOf } from "../../../causes/changes.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { Journal } from "../../history/journal/journal.ts";
import type { JournalEntry } from "../../history/journal/rows.ts";
import { plain, rankOf } from "../logic/finding.ts";
import type { Decision } from "../logic/machine.ts";
import { beganMs } from "../logic/record.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "copied to the row that gave a key its TTL" }>;

/** An alert does not wait longer than this for the journal. */
const SEARCH_MS = 2000;
/** The most rows that one search decodes, and the most that it keeps. */
const DECODED_MAX = 20_000;
const KEPT_MAX = 200;
const KINDS: Partial<Record<string, ChangesRow["Kind"]>> = { kv: "kv", config: "config", services: "service" };

/** A sentence for each service that got worse, if the journal has such a change. Never rejects. */
export async function changesBefore(
  { server, timers }: Agent,
  decisions: readonly Decision[],
  wallMs: number,
): Promise<Map<Decision, string>> {
  const sentences = new Map<Decision, string>();
  const journal = server.store.recorder as Journal | null;
  const asked = decisions
    .filter(
      ({ finding, alert, tell }) =>
        finding?.Kind === "service" &&
        finding.problem !== undefined &&
        [...tell].some(
          ([name, severity]) =>
            rankOf(severity) > rankOf(alert?.Told.find(({ Receiver }) => Receiver === name)?.Severity),
        ),
    )
    .map((decision) => ({ ...decision.finding!.problem!, sinceMs: beganMs(decision, wallMs), decision }));
  if (asked.length === 0 || journal?.isOn !== true) return sentences;
  const starts = asked.flatMap(({ sinceMs, reasons }) => [sinceMs, ...reasons.flatMap((each) => each.sinceMs ?? [])]);
  const fromMs = Math.min(...starts) - HINT_MS;
  const untilMs = Math.max(...starts);
  const names = new RegExp(asked.map(({ name }) => RegExp.escape(name.slice(0, 64))).join("|"));
  const newestFirst: ChangeLine[] = [];
  let decoded = 0;
  let isOver = false;
  const search = async (): Promise<void> => {
    await journal.prepare(0);
    const view = journal.view(0);
    await view.scan({
      after: await view.indexOf(new Date(fromMs - 1).toISOString()),
      until: view.index,
      // An instance's key does not contain the name of its service.
      wants: ({ table, key, atMs }) =>
        isOver || (atMs < untilMs && KINDS[table] !== undefined && (table === "services" || names.test(key))),
      take(entry) {
        const change = isOver ? null : changeOf(rowOf(entry));
        if (change !== null && change.kind !== "locks" && names.test(change.name)) newestFirst.push(change);
        return !isOver && ++decoded < DECODED_MAX && newestFirst.length < KEPT_MAX;
      },
    });
  };
  await timers.within(SEARCH_MS, search(), () => new Error()).catch(() => {});
  isOver = true;
  const oldestFirst = newestFirst.toReversed();
  for (const problem of asked) {
    const change = changeBefore(problem, oldestFirst);
    if (change !== undefined)
      sentences.set(problem.decision, plain(`${leadOf(change, problem.sinceMs)} ${change.title} ${change.text}.`, 300));
  }
  return sentences;
}

function rowOf({ index, atMs, table, before, after, expiresAtMs }: JournalEntry): ChangesRow {
  const { Key, Kind, Name } = (after ?? before) as Record<string, string | undefined>;
  const Time = new Date(atMs).toISOString();
  const row = { Index: index, Time, Kind: KINDS[table]!, Key: Key ?? `${Kind}/${Name}`, Before: before, After: after };
  return expiresAtMs === undefined ? row : { ...row, ExpiresAt: new Date(expiresAtMs).toISOString() };
}
