// Commands that change a datacenter's federation state: its store ID, the primary, the KV replication rules and their
// progress. Consul sets the primary in configuration files only
// (https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/general#primary_datacenter).
// Invariant: the primary's (epoch, name) never decreases, so if two datacenters both claim the role, one steps down.

import type { Federation, KVRule, KVRuleInput, Primary } from "../types/records.ts";
import type { Refusal } from "./command-descriptor.ts";
import type { CommandResult, FederationSet, Replicate } from "./command.ts";
import { configDelete, configSet } from "./config-entry.ts";
import { sameData, sameRecord } from "./equal.ts";
import type { Transaction } from "./transaction.ts";

/** The key of a rule's link. */
export function linkKey({ From, Prefix, ToPrefix }: KVRuleInput): string {
  return [From, Prefix, ToPrefix].join("\u0000");
}

/** True if `primary` supersedes `than`. The higher epoch wins, and the greater name breaks a tie. */
export function isNewer(primary: Primary, than: Primary | null): boolean {
  if (than === null) return true;
  if (primary.Epoch !== than.Epoch) return primary.Epoch > than.Epoch;
  return primary.Datacenter > than.Datacenter;
}

/** Updates the federation row. Returns false if nothing changed. */
export function federationSet(tx: Transaction, command: FederationSet): boolean {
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
}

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

/** Applies config entry changes replicated from the primary. */
export function replicate(tx: Transaction, command: Replicate): CommandResult {
  if (!followsEpoch(tx, command.epoch)) return { ok: true, value: false };
  for (const each of command.commands) {
    if (each.type === "config.delete") configDelete(tx, each.kind, each.name, null);
    else {
      const outcome = configSet(tx, each.entry, null);
      if (typeof outcome !== "boolean") return { ok: false, error: outcome };
    }
  }
  if (command.primary !== null) {
    const datacenter = tx.tables.federation.record?.Datacenter ?? command.primary.Datacenter;
    federationSet(tx, { type: "federation.set", datacenter, primary: command.primary });
  }
  return { ok: true, value: true };
}
