// Writes the certificate authority. The leader makes keys and certificates before it proposes the command.

import type { CaRecord } from "../types/ca.ts";
import type { Unindexed } from "../types/records.ts";
import type { Transaction } from "./transaction.ts";

/** Replaces the authority. Returns false if it has changed since the leader read it. */
export function caSet(tx: Transaction, { authority, cas }: CaSet): boolean {
  const before = tx.tables.ca.record;
  if ((before?.ModifyIndex ?? 0) !== cas) return false;
  const after = { ...authority, CreateIndex: before?.CreateIndex ?? tx.index, ModifyIndex: tx.index };
  tx.write({ table: "ca", key: "", before, after });
  return true;
}

/** Replaces the certificate authority if its ModifyIndex is `cas`, which is 0 if there is none. */
export interface CaSet {
  type: "ca.set";
  authority: Unindexed<CaRecord>;
  cas: number;
}
