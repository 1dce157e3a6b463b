// `history`: lists the changes to a subject, from an agent or from an archive.
import { type Invocation, UsageError } from "../../../cli/command.ts";
import { wantsJson } from "../../../cli/format-flag.ts";
import { localTime } from "../../../cli/moment.ts";
import { printableLine } from "../../../cli/escape-control-characters.ts";
import type { History } from "../../../types/journal.ts";
import { stringifyJson } from "../../../util/json.ts";
import { rowsTable } from "./print-rows.ts";
import { historyOf, type CommandSubject, subjectOf } from "./subject-operands.ts";

const PAGE_ROWS = 1000;
const THINNED =
  "The list may be incomplete, because the full journal dropped changes from this time. A backup may have them: add -archive=URL.";

/** Runs the command. */
export async function listHistory(call: Invocation): Promise<number> {
  const { flags } = call;
  const subject = subjectOf(call, ["", "kv", "health", "catalog", "config", "session"]);
  const isJson = wantsJson(flags);
  const limit = Number(flags.string("limit", "50"));
  if (!Number.isSafeInteger(limit) || limit < 1) throw new UsageError("-limit must be a whole number above 0");
  const isArchive = flags.has("archive");
  const history = await (isArchive ? (await import("./from-archive.ts")).archivedHistory : fromAgent)(
    call,
    subject,
    limit,
  );
  if (isJson) {
    call.print(stringifyJson(history, true));
    return 0;
  }
  const { Rows, Begins, Next, Thinned } = history;
  const none = Thinned ? "No changes are kept." : "No changes.";
  call.print(Rows.length === 0 ? none : rowsTable(Rows, call.io.wall(), subject.area !== "kv" || subject.recurse));
  if (Rows.some((row) => row.Incomplete))
    call.warn("A write changed more than is shown. Ask for a subfolder, or use diff.");
  for (const name of new Set(Rows.filter((row) => row.Thinned).map(({ Kind, Key }) => `${Kind} ${Key}`)))
    call.warn(`${printableLine(name)} changed so often that the journal dropped some of its changes.`);
  if (Thinned) call.warn(THINNED);
  if (Next !== null) call.warn(`There are older changes: add -until=${Next}, or raise -limit.`);
  else
    call.warn(
      `The ${isArchive ? "replay" : "journal"} begins at index ${Begins.Index}, ${localTime(Date.parse(Begins.Time))}.`,
    );
  return 0;
}

async function fromAgent(call: Invocation, subject: CommandSubject, limit: number): Promise<History> {
  const client = await call.client();
  const options = { ...call.reads, since: call.moment("since") };
  const Rows: History["Rows"] = [];
  let isFiltered = false;
  let isThinned = false;
  for (let until = call.moment("until"); ;) {
    const { value, filteredByAcls } = await historyOf(client, subject, {
      ...options,
      until,
      limit: Math.min(PAGE_ROWS, limit - Rows.length),
    });
    if (filteredByAcls && !isFiltered) call.warn("Changes that your token may not read are left out.");
    isFiltered ||= filteredByAcls;
    isThinned ||= value.Thinned === true;
    if (Rows.push(...value.Rows) >= limit || value.Next === null)
      return { ...value, Rows, ...(isThinned && { Thinned: true }) };
    until = String(value.Next);
  }
}
