// Applies a command through its descriptor, and then does what follows from any command's changes.

import { fromNewerVersion, IDEMPOTENCY_FORMAT } from "../version.ts";
import { isRefusal, type Refusal } from "./commands/descriptor.ts";
import { applyOnce, forgetResults } from "./commands/idempotency.ts";
import { type Command, type CommandResult, COMMANDS, type CommandValue } from "./command.ts";
import { FENCED, isFrozen } from "./commands/source-of-truth-fence.ts";
import type { IndexTable } from "./index-table.ts";
import { stampWrites } from "./kv-version-stamp.ts";
import { endSessions } from "./commands/session.ts";
import type { Transaction } from "./commands/in-progress.ts";
import { startLockDelays } from "./commands/lock-delay.ts";
import { lockDelays } from "./tables/lock-delays.ts";
import { settleVirtualIps } from "./commands/virtual-ip.ts";

/**
 * Applies a command; a refusal or a failed transaction leaves no change.
 * @throws OperationalError if the command is unknown.
 */
export function applyCommand(tx: Transaction, topics: IndexTable, command: Command): CommandResult {
  const descriptor = COMMANDS.get(command.type);
  if (descriptor === undefined) throw fromNewerVersion("an entry of the log");
  if (isFrozen(tx.tables.migration.record) && !descriptor.ignoresFreeze) return { ok: false, error: FENCED };
  const { idempotency, forget } = command;
  if (forget !== undefined && tx.tables.formatVersion >= IDEMPOTENCY_FORMAT) forgetResults(tx, forget);
  if (idempotency === undefined) return settled(tx, command, descriptor.apply(tx, command, topics));
  const value = applyOnce(tx, idempotency, () => settled(tx, command, descriptor.apply(tx, command, topics)));
  return { ok: true, value: value as unknown as CommandValue };
}

function settled(tx: Transaction, command: Command, outcome: CommandValue | Refusal): CommandResult {
  if (isRefusal(outcome)) {
    tx.rollback();
    return { ok: false, error: outcome };
  }
  endSessions(tx);
  if (tx.tables.formatVersion >= lockDelays.formatVersion)
    startLockDelays(tx, command.type === "session.expire" ? command.id : null);
  settleVirtualIps(tx);
  // Replicated versions already have their stamps.
  if (tx.tables.federation.twoWay.length > 0 && command.type !== "kv.replicate") stampWrites(tx);
  return { ok: true, value: outcome };
}
