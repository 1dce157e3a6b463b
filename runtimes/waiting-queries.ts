// Gives blocking queries their current answer when the agent stops. They wait in many places: at other agents, in the
// cache, or on local services. So each is asked again without its wait, and the first reply counts.
import { Retargeted } from "../src/http/canonical-path.ts";
import { errorReply } from "../src/http/error-replies.ts";
import type { Reply } from "../src/http/reply.ts";
import type { HttpRequest } from "../src/http/request.ts";
import { OperationalError } from "../src/types/error.ts";
import { andThen } from "../src/util/and-then.ts";
import { InFlight } from "../src/util/in-flight.ts";

const BLOCKING = /[?&](?:index=0*[1-9]|hash=[^&])/;

/** True if the request may wait for a change. */
export const isBlocking = ({ method, target }: Pick<HttpRequest, "method" | "target">): boolean =>
  method === "GET" && target.includes("?") && BLOCKING.test(target);

/**
 * The same request with a wait of 1 ms, since 0 would mean the default. It goes first in the query string, because the
 * first of two `wait` parameters counts.
 */
const withoutWait = (request: HttpRequest): HttpRequest =>
  new Retargeted(request, request.target.replace("?", "?wait=1ms&"));

/** The blocking queries at an agent's ports. */
export class WaitingQueries {
  readonly #handle: (request: HttpRequest) => Reply | Promise<Reply>;
  readonly #waiting = new InFlight<number, { request: HttpRequest; settle(reply: Reply): void }>();
  #added = 0;
  #isEnding = false;

  constructor(handle: (request: HttpRequest) => Reply | Promise<Reply>) {
    this.#handle = handle;
  }

  /** Takes every request. */
  readonly handle = (request: HttpRequest): Reply | Promise<Reply> => {
    const answer = this.#handle(this.#isEnding && isBlocking(request) ? withoutWait(request) : request);
    if (!(answer instanceof Promise) || !isBlocking(request)) return answer;
    return new Promise((resolve) => {
      const key = this.#added++;
      let isSettled = false;
      // An abandoned query never gets a reply.
      const forget = request.onGone(() => this.#waiting.delete(key), true);
      const settle = (reply: Reply): void => {
        if (isSettled && reply.body instanceof ReadableStream) reply.body.cancel().catch(() => {});
        isSettled = true;
        this.#waiting.delete(key);
        forget();
        resolve(reply);
      };
      this.#waiting.set(key, { request, settle });
      void answer.then(settle);
    });
  };

  /** From now on, no query waits for a change. */
  answer(): void {
    this.#isEnding = true;
    for (const { request, settle } of this.#waiting.values()) void andThen(this.#handle(withoutWait(request)), settle);
  }

  /** Ends those that have no answer, as when there is no leader. */
  refuse(): void {
    const reply = errorReply(new OperationalError("shutting-down", "This agent is shutting down"), () => {});
    for (const { settle } of this.#waiting.values()) settle(reply);
  }
}
