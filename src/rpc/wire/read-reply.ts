// Reads the reply to a request that was made with `fetch`.
import { concat } from "../../util/bytes.ts";

/** Returns the whole body. @param received hears the length of each piece */
export async function readReply(
  response: Response,
  received: (bytes: number) => void,
  signal?: AbortSignal,
): Promise<Uint8Array> {
  const reader = response.body?.getReader?.();
  // Mocks and node-fetch have no web stream.
  if (!reader) return new Uint8Array(await response.arrayBuffer());
  // Not every `fetch` closes the connection by itself.
  signal?.addEventListener("abort", () => void reader.cancel().catch(() => {}));
  const chunks: Uint8Array[] = [];
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    chunks.push(next.value);
    received(next.value.length);
  }
  signal?.throwIfAborted();
  return concat(chunks);
}
