// Transactions: atomic lists of operations on keys, nodes, services and checks
// (https://developer.hashicorp.com/consul/api-docs/txn). After a failure the remaining operations still run, so that
// every error is reported. Then everything is rolled back.

import type { KeyFields } from "../../types/key-fields.ts";
import { type AddedKVVerb, isAddedVerb, type TxnCatalogVerb, type TxnKVVerb } from "../../types/txn-verbs.ts";
import type { HealthCheck, Indexed, KVEntry, Node, NodeService, Uint64, Unindexed } from "../../types/records.ts";
import { integer, list, oneOf, optional, text, uint64 } from "../../util/shape-check.ts";
import { EXPIRY_FORMAT } from "../../version.ts";
import { checkDelete, ensureCheck, ensureNode, ensureService, nodeDelete, serviceDelete } from "./catalog.ts";
import { type CommandDescriptor, isRefusal, type Refusal } from "./descriptor.ts";
import { kvIncrement } from "./kv-counter.ts";
import { isOverdue } from "../kv-deadlines.ts";
import { kvSetExpiring, ttlForm } from "./kv-expiry.ts";
import { prefixEnd } from "../row-key.ts";
import {
  casMatches,
  KV_WRITE_FIELDS,
  kvCas,
  kvDelete,
  kvDeleteCas,
  kvDeleteTree,
  kvLock,
  kvSet,
  kvUnlock,
  liveEntry,
  type LockSeen,
  seenForm,
} from "./kv.ts";
import type { OrderedMapSnapshot } from "../storage/ordered-map.ts";
import { endSessions } from "./session.ts";
import { checkForm } from "../tables/checks.ts";
import { nodeForm } from "../tables/nodes.ts";
import { serviceForm } from "../tables/services.ts";
import type { Transaction } from "./in-progress.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "returned with the entry" }>;

export type { TxnCatalogVerb, TxnKVVerb };

/** An unknown verb may reach the log. The store reports it with Consul's error text. */
export type StoreTxnOperation =
  | {
      kind: "kv";
      verb: TxnKVVerb | AddedKVVerb;
      /** The prefix, for `get-tree` and `delete-tree`. */
      key: string;
      value: Uint8Array;
      flags: Uint64;
      index: Uint64;
      session: string;
      seen?: LockSeen;
      ttlMs?: number | undefined;
      /** What `increment` adds. */
      by?: number | undefined;
    }
  /** `index` is what `cas` and `delete-cas` compare with the ModifyIndex. `get` finds by ID if there is one. */
  | { kind: "node"; verb: TxnCatalogVerb; node: Unindexed<Node>; index: Uint64 }
  | { kind: "service"; verb: TxnCatalogVerb; service: Unindexed<NodeService>; index: Uint64 }
  | { kind: "check"; verb: TxnCatalogVerb; check: Unindexed<HealthCheck>; index: Uint64 };

/** A KV result. `Value` is null unless the verb reads it. */
export type TxnKV = Omit<KVEntry, "Value"> & { Value: Uint8Array | null };

/**
 * `Tree` stands for the results of a large `get-tree`: a snapshot of the keys, which the endpoint reads in steps. It
 * leaves out those that are overdue at `atMs`.
 */
export type StoreTxnResult =
  | { KV: TxnKV }
  | { Node: Node }
  | { Service: NodeService }
  | { Check: HealthCheck }
  | { Tree: OrderedMapSnapshot<KVEntry>; prefix: string; atMs: number };

export interface StoreTxnError {
  OpIndex: number;
  What: string;
}

/** Exactly one field is non-null. With errors nothing was changed, but the command does not count as refused. */
export interface StoreTxnOutcome {
  Results: StoreTxnResult[] | null;
  Errors: StoreTxnError[] | null;
}

const operationForm = oneOf<StoreTxnOperation, "kind">("kind", {
  kv: {
    ...KV_WRITE_FIELDS,
    verb: text,
    index: uint64,
    session: text,
    seen: seenForm,
    ttlMs: optional(ttlForm),
    by: optional(integer),
  },
  node: { verb: text, node: nodeForm, index: uint64 },
  service: { verb: text, service: serviceForm, index: uint64 },
  check: { verb: text, check: checkForm, index: uint64 },
});

/** The format version that a transaction needs. The operations may be malformed. */
const txnFormat = (operations: readonly StoreTxnOperation[]): number =>
  Array.isArray(operations) && operations.some((each) => each?.kind === "kv" && isAddedVerb(each.verb))
    ? EXPIRY_FORMAT
    : 1;

/** Applies all operations or none. */
export const txnCommand: CommandDescriptor<{ type: "txn"; operations: StoreTxnOperation[] }, StoreTxnOutcome> = {
  type: "txn",
  formatVersion: 1,
  formatVersionOf: ({ operations }) => txnFormat(operations),
  metric: ["txn"],
  fields: { operations: list(operationForm) },
  apply(tx, { operations }) {
    const outcome = runTxn(tx, operations);
    if (outcome.Errors !== null) tx.rollback();
    return outcome;
  },
};

type Operation<K extends StoreTxnOperation["kind"]> = Extract<StoreTxnOperation, { kind: K }>;

/** An operation's results (possibly none), or its error message. */
type Outcome = StoreTxnResult[] | string;

/** The `get-tree` operations of a command read this many KiB at once. A key counts as one more than its value. */
const TREES_AT_ONCE = 256;

/**
 * Runs the operations. The caller must roll back if there are errors.
 * @param atOnce once the trees have used this up, each is returned as a snapshot. No server then walks a large tree
 * while it applies a command.
 */
export function runTxn(
  tx: Transaction,
  operations: readonly StoreTxnOperation[],
  atOnce: number = TREES_AT_ONCE,
): StoreTxnOutcome {
  const budget = { left: atOnce };
  const results: StoreTxnResult[] = [];
  const errors: StoreTxnError[] = [];
  for (const [index, operation] of operations.entries()) {
    const outcome =
      operation.kind === "kv" && operation.verb === "get-tree" ? tree(tx, operation.key, budget) : run(tx, operation);
    if (typeof outcome === "string") errors.push({ OpIndex: index, What: outcome });
    else for (const result of outcome) results.push(result);
    // The next operation must not see sessions that this one invalidated.
    endSessions(tx);
  }
  return errors.length > 0 ? { Results: null, Errors: errors } : { Results: results, Errors: null };
}

function tree({ tables, atMs }: Transaction, prefix: string, budget: { left: number }): StoreTxnResult[] {
  const { entries } = tables.kv;
  const results: StoreTxnResult[] = [];
  if (budget.left > 0)
    entries.visit(prefix, prefixEnd(prefix), (found) => {
      if (!isOverdue(found, atMs)) results.push(shown(found, found.Value));
      return (budget.left -= 1 + found.Value.length / 1024) > 0;
    });
  return budget.left > 0 ? results : [{ Tree: entries.snapshot(), prefix, atMs }];
}

function run(tx: Transaction, operation: StoreTxnOperation): Outcome {
  switch (operation.kind) {
    case "kv":
      return runKV(tx, operation);
    case "node":
      return runCatalog(tx, operation, NODE);
    case "service":
      return runCatalog(tx, operation, SERVICE);
    case "check":
      return runCatalog(tx, operation, CHECK);
    default:
      return "no operation specified";
  }
}

/** Quotes a name as Consul does. */
function quote(name: string): string {
  return JSON.stringify(name);
}

function shown(entry: KVEntry, value: Uint8Array | null): StoreTxnResult {
  const kv: TxnKV = { ...entry, Value: value };
  return { KV: kv };
}

/** The result of a KV write: null means that its condition did not hold. */
function written(outcome: KVEntry | null | Refusal, failure: string): Outcome {
  if (outcome === null) return failure;
  return isRefusal(outcome) ? outcome.message : [shown(outcome, null)];
}

function runKV(tx: Transaction, operation: Operation<"kv">): Outcome {
  const { key, value, flags, index, session, seen } = operation;
  if (operation.verb === "set") return [shown(kvSet(tx, key, value, flags), null)];
  // In logs from below that format version, the verb was unknown.
  if (isAddedVerb(operation.verb) && tx.tables.formatVersion >= EXPIRY_FORMAT) return runAddedVerb(tx, operation);
  const entry = liveEntry(tx, key) ?? undefined;
  switch (operation.verb) {
    case "cas":
      return written(kvCas(tx, key, value, flags, index), `failed to set key ${quote(key)}, index is stale`);
    case "lock":
      return written(
        kvLock(tx, key, value, flags, session, seen),
        `failed to lock key ${quote(key)}, lock is already held`,
      );
    case "unlock":
      return written(
        kvUnlock(tx, key, value, flags, session),
        `failed to unlock key ${quote(key)}, lock isn't held, or is held by another session`,
      );
    case "delete":
      kvDelete(tx, key);
      return [];
    case "delete-cas":
      return kvDeleteCas(tx, key, index) ? [] : `failed to delete key ${quote(key)}, index is stale`;
    case "delete-tree":
      kvDeleteTree(tx, key);
      return [];
    case "get":
      return entry === undefined ? `key ${quote(key)} doesn't exist` : [shown(entry, entry.Value)];
    case "get-or-empty":
      if (entry !== undefined) return [shown(entry, entry.Value)];
      return [{ KV: { LockIndex: 0, Key: key, Flags: flags, Value: null, CreateIndex: 0, ModifyIndex: 0 } }];
    case "check-index":
      if (entry === undefined) return `failed to check index, key ${quote(key)} doesn't exist`;
      if (entry.ModifyIndex === index) return [shown(entry, null)];
      return `failed index check for key ${quote(key)}, current modify index ${entry.ModifyIndex} != ${index}`;
    case "check-session": {
      if (entry === undefined) return `failed to check session, key ${quote(key)} doesn't exist`;
      const held = entry.Session ?? "";
      if (held === session) return [shown(entry, null)];
      return `failed session check for key ${quote(key)}, current session ${quote(held)} != ${quote(session)}`;
    }
    case "check-not-exists":
      return entry === undefined ? [] : `key ${quote(key)} exists`;
    default:
      return `unknown KV operation: ${String(operation.verb)}`;
  }
}

function runAddedVerb(tx: Transaction, operation: Operation<"kv">): Outcome {
  const { verb, key, index, ttlMs, by } = operation;
  if (verb === "increment") {
    if (by === undefined || by === 0) return "increment needs By, an integer other than zero";
    const outcome = kvIncrement(tx, operation, by);
    return isRefusal(outcome) ? outcome.message : [shown(outcome, outcome.Value)];
  }
  if (ttlMs === undefined) return `${verb} needs a TTL`;
  if (verb !== "expire") {
    const outcome = kvSetExpiring(tx, operation, ttlMs, verb === "cas-expiring" ? index : undefined);
    return written(outcome, `failed to set key ${quote(key)}, index is stale`);
  }
  const entry = liveEntry(tx, key);
  const outcome = entry && kvSetExpiring(tx, { key, value: entry.Value, flags: entry.Flags }, ttlMs);
  return written(outcome, `key ${quote(key)} doesn't exist`);
}

type CatalogOperation = Operation<"node" | "service" | "check">;

/** How an operation finds and changes a node, a service or a check. */
interface CatalogTarget<O> {
  /** The field of its result. */
  readonly field: "Node" | "Service" | "Check";
  /** As error messages name it. */
  name(operation: O): string;
  /** The row whose ModifyIndex a condition compares. */
  current(tx: Transaction, operation: O): Indexed | undefined;
  /** The row of the result, if that is found in another way. */
  get?(tx: Transaction, operation: O): Indexed | undefined;
  set(tx: Transaction, operation: O): Refusal | null;
  delete(tx: Transaction, operation: O): void;
}

function runCatalog<O extends CatalogOperation>(tx: Transaction, operation: O, target: CatalogTarget<O>): Outcome {
  const { kind, verb, index } = operation;
  if (verb === "cas" && !casMatches(target.current(tx, operation), index))
    return `failed to set ${target.name(operation)}, index is stale`;
  if (verb === "delete-cas" && target.current(tx, operation)?.ModifyIndex !== index)
    return `failed to delete ${target.name(operation)}, index is stale`;
  if (verb === "delete" || verb === "delete-cas") {
    target.delete(tx, operation);
    return [];
  }
  if (verb === "set" || verb === "cas") {
    const refusal = target.set(tx, operation);
    if (refusal !== null) return refusal.message;
  } else if (verb !== "get") return `unknown ${kind} operation: ${String(verb)}`;
  const row = (target.get ?? target.current)(tx, operation);
  return row === undefined && verb === "get"
    ? `${target.name(operation)} doesn't exist`
    : [{ [target.field]: row } as StoreTxnResult];
}

const NODE: CatalogTarget<Operation<"node">> = {
  field: "Node",
  name: ({ node }) => `node ${quote(node.Node)}`,
  current: (tx, { node }) => tx.tables.nodes.get(node.Node),
  get: ({ tables: { nodes } }, { node }) => (node.ID === "" ? nodes.get(node.Node) : nodes.byId(node.ID)),
  set: (tx, { node }) => ensureNode(tx, node),
  delete: (tx, { node }) => nodeDelete(tx, node.Node),
};

const SERVICE: CatalogTarget<Operation<"service">> = {
  field: "Service",
  name: ({ service }) => `service ${quote(service.ID || service.Service)} on node ${quote(service.Node)}`,
  current: (tx, { service }) => tx.tables.services.get(service.Node, service.ID || service.Service),
  set: (tx, { service }) => ensureService(tx, service),
  delete: (tx, { service }) => serviceDelete(tx, service.Node, service.ID || service.Service),
};

const CHECK: CatalogTarget<Operation<"check">> = {
  field: "Check",
  name: ({ check }) => `check ${quote(check.CheckID || check.Name)} on node ${quote(check.Node)}`,
  current: (tx, { check }) => tx.tables.checks.get(check.Node, check.CheckID || check.Name),
  set: (tx, { check }) => ensureCheck(tx, check),
  delete: (tx, { check }) => checkDelete(tx, check.Node, check.CheckID || check.Name),
};
