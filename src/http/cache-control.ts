// The request and reply headers for `?cached`: https://developer.hashicorp.com/consul/api-docs/features/caching.
import { type Answer, ANY_AGE, type CacheUse } from "../rpc/answer.ts";
import { OperationalError } from "../types/error.ts";
import type { Reply } from "./reply.ts";

const MS_PER_SECOND = 1000;
const DIRECTIVE = /^(max-age|stale-if-error)=(.*)$/;

/**
 * Parses a request's `Cache-Control` header, ignoring unknown directives.
 * @throws OperationalError with Consul's message if it is malformed.
 */
export function cacheUse(header: string | null): CacheUse {
  if (header === null) return ANY_AGE;
  let maxAgeMs = Infinity;
  let staleIfErrorMs = -1;
  // Consul's documentation separates directives with spaces, while HTTP uses commas.
  for (const directive of header.toLowerCase().split(/[\s,]+/)) {
    if (directive === "must-revalidate") maxAgeMs = 0;
    const [, name, seconds = ""] = DIRECTIVE.exec(directive) ?? [];
    if (name === undefined) continue;
    if (!/^\d{1,15}$/.test(seconds)) throw new OperationalError("invalid-request", "Invalid Cache-Control header.");
    const ms = Number(seconds) * MS_PER_SECOND;
    if (name === "max-age") maxAgeMs = Math.min(maxAgeMs, ms);
    else staleIfErrorMs = ms;
  }
  return { maxAgeMs, staleIfErrorMs };
}

/** Adds the `X-Cache` and `Age` headers. @param wasAsked true if the answer was served before and is still current. */
export function cachedReply(reply: Reply, { ageMs }: Pick<Answer<unknown>, "ageMs">, wasAsked: boolean): Reply {
  const isHit = ageMs !== undefined || wasAsked;
  const age = String(Math.floor((ageMs ?? 0) / MS_PER_SECOND));
  const headers = isHit ? ["X-Cache", "HIT", "Age", age] : ["X-Cache", "MISS"];
  return { ...reply, headers: [...reply.headers, ...headers] };
}
