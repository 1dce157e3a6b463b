// A KV entry as the agent sends it, with its value in base64, and its conversion to what the client returns.
import type { KeyFields } from "../../types/key-fields.ts";
import type { Indexed } from "../../types/records.ts";
import { serializable } from "../json.ts";
import type { KeyValue } from "../types.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "KeyValue has it as ExpiresAt, and decoded values as expiresAt" }>;

/** An entry in its JSON form. */
export interface WireKeyValue extends Indexed, Omit<KeyValue, "Value"> {
  Value?: string | null;
}

/** Decodes an entry's base64 value. */
export function decodeEntry(entry: WireKeyValue): KeyValue {
  return serializable({ ...entry, Value: Uint8Array.fromBase64(entry.Value ?? "") });
}

/** An entry's deadline in epoch milliseconds, as a field to spread. A lasting key has none. */
export function expiryOf(entry?: Pick<KeyValue, "ExpiresAt"> | null): { expiresAt?: number } {
  return entry?.ExpiresAt ? { expiresAt: Date.parse(entry.ExpiresAt) } : {};
}
