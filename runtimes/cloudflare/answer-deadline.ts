// The Worker and the replicas hold answers outside the datacenter object. Such an answer becomes wrong when a key in it
// expires, and this file finds that time. It reads the finished reply, because a long list is sent in pages, and its
// headers leave before its last rows are read.
import { text } from "../../src/util/bytes.ts";

/** Quotes are escaped in a key's name, and values are in Base64, so only the field itself matches. */
const EXPIRES_AT = /"ExpiresAt": ?"([^"]+)"/g;

/** The earliest deadline among the keys in a reply, in epoch milliseconds, or Infinity. */
export function deadlineOf(target: string, headers: readonly string[], body: Uint8Array): number {
  if (!target.startsWith("/v1/kv/")) return Infinity;
  const header = (name: string): string | undefined =>
    headers.find((_, at) => at % 2 === 1 && headers[at - 1]!.toLowerCase() === name);
  const ofRawValue = header("x-proconsul-expires-at");
  if (ofRawValue !== undefined) return Date.parse(ofRawValue);
  // A raw value is text, whatever it holds.
  if (header("content-type")?.startsWith("application/json") !== true) return Infinity;
  let firstMs = Infinity;
  for (const [, time = ""] of text(body).matchAll(EXPIRES_AT)) firstMs = Math.min(firstMs, Date.parse(time));
  return firstMs;
}
