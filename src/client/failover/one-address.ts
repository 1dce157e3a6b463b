// A client with `address` sends a write once, but a proxy or a browser may repeat it. So a write that is not safe to
// repeat gets an idempotency key, in a form that cannot make it fail. See "One address" in ../DESIGN.md.
//
// There are two forms. A key in the `Idempotency-Key` header does no harm where it is not known. The strict form, below
// `/v1/once/`, costs the servers less and protects for longer, but Consul or a proxy may refuse that path.
import { isRuntimeFetch, isStream, wasUnsent } from "../call-fetch.ts";
import { type Clock, systemClock } from "../clock.ts";
import type { ExchangeOwner } from "../exchange.ts";
import { identityOf, processWide, type Sharer } from "../process-wide.ts";
import type { Carried, Ready, Received } from "../received.ts";
import { discard } from "../redirects.ts";
import {
  HEADER_KEYS_MAX,
  FEATURE_AGAIN_MAX_MS,
  KEYLESS_MS,
  BALANCER_MS,
  STRICT_BYTES_MAX,
} from "../retries-and-timeouts.ts";
import { foreignReplyTest } from "../foreign-replies.ts";
import type { ClientRequest, Keys } from "../transport.ts";
import { withDefaults } from "../with-defaults.ts";
import { randomKey, Slots, strictUrl } from "./slots.ts";
import { isCrossOrigin, isUnsafeToRepeat, judgeReply, VERDICT_HEADER } from "./verdict.ts";

const KEY_HEADER = "Idempotency-Key";

/** What the transport knows of a write. */
interface Write {
  readonly request: ClientRequest;
  readonly ready: Ready;
  /** Its limit on silence. */
  readonly limitMs: number;
}

/** A test's clock may repeat its random numbers, and two writes with one key would count as one. */
const random = (): number =>
  (globalThis.crypto?.getRandomValues(new Uint32Array(1))[0] ?? systemClock.random() * 2 ** 32) / 2 ** 32;

/** Returns the keys of a client with these options. */
export const keysOf =
  (client: ExchangeOwner & Sharer): Keys =>
  (base, request, limitMs) =>
    isUnsafeToRepeat(request) ? (ready) => withKey(client, base, { request, ready, limitMs }) : undefined;

function withKey(client: ExchangeOwner & Sharer, base: string, write: Write): Carried {
  const { fetch = globalThis.fetch } = client;
  const address = processWide(client, `keys ${base} ${identityOf(fetch ?? globalThis)}`, () => {
    // Only the command line brings its own class of headers.
    const isReal = isRuntimeFetch(fetch ?? {}) || !!client.Headers;
    return new OneAddress(
      base.slice(0, -"/v1/".length),
      { ...withDefaults(systemClock, client.clock), random },
      isReal,
    );
  });
  const state = { isInDoubt: false, address: undefined };
  return Object.assign(state, { reply: address.send(write, state) });
}

/** The keys for one address. This is only data, so requests at the edge can share it. */
class OneAddress {
  readonly #url: string;
  readonly #clock: Clock;
  readonly #slots: Slots;
  /** False while `fetch` may be a mock, which would not expect another request. */
  #isReal: boolean;
  /** How many keys in a header it has honoured. */
  #honoured = 0;
  /** True while the strict form is known to get through. */
  #takesStrict = false;
  #askAt = -Infinity;
  #pauseMs = KEYLESS_MS;

  /** @param url has its scheme, and no slash at the end */
  constructor(url: string, clock: Clock, isReal: boolean) {
    this.#isReal = isReal;
    this.#url = url;
    this.#clock = clock;
    this.#slots = new Slots(clock);
  }

  async send({ request, ready, limitMs }: Write, state: { isInDoubt: boolean }): Promise<Received> {
    const { url, init } = ready;
    const headers = init.headers as Headers;
    const isPage = isCrossOrigin(this.#url);
    const send = (to: string): Promise<Received> => {
      if (init.signal.aborted) throw init.signal.reason;
      state.isInDoubt = true;
      return ready
        .send(to, init, () => {})
        .catch((error: unknown) => {
          state.isInDoubt = !wasUnsent(error, to);
          // A page cannot tell a refusal by CORS from an outage, so it asks again.
          if (isPage) [this.#takesStrict, this.#askAt] = [false, -Infinity];
          throw error;
        });
    };
    if (headers.has(KEY_HEADER)) return send(url);
    // The strict form carries the write's start time, which may be too old after a long upload. A page of another
    // origin has no other form.
    const { length = init.body ? Infinity : 0 } = Object(init.body) as { length?: number };
    if (isPage ? !isStream(init.body) : length <= STRICT_BYTES_MAX) {
      if (!this.#takesStrict && this.#clock.now() >= this.#askAt && this.#needsStrict(limitMs, isPage))
        await this.#ask(ready, isPage);
      const reply = this.#takesStrict && (await this.#sendStrict(request, url, send));
      if (reply) return reply;
    }
    // CORS may refuse the header.
    if (!isPage) headers.set(KEY_HEADER, randomKey(this.#clock));
    const reply = await send(url);
    if (reply.response.headers?.get(VERDICT_HEADER) === "honoured") this.#honoured++;
    this.#isReal ||= this.#honoured > 0 || reply.response.type === "cors";
    return reply;
  }

  /**
   * Whether the strict form is worth trying. Each key in a header takes a row of its own in the store, and protects for
   * only a minute. So a busy process and a long call need it, as does a page of another origin, which cannot use the
   * header.
   */
  #needsStrict(limitMs: number, isPage: boolean): boolean {
    return this.#isReal && (isPage || this.#honoured >= HEADER_KEYS_MAX || limitMs > BALANCER_MS);
  }

  /** Tries the strict form on a read, since a proxy may do anything with a path that it does not know. */
  async #ask(ready: Ready, isPage: boolean): Promise<void> {
    // Meanwhile other writes use the header, which a page cannot.
    if (!isPage) this.#askAt = this.#clock.now() + this.#pauseMs;
    const init = { ...ready.init, method: "GET", body: null };
    const reply = await ready.send(`${this.#url}/v1/once/status/leader`, init).catch(() => {});
    if (reply && reply.text === undefined) discard(reply.response);
    this.#takesStrict = !!reply?.response.headers?.get(VERDICT_HEADER);
    if (this.#takesStrict) this.#pauseMs = KEYLESS_MS;
    else this.#pause();
  }

  /** Returns undefined if the key was refused, so that nothing was written. */
  async #sendStrict(
    { method, path }: ClientRequest,
    url: string,
    send: (url: string) => Promise<Received>,
  ): Promise<Received | undefined> {
    const slot = this.#slots.take();
    const sentAt = this.#clock.now();
    const target = url.slice(`${this.#url}/v1/`.length);
    const reply = await send(strictUrl(this.#url, target, slot)).finally(() => this.#slots.release(slot));
    const { response, text } = reply;
    const tookMs = this.#clock.now() - sentAt;
    this.#slots.learn(response, tookMs);
    const { kind } = judgeReply(
      reply,
      "keyed",
      !response.ok && foreignReplyTest()(`${method} ${path}`, response, text),
    );
    if (kind !== "keyless" && kind !== "expired") return reply;
    // This may answer a proxy's repeat, after the servers have forgotten the first attempt.
    if (tookMs > BALANCER_MS) throw this.#slots.expiredError();
    if (kind === "keyless" && response.headers?.get(VERDICT_HEADER) !== "full") this.#pause();
  }

  #pause(): void {
    this.#takesStrict = false;
    this.#askAt = this.#clock.now() + this.#pauseMs;
    this.#pauseMs = Math.min(2 * this.#pauseMs, FEATURE_AGAIN_MAX_MS);
  }
}
