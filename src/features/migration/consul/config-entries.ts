// Converts configuration entries. Consul packs an entry's kind and its request into one byte string. Inside that
// request, it packs a `proxy-defaults` entry once more.
import type { ConfigEntryKind } from "../../../types/config-entry-kinds.ts";
import type { ConfigEntry } from "../../../types/records.ts";
import { decodeBase64 } from "../../../util/base64.ts";
import { utf8 } from "../../../util/bytes.ts";
import { decode, DecodeError, map, object, raw, string } from "../../../util/decode-json.ts";
import { parseDuration } from "../../../util/duration.ts";
import { fieldReader } from "../../mesh/config-entry/field-types.ts";
import { configEntryFields } from "../../mesh/config-entry/kind-fields.ts";
import { defaultProtocol } from "../../mesh/config-entry/opaque-config.ts";
import { binary, type Conversions, converted, indexes, time, timeBytes } from "./go-types.ts";
import { Packer, Unpacker } from "./msgpack.ts";

/** The minor version of Consul 1 that introduced each kind. Consul 1.7 has all the others. */
export const KIND_SINCE: ReadonlyMap<string, number> = new Map<ConfigEntryKind, number>([
  ["ingress-gateway", 8],
  ["terminating-gateway", 8],
  ["service-intentions", 9],
  ["mesh", 10],
  ["exported-services", 13],
  ["api-gateway", 15],
  ["http-route", 15],
  ["tcp-route", 15],
  ["inline-certificate", 15],
  ["jwt-provider", 16],
  ["file-system-certificate", 19],
]);

const binaryFields = (when: Conversions[string], InlineBytes: Conversions[string]): Conversions => ({
  Sources: { LegacyCreateTime: when, LegacyUpdateTime: when },
  JSONWebKeySet: { Remote: { JWKSCluster: { TLSCertificates: { TrustedCA: { InlineBytes } } } } },
});

const FROM_CONSUL = binaryFields(
  (bytes: unknown) => new Date(time(bytes, "Sources")).toISOString(),
  (bytes: unknown) => binary(bytes, "InlineBytes").toBase64(),
);

const TO_CONSUL: Conversions = {
  ...binaryFields((when: string) => timeBytes(Date.parse(when)), inlineBytes),
  ConnectTimeout: parseDuration,
  RequestTimeout: parseDuration,
  Routes: { Destination: { RequestTimeout: parseDuration, IdleTimeout: parseDuration } },
};

/** The API accepts any text here, not only base64. */
function inlineBytes(given: string): Uint8Array {
  try {
    return decodeBase64(given);
  } catch {
    return utf8(given);
  }
}

const anyFields = map(raw);
const entryIndexes = object(indexes);

/** Unpacks the value of a ConfigEntry record. @throws DecodeError */
export function unpackEntry(value: unknown): { kind: string; fields: Record<string, unknown> } {
  const input = new Unpacker(decode(binary, value));
  const kind = decode(string, input.value());
  const { Entry } = decode(anyFields, input.value({ Entry: FROM_CONSUL }));
  const fields = Entry instanceof Uint8Array ? new Unpacker(Entry).value() : converted(Entry, FROM_CONSUL);
  return { kind, fields: decode(anyFields, fields) };
}

/** The stored form of an entry. It is not validated again, because Consul accepted it. @throws DecodeError */
export function entryRow(Kind: ConfigEntryKind, fields: Record<string, unknown>): ConfigEntry {
  try {
    const entry = fieldReader(configEntryFields[Kind])(fields, []);
    const Name = Kind === "mesh" ? "mesh" : (entry["Name"] as string);
    return { ...entry, Kind, Name, ...decode(entryIndexes, fields) };
  } catch (error) {
    throw new DecodeError((error as Error).message, { cause: error });
  }
}

/** The value of an entry's ConfigEntry record. */
export function packEntry(entry: ConfigEntry): Uint8Array {
  const Entry = entry.Kind === "proxy-defaults" ? packProxyDefaults(entry) : converted(entry, TO_CONSUL);
  return new Packer().value(entry.Kind).value({ Entry }).bytes;
}

/** Recent versions keep a copy of the protocol outside `Config`. */
function packProxyDefaults(entry: ConfigEntry): Uint8Array {
  return new Packer().value({ ...entry, Protocol: defaultProtocol(entry) }).bytes;
}
