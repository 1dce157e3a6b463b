// The rules about the primary datacenter: which of two claims wins, and which writes a store may still apply.

import type { Primary } from "../types/records.ts";
import type { Refusal } from "./commands/descriptor.ts";
import type { Transaction } from "./commands/in-progress.ts";

/** True if `primary` supersedes `than`. The higher epoch wins, and the greater name breaks a tie. */
export function isNewer(primary: Primary, than: Primary | null): boolean {
  if (than === null) return true;
  if (primary.Epoch !== than.Epoch) return primary.Epoch > than.Epoch;
  return primary.Datacenter > than.Datacenter;
}

/**
 * Refuses a primary-only write if another datacenter is the primary. The leader may have accepted the write before it
 * applied the entry that moved the primary, and the new primary would never see it.
 */
export function notPrimary({ tables }: Transaction): Refusal | null {
  const { record } = tables.federation;
  const primary = record?.Primary?.Datacenter;
  if (primary === undefined || primary === record?.Datacenter) return null;
  return { code: "not-primary", message: `the primary datacenter was moved to ${primary}; nothing was written` };
}

/** True if changes that were read from the primary of `epoch` may still be applied. */
export function followsEpoch(tx: Transaction, epoch: number): boolean {
  const known = tx.tables.federation.record?.Primary ?? null;
  const isOwn = known !== null && known.Datacenter === tx.tables.federation.record?.Datacenter;
  return (known?.Epoch ?? 0) === epoch && !isOwn;
}
