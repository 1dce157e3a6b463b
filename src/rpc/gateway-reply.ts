// Reads the reply to a call that was made with `fetch`.
import { concat } from "../util/bytes.ts";
import type { SingleCall } from "./link/single-call.ts";

/** Returns the whole body, and reports each piece as progress. */
export async function readReply(response: Response, call: SingleCall): Promise<Uint8Array> {
  const reader = response.body?.getReader?.();
  // Mocks and node-fetch have no web stream.
  if (!reader) return new Uint8Array(await response.arrayBuffer());
  const chunks: Uint8Array[] = [];
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    chunks.push(next.value);
    call.received(next.value.length);
  }
  return concat(chunks);
}
