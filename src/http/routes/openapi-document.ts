// The OpenAPI document as a reply. It is large, so this file is loaded on first use. `npm run generate` writes it.
import document from "../openapi.json" with { type: "json" };
import { jsonReply, prepared, type Reply, SharedReply } from "../reply.ts";

const replies = new Map<boolean, Reply>();

/** Encodes each form once. */
export function documentReply(pretty: boolean): Reply {
  return replies.getOrInsertComputed(
    pretty,
    () => new SharedReply(prepared(jsonReply(JSON.stringify(document, null, pretty ? 4 : 0)))),
  );
}
