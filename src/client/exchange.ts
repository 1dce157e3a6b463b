// Sends one request to the agent and receives its reply. It gets the token, waits in the queue for a free connection,
// and follows the redirects that are safe. There is no fixed timeout: the request fails when nothing has arrived for
// too long, which is its limit on silence.
import { type callFetch, type ClientFetch, isStream, reason, wasUnsent } from "./call-fetch.ts";
import { isBytes } from "./json.ts";
import { type Attempt, type Carried, isFull, type Queued, type Ready, type Received } from "./received.ts";
import { following, isUpgrade } from "./redirects.ts";
import { ROTATIONS_MAX } from "./retries-and-timeouts.ts";
import { sendOnce, sendRenewal } from "./send-once.ts";
import { SilenceLimit, waitMsOf } from "./silence.ts";
import { unproxied } from "./unproxied.ts";

/** The key under which `fetch` gets a replica's `reload`. Only a test agent looks for it. */
export const RELOAD: unique symbol = /* @__PURE__ */ Symbol.for("proconsul.reload");

/** Ends the message of a write whose reply did not arrive. */
export const MAY_HAVE_HAPPENED = "; the write may have happened";

type TokenFunction = () => string | undefined | Promise<string | undefined>;

/** What an exchange needs of a `ClientRequest`, and the token that goes with it. */
interface Outgoing {
  method: string;
  body?: unknown;
  token: string | TokenFunction | undefined;
  /** Set if the client has `addresses`, or the write needs an idempotency key. */
  carry?: ((ready: Ready) => Carried) | undefined;
  options?: {
    signal?: AbortSignal;
    reload?: unknown;
    lane?: string;
    onProgress?: () => void;
    background?: { fetch: typeof callFetch };
  };
}

/** What a request takes from its client. */
export interface ExchangeOwner {
  fetch?: ClientFetch | { fetch: ClientFetch };
  headers?: Record<string, string>;
  /** The command line brings a lighter class, which loads faster than Node's. */
  Headers?: typeof Headers;
}

/** Sends a request, and knows how far it got. */
export class Exchange {
  readonly #sender: ExchangeOwner;
  readonly #request: Outgoing;
  readonly #url: string;
  readonly #body: unknown;
  readonly #silence: SilenceLimit;
  readonly #queued: Queued | undefined;
  readonly #streams: ((response: Response) => boolean) | undefined;
  /**
   * The request's headers as they were at the call. They are kept only if the client has headers of its own, which a
   * program may change for each call. Otherwise they are built when the request is sent, because a long queue would
   * hold many.
   */
  #kept: Headers | undefined;
  #stage: "getting-token" | "unsent" | "sent" = "unsent";
  #carried: Carried | undefined;

  /** @param streams tells whether the caller reads the body of this response. @throws TypeError for a bad token */
  constructor(
    sender: ExchangeOwner,
    request: Outgoing,
    url: string,
    silence: SilenceLimit,
    queued: Queued | undefined,
    streams?: (response: Response) => boolean,
  ) {
    this.#sender = sender;
    this.#request = request;
    this.#url = url;
    this.#body = copyOf(request.body);
    this.#silence = silence;
    this.#queued = queued;
    this.#streams = streams;
    // A bad header is the caller's mistake, and must not look like an outage.
    if (typeof request.token !== "function") this.#checkHeaders(request.token);
  }

  /** @throws the runtime's error, a TimeoutError or the signal's reason. Then call `fail`. */
  run(): Promise<Received> {
    const { token } = this.#request;
    return this.#silence.run(() => (typeof token === "function" ? this.#rotate(token) : this.#send(token)));
  }

  /** Which of several addresses has failed. */
  get address(): string | undefined {
    return this.#carried?.address;
  }

  /** Leaves the queue, and says what went wrong. */
  fail(cause: unknown): string {
    const { options } = this.#request;
    this.#queued?.end(!!options?.signal?.aborted);
    const why = reason(cause);
    if (this.#stage === "getting-token") return `the token function failed: ${why}`;
    return this.mayHaveHappened(cause) ? why + MAY_HAVE_HAPPENED : why;
  }

  /** Whether this is a write that may have been done, although it failed with `cause`. */
  mayHaveHappened(cause: unknown): boolean {
    if (this.#stage !== "sent" || this.#request.method === "GET") return false;
    return this.#carried?.isInDoubt ?? !wasUnsent(cause, this.#url);
  }

  /** Repeats a refused request if its token has been replaced and deleted while the request waited. */
  async #rotate(source: TokenFunction): Promise<Received> {
    // The function runs before the request takes its turn, because it may call the same agent.
    let token = await this.#ask(source);
    for (let left = ROTATIONS_MAX; ; left--) {
      // A bad token is the function's failure.
      this.#checkHeaders(token);
      const reply = await this.#send(token);
      if (reply.response.status !== 403 || isStream(this.#body) || !left) return reply;
      const refused = token;
      token = await this.#ask(source);
      if (token === refused) return reply;
    }
  }

  async #ask(source: TokenFunction): Promise<string | undefined> {
    this.#stage = "getting-token";
    this.#silence.restart();
    return source();
  }

  #send(token: string | undefined): Promise<Received> {
    this.#stage = "unsent";
    // The queue times its own waits.
    this.#silence.restart(Infinity);
    const waitMs = this.#request.method === "GET" ? waitMsOf(this.#url) : 0;
    const attempt: Attempt = (url) => this.#attempt(url, token, waitMs > 0);
    return this.#queued?.send(this.#url, waitMs, attempt) ?? attempt(this.#url);
  }

  async #attempt(url: string, token: string | undefined, blocks: boolean): Promise<Received> {
    const { method, carry, options = {} } = this.#request;
    const { reload } = options;
    const silence = this.#silence;
    const signal = silence.signal();
    const init = {
      method,
      headers: this.#kept ?? this.#headers(token),
      // The agent may add up to a sixteenth to a blocking query's wait, as jitter.
      body: silence.send(this.#body, blocks ? (waitMsOf(url) * 17) / 16 : 0) as BodyInit,
      // Next.js repeats an answer within a render unless there is a signal, and caches what is not internal.
      // `cache: "no-store"` would throw in a static page, and on Workers with an older compatibility date.
      signal,
      next: { internal: true },
      // `fetch` would take the token and the body to any host.
      redirect: "manual" as const,
      ...(reload ? { [RELOAD]: reload } : {}),
    };
    this.#stage = "sent";
    this.#carried = carry?.({ url, init, mayStream: !!this.#streams, send: this.#oneOfSeveral.bind(this) });
    const reply = await (this.#carried?.reply ?? this.#fetch(url, init, silence, options.onProgress));
    // An agent with too many connections refuses before it reads the request, so nothing was written.
    if (isFull(reply)) this.#stage = "unsent";
    silence.restart(Infinity);
    return reply;
  }

  /**
   * Sends one attempt of a call that fails over. All its attempts share one limit on silence, which only an answer that
   * is arriving extends.
   */
  #oneOfSeveral(url: string, init: RequestInit, onProgress?: () => void): Promise<Received> {
    return this.#fetch(url, init, new SilenceLimit(Infinity, undefined, undefined, false), () => {
      if (!onProgress || init.signal?.aborted) return;
      this.#silence.restart();
      this.#request.options?.onProgress?.();
      onProgress();
    });
  }

  async #fetch(url: string, init: RequestInit, silence: SilenceLimit, onProgress?: () => void): Promise<Received> {
    const { background, lane } = this.#request.options ?? {};
    const send: typeof callFetch = background?.fetch ?? (lane === "renewals" ? sendRenewal : sendOnce);
    const step = (at: string, own: RequestInit): Promise<Response> => send(this.#sender.fetch, at, unproxied(at, own));
    const response = await following(step, url, init, (from, to) => this.#mayFollow(init, from, to));
    const text = this.#streams?.(response)
      ? undefined
      : await silence.text(response, response.ok ? onProgress : undefined);
    return { response, text };
  }

  /**
   * A request with credentials follows a redirect only within an HTTPS origin. Anybody on the way can forge one from
   * HTTP, and one up to HTTPS would hide that every request sends them in plain text first. The program's `fetch` may
   * add credentials too, so it stays on its host.
   */
  #mayFollow({ headers }: RequestInit, from: URL, to: URL): boolean {
    const { fetch, headers: own } = this.#sender;
    const hasSecret =
      !new Headers(own).keys().next().done ||
      (headers as Headers).has("X-Consul-Token") ||
      this.#url.includes("/v1/acl/");
    if (from.origin === to.origin) return !hasSecret || from.protocol === "https:";
    return !hasSecret && (!fetch || isUpgrade(from, to));
  }

  /** Checks the headers as they are now, before the request waits. */
  #checkHeaders(token: string | undefined): void {
    const given = this.#sender.headers;
    const headers = this.#headers(token, given);
    this.#kept = given && headers;
  }

  /** @throws TypeError without the token's text, which the runtime's own error would show */
  #headers(token: string | undefined, given?: ExchangeOwner["headers"]): Headers {
    const headers = new (this.#sender.Headers ?? Headers)(given);
    try {
      if (token) headers.set("X-Consul-Token", token);
      return headers;
    } catch {
      throw new TypeError("the token is an invalid header value: remove its line breaks and special characters");
    }
  }
}

/** The caller may reuse its bytes while the request waits. */
function copyOf(body: unknown): unknown {
  // A Buffer's own `slice` would not copy them.
  if (isBytes(body)) return Uint8Array.prototype.slice.call(body);
  // Plain JavaScript may also pass an ArrayBuffer or another view.
  return Object(body).byteLength ? structuredClone(body) : body;
}
