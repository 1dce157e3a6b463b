// Tokens at a server that has not caught up with a leader since its start. Its store is its last snapshot, and the rest
// of its log may have deleted a token or made one.
import { DENY_ALL } from "../../acl/rule-set.ts";
import { decode } from "../../codec/value.ts";
import { noLeader } from "../../rpc/errors.ts";
import type { Server } from "../../server/server.ts";
import type { LoggedCommand } from "../../server/snapshots/restore-through-log.ts";
import { COMMANDS } from "../../state/command.ts";
import { type RightsClock, TokenRights } from "./token-rights.ts";

const ADVICE =
  "this server has not caught up since its start, so it cannot check this token. To inspect or recover it, use the " +
  "token in its acl.tokens.initial_management. If it has none, set that to a management token's secret and restart it";

/** These take no rights from a token that exists and has not expired. */
const HARMLESS: ReadonlySet<string> = new Set(["acl.login", "acl.token-reap", "acl.bootstrap", "acl.initialize"]);

/** True if an entry of the log that is not applied yet may take rights away. */
export function mayRevoke({ raft, appliedIndex }: Server): boolean {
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

/** The rights of a token that cannot be checked. Any decision fails, so that no list comes back empty instead. */
export class UnloadedRights extends TokenRights {
  constructor(clock: RightsClock) {
    super(clock, DENY_ALL, "unresolved");
  }

  override allows(): never {
    throw noLeader(ADVICE);
  }

  override meets(): never {
    throw noLeader(ADVICE);
  }
}
