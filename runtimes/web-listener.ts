// Code shared by the HTTP listeners of Bun and Deno. Their servers do not expose connections, so those cannot be
// counted or refused. The per-client limit applies to requests in flight instead, such as blocking queries, slow
// uploads and log streams. Requests that are answered synchronously are not counted and cost nothing here.
import { RETRY_AFTER } from "../src/http/error-replies.ts";
import { type Reply, textReply, toResponse } from "../src/http/reply.ts";
import { WebRequest } from "../src/http/web-request.ts";
import type { DescriptorBudget } from "./node/descriptor-limit.ts";
import { BUSY_TEXT, FULL_TEXT, type Handle } from "./node/http.ts";

type Chunk = Uint8Array<ArrayBuffer>;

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
  readonly #room: DescriptorBudget | undefined;
  /** Limit on requests in flight across all clients. */
  readonly #heldMax: number;
  #max: number;
  #held = 0;
  readonly #heldBy = new Map<string, number>();

  /** @param max limit on requests in flight per address; 0 for no limit @param room the process's descriptor budget */
  constructor(handle: Handle, max: number, facts: ConnectionFacts<C>, room?: DescriptorBudget) {
    this.#handle = handle;
    this.#room = room;
    this.#heldMax = room?.clientsMax ?? Number.POSITIVE_INFINITY;
    this.#max = max;
    this.#facts = facts;
  }

  /** Applies a changed limit to new requests. */
  limit(max: number): void {
    this.#max = max;
  }

  /** Answers a request, synchronously if possible. @param target the request target, exactly as sent */
  answer(request: Request, target: string, context: C): Response | Promise<Response> {
    const asked = new WebRequest(request, () => this.#facts.address(request, context), target);
    if (this.#max > 0 && this.#held >= this.#max && (this.#heldBy.get(asked.remoteAddress) ?? 0) >= this.#max)
      return toResponse(textReply(429, BUSY_TEXT, RETRY_AFTER));
    if (this.#held >= this.#heldMax) {
      this.#room?.refused();
      return toResponse(textReply(503, FULL_TEXT, ["Connection", "close"]));
    }
    const reply = this.#handle(asked);
    if (reply instanceof Promise) return this.#answerLater(reply, request, context, asked.remoteAddress);
    if (!(reply.body instanceof ReadableStream)) return toResponse(reply);
    return released(reply, this.#hold(request, context, asked.remoteAddress));
  }

  /** The agent never answers an abandoned blocking query, but Deno keeps the connection until it gets a response. */
  #answerLater(reply: Promise<Reply>, request: Request, context: C, address: string): Promise<Response> {
    return new Promise((resolve) => {
      let isGone = false;
      const release = this.#hold(request, context, address, () => {
        isGone = true;
        resolve(new Response(null));
      });
      void reply.then((late) => {
        const response = released(late, release);
        if (isGone) void response.body?.cancel().catch(() => {});
        else resolve(response);
      });
    });
  }

  /**
   * Counts a request as in flight, and returns a function that releases it.
   * @param gone called when the client of a GET disconnects
   */
  #hold(request: Request, context: C, address: string, gone: () => void = () => {}): () => void {
    const facts = this.#facts;
    facts.held?.(request, context, true);
    this.#held += 1;
    this.#heldBy.set(address, (this.#heldBy.get(address) ?? 0) + 1);
    let held = true;
    const release = (): void => {
      if (!held) return;
      held = false;
      facts.held?.(request, context, false);
      this.#held -= 1;
      const left = (this.#heldBy.get(address) ?? 1) - 1;
      if (left === 0) this.#heldBy.delete(address);
      else this.#heldBy.set(address, left);
    };
    const leave = (): void => {
      release();
      gone();
    };
    if (request.method === "GET") request.signal.addEventListener("abort", leave, { once: true });
    return release;
  }
}

/** Calls `release` when a streamed body ends or is cancelled, and immediately for any other body. */
function released(reply: Reply, release: () => void): Response {
  const { body } = reply;
  if (body instanceof ReadableStream) return toResponse({ ...reply, body: told(body, release) });
  release();
  return toResponse(reply);
}

function told(body: ReadableStream<Chunk>, ended: () => void): ReadableStream<Chunk> {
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
