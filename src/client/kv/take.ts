// Deletes a key so that only one of several callers succeeds. A delete with `cas` cannot do that, because it also
// reports success if the key is gone already.
import type { Uint64 } from "../../types/records.ts";
import { kvRequests } from "./requests.ts";
import type { RequestOptions, Transport } from "../transport.ts";
import { ClientError, plainKey } from "../transport.ts";
import { txnCall } from "../api/txn.ts";

/** Returns false if the key was changed or deleted since it had this ModifyIndex. @throws ClientError */
export async function deleteUnchanged(
  transport: Transport,
  key: string,
  Index: Uint64,
  options: RequestOptions,
): Promise<boolean> {
  // The key was read by its path, which has no leading or repeated slashes.
  const Key = plainKey(key);
  const operations = (["check-index", "delete-cas"] as const).map((Verb) => ({ KV: { Verb, Key, Index } }));
  const outcome = await txnCall(transport)(operations, options).catch((error: ClientError) => {
    // The route may be blocked, and it refuses some names that an agent can allow for keys.
    if (![400, 403, 404, 405].includes(error.status)) throw error;
  });
  if (outcome) {
    const what = outcome.errors[0]?.What ?? "";
    if (outcome.ok || /^failed (to check index|index check)/.test(what)) return outcome.ok;
    // The plain delete reports a missing right with its usual status.
    if (!/Permission denied|kv_replication/.test(what)) throw new ClientError(409, what);
  }
  // A second read makes it less likely that two callers succeed, but cannot rule it out.
  const kv = kvRequests(transport);
  return (await kv.get(key, options)).value?.ModifyIndex === Index && kv.delete(key, { ...options, cas: Index });
}
