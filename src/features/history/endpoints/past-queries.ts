// Which queries can be answered for an earlier moment (`?at=`), and which part of the store each of them needs.
import { kvGet, kvKeys, type KvKeysArgs, kvList } from "../../../endpoint/kv.ts";
import { operatorUsage } from "../../../endpoint/operator.ts";
import { checkTxnLength } from "../../../endpoint/txn-permissions-and-limits.ts";
import { txnRead } from "../../../endpoint/txn.ts";
import type { KeyRange } from "../../../state/command.ts";
import type { StoreTxnOperation } from "../../../state/commands/txn.ts";
import { OperationalError } from "../../../types/error.ts";
import { uiKeyCounts, uiLocks } from "../../page/endpoints/keys.ts";
import type { PastScope } from "../journal/past-store.ts";
import { inRange } from "../journal/rows.ts";
import { noPast } from "../no-past.ts";
import { journalSince } from "./journal-stream.ts";
import { keptKeys } from "./keys-for-undo.ts";

/** What a query needs of the past. */
export interface PastRead extends PastScope {
  /** It returns the values of its keys, and not only their names. */
  readonly hasValues: boolean;
  /** Its permissions depend only on its arguments. */
  readonly hasFixedNeeds: boolean;
}

/** @throws OperationalError `invalid-request` if the query has no past. */
export function pastReadOf(
  { name, search }: { readonly name: string; readonly search?: unknown },
  args: unknown,
): PastRead {
  if (search !== undefined || name === journalSince.name) throw noPast();
  const ofKeys = (key: unknown, recurse: boolean, hasValues: boolean): PastRead => ({
    keys: [keyRange(key, recurse)],
    tables: false,
    hasValues,
    hasFixedNeeds: true,
  });
  if (name === kvGet.name) return ofKeys(args, false, true);
  if (name === kvList.name) return { ...ofKeys(args, true, true), onlyScans: true };
  if (name === keptKeys.name) return { ...ofKeys(args, true, false), allowsGaps: true };
  if (name === kvKeys.name) return { ...ofKeys((args as KvKeysArgs | null)?.prefix, true, false), onlyScans: true };
  if ([operatorUsage.name, uiKeyCounts.name, uiLocks.name].includes(name))
    return { ...ofKeys("", true, false), tables: true };
  if (name === txnRead.name && Array.isArray(args)) {
    checkTxnLength(args);
    const keys = (args as StoreTxnOperation[]).flatMap((each) =>
      each?.kind === "kv" ? [keyRange(each.key, each.verb === "get-tree")] : [],
    );
    return { keys: withoutOverlaps(keys), tables: keys.length < args.length, hasValues: true, hasFixedNeeds: false };
  }
  // The store refuses any other query that reads keys, or a table without a past.
  return { keys: [], tables: true, hasValues: false, hasFixedNeeds: false };
}

/** Drops each range that another one contains, so that no key is rebuilt twice. */
function withoutOverlaps(ranges: readonly KeyRange[]): KeyRange[] {
  const widestFirst = [...ranges].sort((a, b) => a.key.length - b.key.length || Number(b.recurse) - Number(a.recurse));
  const kept: KeyRange[] = [];
  for (const range of widestFirst) if (!kept.some((wider) => inRange(wider, range.key))) kept.push(range);
  return kept;
}

/** Checks a range that may come from another agent. @throws OperationalError `invalid-request` */
export function keyRange(key: unknown, recurse: unknown): KeyRange {
  if (typeof key === "string" && typeof recurse === "boolean") return { key, recurse };
  throw new OperationalError("invalid-request", "malformed range of keys");
}
