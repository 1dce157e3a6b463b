// Commands that change a datacenter's federation state: its store ID, the primary, the KV replication rules and their
// progress. Consul sets the primary in configuration files only
// (https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/general#primary_datacenter).
// Invariant: the primary's (epoch, name) never decreases, so if two datacenters both claim the role, one steps down.

import type { Federation, KVRule, KVRuleInput, Primary } from "../../types/records.ts";
import { integer, list, nullable, oneOf, optional, record, text } from "../../util/shape-check.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import {
  configDelete,
  type ConfigDelete,
  configDeleteCommand,
  configSet,
  type ConfigSet,
  configSetCommand,
} from "./config-entry.ts";
import { sameData, sameRecord } from "../deep-equal.ts";
import { followsEpoch, isNewer } from "../primary.ts";
import { primaryForm } from "../tables/federation.ts";
import type { Transaction } from "./in-progress.ts";

/** The key of a rule's link. */
export function linkKey({ From, Prefix, ToPrefix }: KVRuleInput): string {
  return [From, Prefix, ToPrefix].join("\u0000");
}

/** Omitted fields are unchanged. */
interface FederationSet {
  type: "federation.set";
  datacenter: string;
  /** Ignored if the store already has an ID. */
  storeId?: string;
  /** Ignored unless it is newer than the stored primary. */
  primary?: Primary;
  /** Replaces all rules. Links and stamps that only the old rules needed are deleted. */
  rules?: KVRuleInput[];
}

/** Updates the federation row. The result is false if nothing changed. */
export const federationSetCommand: CommandDescriptor<FederationSet, boolean> = {
  type: "federation.set",
  formatVersion: 1,
  ignoresFreeze: true,
  metric: ["federation"],
  fields: {
    datacenter: text,
    storeId: optional(text),
    primary: optional(primaryForm),
    rules: optional(list(record({ From: text, Prefix: text, ToPrefix: text, Mode: text }))),
  },
  apply(tx, command) {
    const before = tx.tables.federation.record;
    const { primary, rules } = command;
    const known = before?.Primary ?? null;
    const after: Federation = {
      Datacenter: command.datacenter,
      StoreID: before?.StoreID || (command.storeId ?? ""),
      RestoredIndex: before?.RestoredIndex ?? 0,
      Primary: primary !== undefined && isNewer(primary, known) ? primary : known,
      Rules: rules === undefined ? (before?.Rules ?? []) : begun(rules, before?.Rules ?? [], tx.index),
      ForgottenIndex: before?.ForgottenIndex ?? 0,
      CreateIndex: before?.CreateIndex ?? tx.index,
      ModifyIndex: tx.index,
    };
    if (before !== null && sameRecord(before, after)) return false;
    tx.write({ table: "federation", key: "", before, after });
    if (rules !== undefined) forgetOthers(tx, after.Rules);
    return true;
  },
};

/** Adds to each rule the index at which it took effect. */
function begun(rules: readonly KVRuleInput[], before: readonly KVRule[], index: number): KVRule[] {
  return rules.map((rule) => {
    const old = before.find((known) => sameData({ ...known, Since: 0 }, { ...rule, Since: 0 }));
    return old ?? { ...rule, Since: index };
  });
}

/** Deletes the links and stamps that the rules no longer need. */
function forgetOthers(tx: Transaction, rules: readonly KVRule[]): void {
  const { links, stamps } = tx.tables;
  const keys = new Set(rules.map(linkKey));
  for (const [key, before] of links.records.snapshot().scan())
    if (!keys.has(key) || rules.some((rule) => linkKey(rule) === key && rule.Since === tx.index))
      tx.write({ table: "links", key, before, after: null });
  const prefixes = rules.filter(({ Mode }) => Mode === "two-way").map(({ Prefix }) => Prefix);
  for (const [key, before] of stamps.records.snapshot().scan())
    if (!prefixes.some((prefix) => key.startsWith(prefix))) tx.write({ table: "stamps", key, before, after: null });
}

/**
 * Records a restore, which makes other datacenters replicate this store from scratch. `until` is the federation row of
 * the replaced store. Its primary is kept if it is newer than the snapshot's.
 */
export function federationRestored(tx: Transaction, until: Federation | null): void {
  const before = tx.tables.federation.record;
  const primary = until?.Primary ?? null;
  if (before === null && primary === null) return;
  const known = before?.Primary ?? null;
  const after: Federation = {
    Datacenter: until?.Datacenter ?? before?.Datacenter ?? "",
    StoreID: before?.StoreID ?? "",
    RestoredIndex: tx.index,
    Primary: primary !== null && isNewer(primary, known) ? primary : known,
    Rules: before?.Rules ?? [],
    ForgottenIndex: before?.ForgottenIndex ?? 0,
    CreateIndex: before?.CreateIndex ?? tx.index,
    ModifyIndex: tx.index,
  };
  tx.write({ table: "federation", key: "", before, after });
}

interface Replicate {
  type: "replicate";
  epoch: number;
  commands: (ConfigSet | ConfigDelete)[];
  primary: Primary | null;
}

const configChangeForm = oneOf<ConfigSet | ConfigDelete, "type">("type", {
  "config.set": configSetCommand.fields,
  "config.delete": configDeleteCommand.fields,
});

/**
 * Applies changes from the primary atomically. The result is false unless the primary is another datacenter and its
 * epoch is still `epoch`. If `primary` is set, this datacenter then takes over as the primary.
 */
export const replicateCommand: CommandDescriptor<Replicate, boolean> = {
  type: "replicate",
  formatVersion: 1,
  metric: ["replicate"],
  fields: { epoch: integer, commands: list(configChangeForm), primary: nullable(primaryForm) },
  apply(tx, { epoch, commands, primary }, topics) {
    if (!followsEpoch(tx, epoch)) return false;
    const own = tx.tables.ownEntries.record;
    if (own !== null) tx.write({ table: "ownEntries", key: "", before: own, after: null });
    for (const each of commands) {
      if (each.type === "config.delete") configDelete(tx, each.kind, each.name, null);
      else {
        const outcome = configSet(tx, each.entry, null);
        if (typeof outcome !== "boolean") return outcome;
      }
    }
    if (primary !== null) {
      const datacenter = tx.tables.federation.record?.Datacenter ?? primary.Datacenter;
      federationSetCommand.apply(tx, { type: "federation.set", datacenter, primary }, topics);
    }
    return true;
  },
};
