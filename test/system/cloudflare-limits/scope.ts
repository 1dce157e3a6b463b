// Replaces the isolate's clock, timers, `fetch` and `connect` with those of the scope that is running: an object, or one
// request to the Worker. Code outside any scope gets the real ones.
import { AsyncLocalStorage } from "node:async_hooks";
import { connect as realConnect } from "cloudflare:sockets";
import type { Connections } from "./connections.ts";

/** A scope's time, in epoch milliseconds. */
export interface Clock {
  now(): number;
  /** Returns a function that cancels the timer. */
  after(delayMs: number, fire: () => void): () => void;
  /** Called when something has come in from outside. */
  thaw(): void;
}

type Connect = typeof realConnect;

/** What a scope's calls reach. */
export interface Network {
  fetch(request: Request): Promise<Response>;
  connect: Connect;
}

/** The surroundings of one object, or of one request to the Worker. */
export interface Scope {
  readonly clock: Clock;
  readonly connections: Connections;
  readonly network: Network;
}

/** The globals as they were. */
export const real: Pick<Network, "connect"> &
  Pick<typeof globalThis, "fetch" | "setTimeout" | "clearTimeout"> &
  Pick<Clock, "now"> = {
  now: Date.now,
  setTimeout: setTimeout.bind(globalThis),
  clearTimeout: clearTimeout.bind(globalThis),
  fetch: fetch.bind(globalThis),
  connect: realConnect,
};

const scopes = new AsyncLocalStorage<Scope>();
let fallback: Scope | undefined;
const current = (): Scope | undefined => scopes.getStore() ?? fallback;

/** Gives a scope to the code outside any, such as a socket's listener. */
export function fallBackTo(scope: Scope): void {
  fallback = scope;
}

/** Runs `work`, and all that it starts, in a scope. */
const within = <T>(scope: Scope, work: () => T): T => scopes.run(scope, work);

/** Delivers an event to a scope. */
export function deliver<T>(scope: Scope, handle: () => T): T {
  scope.clock.thaw();
  scope.connections.renew();
  return within(scope, handle);
}

const outside: Pick<Clock, "after"> = {
  after(delayMs, fire) {
    const timer = real.setTimeout(fire, delayMs);
    return () => real.clearTimeout(timer);
  },
};

/** Stands for a timer's number. */
interface Handle {
  cancel(): void;
}

function startTimer(fire: () => void, delayMs: number, repeats: boolean): Handle {
  const scope = current();
  const due = (): void => {
    if (repeats) handle.cancel = arm();
    if (scope === undefined) fire();
    else within(scope, fire);
  };
  const arm = (): (() => void) => (scope?.clock ?? outside).after(Math.max(0, delayMs), due);
  const handle = { cancel: arm() };
  return handle;
}

const now = (): number => current()?.clock.now() ?? real.now();

Date.now = performance.now = now;
Object.assign(globalThis, {
  Date: new Proxy(Date, {
    construct: (made, given, as) => Reflect.construct(made, given.length > 0 ? given : [now()], as),
  }),
  setTimeout: (fire: () => void, delayMs = 0) => startTimer(fire, delayMs, false),
  setInterval: (fire: () => void, delayMs = 0) => startTimer(fire, delayMs, true),
  clearTimeout: (handle?: Handle) => handle?.cancel?.(),
  clearInterval: (handle?: Handle) => handle?.cancel?.(),
  async fetch(input: string | URL | Request, init?: RequestInit): Promise<Response> {
    const scope = current();
    if (scope === undefined) return real.fetch(input, init);
    const request = new Request(input, init);
    return scope.connections.use(() => scope.network.fetch(request), request.signal).finally(() => scope.clock.thaw());
  },
});

/** Stands for the `connect` of `cloudflare:sockets`. A socket waits until it has opened or is closed. */
export const connect: Connect = (...given) => {
  const scope = current();
  if (scope === undefined) return real.connect(...given);
  const closing = new AbortController();
  let socket: ReturnType<Connect> | undefined;
  const open = (): Promise<unknown> =>
    new Promise((resolve, reject) => {
      closing.signal.throwIfAborted();
      closing.signal.addEventListener("abort", () => reject(closing.signal.reason));
      socket = scope.network.connect(...given);
      socket.opened.then(resolve, reject);
    });
  return {
    opened: scope.connections.use(open, closing.signal).finally(() => scope.clock.thaw()),
    async close() {
      closing.abort(new Error("The socket was closed."));
      await socket?.close();
    },
  };
};
