// The HTTP listener's logic on `Bun.serve`, which exposes no connections, so only requests can be counted and refused.
import { textReply, toResponse } from "../src/http/reply.ts";
import { WebRequest } from "../src/http/web-request.ts";
import { HeldRequests, isWhole } from "./held-requests.ts";
import type { LimitOptions } from "./node/sockets/connection-limits.ts";
import { FULL_TEXT, type Handle } from "./node/http.ts";

/** A runtime's access to a request's connection. `C` is the context that it passes with each request. */
export interface ConnectionFacts<C> {
  /** The client's address, without port. */
  address(request: Request, context: C): string;
  /** Called when a request starts or stops being held. Its connection may be silent in between. */
  held?(request: Request, context: C, held: boolean): void;
}

export class WebAnswers<C> {
  readonly #handle: Handle;
  readonly #facts: ConnectionFacts<C>;
  readonly #limits: LimitOptions;
  readonly #held: HeldRequests;
  /** Limit on held requests across all clients. */
  readonly #heldMax: number;

  /** @param max limit on held requests per address; 0 for no limit */
  constructor(handle: Handle, max: number, facts: ConnectionFacts<C>, limits: LimitOptions = {}) {
    this.#handle = handle;
    this.#limits = limits;
    this.#heldMax = limits.room?.clientsMax ?? Number.POSITIVE_INFINITY;
    this.#held = new HeldRequests(max, limits.report);
    this.#facts = facts;
  }

  /** Applies a changed limit to new requests. */
  limit(max: number): void {
    this.#held.max = max;
  }

  /** Answers a request, synchronously if possible. @param target the request target, exactly as sent */
  answer(request: Request, target: string, context: C): Response | Promise<Response> {
    const facts = this.#facts;
    const asked = new WebRequest(request, () => facts.address(request, context), target);
    const refusal = this.#held.refusal(asked);
    if (refusal !== null) return toResponse(refusal);
    if (this.#held.count >= this.#heldMax) {
      this.#limits.room?.refused(asked.remoteAddress, this.#limits.report);
      return toResponse(textReply(503, FULL_TEXT, ["Connection", "close"]));
    }
    const answer = this.#handle(asked);
    if (isWhole(answer)) return toResponse(answer);
    facts.held?.(request, context, true);
    const held = this.#held.hold(asked, answer, () => facts.held?.(request, context, false));
    if (!(held instanceof Promise)) return toResponse(held);
    // The agent never answers an abandoned blocking query, but Deno keeps the connection until it gets a response.
    return new Promise((resolve) => {
      let isGone = false;
      if (request.method === "GET")
        asked.onGone(() => {
          isGone = true;
          resolve(new Response(null));
        });
      void held.then((reply) => {
        const response = toResponse(reply);
        if (isGone) void response.body?.cancel().catch(() => {});
        else resolve(response);
      });
    });
  }
}
