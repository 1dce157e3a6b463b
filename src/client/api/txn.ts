// Atomic transactions: https://developer.hashicorp.com/consul/api-docs/txn
import { parseJson, stringifyJson } from "../json.ts";
import { checkedPrefix } from "../kv/prefix.ts";
import { decodeEntry, type WireKeyValue } from "../kv/wire.ts";
import type { ReadOptions, Transport } from "../transport.ts";
import type { TxnError, TxnOperation, TxnOutcome, TxnResult } from "../types.ts";

interface WireOutcome {
  Results?: (Omit<TxnResult, "KV"> & { KV?: WireKeyValue })[] | null;
  Errors?: TxnError[] | null;
}

/** Runs up to 128 operations atomically. `consistency` applies only if all of them are reads. */
export type Txn = (operations: readonly TxnOperation[], options?: ReadOptions) => Promise<TxnOutcome>;

/** Creates that method. */
export function txnCall(transport: Transport): Txn {
  return async (operations, options) => {
    const body = stringifyJson(operations.map(encodeOperation));
    const { response, text } = await transport.ask({ method: "PUT", path: "txn", options, body, outcomes: [409] });
    const { Results, Errors } = parseJson(text) as WireOutcome;
    const results = (Results ?? []).map(({ KV, ...rest }) => (KV ? { KV: decodeEntry(KV) } : rest));
    return { ok: response.ok, results, errors: Errors ?? [] };
  };
}

/** Converts string values to bytes, so that they are sent as base64 as the API requires. */
function encodeOperation(operation: TxnOperation): unknown {
  const { KV } = operation;
  if (KV?.Verb === "get-tree" || KV?.Verb === "delete-tree") checkedPrefix(KV.Key ?? "");
  return typeof KV?.Value === "string" ? { KV: { ...KV, Value: new TextEncoder().encode(KV.Value) } } : operation;
}
