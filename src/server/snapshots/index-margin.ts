// The servers that saved a snapshot went on after it, and gave out higher indexes as fencing tokens and for
// compare-and-set. New servers know nothing of those, so a restore continues well above the snapshot's index.
import type { SnapshotRecord } from "../../state/snapshot.ts";

/** How many lost writes a restore allows for. */
export const INDEX_MARGIN = 1_000_000;

/** Raises the index of a header. Any other record is returned as it is. */
export const withMargin = (record: SnapshotRecord): SnapshotRecord =>
  record.table === "header" ? { ...record, index: record.index + INDEX_MARGIN } : record;
