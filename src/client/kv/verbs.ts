// The methods for expiring keys, counters and one-time values. Each is one transaction on one key. Consul refuses its
// new verbs, whereas it would ignore a new parameter of a PUT and keep the key for ever.
import type { Uint64 } from "../../types/records.ts";
import { systemClock, within } from "../clock.ts";
import { refuseIgnoredTtl } from "./ignored-ttl.ts";
import { isBytes } from "../json.ts";
import { expiryOf } from "./wire.ts";
import type { Body, RequestOptions, Transport } from "../transport.ts";
import { ClientError, plainKey } from "../transport.ts";
import { txnCall } from "../api/txn.ts";
import type { KeyValue, TxnOperation } from "../types.ts";

/** Options for a write that can give its key a TTL. */
export interface TtlOptions extends RequestOptions {
  /** The key expires after this time, from 1,000 ms to ten years. Consul refuses it, with status 501. */
  ttlMs?: number | undefined;
}

/** Options for `increment`. `ttlMs` applies only if the key is new, or has no TTL yet. */
export interface IncrementOptions extends TtlOptions {
  /** A safe integer other than zero. Default: 1. */
  by?: number | undefined;
}

/** A counter after an increment. */
export interface Count {
  value: number;
  /** When the counter expires, in epoch milliseconds. Absent if it has no TTL. */
  expiresAt?: number;
}

/** The KV methods that run a transaction. */
export interface KvVerbs {
  /** Gives a key a new TTL, and keeps its value. Returns false if it does not exist. */
  expire(key: string, ttlMs: number, options?: RequestOptions): Promise<boolean>;
  /**
   * Adds to a decimal integer, atomically. A missing key counts as 0. A call never counts twice.
   * @throws ClientError with status 409 if the key holds something else, or 501 from Consul
   */
  increment(key: string, options?: IncrementOptions): Promise<Count>;
  /** Deletes a key and returns it, or null if it does not exist. Only one of several callers gets it. */
  take(key: string, options?: RequestOptions): Promise<KeyValue | null>;
}

type Operation = Omit<NonNullable<TxnOperation["KV"]>, "Key">;

/** The limits of `util/ttl.ts`, whose parser would make the client larger. */
const TTL_MS_MIN = 1000;
const TTL_MS_MAX = 315_619_200_000;

const MISSING = /^key ".*" doesn't exist$/s;
const STALE = /^failed to set key ".*", index is stale$/s;
/** A write by path gets 403 for these. */
const FORBIDDEN = /^(rpc error[^:]*: )*Permission denied|\(kv_replication\)$/;
/** How Consul refuses a new field, and a new verb. */
const UNKNOWN = /^(Failed to parse body: .*unknown field "(TTL|By)"|unknown KV operation)/;

/** A TTL as the API takes it. @throws ClientError */
export function ttlText(ttlMs: unknown, name = "ttlMs"): string {
  if (typeof ttlMs === "number" && ttlMs >= TTL_MS_MIN && ttlMs <= TTL_MS_MAX) return `${Math.ceil(ttlMs)}ms`;
  throw new ClientError(0, "", `${name} must be a number of milliseconds, from 1000 to ten years`);
}

/** Returns the first result, or null if the transaction failed in the `expected` way. @throws ClientError */
async function run(
  transport: Transport,
  key: string,
  operations: Operation[],
  options: RequestOptions | undefined,
  expected?: RegExp,
): Promise<KeyValue | null> {
  const Key = plainKey(key);
  try {
    const all = operations.map((each) => ({ KV: { ...each, Key } }));
    const { ok, results, errors } = await txnCall(transport)(all, options);
    const entry = results[0]?.KV;
    const what = errors[0]?.What ?? "the transaction has no result";
    if (ok && entry) return entry;
    if (errors.length === 1 && expected?.test(what)) return null;
    throw new ClientError(FORBIDDEN.test(what) ? 403 : 409, what);
  } catch (cause) {
    if (!(cause instanceof ClientError && UNKNOWN.test(cause.body))) throw cause;
    const lack =
      operations[0]?.Verb === "increment" ? "increment: count with kv.entry(key, json()).update" : "expiring keys";
    const message = `The agent is Consul, which has no ${lack}. Nothing was written.`;
    throw new ClientError(501, cause.body, message, { cause });
  }
}

/** `put` with a TTL. Returns false if `cas` does not match. */
export async function putExpiring(
  transport: Transport,
  key: string,
  body: Body,
  { flags, cas, acquire, release }: { flags?: Uint64; cas?: Uint64; acquire?: string; release?: string },
  options: TtlOptions,
): Promise<boolean> {
  const TTL = ttlText(options.ttlMs);
  if ((acquire ?? release ?? null) !== null)
    throw new ClientError(0, "", "a lock cannot have ttlMs: give its session a TTL");
  // JSON would turn NaN into null, which the agent reads as 0.
  const [Flags, Index] = [flags, cas].map((given) => ((given ?? null) === null ? undefined : BigInt(given!)));
  const read = async (): Promise<Uint8Array> => new Uint8Array(await new Response(body as BodyInit).arrayBuffer());
  const Value =
    typeof body === "string" || isBytes(body) ? body : await within(systemClock.sleep, Infinity, options.signal, read);
  const Verb = Index === undefined ? "set-expiring" : "cas-expiring";
  return !!(await run(transport, key, [{ Verb, Value, Flags, Index, TTL }], options, STALE));
}

/** Creates those methods. */
export function kvVerbs(transport: Transport): KvVerbs {
  return {
    expire: async (key, ttlMs, options) =>
      !!(await run(transport, key, [{ Verb: "expire", TTL: ttlText(ttlMs) }], options, MISSING)),
    async increment(key, given = {}) {
      const { by: By = 1, ttlMs, ...options } = given;
      if (!By || !Number.isSafeInteger(By)) throw new ClientError(0, "", "by must be a safe integer other than 0");
      refuseIgnoredTtl(given);
      const TTL = ttlMs === undefined ? ttlMs : ttlText(ttlMs);
      const entry = (await run(transport, key, [{ Verb: "increment", By, TTL }], options))!;
      return { value: +new TextDecoder().decode(entry.Value), ...expiryOf(entry) };
    },
    take: (key, options) => run(transport, key, [{ Verb: "get" }, { Verb: "delete" }], options, MISSING),
  };
}
