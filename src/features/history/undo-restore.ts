// The action behind `undo restore`.
import { toWrite } from "../../acl/rights.ts";
import type { AgentAction } from "../../agent/actions/action.ts";
import { modeIn, RESTORE_TIMEOUT_MS } from "../../agent/actions/snapshots.ts";
import { malformedCall } from "../../rpc/errors.ts";
import { CONFIG_TOPIC } from "../../state/tables/config.ts";
import type { AccessMode } from "../../types/restore-access.ts";
import type { Journal } from "./journal/journal.ts";
import { notKept } from "./journal/rows.ts";

/**
 * Restores the store that the restore at index `of` replaced. Returns false if a lasting key or a configuration
 * entry has changed after the index `cas`. The catalog and expiring keys are not compared: they change all the time.
 */
export const restoreUndo: AgentAction<
  { of: number; cas: number; access?: AccessMode | ""; isForced?: boolean },
  boolean
> = {
  kind: "action",
  at: "leader",
  isWrite: true,
  name: "history.undo-restore",
  gateway: { route: "/v1/history/undo/restore", values: null },
  needs: () => [toWrite("acl")],
  timeoutMs: RESTORE_TIMEOUT_MS,
  isUnlimited: true,
  async run({ serverRole }, args, origin) {
    if (!Number.isSafeInteger(args?.of) || !Number.isSafeInteger(args.cas)) throw malformedCall();
    const { server } = serverRole;
    const journal = server.store.recorder as Journal;
    const snapshot = await journal.replacedBy(args.of);
    if (snapshot === null)
      throw notKept(
        `The leader does not have the state from before a restore at index ${args.of}. Servers that applied the last ` +
          "restore keep that state for a week, unless one of its keys is forgotten.",
      );
    if (server.state.kvTouched("") > args.cas && (await hasKeyChanged(journal, args.cas))) return false;
    if (server.state.topicIndex(CONFIG_TOPIC) > args.cas) return false;
    await serverRole.restore(snapshot, origin, {
      mode: modeIn(args.access ?? ""),
      undoes: args.of,
      isForced: args.isForced === true,
    });
    return true;
  },
};

/** True if a lasting key has changed after the index, or if the journal cannot tell. */
async function hasKeyChanged(journal: Journal, after: number): Promise<boolean> {
  await journal.prepare(after);
  const view = journal.view(after);
  let hasChanged = view.start.index > after;
  await view.scan({
    after,
    until: view.index,
    wants: ({ table }) => table === "kv",
    take: () => !(hasChanged = true),
    skipped: () => void (hasChanged = true),
  });
  return hasChanged;
}
