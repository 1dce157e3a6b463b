// Three agents with one store that follows the strict form's contract, on a virtual clock.
import type { TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import { type Client, type ClientOptions, createClient, type TokenSource } from "../../../src/client/index.ts";
import { FakeClock } from "../fake-clock.ts";

/** What happens to a request. `serve` hands it to an agent, which may be one without keys. */
export type Fate = (serve: (isOld?: boolean) => Response, cluster: FakeCluster) => Response | Promise<Response>;

const AGENT = { "X-Consul-Default-Acl-Policy": "allow", "X-Consul-Index": "1" };
const never = () => new Promise<Response>(() => {});
const reset = () => Promise.reject(new TypeError("read ECONNRESET"));
const reply = (status: number, body: BodyInit, headers = {}) =>
  new Response(body, { status, headers: { ...AGENT, ...headers } });
const said = (word: string) => ({ "X-Proconsul-Idempotency": word });
/** The agent does the work, but the client gets something else. */
const done =
  (instead: () => Response | Promise<Response>, isOld = false): Fate =>
  (serve) => {
    serve(isOld);
    return instead();
  };

export const FATES = {
  well: (serve) => serve(),
  old: (serve) => serve(true),
  refused: () => Promise.reject(new TypeError("connect ECONNREFUSED")),
  silent: never,
  reset,
  doneThenSilent: done(never),
  doneThenReset: done(reset),
  oldThenReset: done(reset, true),
  doneThen502: done(() => new Response("Bad Gateway", { status: 502 })),
  doneThenUnknown: done(() => reply(500, "leadership lost", { "X-Proconsul-Error": "outcome-unknown" })),
  noLeader: () => reply(500, "No cluster leader"),
  fenced: () => reply(500, "No cluster leader", { "X-Proconsul-Error": "no-leader/wrong-server" }),
  denied: () => reply(403, "ACL not found"),
  shed: () => reply(429, "overloaded"),
  crowded: () => reply(429, "Your IP is issuing too many concurrent connections"),
  slow: (serve, { clock }) => clock.sleep(6_000).then(() => serve()),
  resetThenDone(serve, { clock }) {
    void clock.sleep(3_000).then(() => serve());
    return reset();
  },
} satisfies Record<string, Fate>;

/** Makes the client take this process for an edge runtime, until the test ends. */
export function atTheEdge(t: TestContext): void {
  Object.assign(globalThis, { EdgeRuntime: "test" });
  t.after(() => void Reflect.deleteProperty(globalThis, "EdgeRuntime"));
}

export class FakeCluster {
  readonly clock: FakeClock = new FakeClock();
  readonly requests: { host: string; url: URL; at: number; signal: AbortSignal }[] = [];
  /** The path of each write that was applied. */
  readonly writes: string[] = [];
  readonly slots: Map<string, { sequence: number; start: number }> = new Map();
  fates: Record<string, Fate> = {};
  ids: Record<string, string> = {};
  /** The clusters of `-dev` agents. */
  inMemory: string[] = [];
  isFull = false;
  /** How far the store's clock is ahead. */
  skewMs = 0;

  /** Returns a client that starts at "a". */
  client(options: ClientOptions<TokenSource> = {}, create = createClient): Client {
    const clock = { ...this.clock, random: () => this.clock.random() / 3 };
    return create({ addresses: ["a", "b", "c"], clock, fetch: this.fetch, ...options });
  }

  /** The hosts that were asked since the last call. */
  asked(): string {
    return this.requests.splice(0).reduce((all, { host }) => all + host, "");
  }

  readonly fetch = async (text: string, init: RequestInit): Promise<Response> => {
    const url = new URL(text);
    this.requests.push({ host: url.host, url, at: this.clock.now(), signal: init.signal! });
    return (this.fates[url.host] ?? FATES.well)((isOld) => this.#serve(url, init, isOld), this);
  };

  #serve(url: URL, init: RequestInit, isOld = false): Response {
    const isStrict = url.pathname.startsWith("/v1/once/");
    if (isOld) return isStrict ? new Response("Invalid URL path", { status: 404 }) : this.#plain(url, init);
    const id = this.ids[url.host] ?? "one";
    const isOther = (url.searchParams.get("proconsul-cluster") || id) !== id;
    const response = isOther ? reply(421, "other") : isStrict ? this.#strict(url, init) : this.#plain(url, init);
    response.headers.set("X-Proconsul-Cluster", id);
    if (this.inMemory.includes(id)) response.headers.set("X-Proconsul-In-Memory", "true");
    return response;
  }

  #plain({ pathname, host }: URL, { method }: RequestInit): Response {
    if (pathname.startsWith("/v1/watch")) {
      const Changes = [{ Op: "put", Key: "k", Value: { Key: "k", Value: btoa(host), ModifyIndex: 1 } }];
      const state = `data: ${JSON.stringify({ Event: "state", ID: "1.x", Index: 1, Changes })}\n\n`;
      const body = new ReadableStream({ start: (stream) => stream.enqueue(new TextEncoder().encode(state)) });
      return reply(200, body, { "Content-Type": "text/event-stream" });
    }
    if (method === "GET" || /renew|txn/.test(pathname)) return reply(200, "[]");
    this.writes.push(pathname.replace(/^\/v1\/(once\/)?/, ""));
    return reply(200, "true");
  }

  #strict(url: URL, init: RequestInit): Response {
    const key = url.searchParams.get("once-key")!;
    const sequence = Number(url.searchParams.get("once-sequence"));
    const start = Number(url.searchParams.get("once-start"));
    const time = Math.floor(this.clock.wall() + this.skewMs);
    const last = this.slots.get(key);
    if (last?.sequence === sequence && last.start === start) return reply(200, "true", said("honoured"));
    if (start > time + 15_000 || start < time - 60_000 || sequence <= (last?.sequence ?? 0))
      return reply(412, "expired", { ...said("expired"), "X-Proconsul-Time": `${time}` });
    if (this.isFull) return reply(412, "full", said("full"));
    this.slots.set(key, { sequence, start });
    this.#plain(url, init);
    return reply(200, "true", said("honoured"));
  }

  /** Jumps from timer to timer until the promise settles. */
  async run<T>(promise: Promise<T>): Promise<T> {
    const state = { isDone: false };
    void promise.catch(() => {}).then(() => (state.isDone = true));
    for (;;) {
      for (let seen = -1; seen !== this.requests.length;) {
        seen = this.requests.length;
        for (let turn = 0; turn < 3; turn++) await setImmediate();
      }
      if (state.isDone) return promise;
      if (!this.clock.wakeNext() || this.clock.now() > 3_600_000) throw new Error("the call hangs");
    }
  }
}
