// The form of the records of a snapshot that somebody hands in to be restored. Its checksums say that it is whole, not who made it, and the
// entry that restores it is in every server's log: a record that no command could have made would stop them all, again at each start.

import { OperationalError } from "../types/error.ts";
import type { ConfigEntry, Federation, Indexed, KVEntry, KVStamp, ReplicationLink } from "../types/records.ts";
import {
  bytes,
  flag,
  type Form,
  integer,
  list,
  map,
  nullable,
  number,
  oneOf,
  optional,
  record,
  text,
  uint64,
} from "../util/shape-check.ts";
import type { Unindexed } from "./command.ts";
import { autopilot, check, coordinate, node, primary, query, service, session } from "./command-form.ts";
import type { SnapshotRecord } from "./snapshot.ts";

const indexes = { CreateIndex: integer, ModifyIndex: integer };
const indexed = record<Indexed>(indexes);

/** What a command may say, with the indexes that the store has given it. */
const stored =
  <T extends Indexed>(said: Form<Unindexed<T>>): Form<T> =>
  (value) =>
    said(value) ?? indexed(value);

const form: Form<SnapshotRecord> = oneOf<SnapshotRecord, "table">("table", {
  header: { version: integer, index: integer, floor: integer, writes: optional(list(() => null)) },
  kv: {
    record: record<KVEntry>({
      LockIndex: uint64,
      Key: text,
      Flags: uint64,
      Value: bytes,
      Session: optional(text),
      ...indexes,
    }),
  },
  nodes: { record: stored(node) },
  services: { record: stored(service) },
  checks: { record: stored(check) },
  sessions: { record: stored(session) },
  queries: { record: stored(query) },
  // What else is in it is the kind's own.
  config: {
    record: record<Pick<ConfigEntry, "Kind" | "Name" | keyof Indexed>>({ Kind: text, Name: text, ...indexes }),
  },
  coordinates: { record: coordinate },
  autopilot: { record: stored(autopilot) },
  federation: {
    record: record<Federation>({
      Datacenter: text,
      StoreID: text,
      RestoredIndex: integer,
      Primary: nullable(primary),
      Rules: list(record({ From: text, Prefix: text, ToPrefix: text, Mode: text, Since: integer })),
      ForgottenIndex: integer,
      ...indexes,
    }),
  },
  links: {
    record: record<ReplicationLink>({
      Link: text,
      Identity: text,
      Phase: text,
      Index: integer,
      After: text,
      Via: list(text),
      LocalIndex: integer,
      Written: integer,
      Deleted: integer,
      Conflicts: integer,
      ...indexes,
    }),
  },
  stamps: {
    record: record<KVStamp>({ Key: text, Ms: number, Origin: text, Seen: map(number), Index: integer, Deleted: flag }),
  },
  tombstones: { key: text, index: integer },
  topics: { topic: text, index: integer },
  end: { records: integer, hash: text },
});

/** @throws OperationalError `invalid-request`, which names the field. */
export function checkSnapshotRecord(value: SnapshotRecord): void {
  const flaw = form(value);
  if (flaw === null) return;
  throw new OperationalError(
    "invalid-request",
    `the snapshot has a malformed record in ${JSON.stringify(value?.table ?? null)}: field ${flaw} is missing or of the wrong type`,
  );
}
