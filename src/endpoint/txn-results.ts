// Reads the keys that a transaction's `get-tree` operations select, in steps, and limits their size. Only keys that the
// token may see count, because a limit on the others would reveal how many there are.
import type { Rights } from "../acl/rights.ts";
import { isOverdue } from "../state/kv-deadlines.ts";
import { NarrowedMap } from "../state/storage/narrowed-map.ts";
import { valuesOf } from "../state/storage/ordered-map.ts";
import type { StoreTxnOutcome, StoreTxnResult } from "../state/commands/txn.ts";
import { OperationalError } from "../types/error.ts";
import type { KeyFields } from "../types/key-fields.ts";
import type { Work } from "../util/interruptible-work.ts";
import { reachOf } from "./reach.ts";
import { seesResult, type TreeLimits } from "./txn-permissions-and-limits.ts";
import { seesKey, seesTree } from "./acl-filter.ts";
import type { Shown } from "./wide-reads.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an overdue key is left out of a tree" }>;

/** True if the outcome has a tree that is still to be read. */
export const hasTrees = ({ Results }: StoreTxnOutcome): boolean => Results?.some((result) => "Tree" in result) === true;

/** The visible results, with the keys in place of each tree. @throws OperationalError `payload-too-large` */
export function* shownOutcome(
  { Results, Errors }: StoreTxnOutcome,
  rights: Rights,
  [keysMax, mebibytesMax]: TreeLimits = [Infinity, Infinity],
): Work<Shown<StoreTxnOutcome>> {
  const shown: StoreTxnResult[] = [];
  let isFiltered = false;
  let keys = 0;
  let bytes = 0;
  for (const result of Results ?? []) {
    if (!("Tree" in result)) {
      if (seesResult(rights, result)) shown.push(result);
      else isFiltered = true;
      continue;
    }
    const seesAll = seesTree(rights, result.prefix);
    const tree = seesAll ? result.Tree : new NarrowedMap(result.Tree, reachOf(rights).keys);
    for (const KV of valuesOf(tree, result.prefix)) {
      yield 1;
      if (isOverdue(KV, result.atMs)) continue;
      if (!seesAll && !seesKey(rights, KV.Key)) isFiltered = true;
      else if (++keys <= keysMax && (bytes += KV.Key.length + KV.Value.length) <= mebibytesMax * 2 ** 20)
        shown.push({ KV });
      else
        throw new OperationalError(
          "payload-too-large",
          `Transaction would return more than ${keys > keysMax ? `${keysMax} keys` : `${mebibytesMax} MiB`} from get-tree: use longer prefixes, or read /v1/kv with ?recurse`,
        );
    }
  }
  return { value: { Results: Results && shown, Errors }, isFiltered };
}
