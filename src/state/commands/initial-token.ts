// Remembers the hashes of the secrets in `acl.tokens.initial_management`, and which of their tokens have been deleted.
// Otherwise each new leader would create a deleted token again from its configuration.

import { secretHash } from "../../acl/hash.ts";
import { text } from "../../util/shape-check.ts";
import { type InitialToken, initialTokens } from "../tables/initial-tokens.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import type { Transaction } from "./in-progress.ts";

/** Writes these rows. */
export function putInitialTokens(tx: Transaction, rows: readonly InitialToken[]): void {
  for (const after of rows) {
    const before = tx.tables.initialTokens.records.get(after.SecretHash) ?? null;
    if (before?.IsDeleted !== true) tx.write({ table: "initialTokens", key: after.SecretHash, before, after });
  }
}

/** Call it for each token that is deleted. */
export function initialTokenDeleted(tx: Transaction, secret: string): void {
  if (tx.tables.formatVersion < initialTokens.formatVersion) return;
  const SecretHash = secretHash(secret);
  if (tx.tables.initialTokens.records.has(SecretHash)) putInitialTokens(tx, [{ SecretHash, IsDeleted: true }]);
}

/**
 * Notes that a server is configured with this secret. The store must know that, because the leader under which the
 * token is later deleted may lack the setting.
 */
export const noteInitialTokenCommand: CommandDescriptor<{ type: "acl.note-initial-token"; hash: string }, true> = {
  type: "acl.note-initial-token",
  formatVersion: initialTokens.formatVersion,
  metric: ["acl", "note-initial-token"],
  fields: { hash: text },
  apply(tx, { hash }) {
    if (!tx.tables.initialTokens.records.has(hash)) putInitialTokens(tx, [{ SecretHash: hash, IsDeleted: false }]);
    return true;
  },
};
