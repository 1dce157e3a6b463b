// Searches a server's log for changes to rights.
import { decode } from "../../codec/value.ts";
import type { Raft } from "../../raft/raft.ts";
import type { LoggedCommand } from "../snapshots/restore-through-log.ts";
import { COMMANDS } from "../../state/command.ts";

/** These take no rights from a token that exists and has not expired. */
const HARMLESS: ReadonlySet<string> = new Set(["acl.login", "acl.token-reap", "acl.bootstrap", "acl.initialize"]);

/** True if an entry of the log that is not applied yet may take rights away. */
export function mayRevoke(raft: Pick<Raft, "lastIndex" | "entriesBetween">, appliedIndex: number): boolean {
  if (raft.lastIndex <= appliedIndex) return false;
  return raft.entriesBetween(appliedIndex + 1, raft.lastIndex).some(({ kind, data }) => {
    if (kind !== "command") return false;
    const command = decode(data) as LoggedCommand;
    if (HARMLESS.has(command.type) || ("isNew" in command && command.isNew)) return false;
    // A part of a restore has no descriptor.
    const descriptor = COMMANDS.get(command.type);
    return command.type.startsWith("acl.") || descriptor === undefined || descriptor.importsRows === true;
  });
}
