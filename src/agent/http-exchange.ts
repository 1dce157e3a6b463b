// Sends one outbound HTTP request with a timeout, for checks, watch handlers, alerts and metric sinks. It reads the
// whole reply, because a server whose client hangs up logs a broken pipe.
// Uses the platform's HTTP client if it has one, and `fetch` otherwise.
import type { Timers } from "../host/timers.ts";
import { withStallAwareTimeout, unlessAborted } from "../host/unless-aborted.ts";
import type { HttpProbeAnswer, HttpProbeRequest, Platform } from "../platform.ts";
import { OperationalError } from "../types/error.ts";
import { concat } from "../util/bytes.ts";
import { readUpTo } from "../util/chunks.ts";
import { Tail } from "../util/tail.ts";

/** A longer body is taken for endless. Reading it until the timeout would keep the agent's one thread busy. */
const READ_BYTES_MAX = 64 * 1024 * 1024;
/**
 * Each chunk counts as at least this many bytes toward `READ_BYTES_MAX`, so that a flood of short ones ends soon too.
 */
const CHUNK_COST = 1024;
/** Chunks that have already arrived are read without a break, so other work gets a turn after this many. */
const TURN_CHUNKS = 2048;

/** An HTTP request without its abort signal. */
export type PlainHttpRequest = Omit<HttpProbeRequest, "signal">;

/** A reply. */
export interface HttpExchangeReply {
  status: number;
  reason: string;
  /** The part of the body that was kept. */
  body: Uint8Array;
  /** The Retry-After header. */
  retryAfter?: string | undefined;
  /** Resolves when the rest of the body has been read or given up. */
  drained: Promise<void>;
}

/** Dependencies of `exchange`. */
export interface ExchangeMeans {
  platform: Pick<Platform, "fetch" | "http">;
  timers: Timers;
}

/** How long an exchange may take, and what it keeps of the body. */
export interface ExchangeLimits {
  timeoutMs: number;
  bodyBytesMax: number;
  /** A caller that wants the start gets it at once, and the rest is read after that. */
  keeps: "start" | "end";
}

/**
 * Sends a request and reads the reply. Ends within `timeoutMs` plus the agent's own delays, or when `signal` aborts.
 * A body that is cut off or does not end is no error: the headers arrived, so the status is still valid.
 * @throws Error if there is no reply. The innermost cause gives the reason.
 */
export function exchange(
  asked: PlainHttpRequest,
  { timeoutMs, bodyBytesMax, keeps }: ExchangeLimits,
  { platform, timers }: ExchangeMeans,
  signal: AbortSignal,
): Promise<HttpExchangeReply> {
  return new Promise((resolve, reject) => {
    const drained: Promise<void> = withStallAwareTimeout(timers, timeoutMs, signal, async (inner) => {
      const reply = await send({ ...asked, signal: inner }, platform);
      const { status, reason, retryAfter } = reply;
      const answer = (kept: Uint8Array): void => resolve({ status, reason, retryAfter, body: kept, drained });
      const reader = new BodyReader(reply, timers, inner);
      if (keeps === "start") answer(await reader.start(bodyBytesMax));
      answer(await reader.end(keeps === "end" ? bodyBytesMax : 0));
    }).catch(reject);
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
function beyondFetch({ url, method, headers, body, tlsSkipVerify, tlsServerName }: PlainHttpRequest): string | null {
  if (headers.some(([name]) => name.toLowerCase() === "host")) return "set the Host header";
  if (body !== "" && /^(get|head)$/i.test(method)) return `send a body with ${method}`;
  if (!/^https:/i.test(url)) return null;
  if (tlsSkipVerify) return "skip the verification of certificates (tls_skip_verify)";
  return tlsServerName === "" ? null : "set the name for TLS (tls_server_name)";
}

/** Reads a body until it ends, fails or is aborted. */
class BodyReader {
  readonly #reader: HttpProbeAnswer["reader"];
  readonly #timers: Timers;
  readonly #signal: AbortSignal;

  constructor(reply: HttpProbeAnswer, timers: Timers, signal: AbortSignal) {
    this.#reader = reply.reader ?? reply.body?.getReader();
    this.#timers = timers;
    this.#signal = signal;
  }

  /** The first bytes. */
  async start(bytesMax: number): Promise<Uint8Array> {
    // One less, so that a full start does not wait for another chunk.
    const { chunks } = await readUpTo(() => this.#read(), bytesMax - 1);
    return concat(chunks).subarray(0, bytesMax);
  }

  /** Reads the rest, and returns its last bytes. */
  async end(bytesMax: number): Promise<Uint8Array> {
    const tail = new Tail(bytesMax);
    for (let count = 1, cost = 0; cost < READ_BYTES_MAX || tail.total < bytesMax; count++) {
      const { value } = await this.#read();
      if (value === undefined) break;
      tail.push(value);
      cost += Math.max(value.length, CHUNK_COST);
      if (count % TURN_CHUNKS === 0) await this.#timers.sleep(1, this.#signal);
    }
    // Do not wait for the connection to close.
    void this.#reader?.cancel().catch(() => {});
    return tail.bytes();
  }

  async #read(): Promise<{ value?: Uint8Array }> {
    if (this.#reader === undefined || this.#signal.aborted) return {};
    return unlessAborted(this.#reader.read(), this.#signal).catch(() => ({}));
  }
}
