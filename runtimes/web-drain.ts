// A graceful stop on `Bun.serve`, which shows no connections. Its port stays open and refuses new requests, while those
// that have begun get their replies. Streams are cut when the port closes.
import { textReply } from "../src/http/reply.ts";
import { ERROR_HEADER } from "../src/types/error.ts";
import type { Handle } from "./node/http.ts";

/** The time for a reply to leave. */
const FLUSH_MS = 200;
const HEADERS = ["Connection", "close", ERROR_HEADER, "shutting-down"];

/** Counts the requests that have no reply yet. */
export class WebDrain {
  #pending = 0;
  #isDraining = false;
  #flushedAtMs = 0;

  guard(handle: Handle): Handle {
    return (request) => {
      if (this.#isDraining) return textReply(503, "This agent is shutting down", HEADERS);
      const answer = handle(request);
      if (!(answer instanceof Promise)) return answer;
      let isPending = true;
      const ended = (): void => {
        if (isPending) this.#pending -= 1;
        isPending = false;
        if (this.#isDraining) this.#flushedAtMs = performance.now() + FLUSH_MS;
      };
      this.#pending += 1;
      // An abandoned blocking query never gets a reply.
      if (request.method === "GET") request.onGone(ended, true);
      void answer.then(ended);
      return answer;
    };
  }

  begin(): void {
    this.#isDraining = true;
  }

  isDone(): boolean {
    return this.#pending === 0 && performance.now() >= this.#flushedAtMs;
  }
}
