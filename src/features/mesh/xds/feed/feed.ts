// What the streams of one agent share. Those with one token share its readings and its built sources.
import { sha256 } from "@noble/hashes/sha2.js";
import { authorize } from "../../../../agent/actions/action.ts";
import type { Agent } from "../../../../agent/agent.ts";
import type { Logger } from "../../../../agent/telemetry/logger.ts";
import type { Timer } from "../../../../host/timers.ts";
import { askedBy, newRequest } from "../../../../rpc/request.ts";
import { OperationalError } from "../../../../types/error.ts";
import { hex } from "../../../../util/bytes.ts";
import { type Item, usesOf } from "../offer.ts";
import type { Resource } from "../resources/source.ts";
import { LiveReading, type Question } from "./live-reading.ts";
import { type Job, WorkQueue } from "../../../../host/work-queue.ts";

/** How long an encoded resource is kept for other tokens, whose sources are built after the same change. */
const SHARED_MS = 2000;
const TOKEN_RETRY_MS = 1000;

/** How many of each the streams may need. */
const LIMITS = { sourcesOfToken: 40_000, readingsOfToken: 25_000, ofAllTokens: 200_000 };

/** A stream needs more sources or readings than it may have. */
export class LimitReached extends Error {}

interface Stream {
  end(status: "unauthenticated", message: string): void;
}

/** The part of the feed for one token. */
export interface TokenFeed {
  readonly asker: string;
  readonly streams: Set<Stream>;
  readonly sources: Map<string, Job>;
  readonly readings: Map<string, LiveReading<unknown>>;
  unwatch(): void;
}

/** The feed of one agent. */
export class Feed {
  readonly agent: Agent;
  readonly log: Logger;
  readonly queue: WorkQueue;
  /** The sources and readings of all tokens. */
  size = 0;
  readonly #encodeResource: (resource: Resource) => Uint8Array;
  readonly #tokens = new Map<string, TokenFeed>();
  readonly #public = new Map<string, LiveReading<unknown>>();
  readonly #recent = new Map<string, Item>();

  constructor(agent: Agent, encodeResource: (resource: Resource) => Uint8Array) {
    this.agent = agent;
    this.log = agent.logs.logger("agent.xds");
    this.queue = new WorkQueue(agent.timers);
    this.#encodeResource = encodeResource;
  }

  /** Adds a stream to its token's feed. The stream is ended when the token stops being valid. */
  join(asker: string, stream: Stream): TokenFeed {
    let token = this.#tokens.get(asker);
    if (token === undefined) {
      token = { asker, streams: new Set(), sources: new Map(), readings: new Map(), unwatch: () => {} };
      this.#tokens.set(asker, token);
      this.#watch(token);
    }
    token.streams.add(stream);
    return token;
  }

  leave(token: TokenFeed, stream: Stream): void {
    if (!token.streams.delete(stream) || token.streams.size > 0) return;
    token.unwatch();
    this.#tokens.delete(token.asker);
  }

  /** Counts one more source or reading. @param count how many the token has. @throws LimitReached */
  admit(what: "sources" | "readings", count: number): void {
    const max = LIMITS[`${what}OfToken`];
    if (count >= max) throw new LimitReached(`The streams of one token may need at most ${max} ${what}`);
    if (this.size >= LIMITS.ofAllTokens)
      throw new LimitReached("This agent's xDS clients follow too many services: connect some to other agents");
    this.size++;
  }

  /** Finds or starts a reading. @param token null for a public one. @throws LimitReached */
  reading<T>(token: TokenFeed | null, key: string, question: () => Question<T>): LiveReading<T> {
    const readings = token?.readings ?? this.#public;
    let reading = readings.get(key);
    if (reading === undefined || reading.isRetired) {
      this.admit("readings", readings.size);
      reading = new LiveReading(this.agent, question(), () => {
        if (readings.get(key) === reading) readings.delete(key);
        this.size--;
      });
      readings.set(key, reading);
    }
    return reading as LiveReading<T>;
  }

  /** Returns `last` if the resource has not changed. @throws Error if it is not valid. */
  encode(resource: Resource, last: Item | undefined): Item {
    const { kind, name, body, isStandIn = false, isIncomplete = false } = resource;
    const json = JSON.stringify(body);
    const known = last?.json === json ? last : this.#recent.get(json);
    const hasSameMarks = known?.isStandIn === isStandIn && known.isIncomplete === isIncomplete;
    if (hasSameMarks && known.kind === kind && known.name === name) return known;
    const bytes = this.#encodeResource(resource);
    const hash = Number.parseInt(hex(sha256(bytes).subarray(0, 7)).slice(1), 16);
    const item = { kind, name, hash, bytes, json, isStandIn, isIncomplete, uses: usesOf(resource) };
    if (this.#recent.size === 0) this.agent.timers.after(SHARED_MS, () => this.#recent.clear());
    this.#recent.set(json, item);
    return item;
  }

  #watch(token: TokenFeed): void {
    const { agent } = this;
    let retry: Timer | null = null;
    const stop = agent.gate.follow(newRequest(authorize, [], askedBy(token.asker)), agent, (error) => {
      if (error instanceof OperationalError && error.code === "permission-denied")
        for (const stream of Array.from(token.streams)) stream.end("unauthenticated", error.message);
      if (this.#tokens.get(token.asker) === token) retry = agent.timers.after(TOKEN_RETRY_MS, () => this.#watch(token));
    });
    token.unwatch = () => {
      stop();
      agent.timers.cancel(retry);
    };
  }
}
