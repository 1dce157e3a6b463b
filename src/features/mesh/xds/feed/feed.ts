// The feed keeps the resources of all xDS streams of one agent up to date.
//
// A "reading" is one value that is followed with blocking requests, such as a discovery chain. A "source" builds
// resources from readings, and is built again when one changes. Streams with the same token share both.
import type { Agent } from "../../../../agent/agent.ts";
import type { Logger } from "../../../../agent/telemetry/logger.ts";
import { WorkQueue } from "../../../../host/work-queue.ts";
import type { Work } from "../../../../util/interruptible-work.ts";
import type { Item } from "../offer.ts";
import type { Mesh, XdsResource } from "../resources/source.ts";
import { Budget, BYTES, LimitReached } from "./budget.ts";
import { LiveReading, type ReadRecipe } from "./live-reading.ts";
import { type ResourceEncoder, RecentWork } from "./recent-work.ts";
import { type TokenUser, TokenFeed } from "./token-feed.ts";

/** A turn ends after this many rows, or after 4 ms. */
const TURN_ROWS = 2048;
/** How many warnings of one topic are logged in `LINES_MS`. */
const LINES_MAX = 20;
const LINES_MS = 10_000;

/** How many of each the streams may need. */
const LIMITS = { sourcesOfToken: 40_000, readingsOfToken: 25_000, ofAllTokens: 200_000 };

/** The feed of one agent. */
export class XdsFeed {
  readonly agent: Agent;
  readonly log: Logger;
  readonly queue: WorkQueue;
  readonly budget: Budget;
  readonly recent: RecentWork;
  readonly canonical: Mesh["canonical"];
  /** The sources and readings of all tokens. */
  size = 0;
  readonly #tokens = new Map<string, TokenFeed>();
  readonly #public = { readings: new Map<string, LiveReading<unknown>>(), bytes: 0 };
  readonly #logged = new Map<string, { sinceMs: number; lines: number; more: number }>();

  constructor(agent: Agent, encode: ResourceEncoder, canonical?: Mesh["canonical"]) {
    this.canonical = canonical;
    this.agent = agent;
    this.log = agent.logs.logger("agent.xds");
    this.queue = new WorkQueue(agent.timers, { costMax: TURN_ROWS });
    this.budget = new Budget(agent.platform.host?.heap?.().limit);
    this.recent = new RecentWork(agent.timers, encode);
  }

  /** Adds a stream to its token's feed. The stream is ended when the token stops being valid. */
  join(token: string, stream: TokenUser): TokenFeed {
    const feed = this.#tokens.getOrInsertComputed(token, () => new TokenFeed(this.agent, token));
    feed.streams.add(stream);
    return feed;
  }

  leave(feed: TokenFeed, stream: TokenUser): void {
    if (!feed.streams.delete(stream) || feed.streams.size > 0) return;
    feed.stop();
    this.#tokens.delete(feed.token);
  }

  /** Counts one more source or reading. @param count how many the token has. @throws LimitReached */
  admit(what: "sources" | "readings", count: number, account: { bytes: number }, bytes: number): void {
    const max = LIMITS[`${what}OfToken`];
    if (count >= max) throw new LimitReached(`The streams of one token may need at most ${max} ${what}`);
    if (this.size >= LIMITS.ofAllTokens)
      throw new LimitReached("This agent's xDS clients follow too many services: connect some to other agents");
    this.budget.add(account, bytes);
    this.size++;
  }

  /** Finds or starts a reading. @param token null for a public one. @throws LimitReached */
  reading<T>(token: TokenFeed | null, key: string, question: () => ReadRecipe<T>): LiveReading<T> {
    const account = token ?? this.#public;
    const { readings } = account;
    let reading = readings.get(key);
    if (reading === undefined || reading.isRetired) {
      this.admit("readings", readings.size, account, BYTES.reading(key));
      reading = new LiveReading(this, token, question(), () => {
        if (readings.get(key) === reading) readings.delete(key);
        this.size--;
        this.budget.add(account, -BYTES.reading(key));
      });
      readings.set(key, reading);
    }
    return reading as LiveReading<T>;
  }

  /** The value of a reading that any token has. Only for answers that are the same for all who may read them. */
  loadedValue(key: string): unknown {
    for (const { readings } of this.#tokens.values()) {
      const current = readings.get(key)?.current;
      if (current?.state === "loaded") return current.value;
    }
    return undefined;
  }

  /** Returns `last` if the resource has not changed. @throws Error if it is not valid. */
  encode(resource: XdsResource, last: Item | undefined): Work<Item> {
    return this.recent.item(resource, last);
  }

  /** Logs something that clients can cause at will. The field `more` counts the lines that were left out before it. */
  warn(message: string, fields: Record<string, unknown>, topic: string = message): void {
    const { now } = this.agent.timers;
    let logged = this.#logged.get(topic);
    if (logged === undefined || now - logged.sinceMs >= LINES_MS)
      this.#logged.set(topic, (logged = { sinceMs: now, lines: 0, more: logged?.more ?? 0 }));
    if (++logged.lines > LINES_MAX) return void logged.more++;
    this.log.warn(message, { ...fields, ...(logged.more > 0 && { more: logged.more }) });
    logged.more = 0;
  }
}
