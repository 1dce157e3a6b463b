// Writes and deletes the rows of the ACL tables.

import type { Unindexed } from "../../types/records.ts";
import type { Change } from "../change.ts";
import type { Refusal } from "../commands/descriptor.ts";
import { fold } from "../row-key.ts";
import type { RowOf } from "../schema.ts";
import type { Transaction } from "../commands/in-progress.ts";
import { initialTokenDeleted } from "../commands/initial-token.ts";
import { setPurpose } from "../commands/token-purpose.ts";

type AclTable = "aclTokens" | "aclPolicies" | "aclRoles" | "aclAuthMethods" | "aclBindingRules";

/** Creates or replaces a row, and returns its ID. */
export function putAclRow<T extends AclTable>(tx: Transaction, table: T, id: string, row: Unindexed<RowOf<T>>): string {
  const before = tx.tables[table].get(id);
  const after: object = { ...row, CreateIndex: before?.CreateIndex ?? tx.index, ModifyIndex: tx.index };
  tx.write({ table, key: fold(id), before, after } as Change);
  return id;
}

/** Deletes a row and returns its ID, or null if there is no such row. */
export function dropAclRow(tx: Transaction, table: AclTable, id: string): string | null {
  const before = tx.tables[table].get(id);
  if (before === null) return null;
  tx.write({ table, key: fold(id), before, after: null } as Change);
  if ("SecretID" in before) {
    setPurpose(tx, id, null);
    initialTokenDeleted(tx, before.SecretID);
  }
  return id;
}

/** The refusal to delete a row that does not exist. */
export const nothingToDelete = (noun: string): Refusal => ({
  code: "not-found",
  message: `Cannot find ${noun} to delete`,
});
