// Compresses replies for clients that accept gzip. A shared reply is compressed only once.
import { gzipWhole } from "../host/gzip-whole.ts";
import type { Platform } from "../platform.ts";
import { AgedReply, formOf, type Reply, SharedReply } from "./reply.ts";
import type { HttpRequest } from "./request.ts";

/** Smaller bodies are sent uncompressed, as in Consul. */
export const GZIP_BYTES_MIN = 1400;

/** True for a reply that is worth compressing. */
export const isLarge = ({ body, headers }: Reply): boolean =>
  (typeof body === "string" || body instanceof Uint8Array) &&
  body.length >= GZIP_BYTES_MIN &&
  !headers.includes("Content-Encoding");

/** True if the client accepts gzip (RFC 9110, 12.5.3). */
export function acceptsGzip(request: Pick<HttpRequest, "header">): boolean {
  const accepted = request.header("accept-encoding");
  if (accepted === null) return false;
  if (accepted === "gzip") return true;
  for (const each of accepted.split(",")) {
    const [coding = "", ...parameters] = each.split(";");
    if (coding.trim().toLowerCase() === "gzip")
      return !parameters.some((parameter) => /^\s*q=0(?:\.0*)?\s*$/i.test(parameter));
  }
  return false;
}

/** Where a reply keeps its compressed form, or the promise of it. */
const placeOfGzip = (): { result: Reply | Promise<Reply> | null } => ({ result: null });

/** The reply with its body compressed. */
export function gzipped(reply: Reply, gzip: Platform["gzip"] = gzipWhole): Reply | Promise<Reply> {
  if (reply instanceof AgedReply) {
    const origin = gzipped(reply.origin, gzip);
    return origin instanceof Promise ? origin.then((done) => reply.on(done)) : reply.on(origin);
  }
  const place = formOf(reply, placeOfGzip);
  return (place.result ??= gzip(reply.body as string | Uint8Array).then((body) => {
    const headers = [...reply.headers, "Content-Encoding", "gzip"];
    return (place.result = new SharedReply({ status: reply.status, headers, body }));
  }));
}
