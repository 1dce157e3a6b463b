// /v1/txn: https://developer.hashicorp.com/consul/api-docs/txn.
import { storedServiceFault } from "../../config/definitions/service-definition.ts";
import { expiresAtField, nodeServiceShape } from "../../endpoint/api-format.ts";
import { checkOverlap, checkTxnLength } from "../../endpoint/txn-permissions-and-limits.ts";
import { txnApply, txnFaults, txnIsRead, txnRead } from "../../endpoint/txn.ts";
import type {
  TxnCatalogVerb,
  StoreTxnError,
  TxnKVVerb,
  StoreTxnOperation,
  StoreTxnOutcome,
  StoreTxnResult,
} from "../../state/commands/txn.ts";
import { invalid, OperationalError } from "../../types/error.ts";
import type { KeyFields } from "../../types/key-fields.ts";
import { isAddedVerb } from "../../types/txn-verbs.ts";
import { bytes, type Decoded, isAbsent, list, nullable, raw, string, uint64 } from "../../util/decode-json.ts";
import { stringifyJson, stringifyWithoutBytes } from "../../util/json.ts";
import { record, tenancy } from "../body-decoders.ts";
import { checkBody, checkOf, nodeBody, nodeOf, serviceBody, serviceFault, serviceOf } from "./catalog-body.ts";
import type { Context } from "../handler-context.ts";
import { kvKeyProblem, ttlOf } from "./kv.ts";
import { listReply } from "../long-list.ts";
import { jsonReply, reply, type Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "sent as ExpiresAt" }>;

export const txnRoutes: readonly RouteRow[] = [
  {
    method: "PUT",
    path: "/v1/txn",
    params: ["stale", "consistent", "at"],
    summary: "Runs up to 128 operations atomically",
    takesIdempotencyKey: true,
    handle: run,
  },
];

/** Leaves room for base64, which adds a third, and for field names. */
export const BODY_FACTOR = 2;

const keyBody = record(
  { Verb: string, Key: string, Value: bytes, Flags: uint64, Index: uint64, Session: string, TTL: raw, By: raw },
  tenancy,
);
const operationBody = record({
  KV: nullable(keyBody),
  Node: nullable(record({ Verb: string, Node: nodeBody })),
  Service: nullable(record({ Verb: string, Node: string, Service: serviceBody })),
  Check: nullable(record({ Verb: string, Check: checkBody })),
});
const body = list(operationBody);

async function run(c: Context): Promise<Reply> {
  const { kvMaxValueBytes, txnMaxRequestBytes } = c.agent.config;
  const max = Math.max(kvMaxValueBytes, txnMaxRequestBytes);
  const decoded = await c.json(body, "Failed to parse body", max * BODY_FACTOR);
  checkTxnLength(decoded);
  const operations = decoded.map((operation) => operationOf(operation, kvMaxValueBytes));
  checkOverlap(operations);
  const refused = catalogFaults(decoded);
  if (refused.length > 0) {
    const Errors = [...refused, ...txnFaults(operations)].sort((a, b) => a.OpIndex - b.OpIndex);
    return outcomeReply(c, { Results: null, Errors });
  }
  if (!txnIsRead(operations)) return outcomeReply(c, await c.command(txnApply, operations));
  const Errors = txnFaults(operations);
  if (Errors.length > 0) return readReply(c, { Results: null, Errors }, UNREAD);
  // A transaction never blocks, even if the client sends `?index` with every request.
  const answer = await c.ask(txnRead, operations, { ...c.queryOptions(), index: 0 });
  return readReply(
    c,
    answer.shared.read.value,
    {
      Index: 1,
      KnownLeader: answer.knownLeader,
      LastContact: Math.round(answer.lastContactMs),
    },
    c.filterHeaders(answer.shared).length > 0,
  );
}

type OperationBody = Decoded<typeof operationBody>;

const writes = ({ Verb }: { Verb: string }): boolean => Verb === "set" || Verb === "cas";

/** Validates the services that the transaction writes. */
function catalogFaults(operations: readonly OperationBody[]): StoreTxnError[] {
  const faults: StoreTxnError[] = [];
  for (const [OpIndex, { Service }] of operations.entries()) {
    const What =
      Service !== null && writes(Service) ? serviceFault(Service.Service, Service.Node, storedServiceFault) : null;
    if (What !== null) faults.push({ OpIndex, What });
  }
  return faults;
}

/** @throws OperationalError `payload-too-large` */
export function checkValueSize(key: string, { length }: Uint8Array, bytesMax: number): void {
  if (length > bytesMax)
    throw new OperationalError(
      "payload-too-large",
      `Value for key ${JSON.stringify(key)} is too large (${length} > ${bytesMax} bytes)`,
    );
}

function operationOf(operation: OperationBody, valueBytesMax: number): StoreTxnOperation {
  const { KV, Node, Service, Check } = operation;
  if ([KV, Node, Service, Check].filter((part) => part !== null).length > 1)
    throw new OperationalError(
      "invalid-request",
      "Failed to parse body: an operation has more than one of KV, Node, Service and Check: split it into separate operations",
    );
  if (KV !== null) {
    const problem = KV.Key === "" ? "empty key name is not allowed" : kvKeyProblem(KV.Key);
    if (problem !== null) throw new OperationalError("invalid-request", `Invalid key in transaction: ${problem}`);
    checkValueSize(KV.Key, KV.Value, valueBytesMax);
    return {
      kind: "kv",
      verb: KV.Verb as TxnKVVerb,
      key: KV.Key,
      value: KV.Value,
      flags: KV.Flags,
      index: KV.Index,
      session: KV.Session,
      ...addedFields(KV),
    };
  }
  if (Node !== null)
    return { kind: "node", verb: Node.Verb as TxnCatalogVerb, node: nodeOf(Node.Node), index: Node.Node.ModifyIndex };
  if (Service !== null)
    return {
      kind: "service",
      verb: Service.Verb as TxnCatalogVerb,
      service: serviceOf(Service.Service, Service.Node),
      index: Service.Service.ModifyIndex,
    };
  if (Check !== null)
    return {
      kind: "check",
      verb: Check.Verb as TxnCatalogVerb,
      check: checkOf(Check.Check, Check.Check.Node),
      index: Check.Check.ModifyIndex,
    };
  throw new OperationalError(
    "invalid-request",
    "Failed to parse body: an operation has none of KV, Node, Service and Check",
  );
}

/**
 * Checks `TTL` and `By`, which Consul lacks. A verb that does not take one refuses it. If it were ignored, the key
 * would never expire, or not be incremented.
 */
function addedFields({ Verb, TTL, By }: Decoded<typeof keyBody>): { ttlMs?: number; by?: number } | null {
  const hasTtl = !isAbsent(TTL);
  const isIncrement = Verb === "increment";
  if (!isIncrement && !isAbsent(By)) throw invalid('Invalid operation: only the verb "increment" takes By');
  if (!isAddedVerb(Verb)) {
    if (!hasTtl) return null;
    throw invalid('Invalid operation: only "set-expiring", "cas-expiring", "expire" and "increment" take a TTL');
  }
  if (!isIncrement && !hasTtl) throw invalid(`Invalid operation: the verb "${Verb}" needs a TTL, such as "30s"`);
  if (isIncrement && (!Number.isSafeInteger(By) || By === 0))
    throw invalid('Invalid operation: the verb "increment" needs By, an integer within ±(2^53 - 1) other than zero');
  const ttl = hasTtl && { ttlMs: ttlOf(typeof TTL === "string" ? TTL : stringifyJson(TTL, false)) };
  return { ...ttl, ...(isIncrement && { by: By as number }) };
}

interface ReadMeta {
  Index: number;
  KnownLeader: boolean;
  LastContact: number;
}
/** The read metadata for a transaction that was refused before it ran. */
const UNREAD: ReadMeta = { Index: 0, KnownLeader: false, LastContact: 0 };

/** As in Consul, a read-only transaction returns its read metadata in both the headers and the body. */
function readReply(c: Context, outcome: StoreTxnOutcome, meta: ReadMeta, isFiltered = false): Reply | Promise<Reply> {
  const headers = ["X-Consul-Knownleader", String(meta.KnownLeader), "X-Consul-Lastcontact", String(meta.LastContact)];
  const more = { ...meta, ConsistencyLevel: "", NotModified: false, Backend: 0, ResultsFilteredByACLs: isFiltered };
  return outcomeReply(c, outcome, more, headers);
}

/** @param more the read metadata. Only a transaction that may write has none. */
function outcomeReply(
  c: Context,
  outcome: StoreTxnOutcome,
  more?: object,
  headers: readonly string[] = [],
): Reply | Promise<Reply> {
  const encode = ({ Results, Errors }: StoreTxnOutcome): Reply => {
    const text = stringifyWithoutBytes({ Results: Results?.map(resultShape) ?? null, Errors, ...more }, c.pretty);
    if (Errors === null) return jsonReply(text, headers);
    return reply(409, ["Content-Type", "application/json; charset=utf-8", ...headers], text);
  };
  return listReply(c, outcome, { form: "", list: "Results", encode }, more === undefined);
}

/** A result in the API's format, where empty tags and values are null. It holds no byte arrays. */
function resultShape(result: StoreTxnResult): object {
  if ("Service" in result)
    return { Service: { ...nodeServiceShape(result.Service), Tags: listed(result.Service.Tags) } };
  if ("Check" in result) return { Check: { ...result.Check, ServiceTags: listed(result.Check.ServiceTags) } };
  if (!("KV" in result)) return result;
  const { Value, ExpiresAtMs } = result.KV;
  if (Value === null && ExpiresAtMs === undefined) return result;
  const KV = { ...result.KV, Value: Value === null || Value.length === 0 ? null : Value.toBase64() };
  if (ExpiresAtMs === undefined) return { KV };
  const { ExpiresAtMs: _stored, ...fields } = KV;
  return { KV: { ...fields, ...expiresAtField(ExpiresAtMs) } };
}

const listed = (list: readonly string[]): readonly string[] | null => (list.length === 0 ? null : list);
