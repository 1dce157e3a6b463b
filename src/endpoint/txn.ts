// Atomic transactions: https://developer.hashicorp.com/consul/api-docs/txn.
import type { CommandResult } from "../state/command.ts";
import type { StateStore } from "../state/store.ts";
import { type StoreTxnError, type StoreTxnOperation, type StoreTxnOutcome } from "../state/commands/txn.ts";
import { OperationalError } from "../types/error.ts";
import { ADDED_KV_VERBS, isAddedVerb } from "../types/txn-verbs.ts";
import type { Work } from "../util/interruptible-work.ts";
import { checkNode, checkService } from "./catalog.ts";
import type { CommandEndpoint, PrepareContext, Prepared, QueryEndpoint } from "./endpoint.ts";
import { refuseDuringMigration, twoWayProblem } from "./kv-expiring.ts";
import { copyProblem, lockSeen } from "./kv.ts";
import { reachOf } from "./reach.ts";
import {
  filteredFor,
  HELD_LIMITS,
  READ_LIMITS,
  txnReadGuard,
  txnWriteGuard,
  withoutRefusedGets,
} from "./txn-permissions-and-limits.ts";
import { hasTrees, shownOutcome } from "./txn-results.ts";
import type { Shown } from "./wide-reads.ts";

const KV_READS: ReadonlySet<string> = new Set([
  "get",
  "get-or-empty",
  "get-tree",
  "check-index",
  "check-session",
  "check-not-exists",
]);

const KV_WRITES: ReadonlySet<string> = new Set([
  "set",
  "cas",
  "lock",
  "unlock",
  "delete",
  "delete-cas",
  "delete-tree",
  ...ADDED_KV_VERBS,
]);

/** True if no operation can write. Such a transaction is served like any other read. */
export const txnIsRead = (operations: readonly StoreTxnOperation[]): boolean =>
  operations.every((operation) =>
    operation.kind === "kv" ? !KV_WRITES.has(operation.verb) : operation.verb === "get",
  );

/** Validates the operations without reading the store. Returns the errors, if any. */
export function txnFaults(operations: readonly StoreTxnOperation[]): StoreTxnError[] {
  const faults: StoreTxnError[] = [];
  for (const [at, operation] of operations.entries()) {
    const fault = faultOf(operation);
    if (fault !== null) faults.push({ OpIndex: at, What: fault });
  }
  return faults;
}

function faultOf(operation: StoreTxnOperation): string | null {
  // A read may identify its target by ID alone.
  if (operation.verb === "get") return null;
  try {
    if (operation.kind === "node") checkNode(operation.node.Node, operation.node.ID);
    else if (operation.kind === "service") {
      const { ID, Service, Address } = operation.service;
      checkService(ID, Service, Address);
    } else if (operation.kind === "kv" && !KV_READS.has(operation.verb) && !KV_WRITES.has(operation.verb))
      return `unknown KV operation: ${String(operation.verb)}`;
    return null;
  } catch (error) {
    if (error instanceof OperationalError) return error.message;
    throw error;
  }
}

const isTree = (operation: StoreTxnOperation): operation is StoreTxnOperation & { kind: "kv" } =>
  operation?.kind === "kv" && operation.verb === "get-tree";

/** A transaction that may write. The outcome holds either the results or the errors that aborted it. */
export const txnApply: CommandEndpoint<StoreTxnOperation[], StoreTxnOutcome> = {
  kind: "command",
  name: "txn.apply",
  gateway: { route: "/v1/txn", isWrite: true, values: (args) => (Array.isArray(args) ? args : [args]) },
  isSheddable: (operations) => !operations.some(({ verb }) => verb === "unlock" || verb.startsWith("delete")),
  isBatchable: true,
  list: "Results",
  replay: outcomeOf,
  ...txnWriteGuard,
  wide: {
    applies: (operations) => Array.isArray(operations) && operations.some(isTree),
    check(state, operations, rights) {
      const trees = operations.filter(isTree);
      return hasTrees(state.txnRead(trees)) ? shownOutcome(state.txnRead(trees, 0), rights, HELD_LIMITS) : null;
    },
    *complete(outcome, rights) {
      const { value } = yield* shownOutcome(outcome, rights);
      filteredFor.set(value, rights);
      return value;
    },
  },
  prepare(context, operations): Prepared<StoreTxnOutcome> {
    const faults = txnFaults(operations);
    for (const [at, operation] of operations.entries()) {
      if (operation.kind !== "kv" || !KV_WRITES.has(operation.verb)) continue;
      const What = writeProblem(context.state, operation);
      if (What !== null) faults.push({ OpIndex: at, What });
    }
    for (const [at, operation] of operations.entries())
      if (operation.kind === "kv" && operation.verb === "lock" && context.lockDelayed(operation.key))
        faults.push({ OpIndex: at, What: `failed to lock key ${JSON.stringify(operation.key)} due to lock delay` });
    if (faults.length > 0) return { answer: { Results: null, Errors: faults } };
    // Reads need no permission, so they must not be able to fill the log.
    if (txnIsRead(operations)) return { answer: context.state.txnRead(operations) };
    return { command: { type: "txn", operations: loggedOperations(context, operations) }, reply: outcomeOf };
  },
};

function outcomeOf(result: CommandResult): StoreTxnOutcome {
  if (result.ok) return result.value as StoreTxnOutcome;
  return { Results: null, Errors: [{ OpIndex: 0, What: result.error.message }] };
}

/** Why a key cannot be written in this way here, or null. @throws OperationalError if no key can. */
function writeProblem(state: StateStore, { verb, key, ttlMs, by }: StoreTxnOperation & { kind: "kv" }): string | null {
  if (!isAddedVerb(verb)) return copyProblem(state, key, verb === "delete-tree");
  refuseDuringMigration(state);
  // A server on the way may have dropped the field. Without this check, the key would then be written with no TTL.
  if ((verb === "increment" ? by : ttlMs) === undefined)
    return `${verb} needs ${verb === "increment" ? "By" : "a TTL"}`;
  return copyProblem(state, key, false) ?? twoWayProblem(state, key);
}

/** Prepares the operations for the log, adding the leader's view of each lock that they acquire. */
function loggedOperations(
  { state, datacenter }: PrepareContext,
  operations: readonly StoreTxnOperation[],
): StoreTxnOperation[] {
  const taken = new Set<string>();
  return operations.map((operation) => {
    // A second lock on the same key sees the effect of the first, so the leader's view does not apply to it.
    if (operation.kind !== "kv" || operation.verb !== "lock" || taken.has(operation.key))
      return withDatacenter(operation, datacenter);
    taken.add(operation.key);
    return { ...operation, seen: lockSeen(state, operation.key, operation.session) };
  });
}

/** A node belongs to the datacenter that stores it, regardless of the request. */
const withDatacenter = (operation: StoreTxnOperation, datacenter: string): StoreTxnOperation =>
  operation.kind === "node" ? { ...operation, node: { ...operation.node, Datacenter: datacenter } } : operation;

/** A transaction with only reads and checks. It bypasses the log. */
export const txnRead: QueryEndpoint<StoreTxnOperation[], StoreTxnOutcome> = {
  kind: "query",
  name: "txn.read",
  gateway: { route: "/v1/txn" },
  list: "Results",
  ...txnReadGuard,
  sourceFor: (rights) => (reachOf(rights).hasCatalog ? txnRead : txnReadOfKeys),
  keyPrefixes: (operations) => operations.filter(isTree).map(({ key }) => key),
  run: (state, operations) => ({ value: state.txnRead(onlyReads(operations), Infinity), index: 1, topics: [] }),
  wide: {
    rows: (state, operations, max) =>
      operations.reduce(
        (sum, each) => (sum < max && isTree(each) ? sum + state.kvCountInMemory(each.key, max - sum) : sum),
        0,
      ),
    read(state, operations, rights) {
      const partial = withoutRefusedGets(state, onlyReads(operations), rights, 0);
      const work = shownOutcome(
        partial ?? state.txnRead(operations, 0),
        rights,
        state.isStored ? HELD_LIMITS : READ_LIMITS,
      );
      return { value: partial === null ? work : asFiltered(work), index: 1, topics: [] };
    },
  },
  key: () => null,
};

/** Does not trust the forwarding agent: a write made by a query would not be replicated. */
function onlyReads(operations: StoreTxnOperation[]): StoreTxnOperation[] {
  if (txnIsRead(operations)) return operations;
  throw new OperationalError("invalid-request", "a read-only transaction cannot contain writes");
}

function* asFiltered<R>(work: Work<Shown<R>>): Work<Shown<R>> {
  return { value: (yield* work).value, isFiltered: true };
}

/** Leaves out the catalog, for a token whose reads of it `visible` would skip anyway. */
const txnReadOfKeys: QueryEndpoint<StoreTxnOperation[], StoreTxnOutcome> = {
  ...txnRead,
  run: (state, operations) =>
    txnRead.run(
      state,
      onlyReads(operations).filter(({ kind }) => kind === "kv"),
    ),
};
