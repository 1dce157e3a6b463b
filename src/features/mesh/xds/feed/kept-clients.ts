// Keeps an xDS client's resources up to date for a while after it has disconnected. If it comes back during an outage
// of the servers, it then gets their last answers instead of nothing. Those were read with its token, so only a stream
// with the same token finds them.
import type { Timer } from "../../../../host/timers.ts";
import { LimitReached } from "./budget.ts";
import type { Subscriptions, ClientFeed } from "./client-feed.ts";
import type { XdsFeed } from "./feed.ts";
import type { SourceWatcher } from "./live-source.ts";
import { SlicedJob } from "./sliced-job.ts";
import { ANY_SERVICE, type TokenFeed, type TokenUser } from "./token-feed.ts";

/** How long a client is followed. The time starts again if the servers are away at its end. */
export const KEPT_MS: number = 5 * 60_000;
/** The most clients that are kept. */
const KEPT_MAX = 1000;
/** Their part of the budget. */
const BUDGET_SHARE = 1 / 4;

interface Kept extends SourceWatcher, TokenUser {
  readonly isSidecar: boolean;
  readonly token: TokenFeed;
  bytes: number;
  end(): void;
}

/** The clients that one agent keeps. */
export class KeptClients {
  readonly #feed: XdsFeed;
  /** The oldest comes first. */
  readonly #kept = new Map<string, Kept>();
  #bytes = 0;

  constructor(feed: XdsFeed) {
    this.#feed = feed;
  }

  /** Takes over the sources of a client that has left, or stops them if it was never served. */
  add(token: TokenFeed, client: ClientFeed, asked: Subscriptions): void {
    if (!client.isServed || token.rights?.meets(ANY_SERVICE) !== true) return client.stop();
    const feed = this.#feed;
    const { timers } = feed.agent;
    const key = keyOf(token, client);
    const job = new SlicedJob(feed.queue, function* () {
      try {
        yield* client.offer(asked);
      } catch (error) {
        if (!(error instanceof LimitReached)) feed.log.error("failed to follow an xDS client that has left", { error });
        return kept.end();
      }
      if (client.isServed) weigh();
      else kept.end();
    });
    const weigh = (): void => {
      const { bytes } = client;
      this.#bytes += bytes - kept.bytes;
      kept.bytes = bytes;
      this.#trim();
    };
    const expire = (): void => {
      if (client.isCutOff) timer = timers.after(KEPT_MS, expire);
      else kept.end();
    };
    let timer: Timer = timers.after(KEPT_MS, expire);
    const kept: Kept = {
      isSidecar: client.proxy !== null,
      token,
      bytes: 0,
      changed: () => job.request(),
      rightsChanged: () => kept.end(),
      end: () => {
        if (!token.streams.has(kept)) return;
        this.#kept.delete(key);
        this.#bytes -= kept.bytes;
        timers.cancel(timer);
        job.stop();
        client.stop();
        feed.leave(token, kept);
      },
    };
    feed.join(token.token, kept);
    this.#kept.get(key)?.end();
    this.#kept.set(key, kept);
    client.owner = kept;
    // Its last offer may have been cut short.
    job.request();
    weigh();
  }

  /** A sidecar has come back, and has taken over its sources. */
  replace(token: TokenFeed, client: ClientFeed): void {
    if (this.#kept.size > 0 && client.proxy !== null) this.#kept.get(keyOf(token, client))?.end();
  }

  /** Forgets the clients of one token, or all. */
  drop(token?: TokenFeed): void {
    for (const kept of this.#kept.values()) if (token === undefined || kept.token === token) kept.end();
  }

  /** Sidecars go last, because they cannot even start without their agent's answer. */
  #trim(): void {
    const isFull = (): boolean => this.#kept.size > KEPT_MAX || this.#bytes > this.#feed.budget.bytesMax * BUDGET_SHARE;
    for (const takesSidecars of [false, true])
      for (const kept of this.#kept.values()) {
        if (!isFull()) return;
        if (takesSidecars || !kept.isSidecar) kept.end();
      }
  }
}

/** Copies of one program ask for the same names, so one of them stands for all. */
function keyOf({ token }: TokenFeed, { proxy, sources }: ClientFeed): string {
  const [first] = sources;
  return JSON.stringify([token, proxy?.key ?? [first!.key, sources.size]]);
}
