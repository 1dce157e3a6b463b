// Reads the reply to a call that was made with `fetch`.
import { concat } from "../util/bytes.ts";
import type { SingleCall } from "./link/single-call.ts";

/** Returns the whole body, and reports each piece as progress. */
export async function readReply({ body }: Response, call: SingleCall): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  const reader = body?.getReader();
  for (let next = await reader?.read(); next?.done === false; next = await reader!.read()) {
    chunks.push(next.value);
    call.received(next.value.length);
  }
  return concat(chunks);
}
