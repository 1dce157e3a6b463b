// The per-client limit on Bun and Deno. It counts requests that wait for their reply, such as blocking queries, slow
// uploads and log streams, and not connections. Requests that are answered synchronously are not counted.
import { RETRY_AFTER } from "../src/http/error-replies.ts";
import { endlessReply, isEndless, type Reply, stopTextOf, textReply } from "../src/http/reply.ts";
import type { HttpRequest } from "../src/http/request.ts";
import { ERROR_HEADER } from "../src/types/error.ts";
import { BUSY_TEXT, type Handle, type HttpListener, type HttpListenerOptions, listenHttp } from "./node/http.ts";
import { isHeartbeat } from "./node/http/heartbeats.ts";
import { isWrite } from "./node/sockets/connection.ts";
import { UNAWAITED_MAX } from "./node/sockets/connection-limits.ts";
import { atLimit, HTTP_LIMIT, type LimitReport } from "./node/sockets/limit-report.ts";

type Chunk = Uint8Array<ArrayBuffer>;

/** Counts held requests by address. */
export class HeldRequests {
  /** The limit for one address; 0 for none. */
  max: number;
  #count = 0;
  #unawaited = 0;
  readonly #countOf = new Map<string, number>();
  readonly #report: LimitReport | undefined;

  constructor(max: number, report?: LimitReport) {
    this.#report = report;
    this.max = max;
  }

  /** The 429 for a client that is at its limit, or else null. For heartbeats the limit is twice as high. */
  #refusal(request: HttpRequest): Reply | null {
    const { max } = this;
    // Reading the address can cost system calls.
    if (max === 0 || this.#count < max) return null;
    const allowed = isHeartbeat(request.method, request.target) ? 2 * max : max;
    if ((this.#countOf.get(request.remoteAddress) ?? 0) < allowed) return null;
    this.#report?.refused(request.remoteAddress, atLimit(max, HTTP_LIMIT));
    return textReply(429, BUSY_TEXT, [...RETRY_AFTER, ERROR_HEADER, "rate-limited"]);
  }

  /** Counts a request until its reply is complete or its client is gone. */
  #hold(request: HttpRequest, answer: Reply | Promise<Reply>): Reply | Promise<Reply> {
    let isHeld = true;
    this.#count += 1;
    let freePlace = this.#takePlace(request.remoteAddress);
    // A write stops counting toward its client's limit when the client hangs up, as in `ConnectionLimit.inputEnded`.
    // Far from the limit, listening for that is not worth its cost.
    const forget =
      this.max > 0 && this.#count > this.max / 2 && isWrite(request.method)
        ? request.onHangUp?.(() => {
            if (!isHeld || this.#unawaited >= UNAWAITED_MAX) return;
            freePlace();
            this.#unawaited += 1;
            freePlace = () => void (this.#unawaited -= 1);
          })
        : undefined;
    const release = (): void => {
      if (!isHeld) return;
      isHeld = false;
      this.#count -= 1;
      forget?.();
      freePlace();
    };
    // The agent never answers an abandoned blocking query. This is only a hint, so a half-closed client gets its reply.
    if (request.method === "GET") request.onGone(release, true);
    const finish = (reply: Reply): Reply => {
      const { headers, body } = reply;
      if (body instanceof ReadableStream)
        return isEndless(body)
          ? endlessReply(headers, watched(body, release), stopTextOf(body))
          : { ...reply, body: watched(body, release) };
      release();
      return reply;
    };
    return answer instanceof Promise ? answer.then(finish) : finish(answer);
  }

  /** Puts the limit in front of `handle`. */
  guard(handle: Handle): Handle {
    return (request) => {
      const answer = this.#refusal(request) ?? handle(request);
      return isWhole(answer) ? answer : this.#hold(request, answer);
    };
  }

  /** Counts one more request of this address. Returns a function that undoes that. */
  #takePlace(address: string): () => void {
    this.#add(address, 1);
    return () => this.#add(address, -1);
  }

  #add(address: string, step: number): void {
    const count = (this.#countOf.get(address) ?? 0) + step;
    if (count === 0) this.#countOf.delete(address);
    else this.#countOf.set(address, count);
  }
}

/** True for a reply that can be written at once. */
const isWhole = (answer: Reply | Promise<Reply>): boolean =>
  !(answer instanceof Promise || answer.body instanceof ReadableStream);

/** The same stream. Calls `ended` when it ends, fails or is cancelled. */
function watched(body: ReadableStream<Chunk>, ended: () => void): ReadableStream<Chunk> {
  const reader = body.getReader();
  return new ReadableStream<Chunk>(
    {
      async pull(controller) {
        try {
          const { done, value } = await reader.read();
          if (!done) {
            controller.enqueue(value);
            return;
          }
          controller.close();
        } catch (error) {
          controller.error(error);
        }
        ended();
      },
      async cancel(reason) {
        ended();
        await reader.cancel(reason);
      },
    },
    { highWaterMark: 0 },
  );
}

/** Like `listenHttp`, but limits a client's held requests instead of its connections. */
export async function listenWithHeldLimit(handle: Handle, options: HttpListenerOptions): Promise<HttpListener> {
  const held = new HeldRequests(options.connectionsPerClientMax, options.report);
  const listener = await listenHttp(held.guard(handle), { ...options, connectionsPerClientMax: 0 });
  return { ...listener, limit: (max) => void (held.max = max) };
}
