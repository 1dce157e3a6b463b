// The table that holds the CA in a single row.

import type { CaRecord, RetiredRoot, StoredRoot, WrappedKey } from "../../types/ca.ts";
import type { Unindexed } from "../../types/records.ts";
import { anyMap, bytes, type Validator, integer, list, number, record, text } from "../../util/shape-check.ts";
import { SingleRowTable } from "../storage/row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";

/** The CA's roots and configuration. */
export const CA_TOPIC = "ca";

/** The range of a `Date`. */
const TIME_MS_MAX = 8.64e15;
const time: Validator<number> = (ms) => number(ms) ?? (Math.abs(ms) <= TIME_MS_MAX ? null : "");

const root = record<StoredRoot>({
  ID: text,
  Cert: text,
  Serial: (serial) => text(serial) ?? (/^\d+$/.test(serial) ? null : ""),
  KeyID: text,
  KeyType: text,
  KeyBits: integer,
  NotBeforeMs: time,
  NotAfterMs: time,
  CrossSigned: text,
});

/** The form of the CA in a command. */
export const caForm: Validator<Unindexed<CaRecord>> = record<Unindexed<CaRecord>>({
  ClusterID: text,
  Config: anyMap,
  Active: root,
  Key: record<WrappedKey>({ SecretID: text, Bytes: bytes }),
  LongestLeafMs: time,
  Retired: list(record<RetiredRoot>({ Root: root, PruneAtMs: time })),
});

/** The descriptor of the `ca` table. */
export const ca: TableDescriptor<CaRecord, SingleRowTable<CaRecord>> = {
  formatVersion: 2,
  position: 19,
  label: "ConnectCA",
  form: withIndexes(caForm),
  key: () => "",
  create: () => new SingleRowTable(),
  topics: () => [CA_TOPIC],
};
