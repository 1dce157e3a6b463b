// Makes the bodies of records, which are their fields as JSON, comparable: it removes the server's bookkeeping and the
// zero values, and computes a hash.
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8 } from "../../util/bytes.ts";
import { isObject } from "../../util/is-object.ts";
import { type RecordBody, idOf, type Named } from "./types.ts";

/** The hash of a record that does not exist. */
export const ABSENT = "-";
/** Stands for any hash, in a plan that was made without secrets. */
export const UNKNOWN = "?";
const HASH_BYTES = 8;
/** Their content is the user's, so an empty value in them means something. */
const USER_MAPS = new Set(["Meta", "NodeMeta", "ServiceMeta", "Config", "Header", "TaggedAddresses"]);

/** True for what Go writes for a field that was not given. */
export const isZero = (value: unknown): boolean =>
  typeof value === "object" && value !== null ? Object.keys(value).length === 0 : !value;

/** A body without some fields. */
export const without = (body: RecordBody, ...fields: readonly string[]): RecordBody =>
  Object.fromEntries(Object.entries(body).filter(([field]) => !fields.includes(field)));

/** A body without the server's bookkeeping. */
export const unindexed = (body: RecordBody): RecordBody => without(body, "CreateIndex", "ModifyIndex", "Hash");

/** A body without the fields that have their zero value, at any depth. */
export function pruned(body: RecordBody): RecordBody {
  const inner = (value: unknown): unknown =>
    Array.isArray(value) ? value.map(inner) : isObject(value) ? pruned(value as RecordBody) : value;
  const fields = Object.entries(body).map(([field, value]) => [field, USER_MAPS.has(field) ? value : inner(value)]);
  return Object.fromEntries(fields.filter(([, value]) => !isZero(value)));
}

function sortedText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(sortedText)}]`;
  if (!isObject(value)) return typeof value === "bigint" ? String(value) : JSON.stringify(value);
  const fields = Object.keys(value).sort();
  return `{${fields.map((field) => `${JSON.stringify(field)}:${sortedText((value as RecordBody)[field])}`)}}`;
}

/** It is stored in the stack's ledger, so the same record must give the same hash in later versions. */
export const hashOf = (named: Named, body: RecordBody | null): string =>
  body === null
    ? ABSENT
    : sha256(utf8(`${idOf(named)}\n${sortedText(body)}`))
        .subarray(0, HASH_BYTES)
        .toHex();

/** The objects in a field that may be absent. */
export const listIn = (body: RecordBody | null | undefined, field: string): RecordBody[] =>
  (body?.[field] ?? []) as RecordBody[];
