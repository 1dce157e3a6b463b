// Sends one outbound HTTP request with a timeout and reads the start of the reply, for HTTP checks and watch handlers.
// Uses the platform's HTTP client if it has one, and `fetch` otherwise.
import type { Timers } from "../host/timers.ts";
import { inTime, unlessAborted } from "../host/unless-aborted.ts";
import type { HttpProbeAnswer, HttpProbeRequest, Platform } from "../platform.ts";
import { OperationalError } from "../types/error.ts";
import { concat } from "../util/bytes.ts";
import { readUpTo } from "../util/chunks.ts";

/** An HTTP request without its abort signal. */
export type Asked = Omit<HttpProbeRequest, "signal">;

/** The start of a reply. */
export interface Exchange {
  status: number;
  reason: string;
  /** The first bytes of the body. */
  body: Uint8Array;
  /** The Retry-After header. */
  retryAfter?: string | undefined;
}

/** Dependencies of `exchange`. */
export interface ExchangeMeans {
  platform: Pick<Platform, "fetch" | "http">;
  timers: Timers;
}

/**
 * Sends a request and reads at most `bodyBytesMax` of the reply. Ends within `timeoutMs`, or when `signal` aborts.
 * @throws Error if there is no reply. The innermost cause gives the reason.
 */
export async function exchange(
  asked: Asked,
  { timeoutMs, bodyBytesMax }: { timeoutMs: number; bodyBytesMax: number },
  means: ExchangeMeans,
  signal: AbortSignal,
): Promise<Exchange> {
  return inTime(means.timers, timeoutMs, signal, async (inner) => {
    const { status, reason, body, retryAfter } = await send({ ...asked, signal: inner }, means.platform);
    return { status, reason, retryAfter, body: await readHead(body, bodyBytesMax, inner) };
  });
}

function send(asked: HttpProbeRequest, platform: ExchangeMeans["platform"]): Promise<HttpProbeAnswer> {
  const { url, method, headers, body, followRedirects, signal } = asked;
  if (platform.http !== undefined) return unlessAborted(platform.http.request(asked), signal);
  const lacking = beyondFetch(asked);
  if (lacking !== null) return Promise.reject(new Error(`this runtime's fetch cannot ${lacking}`));
  const request = new Request(url, {
    method,
    headers,
    ...(body === "" ? null : { body }),
    redirect: followRedirects ? "follow" : "manual",
    signal,
  });
  return unlessAborted(platform.fetch(request), signal).then((response) => {
    // With `redirect: "manual"`, browsers hide the redirect's status.
    if (response.type === "opaqueredirect")
      throw new OperationalError("refused", "redirected, and redirects are disabled", { subcode: "redirected" });
    const retryAfter = response.headers.get("retry-after") ?? undefined;
    return { status: response.status, reason: response.statusText, body: response.body, retryAfter };
  });
}

/** Describes a request option that `fetch` would ignore or reject, for an error message. Null if there is none. */
function beyondFetch({ url, method, headers, body, tlsSkipVerify, tlsServerName }: Asked): string | null {
  if (headers.some(([name]) => name.toLowerCase() === "host")) return "set the Host header";
  if (body !== "" && /^(get|head)$/i.test(method)) return `send a body with ${method}`;
  if (!/^https:/i.test(url)) return null;
  if (tlsSkipVerify) return "skip the verification of certificates (tls_skip_verify)";
  return tlsServerName === "" ? null : "set the name for TLS (tls_server_name)";
}

/** Reads at most `maxBytes` of a body. If the body is cut off, returns the bytes received so far. */
async function readHead(
  body: ReadableStream<Uint8Array> | null,
  maxBytes: number,
  signal: AbortSignal,
): Promise<Uint8Array> {
  if (body === null) return new Uint8Array(0);
  const reader = body.getReader();
  // An error only ends the body: the headers arrived, so the status is still valid.
  const read = () => unlessAborted(reader.read(), signal).catch(() => ({}));
  // One less, so that a full head does not wait for another chunk.
  const { chunks } = await readUpTo(read, maxBytes - 1);
  // Do not wait for the connection to close.
  void reader.cancel().catch(() => {});
  return concat(chunks).subarray(0, maxBytes);
}
