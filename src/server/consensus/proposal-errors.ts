// Errors for proposals that were not committed, or whose outcome is unknown.
import type { RaftRejectReason } from "../../raft/types.ts";
import type { Refusal } from "../../state/commands/descriptor.ts";
import type { CommandResult, CommandValue } from "../../state/command.ts";
import { type ErrorCode, OperationalError } from "../../types/error.ts";

/** The agent is stopping, or has stopped. */
export const shuttingDown = (): OperationalError => new OperationalError("shutting-down", "The agent is shutting down");

/** The proposal may or may not be committed. */
export const outcomeUnknown = (): OperationalError =>
  new OperationalError("outcome-unknown", "leadership lost while committing log");

const REJECTIONS: Record<RaftRejectReason, [ErrorCode, string]> = {
  "not-leader": ["not-leader", "node is not the leader"],
  transferring: ["not-leader", "leadership transfer in progress"],
  "config-pending": ["refused", "a configuration change is already under way"],
  "not-ready": ["no-leader", "No cluster leader"],
  invalid: ["refused", "the configuration change is not possible"],
  "not-caught-up": ["refused", "the server has not caught up yet"],
  overloaded: ["rate-limited", "Too many writes are waiting to be committed, try again later"],
  "disk-full": [
    "disk-full",
    "The disk is full: the write was refused and nothing was changed. Free space on the data directory's disk",
  ],
};
/** The proposal was rejected and definitely not applied. */
export const rejection = (reason: RaftRejectReason): OperationalError => new OperationalError(...REJECTIONS[reason]);

/** The proposal was withdrawn, and no server has it. */
export const diskFull = (): OperationalError => rejection("disk-full");

/** The store refused the committed command and is unchanged. */
export const refused = ({ code, message }: Refusal): OperationalError => new OperationalError(code, message);

/** Returns the value of an applied command. @throws OperationalError if it was refused. */
export function valueOf(result: CommandResult): CommandValue {
  if (!result.ok) throw refused(result.error);
  return result.value;
}
