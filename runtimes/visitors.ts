// Serves an embedded agent's API to the visitors of the program that it runs in. Unlike the program itself, a visitor
// is a stranger: it gets neither the agent's default token nor the trust that loopback has.
import { ANONYMOUS_SECRET_ID } from "../src/acl/builtin.ts";
import type { Agent } from "../src/agent/agent.ts";
import { errorReply } from "../src/http/error-replies.ts";
import { isEndless, type Reply, stopTextOf, textReply } from "../src/http/reply.ts";
import { type HttpRequest, UNKNOWN_ADDRESS } from "../src/http/request.ts";
import { tokenOf } from "../src/http/request-token.ts";
import { WebRequest } from "../src/http/web-request.ts";
import type { RunningAgent } from "../src/running-agent.ts";
import { invalid, OperationalError } from "../src/types/error.ts";
import { andThen } from "../src/util/and-then.ts";
import { utf8 } from "../src/util/bytes.ts";
import { plainAddress } from "../src/util/ip-address.ts";
import { HeldRequests } from "./held-requests.ts";
import { limitReport } from "./node/sockets/limit-report.ts";
import { isBlocking } from "./waiting-queries.ts";

/** Options for mounting an agent's API in an app. */
export interface ApiOptions {
  /**
   * Set it if the app's own middleware decides who may use the API. Without it, the agent's ACLs must deny by default.
   */
  guardedByApp?: boolean;
}

/** What the app's server knows about a visitor's request. */
export interface ApiVisit {
  /** The start of the URL's path that leads to the API, without a final slash. */
  readonly prefix: string;
  /** The address at the other end of the connection, if it is known. */
  readonly address: string | undefined;
  /** Called if the reply may be silent for minutes, so that the server can lift its idle timeout. */
  readonly onWait: () => void;
}

/** Answers a visitor's request. It never throws or rejects. */
export type ServeVisitor = (request: Request, visit: ApiVisit) => Response | Promise<Response>;

const STOPPING = new OperationalError("shutting-down", "This agent is shutting down");
/** Nobody reads it, but the app's middleware waits for a reply. The status is nginx's, which logs know. */
const GONE = textReply(499, "The client has closed the request");

class VisitorRequest extends WebRequest {
  readonly #url: string;

  constructor(request: Request, { prefix, address }: ApiVisit) {
    super(request, () => (address ? plainAddress(address) : UNKNOWN_ADDRESS), prefix);
    this.#url = request.url;
  }

  override header(name: string): string | null {
    const value = super.header(name);
    // Over HTTP/2, only the URL has the host.
    if (name === "host") return value ?? URL.parse(this.#url)?.host ?? null;
    if (name !== "x-consul-token" || value) return value;
    // A request without any token would get the agent's default one.
    return tokenOf({ header: (other) => super.header(other) }, null) || ANONYMOUS_SECRET_ID;
  }
}

/** The visitors of one agent, at all the places where its API is mounted. */
export class Visitors {
  readonly #agent: Agent;
  readonly #held: HeldRequests;
  readonly #handle: RunningAgent["handle"];
  /** A function that ends it, for each request or streamed body in flight. The value is true if a stop waits for it. */
  readonly #open = new Map<() => void, boolean>();
  #isStopping = false;

  constructor({ agent, handle }: RunningAgent) {
    this.#agent = agent;
    this.#held = new HeldRequests(
      0,
      limitReport("http", () => agent),
    );
    this.#handle = this.#held.guard(handle);
  }

  /**
   * Returns the handler for visitors, after checking that ACLs keep strangers out. Those settings change only with a
   * restart, so a later reload cannot undo the check.
   * @throws OperationalError if nothing would keep a visitor out
   */
  admit({ guardedByApp }: ApiOptions = {}): ServeVisitor {
    const { enabled, defaultPolicy, downPolicy } = this.#agent.config.acl;
    if (guardedByApp !== true && !(enabled && defaultPolicy === "deny" && downPolicy !== "allow"))
      throw invalid(
        "every visitor could read and change everything in this agent. Start it with acl.enabled = true and " +
          'acl.default_policy = "deny", and without acl.down_policy = "allow". ' +
          "If the app's own middleware keeps strangers out, pass { guardedByApp: true }",
      );
    return (request, visit) =>
      andThen(this.#answer(new VisitorRequest(request, visit), visit), (reply) => responseOf(reply, visit.prefix));
  }

  /** True while a request that waits for no change has no reply. */
  get isBusy(): boolean {
    return this.#open.values().some(Boolean);
  }

  /** Refuses new requests, and ends blocking queries and streams. */
  stop(): void {
    this.#isStopping = true;
    for (const [end, isAwaited] of this.#open) if (!isAwaited) end();
  }

  /** Ends all that is left. */
  close(): void {
    for (const end of this.#open.keys()) end();
  }

  #answer(request: HttpRequest, visit: ApiVisit): Reply | Promise<Reply> {
    if (this.#isStopping) return stopping();
    this.#held.max = this.#agent.reloaded.limits.httpMaxConnsPerClient;
    const answer = this.#handle(request);
    if (!(answer instanceof Promise)) return this.#followed(answer, request, visit);
    if (request.method === "GET") visit.onWait();
    const { promise, resolve } = Promise.withResolvers<Reply>();
    const settle = (reply: Reply): void => {
      if (this.#open.delete(end)) {
        forget();
        resolve(this.#followed(reply, request, visit));
      } else if (reply.body instanceof ReadableStream) reply.body.cancel().catch(() => {});
    };
    const end = (): void => settle(stopping());
    this.#open.set(end, !isBlocking(request));
    // The agent never answers an abandoned blocking query.
    const forget = request.onGone(() => settle(GONE));
    void answer.then(settle);
    return promise;
  }

  /** Makes a streamed body end when its visitor leaves or the agent stops. */
  #followed(reply: Reply, request: HttpRequest, visit: ApiVisit): Reply {
    const { status, headers, body } = reply;
    if (!(body instanceof ReadableStream)) return reply;
    visit.onWait();
    const reader = body.getReader();
    let isCut = false;
    const release = (): void => {
      this.#open.delete(cut);
      forget();
    };
    const cut = (): void => {
      isCut = true;
      release();
      reader.cancel().catch(() => {});
    };
    this.#open.set(cut, false);
    const forget = request.onGone(cut);
    const pull = async (controller: ReadableStreamDefaultController): Promise<void> => {
      const { done, value } = await reader.read().catch((error: unknown) => (release(), Promise.reject(error)));
      if (!done) return controller.enqueue(value);
      release();
      // Half of a list or a snapshot must not look whole.
      if (isCut && !isEndless(body)) return controller.error(STOPPING);
      if (isCut && stopTextOf(body) !== "") controller.enqueue(utf8(stopTextOf(body)));
      controller.close();
    };
    // Middleware that compresses would hold lines back until its buffer is full.
    const all = isEndless(body) ? [...headers, "Cache-Control", "no-transform"] : headers;
    return { status, headers: all, body: new ReadableStream({ pull, cancel: cut }, { highWaterMark: 0 }) };
  }
}

const stopping = (): Reply => errorReply(STOPPING, () => {});

/** Each response has its own headers, because the app may add a visitor's cookie. A record is their fastest form. */
function responseOf({ status, headers: flat, body }: Reply, prefix: string): Response {
  const headers: Record<string, string> = {};
  for (let at = 0; at < flat.length; at += 2) {
    const name = flat[at] as string;
    const value = flat[at + 1] as string;
    headers[name] = Object.hasOwn(headers, name) ? `${headers[name]}, ${value}` : value;
  }
  if (headers.Location?.startsWith("/")) headers.Location = prefix + headers.Location;
  return new Response(body, { status, headers });
}
