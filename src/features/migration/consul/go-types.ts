// Decoders and encoders for the Go types in Consul's records.
import { DecodeError, type Decoder, int } from "../../../util/decode-json.ts";
import { isObject } from "../../../util/is-object.ts";
import { toUserMap } from "../../../util/user-map.ts";

/** Leaves room for the writes that follow a restore. */
const INDEX_MAX = 2 ** 52;

/** A Raft index; 0 when absent. */
export const raftIndex: Decoder<number> = (value, path) => {
  const index = int(value, path);
  if (index < 0 || index > INDEX_MAX) throw new DecodeError(`${path} is out of range`);
  return index;
};

/** The indexes of a row. */
export const indexes: { CreateIndex: Decoder<number>; ModifyIndex: Decoder<number> } = {
  CreateIndex: raftIndex,
  ModifyIndex: raftIndex,
};

/** Bytes; empty when absent. */
export const binary: Decoder<Uint8Array> = (value, path) => {
  if (value instanceof Uint8Array) return value;
  if (value === null || value === undefined) return new Uint8Array(0);
  throw new DecodeError(`${path || "the value"} is not a byte string`);
};

/** Go counts seconds from the year 1. */
const EPOCH_SECONDS = 62_135_596_800;
const YEAR_10000_MS = 253_402_300_800_000;

/**
 * Milliseconds since the epoch, from Go's `Time.MarshalBinary`: a version byte, 64 bits of seconds, 32 bits of
 * nanoseconds and a zone. Returns 0 for an absent time and for Go's zero time.
 */
export const time: Decoder<number> = (value, path) => {
  const bytes = binary(value, path);
  if (bytes.length === 0) return 0;
  if (bytes.length >= 15 && bytes.length === 14 + bytes[0]!) {
    const view = new DataView(bytes.buffer, bytes.byteOffset);
    const seconds = Number(view.getBigUint64(1));
    const ms = (seconds - EPOCH_SECONDS) * 1000 + Math.floor(view.getUint32(9) / 1e6);
    if (seconds === 0) return 0;
    if (ms >= 0 && ms < YEAR_10000_MS) return ms;
  }
  throw new DecodeError(`${path} is not a time`);
};

/** The inverse of `time`, in UTC. NaN is written as the zero time. */
export function timeBytes(ms: number): Uint8Array {
  const view = new DataView(new ArrayBuffer(15));
  view.setUint8(0, 1);
  if (ms > 0) {
    view.setBigUint64(1, BigInt(Math.floor(ms / 1000) + EPOCH_SECONDS));
    view.setUint32(9, Math.floor(ms % 1000) * 1e6);
  }
  view.setInt16(13, -1);
  return new Uint8Array(view.buffer);
}

/** True for a zero value, an empty list, or a map that holds only such values. */
export const isEmpty = (value: unknown): boolean =>
  isObject(value) ? Object.values(value).every(isEmpty) : !value || (value as unknown[]).length === 0;

/** Functions that convert some fields of a value, as a tree of objects. A list has the tree of its items. */
export type Conversions = { readonly [field: string]: Conversions | ((value: never) => unknown) };

/** Returns a copy of `value` with the conversions applied. Null and absent fields stay as they are. */
export function converted(value: unknown, conversions: Conversions): unknown {
  if (Array.isArray(value)) return value.map((item) => converted(item, conversions));
  if (!isObject(value)) return value;
  const copy = toUserMap(Object.entries(value));
  for (const [name, convert] of Object.entries(conversions)) {
    const field = copy[name];
    if (field === null || field === undefined) continue;
    copy[name] = typeof convert === "function" ? convert(field as never) : converted(field, convert);
  }
  return copy;
}

/** Fields that Consul derives or keeps for itself. Dropping them loses nothing. */
const DERIVED = /^(?:Hash|LocallyRegisteredAsSidecar|Status\.Conditions|Syntax|Type|Protocol|Checks)$/;
const TENANCY = /(?:Namespace|Partition)$/;

/** The dotted paths of the fields that are set in a Consul record but are missing from the row made from it. */
export function lostFields(given: unknown, row: unknown, path = ""): string[] {
  if (given === row || DERIVED.test(path) || isEmpty(given)) return [];
  if (row === undefined) return given === "default" && TENANCY.test(path) ? [] : [path];
  if (Array.isArray(given) && Array.isArray(row)) return given.flatMap((item, at) => lostFields(item, row[at], path));
  if (!isObject(given) || !isObject(row)) return [];
  return Object.keys(given).flatMap((name) =>
    lostFields(given[name], row[name] ?? row[name.toLowerCase()], path ? `${path}.${name}` : name),
  );
}
