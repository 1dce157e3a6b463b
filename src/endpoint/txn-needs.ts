// The permissions of transactions. Reads are filtered out of the results. If any other operation is refused, nothing is
// done and each refused operation gets an error.
import { type Need, type Rights, toRead, toWrite } from "../acl/rights.ts";
import type { TxnOperation, TxnOutcome, TxnResult } from "../state/command.ts";
import type { StateStore } from "../state/store.ts";
import { checkNeeds, checkOwner, nodeNeeds, serviceNeeds } from "./catalog-needs.ts";
import type { Guarded } from "./endpoint.ts";
import { seesKey, seesNode, seesService } from "./visible.ts";

function operationNeeds(operation: TxnOperation, state: StateStore): Need[] {
  if (operation.verb === "get") return [];
  if (operation.kind === "node") return nodeNeeds(state, operation.node);
  if (operation.kind === "service") return serviceNeeds(state, operation.service.Node, operation.service);
  if (operation.kind === "check") return checkNeeds(state, operation.check);
  const { verb, key } = operation;
  if (verb === "get-tree" || verb === "get-or-empty") return [];
  if (verb === "check-index" || verb === "check-session") return [toRead("key", key)];
  return [verb === "delete-tree" ? { ...toWrite("key", key), scope: "prefix" } : toWrite("key", key)];
}

function seesResult(rights: Rights, result: TxnResult): boolean {
  if ("KV" in result) return seesKey(rights, result.KV.Key);
  if ("Node" in result) return seesNode(rights, result.Node.Node);
  if ("Service" in result) return seesService(rights, result.Service.Service);
  return rights.meets({ ...checkOwner(result.Check), access: "read" });
}

/** The declaration that reading and writing transactions share. */
export const txnGuard: Required<Omit<Guarded<TxnOperation[], TxnOutcome, StateStore>, "name">> = {
  needs: (operations, state) => operations.flatMap((operation) => operationNeeds(operation, state)),
  visible(outcome, rights) {
    if (outcome.Results === null) return outcome;
    const Results = outcome.Results.filter((result) => seesResult(rights, result));
    return Results.length === outcome.Results.length ? outcome : { ...outcome, Results };
  },
  denied: (rights, operations, state) => ({
    Results: null,
    Errors: operations.flatMap((operation, OpIndex) => {
      const missing = operationNeeds(operation, state).find((need) => !rights.meets(need));
      return missing === undefined ? [] : [{ OpIndex, What: rights.refusal(missing).message }];
    }),
  }),
};
