// The table of version stamps for keys that several datacenters write (kv-version-stamp.ts). The stamp of a deleted key
// is weighted by the index of the deletion, so that deletions can be found without a full scan.

import type { KVStamp } from "../../types/records.ts";
import { flag, integer, map, number, record, text } from "../../util/shape-check.ts";
import { RowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";

/** The descriptor of the `stamps` table. */
export const stamps: TableDescriptor<KVStamp, RowTable<KVStamp>> = {
  formatVersion: 1,
  position: 11,
  label: "KVStamp",
  form: record<KVStamp>({ Key: text, Ms: number, Origin: text, Seen: map(number), Index: integer, Deleted: flag }),
  key: (stamp) => stamp.Key,
  create: () => new RowTable<KVStamp>(({ Deleted, Index }) => (Deleted ? Index : 0)),
  // Stamps are always read with their keys, so the KV topics cover them.
  topics: () => [],
};
