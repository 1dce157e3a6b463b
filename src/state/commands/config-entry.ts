// Writes config entries (https://developer.hashicorp.com/consul/api-docs/config). The endpoint validates an entry's
// content before it is proposed.

import type { ConfigEntry, ConfigEntryInput, Uint64 } from "../../types/records.ts";
import { nullable, record, text, uint64 } from "../../util/shape-check.ts";
import type { CommandDescriptor, Refusal } from "./descriptor.ts";
import { sameRecord } from "../deep-equal.ts";
import { configKey, isKeyPart } from "../row-key.ts";
import { casMatches } from "./kv.ts";
import { notPrimary } from "../primary.ts";
import { ownEntries } from "../tables/own-entries.ts";
import type { Transaction } from "./in-progress.ts";

/** Writes an entry unless it is unchanged. Returns false if `cas` does not match. */
export function configSet(tx: Transaction, input: ConfigEntryInput, cas: Uint64 | null): boolean | Refusal {
  if (!isKeyPart(input.Kind) || !isKeyPart(input.Name)) {
    return { code: "invalid-request", message: "invalid config entry: a name must not contain a NUL character" };
  }
  const before = tx.tables.config.get(input.Kind, input.Name) ?? null;
  if (cas !== null && !casMatches(before, cas)) return false;
  if (before !== null && sameRecord(before, input)) return true;
  const after: ConfigEntry = { ...input, CreateIndex: before?.CreateIndex ?? tx.index, ModifyIndex: tx.index };
  tx.write({ table: "config", key: configKey(input.Kind, input.Name), before, after });
  return true;
}

/** Deletes an entry. Returns false if `cas` is set and the entry is missing or has a different ModifyIndex. */
export function configDelete(tx: Transaction, kind: string, name: string, cas: Uint64 | null): boolean {
  const before = tx.tables.config.get(kind, name);
  if (cas !== null && (before === undefined || before.ModifyIndex !== cas)) return false;
  if (before !== undefined) {
    tx.write({ table: "config", key: configKey(kind, name), before, after: null });
  }
  return true;
}

/** A `cas` of null writes unconditionally. A `cas` of 0 writes only if there is no entry. */
export interface ConfigSet {
  type: "config.set";
  entry: ConfigEntryInput;
  cas: Uint64 | null;
}

/** Writes an entry. Only the primary may. */
export const configSetCommand: CommandDescriptor<ConfigSet, boolean> = {
  type: "config.set",
  formatVersion: 1,
  metric: ["config_entry", "upsert"],
  fields: {
    // The other fields of an entry depend on its kind.
    entry: record<Pick<ConfigEntryInput, "Kind" | "Name">>({ Kind: text, Name: text }),
    cas: nullable(uint64),
  },
  apply(tx, { entry, cas }) {
    const outcome = notPrimary(tx) ?? configSet(tx, entry, cas);
    // Once the primary has moved, the datacenters are known to be joined.
    const isFirst = tx.tables.formatVersion >= ownEntries.formatVersion && tx.tables.ownEntries.record === null;
    if (outcome === true && isFirst && (tx.tables.federation.record?.Primary ?? null) === null)
      tx.write({ table: "ownEntries", key: "", before: null, after: { SinceIndex: tx.index } });
    return outcome;
  },
};

export interface ConfigDelete {
  type: "config.delete";
  kind: string;
  name: string;
  cas: Uint64 | null;
}

/** Deletes an entry. Only the primary may. */
export const configDeleteCommand: CommandDescriptor<ConfigDelete, boolean> = {
  type: "config.delete",
  formatVersion: 1,
  metric: ["config_entry", "delete"],
  fields: { kind: text, name: text, cas: nullable(uint64) },
  apply: (tx, { kind, name, cas }) => notPrimary(tx) ?? configDelete(tx, kind, name, cas),
};
