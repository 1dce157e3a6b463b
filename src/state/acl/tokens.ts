// The rules for writing tokens, which several commands share.

import { HIDDEN_SECRET } from "../../acl/builtin.ts";
import type { StoredToken } from "../../types/acl.ts";
import type { Unindexed } from "../../types/records.ts";
import { type Refusal, refuse } from "../commands/descriptor.ts";
import { notPrimary } from "../primary.ts";
import type { Transaction } from "../commands/in-progress.ts";
import { tokenCreated } from "../commands/token-purpose.ts";
import { putAclRow } from "./rows.ts";

/** False for values that would let anybody in if they were stored as a secret (CVE-2019-8336). */
export const isStorableSecret = (secret: string): boolean => secret !== "" && secret !== HIDDEN_SECRET;

/** Creates or updates a token. Returns its accessor. */
export function tokenSet(tx: Transaction, token: Unindexed<StoredToken>, isNew: boolean): string | Refusal {
  const refusal = (token.Local ? null : notPrimary(tx)) ?? (isNew ? checkNew(tx, token) : checkUpdate(tx, token));
  if (refusal === null && isNew) tokenCreated(tx, token, false);
  return refusal ?? putAclRow(tx, "aclTokens", token.AccessorID, token);
}

function checkNew({ tables: { aclTokens } }: Transaction, token: Unindexed<StoredToken>): Refusal | null {
  if (!isStorableSecret(token.SecretID)) return refuse("Invalid Token: SecretID is not a valid UUID");
  // Accessors are public, so none may equal a secret.
  for (const field of ["AccessorID", "SecretID"] as const)
    if ((aclTokens.get(token[field]) ?? aclTokens.withSecret(token[field])) !== null)
      return refuse(`Invalid Token: ${field} is already in use`);
  return null;
}

function checkUpdate({ tables }: Transaction, token: Unindexed<StoredToken>): Refusal | null {
  const before = tables.aclTokens.get(token.AccessorID);
  // The token may have been deleted, and even created again, since the leader read it.
  const isSame =
    before?.SecretID === token.SecretID && before.Local === token.Local && before.CreateTime === token.CreateTime;
  return isSame ? null : refuse(`Cannot find token "${token.AccessorID}"`);
}

/** Why a bootstrap is refused, or null. `expected` is the store's reset index. */
export function bootstrapRefusal(expected: number, resetIndex: number): Refusal | null {
  if (expected !== 0 && resetIndex === 0)
    return {
      code: "permission-denied",
      message: `Permission denied: ACL bootstrap no longer allowed (reset index: ${expected})`,
    };
  if (expected !== 0 && resetIndex !== expected)
    return refuse(`Invalid bootstrap reset index (specified ${resetIndex}, reset index: ${expected})`);
  return null;
}

/** Marks the bootstrap as done. This entry's index becomes the reset index. */
export function markBootstrapped(tx: Transaction): void {
  const before = tx.tables.aclBootstrap.record;
  const after = { CreateIndex: before?.CreateIndex ?? tx.index, ModifyIndex: tx.index };
  tx.write({ table: "aclBootstrap", key: "", before, after });
}
