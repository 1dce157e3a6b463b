// While a process is frozen, a NAT may forget its connections, and a request on one of them gets no answer. Node drops
// an idle connection after seconds, but Bun and Deno keep it for minutes. So after a pause, requests avoid their pools.
import { callFetch, isRuntimeFetch, LOOPBACK } from "./call-fetch.ts";
import { firstSetTimeout, systemClock } from "./clock.ts";
import { processWide } from "./process-wide.ts";
import {
  DISTANT_CALLS_MAX,
  POOL_AVOIDED_MAX,
  POOL_IDLE_MS,
  POOL_PROBE_MS,
  POOL_ROUNDS_MAX,
} from "./retries-and-timeouts.ts";

const runtime = globalThis as { Bun?: object; Deno?: { createHttpClient?(options: object): { close(): void } } };

const isNode = (): boolean => !!globalThis.navigator?.userAgent?.startsWith("Node.js");

type Send = (init: RequestInit) => Promise<Response>;

/** The connections to one agent. */
interface Pool {
  /** By the wall clock, which also runs while the machine is suspended. */
  usedAt?: number;
  /** Stops using the connections that are idle now. */
  distrust(): void;
  send(init: RequestInit, send: Send): Promise<Response>;
}

/** Like `callFetch` for a request to an agent, but it uses no connection from before a pause. */
export function avoidingIdle(...[fetch, url, init]: Parameters<typeof callFetch>): Promise<Response> {
  const make = runtime.Bun ? bunPool : runtime.Deno ? denoPool : isNode() && nodePool;
  if (!make || !isRuntimeFetch(fetch) || LOOPBACK.test(url)) return callFetch(fetch, url, init);
  const [address] = url.split("/v1/", 1);
  const pool = processWide({}, `pool ${address}`, () => make(address!));
  const nowMs = systemClock.wall();
  if (nowMs - (pool.usedAt ?? nowMs) > POOL_IDLE_MS) pool.distrust();
  pool.usedAt = nowMs;
  return pool.send(init, (own) => callFetch(fetch, url, own));
}

/** Node's timers close its idle connections, but after a freeze the program may run before them. */
function nodePool(): Pool {
  let timersDue: Promise<void> | undefined;
  return {
    distrust() {
      timersDue = new Promise((resolve) => firstSetTimeout(resolve, 1)).then(() => (timersDue = undefined));
    },
    send: (init, send) => timersDue?.then(() => send(init)) ?? send(init),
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
function bunPool(address: string): Pool {
  let running = 0;
  /** About how many connections it has. */
  let size = 0;
  /** Set while it is bypassed. */
  let doubt: { avoided: number; rounds: number } | undefined;

  const closeOne = async (given: RequestInit["headers"]): Promise<unknown> => {
    const headers = new Headers(given);
    headers.delete("content-length");
    headers.set("connection", "close");
    const signal = AbortSignal.timeout(POOL_PROBE_MS);
    return (await fetch(`${address}/v1/status/leader`, { headers, signal, redirect: "manual" })).text();
  };
  const empty = async (own: NonNullable<typeof doubt>, { headers }: RequestInit): Promise<void> => {
    const results = await Promise.allSettled(Array.from({ length: size }, () => closeOne(headers)));
    own.avoided = 0;
    const mayHaveMore = results.some(({ status }) => status === "rejected") && ++own.rounds < POOL_ROUNDS_MAX;
    if (doubt !== own || mayHaveMore) return;
    doubt = undefined;
    size = running;
  };
  return {
    distrust: () => void (doubt = size ? { avoided: 0, rounds: 0 } : undefined),
    send(init, send) {
      if (doubt && ++doubt.avoided === POOL_AVOIDED_MAX) void empty(doubt, init);
      if (doubt) return send({ ...init, keepalive: false });
      size = Math.min(Math.max(size, ++running), DISTANT_CALLS_MAX);
      return send(init).finally(() => running--);
    },
  };
}
