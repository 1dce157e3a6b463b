// Reads a request body up to a limit. Content-Length alone cannot enforce one, because a chunked body has none.
import { concat } from "../../src/util/bytes.ts";

/** Returns null as soon as the body is known to exceed `bytesMax`. */
export async function limitedBody(request: Request | Response, bytesMax: number): Promise<Uint8Array | null> {
  if (Number(request.headers.get("content-length") ?? 0) > bytesMax) return null;
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of request.body ?? []) {
    bytes += chunk.length;
    if (bytes > bytesMax) return null;
    chunks.push(chunk);
  }
  return concat(chunks);
}
