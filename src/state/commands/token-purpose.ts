// Writes the table of tokens' purposes. A purpose says what one of Proconsul's own tokens was made for: an agent, its
// DNS, replication, or a lock-out. A lock-out of a compromised server marks the older replication tokens as
// compromised, because that server knew them.

import type { StoredToken } from "../../types/acl.ts";
import type { Unindexed } from "../../types/records.ts";
import { integer, text } from "../../util/shape-check.ts";
import { RECORDS_FORMAT } from "../../version.ts";
import { describedPurpose } from "../before-format-4.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import type { Transaction } from "./in-progress.ts";
import { fold } from "../row-key.ts";
import type { TokenPurpose } from "../tables/token-purposes.ts";

/** Writes a token's row, or with null deletes it. */
export function setPurpose(tx: Transaction, accessor: string, after: TokenPurpose | null): void {
  if (tx.tables.formatVersion < RECORDS_FORMAT) return;
  const key = fold(accessor);
  const before = tx.tables.tokenPurposes.records.get(key) ?? null;
  if (before !== null || after !== null) tx.write({ table: "tokenPurposes", key, before, after });
}

/** Whether a compromised server was locked out after this token was created. */
export const isBeforeLockOut = (
  { CreateTime }: Unindexed<StoredToken>,
  rows: readonly TokenPurpose[],
  tokenOf: (accessor: string) => StoredToken | null,
): boolean =>
  rows.some(
    ({ Purpose, AccessorID }) => Purpose === "lock-out" && CreateTime <= (tokenOf(AccessorID)?.CreateTime ?? -Infinity),
  );

/** Records what a new token is for. @param isCopy whether it comes from the primary */
export function tokenCreated(tx: Transaction, token: Unindexed<StoredToken>, isCopy: boolean): void {
  if (tx.tables.formatVersion < RECORDS_FORMAT) return;
  const { tokenPurposes, aclTokens } = tx.tables;
  const purpose = describedPurpose(token);
  // A secondary copies tokens in any order, so there only their times tell which came first.
  if (isCopy && purpose?.Purpose === "replication")
    purpose.IsCompromised = isBeforeLockOut(token, tokenPurposes.all(), (id) => aclTokens.get(id));
  setPurpose(tx, token.AccessorID, purpose);
  if (purpose?.Purpose !== "lock-out") return;
  for (const row of tokenPurposes.all()) {
    if (row.Purpose !== "replication" || row.IsCompromised) continue;
    const other = aclTokens.get(row.AccessorID);
    const isOlder = other !== null && (!isCopy || other.CreateTime <= token.CreateTime);
    if (isOlder) setPurpose(tx, row.AccessorID, { ...row, IsCompromised: true });
  }
}

/** Sets the number of days for which a token's machine has been gone. The result is false if there is no such token. */
export const countAbsenceCommand: CommandDescriptor<
  { type: "setup.count-absence"; id: string; days: number; countedOn: string },
  boolean
> = {
  type: "setup.count-absence",
  formatVersion: RECORDS_FORMAT,
  metric: ["setup", "count-absence"],
  fields: { id: text, days: integer, countedOn: text },
  apply(tx, { id, days, countedOn }) {
    const before = tx.tables.tokenPurposes.records.get(fold(id));
    if (before !== undefined) setPurpose(tx, id, { ...before, AbsentDays: days, CountedOn: countedOn });
    return before !== undefined;
  },
};
