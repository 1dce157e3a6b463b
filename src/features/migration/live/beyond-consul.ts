// Recognises the writes that use features which Consul lacks, so that they are never relayed to it. Consul would answer
// `true` to `?ttl=`, and keep the key for ever.
import type { KeyFields } from "../../../types/key-fields.ts";
import { isAddedVerb } from "../../../types/txn-verbs.ts";
import { text } from "../../../util/bytes.ts";
import { isObject } from "../../../util/is-object.ts";
import { isTtlName } from "../../../util/ttl-names.ts";
import type { ConsulCall } from "../agent-migration.ts";
import { RelayTarget } from "./request-url.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "a write that sets it must not reach Consul" }>;

/** True for a write with a TTL other than a lock's, and for a transaction with a verb that Consul lacks. */
export function isBeyondConsul({ method, target, body }: ConsulCall): boolean {
  if (method !== "PUT") return false;
  const asked = new RelayTarget(target);
  if (asked.path.startsWith("/v1/kv/"))
    return !asked.has("acquire", "release") && [...new URLSearchParams(asked.query).keys()].some(isTtlName);
  if (asked.path !== "/v1/txn" || body === undefined) return false;
  return operationsIn(body)
    .flatMap((operation) => fieldsNamed(operation, "kv"))
    .flatMap((kv) => fieldsNamed(kv, "verb"))
    .some((verb) => typeof verb === "string" && isAddedVerb(verb));
}

/** Consul refuses a malformed body itself. */
function operationsIn(body: Uint8Array): unknown[] {
  try {
    const json: unknown = JSON.parse(text(body));
    return Array.isArray(json) ? json : [];
  } catch {
    return [];
  }
}

/** Both sides ignore the letter case of a field's name. */
const fieldsNamed = (value: unknown, name: string): unknown[] =>
  isObject(value) ? Object.entries(value).flatMap(([key, field]) => (key.toLowerCase() === name ? [field] : [])) : [];
