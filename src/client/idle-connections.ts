// While a process is frozen, a NAT may forget its connections, and a request on one of them gets no answer. Node drops
// an idle connection after seconds, but Bun and Deno keep it for minutes. So if no request has gone to an agent for
// `POOL_IDLE_MS`, the next ones avoid the connections in the runtime's pool.
//
// Renewals are the requests that keep a session or a registration alive, or end it. They are often further apart than
// that, and each would need a new connection. So they have a pool of their own, which stays trusted for up to
// `BALANCER_MS` after a renewal, as long as a timer shows that the process has not been frozen.
import { callFetch, isRuntimeFetch } from "./call-fetch.ts";
import { firstSetTimeout, systemClock, unrefTimer } from "./clock.ts";
import { agentOptions, type UndiciDispatcher, globalDispatcher } from "./dispatcher.ts";
import { processWide } from "./process-wide.ts";
import {
  DISTANT_CALLS_MAX,
  POOL_AVOIDED_MAX,
  POOL_IDLE_MS,
  OWED_MS,
  POOL_ROUNDS_MAX,
  BALANCER_MS,
} from "./retries-and-timeouts.ts";
import { unproxied } from "./unproxied.ts";

const runtime = globalThis as { Bun?: object; Deno?: { createHttpClient?(options: object): { close(): void } } };

/** False for Bun and Deno. */
export const isNode = (): boolean => !!globalThis.navigator?.userAgent?.startsWith("Node.js");

type Send = (init: RequestInit) => Promise<Response>;

/** The connections to one agent, either for renewals or for all else. */
interface Pool {
  /** When they were last known to be good. By the wall clock, which also runs while the machine is suspended. */
  goodAt?: number;
  /** Until then, they stay good as long as the process runs. */
  keptUntil?: number;
  /** Stops using the connections that are idle now. */
  distrust(): void;
  send(init: RequestInit, send: Send): Promise<Response>;
}

/** The two pools of an agent. On Bun, they have the same connections. */
interface Use {
  calls?: Pool;
  renewals?: Pool;
  usedAt?: number;
  running: number;
  /** About how many connections there are. */
  size: number;
}

/** Like `callFetch` for a request to an agent, but it uses no connection from before a pause. */
export function avoidingIdle(
  ...[fetch, url, init, isRenewal = false]: [...Parameters<typeof callFetch>, isRenewal?: boolean]
): Promise<Response> {
  const make = runtime.Bun ? bunPool : runtime.Deno ? denoPool : isNode() && nodePool;
  if (!make || !isRuntimeFetch(fetch)) return callFetch(fetch, url, init);
  const [address] = url.split("/v1/", 1);
  const use = processWide({}, `pools ${address}`, (): Use => ({ running: 0, size: 0 }));
  const pool = (use[isRenewal ? "renewals" : "calls"] ??= make(address!, use, isRenewal));
  const nowMs = systemClock.wall();
  if (nowMs - (pool.goodAt ?? use.usedAt ?? nowMs) > POOL_IDLE_MS) pool.distrust();
  pool.goodAt = use.usedAt = nowMs;
  if (isRenewal) {
    if (!pool.keptUntil) keepGood(pool);
    pool.keptUntil = nowMs + BALANCER_MS;
  }
  return pool.send(init, (own) => callFetch(fetch, url, own));
}

/** A timer that fires on time tells the wait for the next renewal from a freeze. It keeps no process alive. */
function keepGood(pool: Pool): void {
  const timer = firstSetTimeout(() => {
    const nowMs = systemClock.wall();
    if (nowMs - pool.goodAt! > POOL_IDLE_MS || nowMs > pool.keptUntil!) return void (pool.keptUntil = 0);
    pool.goodAt = nowMs;
    keepGood(pool);
  }, POOL_IDLE_MS / 2);
  unrefTimer(timer);
}

/**
 * Node closes idle connections with timers, which a freeze may keep from starting. So after a pause, requests get a new
 * copy of the program's dispatcher, which has no connections yet. Renewals always use a copy, which keeps idle ones for
 * longer. A proxy's or a mock's dispatcher cannot be copied. A request then waits a moment, so that Node's overdue
 * timers can at least close their connections first.
 */
function nodePool(_address: string, _use: Use, isRenewal: boolean): Pool {
  let timersDue: Promise<void> | undefined;
  let wantsCopy = isRenewal;
  let model: UndiciDispatcher | undefined;
  let copy: UndiciDispatcher | undefined;
  return {
    distrust() {
      wantsCopy = true;
      model = undefined;
      timersDue = new Promise((resolve) => firstSetTimeout(resolve, 1)).then(() => (timersDue = undefined));
    },
    send(init, send) {
      if (wantsCopy && model !== globalDispatcher()) {
        void copy?.close();
        model = globalDispatcher();
        const options = model && agentOptions(model);
        const idle = isRenewal && { keepAliveTimeout: BALANCER_MS };
        // A program that has chosen an idle time keeps it.
        copy = options && !options.keepAliveTimeout ? new model!.constructor({ ...options, ...idle }) : undefined;
      }
      if (copy) return send({ dispatcher: copy, ...init } as RequestInit);
      return timersDue?.then(() => send(init)) ?? send(init);
    },
  };
}

/** Deno has a pool for each HTTP client. Requests that are running survive its `close`. */
function denoPool(): Pool {
  let client: { close(): void } | undefined;
  return {
    distrust() {
      client?.close();
      client = runtime.Deno!.createHttpClient?.({});
    },
    send: (init, send) => send(client && !("client" in init) ? ({ ...init, client } as RequestInit) : init),
  };
}

/** Bun cannot close its pool. Requests bypass it until reads in the background have used up its connections. */
function bunPool(address: string, use: Use): Pool {
  /**
   * Set while the pool is bypassed. After `POOL_AVOIDED_MAX` requests have avoided it, a round of reads closes its
   * connections. If a read fails, another round follows later, up to `POOL_ROUNDS_MAX` in all.
   */
  let doubt: { avoided: number; rounds: number } | undefined;

  const closeOne = async (given: RequestInit["headers"]): Promise<unknown> => {
    const headers = new Headers(given);
    headers.delete("content-length");
    headers.set("connection", "close");
    const signal = AbortSignal.timeout(OWED_MS);
    const url = `${address}/v1/status/leader`;
    return (await fetch(url, unproxied(url, { headers, signal, redirect: "manual" }))).text();
  };
  const empty = async (own: NonNullable<typeof doubt>, { headers }: RequestInit): Promise<void> => {
    const results = await Promise.allSettled(Array.from({ length: use.size }, () => closeOne(headers)));
    own.avoided = 0;
    const mayHaveMore = results.some(({ status }) => status === "rejected") && ++own.rounds < POOL_ROUNDS_MAX;
    if (doubt !== own || mayHaveMore) return;
    doubt = undefined;
    use.size = use.running;
  };
  return {
    distrust: () => void (doubt = use.size ? { avoided: 0, rounds: 0 } : undefined),
    send(init, send) {
      if (doubt && ++doubt.avoided === POOL_AVOIDED_MAX) void empty(doubt, init);
      if (doubt) return send({ ...init, keepalive: false });
      use.size = Math.min(Math.max(use.size, ++use.running), DISTANT_CALLS_MAX);
      return send(init).finally(() => use.running--);
    },
  };
}
