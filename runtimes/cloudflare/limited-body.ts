// Reads a request body up to a limit. Content-Length alone cannot enforce one, because a chunked body has none.
import { gatheredUpTo } from "../../src/util/chunks.ts";

/** Returns null as soon as the body is known to exceed `bytesMax`. */
export async function limitedBody(request: Request | Response, bytesMax: number): Promise<Uint8Array | null> {
  if (Number(request.headers.get("content-length") ?? 0) > bytesMax) return null;
  return gatheredUpTo(request.body ?? [], bytesMax);
}
