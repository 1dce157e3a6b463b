// The permissions and limits of transactions. Results that the token may not read are left out. If any other operation
// is refused, nothing is done and each refused operation gets an error.
import { type Need, type Rights, toRead, toWrite } from "../acl/rights.ts";
import type { StateStore } from "../state/store.ts";
import type { StoreTxnOperation, StoreTxnOutcome, StoreTxnResult } from "../state/commands/txn.ts";
import { OperationalError } from "../types/error.ts";
import { checkNeeds, checkOwner, nodeNeeds, nodeSpellings, serviceNeeds } from "./catalog-permissions.ts";
import type { Guarded } from "./endpoint.ts";
import { seesKey, seesNode, seesService } from "./acl-filter.ts";
import { reachOf } from "./reach.ts";

/** How much the `get-tree` operations of one transaction may return together. */
export type TreeLimits = readonly [keys: number, mebibytes: number];
/** For a transaction that only reads. */
export const READ_LIMITS: TreeLimits = [500_000, 256];
/** For a result that is held whole: one that may be forwarded in one reply, or one that is read from storage. */
export const HELD_LIMITS: TreeLimits = [100_000, 32];

type TxnGuard = Required<
  Pick<Guarded<StoreTxnOperation[], StoreTxnOutcome, StateStore>, "needs" | "visible" | "denied">
>;

/** The permission needed to see the outcome of a `get`. For a missing service or check, the node's rules apply. */
function getNeed(operation: StoreTxnOperation, state: StateStore): Need {
  if (operation.kind === "kv") return toRead("key", operation.key);
  if (operation.kind === "node") {
    const { ID, Node: name } = operation.node;
    return toRead("node", (ID === "" ? nodeSpellings(state, name).at(-1) : state.nodeById(ID)?.Node) ?? name);
  }
  if (operation.kind === "service") {
    const { ID, Service, Node: node } = operation.service;
    const stored = state.instance(node, ID || Service);
    return stored === null ? toRead("node", node) : toRead("service", stored.Service);
  }
  const { CheckID, Name, Node: node } = operation.check;
  const stored = state.check(node, CheckID || Name).value;
  return stored === null ? toRead("node", node) : { ...checkOwner(stored), access: "read" };
}

/** The permissions needed for any operation except `get`. */
function operationNeeds(operation: StoreTxnOperation, all: readonly StoreTxnOperation[], state: StateStore): Need[] {
  if (operation.kind === "node") return nodeNeeds(state, operation.node);
  if (operation.kind === "service")
    return serviceNeeds(state, operation.service.Node, operation.service, operation.verb.startsWith("delete"));
  if (operation.kind === "check") {
    const { verb, check } = operation;
    const deleted =
      verb === "delete" || verb === "delete-cas" ? state.check(check.Node, check.CheckID || check.Name).value : null;
    if (deleted !== null) return [checkOwner(deleted)];
    const beside = all.flatMap((other) =>
      other.kind === "service" && other.verb !== "get" && other.service.Node === check.Node ? [other.service] : [],
    );
    return checkNeeds(state, check, beside);
  }
  const { verb, key } = operation;
  if (verb === "get-tree" || verb === "get-or-empty") return [];
  if (verb === "check-index" || verb === "check-session") return [toRead("key", key)];
  return [verb === "delete-tree" ? { ...toWrite("key", key), scope: "prefix" } : toWrite("key", key)];
}

/** True if the token may read the result. A tree is filtered when it is read. */
export function seesResult(rights: Rights, result: StoreTxnResult): boolean {
  if ("Tree" in result) return true;
  if ("KV" in result) return seesKey(rights, result.KV.Key);
  if ("Node" in result) return seesNode(rights, result.Node.Node);
  if ("Service" in result) return seesService(rights, result.Service.Service);
  return rights.meets({ ...checkOwner(result.Check), access: "read" });
}

/** Outcomes from which hidden results were already removed, with the rights used, so that it is not done twice. */
export const filteredFor: WeakMap<StoreTxnOutcome, Rights> = new WeakMap();

function visibleResults(outcome: StoreTxnOutcome, rights: Rights): StoreTxnOutcome {
  if (outcome.Results === null || filteredFor.get(outcome) === rights) return outcome;
  const Results = outcome.Results.filter((result) => seesResult(rights, result));
  return Results.length === outcome.Results.length ? outcome : { ...outcome, Results };
}

const OPERATIONS_MAX = 128;

/**
 * Limits the number of operations, because reads need no permission and each can copy the whole store.
 * @throws OperationalError `payload-too-large`
 */
export function checkTxnLength({ length }: readonly unknown[]): void {
  if (length > OPERATIONS_MAX)
    throw new OperationalError(
      "payload-too-large",
      `Transaction contains too many operations (${length} > ${OPERATIONS_MAX})`,
    );
}

/** How often the `get-tree` operations of one transaction may read the same key. */
const OVERLAP_MAX = 4;

/**
 * Keeps a result from being many times the size of the store. It looks only at the prefixes, so it also bounds the
 * work on hidden keys. @throws OperationalError `payload-too-large`
 */
export function checkOverlap(operations: readonly StoreTxnOperation[]): void {
  if (operations.length <= OVERLAP_MAX || !operations.some(({ verb }) => verb === "get-tree")) return;
  const prefixes = operations.flatMap((each) => (each.verb === "get-tree" ? each.key : []));
  const repeated = prefixes.find((inner) => prefixes.filter((outer) => inner.startsWith(outer)).length > OVERLAP_MAX);
  if (repeated !== undefined)
    throw new OperationalError(
      "payload-too-large",
      `Transaction reads the keys under ${JSON.stringify(repeated)} more than ${OVERLAP_MAX} times: use one get-tree`,
    );
}

function guard(
  needsOfGet: (operation: StoreTxnOperation, state: StateStore) => Need[],
  visible: TxnGuard["visible"],
): TxnGuard {
  const needsOfEach = (all: readonly StoreTxnOperation[], state: StateStore): Need[][] =>
    all.map((operation) =>
      operation.verb === "get" ? needsOfGet(operation, state) : operationNeeds(operation, all, state),
    );
  return {
    needs(operations, state) {
      checkTxnLength(operations);
      checkOverlap(operations);
      return needsOfEach(operations, state).flat();
    },
    visible,
    denied: (rights, operations, state) => ({
      Results: null,
      Errors: needsOfEach(operations, state).flatMap((needs, OpIndex) => {
        const missing = needs.find((need) => !rights.meets(need));
        return missing === undefined ? [] : [{ OpIndex, What: rights.refusal(missing).message }];
      }),
    }),
  };
}

/**
 * In a transaction that writes, a `get` needs read access. It aborts the writes if its target is missing, which reveals
 * whether the target exists.
 */
export const txnWriteGuard: TxnGuard = guard((operation, state) => [getNeed(operation, state)], visibleResults);

/**
 * Runs a transaction that only reads. A `get` without read access is skipped, so the answer is the same whether or not
 * its target exists. Returns null if there is no such `get`.
 */
export function withoutRefusedGets(
  state: StateStore,
  operations: readonly StoreTxnOperation[],
  rights: Rights,
  atOnce: number,
): StoreTxnOutcome | null {
  const mayGet = (each: StoreTxnOperation): boolean =>
    (each.kind === "kv" || reachOf(rights).hasCatalog) && rights.meets(getNeed(each, state));
  const kept = [...operations.entries()].filter(([, each]) => each.verb !== "get" || mayGet(each));
  if (kept.length === operations.length) return null;
  const { Results, Errors } = state.txnRead(
    kept.map(([, each]) => each),
    atOnce,
  );
  return { Results, Errors: Errors?.map(({ OpIndex, What }) => ({ OpIndex: kept[OpIndex]![0], What })) ?? null };
}

/** The permissions of a transaction that only reads. */
export const txnReadGuard: TxnGuard = guard(
  () => [],
  (outcome, rights, operations, state) =>
    visibleResults(withoutRefusedGets(state, operations, rights, Infinity) ?? outcome, rights),
);
