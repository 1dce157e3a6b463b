// /v1/kv: https://developer.hashicorp.com/consul/api-docs/kv. As in Consul, invalid keys and numbers get a 500.
import { expiresAt, expiresAtField } from "../../endpoint/api-format.ts";
import { kvPutExpiring } from "../../endpoint/kv-expiring.ts";
import { kvDelete, type KvDeleteArgs, kvGet, kvKeys, kvList, kvPut, type KvPutArgs } from "../../endpoint/kv.ts";
import { invalid, OperationalError } from "../../types/error.ts";
import type { KeyFields } from "../../types/key-fields.ts";
import type { KVEntry } from "../../types/records.ts";
import { stringifyJson } from "../../util/json.ts";
import { parseTtl, TTL_HINT } from "../../util/ttl.ts";
import { isTtlName } from "../../util/ttl-names.ts";
import type { Context } from "../handler-context.ts";
import { type Encoding, jsonEncoding } from "../json-encoding.ts";
import { parseUint64 } from "../query-values.ts";
import { boolReply, jsonReply, reply, type Reply, textReply } from "../reply.ts";
import { READ_PARAMS, type RouteRow } from "../route-table.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "sent as ExpiresAt, or as a header with a raw value" }>;

export const kvRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/kv/*",
    tail: "key",
    params: ["recurse", "raw", "keys", "separator", ...READ_PARAMS],
    summary: "Reads a key, or lists the entries or keys below a prefix",
    handle: getKey,
  },
  {
    method: "PUT",
    path: "/v1/kv/*",
    tail: "key",
    params: ["flags", "cas", "acquire", "release", "ttl"],
    summary: "Writes a key, optionally with check-and-set, a lock operation or a TTL",
    takesIdempotencyKey: true,
    handle: putKey,
  },
  {
    method: "DELETE",
    path: "/v1/kv/*",
    tail: "key",
    params: ["recurse", "cas"],
    summary: "Deletes a key or everything below a prefix",
    takesIdempotencyKey: true,
    handle: deleteKey,
  },
];

function getKey(c: Context): Reply | Promise<Reply> {
  const { query, tail: key } = c;
  if (query.text !== "") {
    if (query.has("keys")) {
      const separator = query.get("separator") ?? query.get("seperator") ?? "";
      return c.read(kvKeys, { prefix: key, separator }, key === "" ? keysOfRoot(c.pretty) : keysBelow(c.pretty));
    }
    if (query.has("recurse")) return c.read(kvList, key, entries(c.pretty));
  }
  c.requireTail("Missing key name");
  checkKey(c, key);
  return c.read(kvGet, key, query.text !== "" && query.has("raw") ? RAW : entry(c.pretty));
}

async function putKey(c: Context): Promise<Reply> {
  const { query } = c;
  const key = c.requireTail("Missing key name");
  let warning = checkKey(c, key);
  const args: KvPutArgs = { key, value: NOTHING, flags: 0 };
  if (query.text !== "") {
    const conflict = conflicting(c, "cas", "acquire", "release");
    if (conflict !== null) return conflict;
    const flags = query.get("flags");
    if (flags !== null && flags !== "") args.flags = parseUint64(flags);
    const cas = query.get("cas");
    if (cas !== null) args.cas = parseUint64(cas);
    const acquire = query.get("acquire");
    if (acquire !== null) args.acquire = acquire;
    const release = query.get("release");
    if (release !== null) args.release = release;
    c.caller.isUrgent = release !== null;
    const ttlName = query.pairs.find(([name]) => isTtlName(name))?.[0];
    if (ttlName !== undefined) {
      if (acquire === null && release === null) return await putExpiring(c, args, ttlName, warning);
      // Consul ignores it too, and the session decides when the lock ends.
      warning ??= "The ttl was ignored, because a lock cannot have one: give the session a TTL";
    }
  }
  args.value = await valueOf(c);
  const written = await c.command(kvPut, args);
  if (warning !== null) return jsonReply(String(written), [WARNING, warning]);
  return boolReply(written);
}

/** @param name a parameter that asks for a TTL, perhaps as in another store */
async function putExpiring(c: Context, args: KvPutArgs, name: string, warning: string | null): Promise<Reply> {
  const ttl = c.query.get("ttl");
  if (ttl === null) throw invalid(`Unknown parameter ${JSON.stringify(name.slice(0, 64))}: use ttl, and ${TTL_HINT}`);
  const ttlMs = ttlOf(ttl);
  const deadlineMs = await c.command(kvPutExpiring, { ...args, value: await valueOf(c), ttlMs });
  const headers = deadlineMs === false ? [] : [EXPIRES_AT, expiresAt(deadlineMs)];
  if (warning !== null) headers.push(WARNING, warning);
  return jsonReply(String(deadlineMs !== false), headers);
}

/** A TTL in milliseconds. @throws OperationalError `invalid-request` */
export function ttlOf(text: string): number {
  const ttlMs = parseTtl(text);
  if (ttlMs === null) throw invalid(`Invalid TTL ${JSON.stringify(text.slice(0, 64))}: ${TTL_HINT}`);
  return ttlMs;
}

async function deleteKey(c: Context): Promise<Reply> {
  const { query } = c;
  const args: KvDeleteArgs = { key: c.tail, recurse: query.has("recurse") };
  if (!args.recurse) {
    c.requireTail("Missing key name");
    checkKey(c, c.tail);
  }
  const conflict = conflicting(c, "recurse", "cas");
  if (conflict !== null) return conflict;
  const cas = query.get("cas");
  if (cas !== null) args.cas = parseUint64(cas);
  let isDone = await c.command(kvDelete, args);
  while (args.recurse && !isDone) isDone = await c.command(kvDelete, { ...args, isRest: true });
  return boolReply(isDone);
}

const NOTHING = new Uint8Array(0);
const WARNING = "X-Consul-Kv-Warning";
const EXPIRES_AT = "X-Proconsul-Expires-At";

async function valueOf(c: Context): Promise<Uint8Array> {
  const max = c.agent.config.kvMaxValueBytes;
  try {
    return await c.body(max);
  } catch (error) {
    if (!(error instanceof OperationalError) || error.code !== "payload-too-large") throw error;
    const declared = Number(c.request.header("content-length") ?? 0);
    throw new OperationalError(
      "payload-too-large",
      declared > max
        ? `Request body(${declared} bytes) too large, max size: ${max} bytes. See https://developer.hashicorp.com/docs/agent/config/config-files#kv_max_value_size.`
        : `Request body too large. Max allowed is ${max} bytes.`,
    );
  }
}

/**
 * Returns null for a valid key, or a warning for an invalid key if validation is disabled.
 * @throws OperationalError for an invalid key if validation is enabled.
 */
export function checkKey(c: Context, key: string): string | null {
  const problem = kvKeyProblem(key);
  if (problem === null || c.agent.config.disableKvKeyValidation) return problem;
  throw new OperationalError("refused", problem);
}

function conflicting(c: Context, ...names: readonly string[]): Reply | null {
  if (names.filter((name) => c.query.has(name)).length <= 1) return null;
  return textReply(400, `Conflicting flags: ${c.query.encode()}\n`);
}

const MISSING = (headers: readonly string[]): Reply => reply(404, headers, null);

const RAW: Encoding<KVEntry | null> = {
  form: "raw",
  encode(value, headers) {
    if (value === null) return MISSING(headers);
    // The body has no place for the deadline, and whoever holds the reply must know it.
    const deadline = value.ExpiresAtMs === undefined ? [] : [EXPIRES_AT, expiresAt(value.ExpiresAtMs)];
    if (value.Value.length === 0)
      return reply(200, ["Content-Type", "application/json; charset=utf-8", ...deadline, ...headers], null);
    return reply(
      200,
      [
        "Content-Type",
        "text/plain; charset=utf-8",
        "X-Content-Type-Options",
        "nosniff",
        "Content-Security-Policy",
        "sandbox",
        ...deadline,
        ...headers,
      ],
      value.Value as Uint8Array<ArrayBuffer>,
    );
  },
};

const entry = jsonEncoding<KVEntry | null>(
  "entry",
  (value, pretty) => (pretty ? stringifyJson([shape(value as KVEntry)], true) : `[${entryJson(value as KVEntry)}]`),
  (value) => value === null,
);
const entries = jsonEncoding<readonly KVEntry[]>(
  "entries",
  (list, pretty) => (pretty ? stringifyJson(list.map(shape), true) : `[${list.map(entryJson).join(",")}]`),
  (list) => list.length === 0,
);
const keysBelow = jsonEncoding<readonly string[]>(
  "keys",
  (list, pretty) => stringifyJson(list, pretty),
  (list) => list.length === 0,
);
const keysOfRoot = jsonEncoding<readonly string[]>("keys-of-root", (list, pretty) => stringifyJson(list, pretty));

/** An entry in Consul's format: an empty value is null, and `Session` and our `ExpiresAt` are omitted if unset. */
const shape = ({ LockIndex, Key, Flags, Value, Session, ExpiresAtMs, CreateIndex, ModifyIndex }: KVEntry): unknown => ({
  LockIndex,
  Key,
  Flags,
  Value: Value.length === 0 ? null : Value.toBase64(),
  ...(Session === undefined ? {} : { Session }),
  ...expiresAtField(ExpiresAtMs),
  CreateIndex,
  ModifyIndex,
});

/** Writes `shape` directly as one line of JSON. This is the hottest encoding, and numbers above 2^53 must be exact. */
export function entryJson(stored: KVEntry): string {
  const { LockIndex, Key, Flags, Value, Session, ExpiresAtMs, CreateIndex, ModifyIndex } = stored;
  const deadline = ExpiresAtMs === undefined ? "" : `"ExpiresAt":"${expiresAt(ExpiresAtMs)}",`;
  const value = Value.length === 0 ? "null" : `"${Value.toBase64()}"`;
  const session = Session === undefined ? "" : `"Session":${stringifyJson(Session, false)},`;
  return `{"LockIndex":${LockIndex},"Key":${stringifyJson(Key, false)},"Flags":${Flags},"Value":${value},${session}${deadline}"CreateIndex":${CreateIndex},"ModifyIndex":${ModifyIndex}}`;
}

/** Validates a key by the rules of Consul 1.22. Returns Consul's error message, or null if the key is valid. */
export function kvKeyProblem(key: string): string | null {
  if (key.startsWith("/")) return "invalid key name, must not begin with '/'";
  if (key.startsWith(" ") || key.endsWith(" ")) return "invalid key name, leading/trailing spaces are not allowed";
  if (key.includes("..") && key.split("/").includes("..")) return "invalid key name, path traversal is not allowed";
  return null;
}
