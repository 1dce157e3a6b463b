// Dispatches each command to the function that implements it.

import { readableLevel } from "../version.ts";
import { applyAcl } from "./acl/apply.ts";
import { caSet } from "./ca.ts";
import { deregister, register } from "./catalog.ts";
import type { Refusal } from "./command-descriptor.ts";
import type { Command, CommandResult } from "./command.ts";
import { autopilotSet, configDelete, configSet } from "./config-entry.ts";
import { coordinateUpdate } from "./coordinate.ts";
import { federationSet, notPrimary, replicate } from "./federation.ts";
import { FENCED, ignoresFreeze, isFrozen, migrationCopy, migrationSet } from "./fence.ts";
import type { IndexTable } from "./index-table.ts";
import { kvForget, kvReplicate } from "./kv-replicate.ts";
import { stampWrites } from "./kv-version-stamp.ts";
import { kvCas, kvDelete, kvDeleteCas, kvDeleteTree, kvLock, kvSet, kvUnlock } from "./kv.ts";
import { queryDelete, querySet } from "./prepared-query.ts";
import { endSessions, sessionCreate, sessionDestroy } from "./session.ts";
import { timelineStart } from "./timeline.ts";
import type { Transaction } from "./transaction.ts";
import { runTxn } from "./txn.ts";
import { settleVirtualIps, virtualIpAssign, virtualIpStart } from "./virtual-ip.ts";

/** Applies a command; a refusal or a failed transaction leaves no change. */
export function applyCommand(tx: Transaction, topics: IndexTable, command: Command): CommandResult {
  if (isFrozen(tx.tables.migration.record) && !ignoresFreeze(command)) return { ok: false, error: FENCED };
  const result = dispatch(tx, topics, command);
  if (result.ok) {
    endSessions(tx);
    settleVirtualIps(tx);
    // Replicated versions already have their stamps.
    if (tx.tables.federation.twoWay.length > 0 && command.type !== "kv.replicate") stampWrites(tx, command.atMs ?? 0);
  } else tx.rollback();
  return result;
}

function dispatch(tx: Transaction, topics: IndexTable, command: Command): CommandResult {
  switch (command.type) {
    case "kv.set":
      kvSet(tx, command.key, command.value, command.flags);
      return done(true);
    case "kv.cas":
      return done(kvCas(tx, command.key, command.value, command.flags, command.index) !== null);
    case "kv.lock":
      return written(kvLock(tx, command.key, command.value, command.flags, command.session, command.seen));
    case "kv.unlock":
      return written(kvUnlock(tx, command.key, command.value, command.flags, command.session));
    case "kv.delete":
      kvDelete(tx, command.key);
      return done(true);
    case "kv.delete-cas":
      return done(kvDeleteCas(tx, command.key, command.index));
    case "kv.delete-tree":
      return done(kvDeleteTree(tx, command.prefix, command.limit));
    case "catalog.register":
      return unless(register(tx, command), true);
    case "catalog.deregister":
      deregister(tx, command);
      return done(true);
    case "session.create":
      return unless(sessionCreate(tx, command.session), command.session.ID);
    case "session.destroy":
      sessionDestroy(tx, command.id);
      return done(true);
    case "query.set":
      return unless(querySet(tx, command.query), command.query.ID);
    case "query.delete":
      queryDelete(tx, command.id);
      return done(true);
    case "config.set": {
      const outcome = notPrimary(tx) ?? configSet(tx, command.entry, command.cas);
      return typeof outcome === "boolean" ? done(outcome) : { ok: false, error: outcome };
    }
    case "config.delete": {
      const refusal = notPrimary(tx);
      if (refusal !== null) return { ok: false, error: refusal };
      return done(configDelete(tx, command.kind, command.name, command.cas));
    }
    case "coordinate.update":
      coordinateUpdate(tx, command.updates);
      return done(true);
    case "autopilot.set":
      return done(autopilotSet(tx, command.config, command.cas));
    case "ca.set":
      return done(caSet(tx, command));
    case "virtual-ip.start":
      return done(virtualIpStart(tx, command.cidr));
    case "virtual-ip.assign":
      return done(virtualIpAssign(tx, command));
    case "txn": {
      const outcome = runTxn(tx, command.operations);
      if (outcome.Errors !== null) tx.rollback();
      return done(outcome);
    }
    case "tombstone.reap":
      return done(tx.tables.kv.reap(command.index, command.limit ?? Infinity) + topics.reap(command.index));
    case "federation.set":
      return done(federationSet(tx, command));
    case "replicate":
      return replicate(tx, command);
    case "kv.replicate":
      return done(kvReplicate(tx, command));
    case "kv.forget":
      return done(kvForget(tx, command.beforeMs));
    case "migration.set":
      return done(migrationSet(tx, topics, command));
    case "migration.copy":
      return done(migrationCopy(tx, command));
    case "timeline.start":
      return done(timelineStart(tx, command.id));
    case "level.set":
      return done(levelSet(tx, command.level));
    default:
      return applyAcl(tx, command);
  }
}

function levelSet({ tables }: Transaction, level: number): boolean {
  if (level <= tables.level) return false;
  tables.level = readableLevel(level, "an entry of the log");
  return true;
}

function done(value: (CommandResult & { ok: true })["value"]): CommandResult {
  return { ok: true, value };
}

function unless(refusal: Refusal | null, value: true | string): CommandResult {
  return refusal === null ? done(value) : { ok: false, error: refusal };
}

/** Converts the outcome of a lock or unlock. Null means that the lock was not acquired or released. */
function written(outcome: object | null): CommandResult {
  if (outcome !== null && "code" in outcome) return { ok: false, error: outcome as Refusal };
  return done(outcome !== null);
}
