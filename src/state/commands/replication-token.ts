// The commands that record which datacenter a replication token belongs to, whatever its description says.

import type { StoredToken } from "../../types/acl.ts";
import type { Unindexed } from "../../types/records.ts";
import { text } from "../../util/shape-check.ts";
import { RECORDS_FORMAT } from "../../version.ts";
import { tokenSet } from "../acl/tokens.ts";
import { type CommandDescriptor, isRefusal } from "./descriptor.ts";
import type { Transaction } from "./in-progress.ts";
import { fold } from "../row-key.ts";
import { aclTokenForm } from "../tables/acl-tokens.ts";
import { BLANK_PURPOSE } from "../tables/token-purposes.ts";
import { isBeforeLockOut, setPurpose } from "./token-purpose.ts";

interface Holder {
  datacenter: string;
  /** That of an invited Worker, or "". */
  address: string;
}

function note(tx: Transaction, id: string, { datacenter, address }: Holder): boolean {
  const { aclTokens, tokenPurposes } = tx.tables;
  const token = aclTokens.get(id);
  const before = tokenPurposes.records.get(fold(id));
  if (token === null || token.Local || (before !== undefined && before.Purpose !== "replication")) return false;
  setPurpose(tx, id, {
    AccessorID: token.AccessorID,
    ...BLANK_PURPOSE,
    Purpose: "replication",
    Datacenter: datacenter,
    WorkerAddress: address,
    IsCompromised:
      before?.IsCompromised ?? isBeforeLockOut(token, tokenPurposes.all(), (other) => aclTokens.get(other)),
  });
  return true;
}

/** The result is false if there is no such global token, or if it has another purpose. */
export const noteReplicationTokenCommand: CommandDescriptor<
  { type: "setup.note-replication-token"; id: string } & Holder,
  boolean
> = {
  type: "setup.note-replication-token",
  formatVersion: RECORDS_FORMAT,
  metric: ["setup", "note-replication-token"],
  fields: { id: text, datacenter: text, address: text },
  apply: (tx, command) => note(tx, command.id, command),
};

/** Creates a Worker's replication token, and records where that Worker is. */
export const inviteWorkerCommand: CommandDescriptor<
  { type: "setup.invite-worker"; token: Unindexed<StoredToken> } & Holder,
  boolean
> = {
  type: "setup.invite-worker",
  formatVersion: RECORDS_FORMAT,
  metric: ["setup", "invite-worker"],
  fields: { token: aclTokenForm, datacenter: text, address: text },
  apply(tx, command) {
    const result = tokenSet(tx, command.token, true);
    return isRefusal(result) ? result : note(tx, command.token.AccessorID, command);
  },
};
