// `undo`: shows how it would bring back an earlier state, and then writes by compare-and-set against what it showed.
import { CliError, type Invocation, UsageError } from "../../../cli/command.ts";
import { confirm } from "../../../cli/confirm.ts";
import { localTime } from "../../../cli/moment.ts";
import { printableLine } from "../../../cli/escape-control-characters.ts";
import { accessOf } from "../../../cli/access-flag.ts";
import { protectionOf } from "../../../cli/restore-access.ts";
import { adviseAfterRestore, warnOfReplication } from "../../../cli/restore-warning.ts";
import type { CommandClient } from "../../../client/command-client.ts";
import { segments } from "../../../client/transport.ts";
import type { KeyValue } from "../../../client/types.ts";
import type { KeyRange } from "../../../state/command.ts";
import type { UndoPreview } from "../../../types/journal.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { Uint64 } from "../../../types/records.ts";
import { withoutDefaults } from "../../mesh/config-entry/without-defaults.ts";
import { hasNewHolder } from "../endpoints/search-undo-forget.ts";
import { skipTest } from "../endpoints/keys-for-undo.ts";
import { differences, entryItems, keyItems, readKeyValues } from "./diff.ts";
import { rowsTable } from "./print-rows.ts";
import { entryName, historyOf, type CommandSubject, subjectOf } from "./subject-operands.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key counts as absent, and may be replaced" }>;

const LOST_ROWS_SHOWN = 20;
const SKIPPED_SHOWN = 20;
/** The journal cannot tell whether there were keys with a TTL, so this note is printed in case there were. */
const EXPIRING_NOTE = "Keys with a TTL have no history, so an undo does not bring them back.";

interface Plan {
  readonly title: string;
  /** Empty if there is nothing to write. */
  readonly changes: readonly string[];
  /** True if it skips keys. */
  readonly isPartial?: boolean;
  /** Returns false if the data is no longer what the plan was made from. */
  write(): Promise<boolean>;
}

/** Runs the command. */
export async function undoChange(call: Invocation): Promise<number> {
  const subject = subjectOf(call, Object.keys(PLANNERS));
  if (subject.area !== "restore" && call.flags.has("access")) throw new UsageError("-access is only for undo restore");
  const client = await call.client();
  const plan = await PLANNERS[subject.area]!(call, client, subject);
  if (plan.changes.length === 0) {
    call.print("Nothing to undo: it is the same now as it was then. Choose another moment with -at.");
    if (subject.area === "kv") call.print(EXPIRING_NOTE);
    return 0;
  }
  call.print([plan.title, ...plan.changes].join("\n"));
  const shared = subject.area === "restore" ? await warnOfReplication(call, client) : [];
  await confirm(call, "Write it?");
  if (!(await plan.write()))
    throw new CliError(
      "Nothing was written, because the data has changed in the meantime. Check the history, and try again.",
    );
  call.print(plan.isPartial ? "Written, except for the skipped keys." : "Written.");
  await adviseAfterRestore(call, client, shared);
  return plan.isPartial ? 2 : 0;
}

/** The moment to go back to, and a title that names it. */
async function targetOf(
  call: Invocation,
  client: CommandClient,
  subject: CommandSubject,
): Promise<{ at: string; title: string }> {
  const name = subject.name || "/";
  const at = call.moment("at");
  const end = subject.area === "kv" && subject.recurse ? ", except that keys with a TTL do not come back:" : ":";
  if (at !== undefined) return { at, title: `${name} will be as it was at -at=${call.flags.string("at")}${end}` };
  const { Rows, Begins } = (await historyOf(client, subject, { limit: 1 })).value;
  const [last] = Rows;
  if (last === undefined) {
    const hint = subject.area === "kv" && !subject.recurse ? ` For the folder, use ${name}/.` : "";
    const note = subject.area === "kv" ? `\n${EXPIRING_NOTE}` : "";
    throw new CliError(
      `The journal has no change to ${name}. It begins at ${localTime(Date.parse(Begins.Time))}.${hint}${note}`,
    );
  }
  // People who go back to "the previous version" do not expect a deletion.
  if (!subject.recurse && Rows.at(-1)?.Before === null)
    throw new CliError(
      `The last change created ${name}, so an undo would delete it. If you want that, add -at=${last.Index - 1}.`,
    );
  return {
    at: String(last.Index - 1),
    title: `${name} will be as it was until ${localTime(Date.parse(last.Time))}${end}`,
  };
}

/** The keys as they were. A folder may lack those in `skipped`. */
async function pastKeys(
  client: CommandClient,
  subject: CommandSubject,
  at: string,
): Promise<{ index: Uint64; value: Map<string, KeyValue>; skipped: KeyRange[] }> {
  try {
    return { ...(await readKeyValues(client, subject, { at })), skipped: [] };
  } catch (error) {
    if (!subject.recurse || (error as { status?: number }).status !== 410) throw error;
    // The journal has dropped some of the keys. This route leaves those out.
    const { value } = await client.transport
      .read<UndoPreview>(`history/undo/kv/${segments(subject.name)}`, {}, { to: at })
      .catch((other: unknown) => {
        throw (other as { status?: number }).status === 403 ? other : error;
      });
    const entries = value.Entries.map(
      (entry) => ({ ...entry, Value: Uint8Array.fromBase64(entry.Value ?? "") }) as KeyValue,
    );
    return {
      index: value.Index,
      value: new Map(entries.map((entry) => [entry.Key, entry])),
      skipped: value.Skipped.map(({ Key, Recurse }) => ({ key: Key, recurse: Recurse })),
    };
  }
}

async function planKeys(call: Invocation, client: CommandClient, subject: CommandSubject): Promise<Plan> {
  const { name, recurse } = subject;
  if (!call.args[1]) throw new UsageError('Missing KEY argument. For all keys, use "/".');
  const now = await readKeyValues(client, subject, {});
  const { at, title } = await targetOf(call, client, subject);
  const then = await pastKeys(client, subject, at);
  for (const { key, recurse: isPrefix } of then.skipped.slice(0, SKIPPED_SHOWN))
    call.warn(`Skipping ${isPrefix ? "the keys under " : ""}${printableLine(key)}: the journal lacks the old value.`);
  if (then.skipped.length > SKIPPED_SHOWN) call.warn(`Skipping ${then.skipped.length - SKIPPED_SHOWN} more such keys.`);
  for (const key of [...now.value.keys()].filter(skipTest(then.skipped))) now.value.delete(key);
  const locked = [...now.value.values()].filter(({ Key, Session }) =>
    hasNewHolder(Session, then.value.get(Key)?.Session),
  );
  for (const { Key, Session } of locked) {
    call.warn(`Skipping ${printableLine(Key)}: session ${Session} has locked it since then.`);
    for (const { value } of [now, then]) value.delete(Key);
  }
  const changes = differences(keyItems(now.value), keyItems(then.value));
  if (changes.length === 0 && locked.length > 0)
    throw new CliError("Nothing was written. Release the lock first, or use kv put.");
  if (changes.length === 0 && then.skipped.length > 0)
    throw new CliError("Nothing was written. The other keys are the same now as they were then.");
  const replaced = [...then.value.keys()].filter((key) => now.value.get(key)?.ExpiresAt !== undefined);
  return {
    title,
    changes: [...changes, ...replaced.map((key) => `${printableLine(key)} loses its TTL and its present value.`)],
    isPartial: locked.length + then.skipped.length > 0,
    write: () => client.history.undo(name, { recurse, to: String(then.index), cas: now.index }),
  };
}

async function planEntry(call: Invocation, client: CommandClient, subject: CommandSubject): Promise<Plan> {
  const { config } = client;
  const [kind, name] = entryName(subject);
  if (name === "") throw new UsageError("Missing KIND/NAME argument, such as service-defaults/web");
  const now = (await config.get(kind, name)).value;
  const { at, title } = await targetOf(call, client, subject);
  const then = (await config.get(kind, name, { at })).value;
  const cas = now?.ModifyIndex ?? 0;
  return {
    title,
    changes: differences(entryItems(now), entryItems(then)),
    write: () => (then === null ? config.delete(kind, name, { cas }) : config.set(withoutDefaults(then), { cas })),
  };
}

async function planRestore(call: Invocation, client: CommandClient, { name }: CommandSubject): Promise<Plan> {
  const { history } = client;
  if (name !== "" || call.flags.has("at"))
    throw new UsageError("Only the last restore can be undone, so give neither a name nor -at");
  const [restore] = (await history.all({ kinds: ["restore"], limit: 1 })).value.Rows;
  if (restore === undefined) throw new CliError("The journal has no restore that your token may see.");
  const { value: lost, index: cas } = await history.all({ since: restore.Index, limit: LOST_ROWS_SHOWN });
  const more =
    lost.Next === null ? [] : [`For the rest, run: proconsul history -since=${restore.Index} -until=${lost.Next}`];
  const protection = await protectionOf(call, client);
  const access = accessOf(call);
  const tokens =
    protection !== "protected"
      ? " So will its tokens."
      : access !== undefined
        ? ` Tokens follow -access=${access}.`
        : " Your token and those of agents stay. Other tokens are rolled back too, but a datacenter from init only loses those that the restore added.";
  return {
    title: `The whole datacenter will be as it was until the restore at ${localTime(Date.parse(restore.Time))}.${tokens}`,
    changes: [
      ...(lost.Rows.length === 0
        ? ["The journal shows no change since then."]
        : ["These later changes will be lost:", rowsTable(lost.Rows, call.io.wall(), true), ...more]),
      "Expiring keys, such as logins and counters, are not in the journal, but they are rolled back too.",
    ],
    write: () => history.undoRestore(restore.Index, { cas, access, force: call.flags.bool("force") }),
  };
}

const PLANNERS: Readonly<Record<string, typeof planKeys>> = { kv: planKeys, config: planEntry, restore: planRestore };
