// A replica of answers, since the whole store would not fit. It caches recent queries, and the datacenter object pushes
// changes (replica-sockets.ts). When disconnected, it keeps serving its cache and reports each answer's age, like a
// Consul server without a leader. A replica cannot evaluate ACL rules, so it follows a query separately for each token.
import type { Timers } from "../../../src/host/timers.ts";
import type { KeyFields } from "../../../src/types/key-fields.ts";
import { backoffMs } from "../../../src/util/backoff.ts";
import type { ReplicaConnection, LinkListener } from "./replica-link.ts";
import { SILENT_MS } from "./replica-link.ts";
import {
  ALL,
  AS_IT_WAS,
  ASK_DIRECTLY,
  REFUSED,
  type ReplicaAsk,
  type ReplicaToken,
  type DatacenterToReplica,
} from "./replica-protocol.ts";
import type { StaleQuestion } from "../worker/stale-reads.ts";
import { SharedBodies } from "./shared-bodies.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an answer ends at its first deadline" }>;

/** An answer that has not been requested for this long is evicted. */
export const IDLE_MS = 60_000;
/** Cache limits. The least recently used answer is evicted first. */
const ANSWERS_MAX = 2000;
const BYTES_MAX = 32 * 1024 * 1024;
/** How long to wait for a first answer before forwarding the request to the datacenter. */
const FIRST_MS = 10_000;
const BEAT_MS = 1000;
const RETRY_MIN_MS = 250;
const RETRY_MAX_MS = 8000;
/** Timeout for a connection attempt. */
const OPENING_MS = 15_000;
const JITTER_DIVISOR = 16;

/** A cached answer, as received. */
export interface CachedRegionAnswer extends DatacenterToReplica {
  readonly body: Uint8Array<ArrayBuffer>;
}

/** A cached answer with its current freshness. */
export interface StaleAnswer {
  readonly kept: CachedRegionAnswer;
  /** Time since the answer was last known to be current. */
  readonly ageMs: number;
  /** Whether the datacenter is reachable. */
  readonly isLinked: boolean;
}

/** Options for `RegionReplica`. */
export interface RegionReplicaOptions {
  readonly timers: Timers;
  /** Epoch milliseconds. */
  now(): number;
  /** With ACLs on, the age at which an answer is no longer served, because its token may have been revoked. */
  readonly ageMaxMs?: number;
  /** Connects to the datacenter's object. */
  open(listener: LinkListener): Promise<ReplicaConnection>;
}

const keyOf = (target: string, token: ReplicaToken): string =>
  token === "" ? target : JSON.stringify([target, token]);

/** A query whose answer is kept up to date. */
class Followed {
  readonly id: number;
  readonly target: string;
  readonly token: ReplicaToken;
  /** When the answer's lease ends. */
  leaseEndMs = Infinity;
  /** Null until the first answer arrives, or if only the datacenter can answer. */
  kept: CachedRegionAnswer | null = null;
  /** Only the datacenter object can answer this query. */
  isDirect = false;
  /** The object has confirmed the answer and will report the next change. */
  isHeld = false;
  /** When the answer was last known to be current, not counting the connection's pings. */
  trueAtMs = 0;
  sentAtMs = 0;
  askedAtMs = 0;
  /** Callbacks of requests that are waiting for a change. */
  readonly waiting = new Set<() => void>();

  constructor(id: number, target: string, token: ReplicaToken) {
    this.token = token;
    this.id = id;
    this.target = target;
  }

  tell(): void {
    for (const woken of this.waiting) woken();
  }
}

/** The answers of one datacenter in one region. */
export class RegionReplica {
  readonly #options: RegionReplicaOptions;
  /** Keyed by target and token, least recently used first. */
  readonly #followed = new Map<string, Followed>();
  readonly #byId = new Map<number, Followed>();
  #lastId = ALL;
  readonly #bodies = new SharedBodies();
  #link: ReplicaConnection | null = null;
  /** Cancellations. They are sent with the next queries, to avoid waking the object just for them. */
  #takenBack: ReplicaAsk[] = [];
  /** When the current connection attempt started; null if there is none. */
  #openingAtMs: number | null = null;
  #retryAtMs = 0;
  #failures = 0;
  #isBeating = false;

  constructor(options: RegionReplicaOptions) {
    this.#options = options;
  }

  /** The number of cached answers. */
  get size(): number {
    return this.#followed.size;
  }

  /** Whether this is still the cached answer, and may still be served. */
  has(kept: CachedRegionAnswer): boolean {
    const followed = this.#byId.get(kept.ID);
    return followed?.kept === kept && this.#mayServe(followed);
  }

  /**
   * Answers from the cache and keeps the answer up to date from then on. A blocking query waits for a change. Returns
   * null if only the datacenter can answer.
   */
  async ask(
    { target, index, waitMs, maxStaleMs }: StaleQuestion,
    token: ReplicaToken = "",
  ): Promise<StaleAnswer | null> {
    const { now } = this.#options;
    const followed = this.#follow(target, token);
    const canCome = !followed.isDirect && (this.#link !== null || this.#openingAtMs !== null);
    if (followed.kept === null && canCome) await this.#news(followed, FIRST_MS);
    if (this.#isOverdue(followed)) await this.#renewed(followed);
    const { kept } = followed;
    if (kept === null || this.#ageMs(followed) > maxStaleMs || !this.#mayServe(followed)) return null;
    // The client is ahead of this replica, so let the datacenter answer if it is reachable.
    if (index > kept.Index && this.#isLinked) return null;
    if (index >= kept.Index) {
      const untilMs = now() + waitMs * (1 + Math.random() / JITTER_DIVISOR);
      if (untilMs >= followed.leaseEndMs) return null;
      // After reconnecting, the replica may first receive the answer that the client already has.
      const isSeen = (one: CachedRegionAnswer | null): boolean =>
        one === kept || (one?.Index === index && one.Rights === kept.Rights);
      while (isSeen(followed.kept) && now() < untilMs) await this.#news(followed, untilMs - now());
      followed.askedAtMs = now();
      if (this.#isOverdue(followed)) await this.#renewed(followed);
    }
    const ageMs = this.#ageMs(followed);
    return followed.kept === null || ageMs > maxStaleMs || !this.#mayServe(followed)
      ? null
      : { kept: followed.kept, ageMs, isLinked: this.#isLinked };
  }

  /** Handles a message from the datacenter object. */
  #told(told: DatacenterToReplica, body: Uint8Array<ArrayBuffer>): void {
    if (told.ID === ALL) {
      this.#unheld();
      this.#takenBack = [];
      this.#askAll();
      return;
    }
    const followed = this.#byId.get(told.ID);
    if (followed === undefined) return;
    // Refusals are not cached, so that invented tokens do not fill the cache.
    if (told.Status === REFUSED) return this.#forget(followed);
    followed.leaseEndMs = told.UntilMs ?? Infinity;
    followed.trueAtMs = followed.sentAtMs;
    if (told.Status === AS_IT_WAS) {
      followed.isHeld = true;
      // A key in the answer has expired by this clock, but not yet by the datacenter object's. The requests that wait
      // for a newer answer then ask that object directly.
      if (this.#isOverdue(followed)) followed.tell();
      return;
    }
    followed.isHeld = false;
    // A duplicate: the query was sent twice while the object was waking.
    if (followed.kept?.Version === told.Version) return;
    if (followed.kept !== null) this.#bodies.release(followed.kept.body);
    if (told.Status === ASK_DIRECTLY) {
      followed.kept = null;
      followed.isDirect = true;
    } else {
      followed.trueAtMs = Math.max(followed.sentAtMs, this.#link?.heardAtMs ?? 0);
      followed.kept = { ...told, body: this.#bodies.add(body) };
      this.#send([followed]);
    }
    followed.tell();
    for (const [, oldest] of this.#followed) {
      if (this.#bodies.bytes <= BYTES_MAX) break;
      this.#forget(oldest);
    }
  }

  /** The connection has ended. */
  #lost(): void {
    this.#unheld();
    this.#takenBack = [];
    this.#link = null;
    this.#connect();
  }

  get #isLinked(): boolean {
    return this.#link !== null && this.#options.now() - this.#link.heardAtMs < SILENT_MS;
  }

  /** The longest that the answer can have been out of date. */
  #ageMs({ isHeld, trueAtMs }: Followed): number {
    const heardAtMs = isHeld && this.#link !== null ? this.#link.heardAtMs : 0;
    return Math.max(0, this.#options.now() - Math.max(trueAtMs, heardAtMs));
  }

  #mayServe(followed: Followed): boolean {
    const { now, ageMaxMs = Infinity } = this.#options;
    return now() < followed.leaseEndMs && !this.#isOverdue(followed) && this.#ageMs(followed) <= ageMaxMs;
  }

  #isOverdue({ kept }: Followed): boolean {
    return kept?.ExpiresAtMs !== undefined && kept.ExpiresAtMs <= this.#options.now();
  }

  /**
   * Waits for an answer without the keys that have expired. By itself, the object would send one only when it next
   * deletes such keys. Only a request causes this, and all that come meanwhile share one query.
   */
  async #renewed(followed: Followed): Promise<void> {
    if (!this.#isLinked) return;
    if (followed.isHeld) {
      this.#unhold(followed);
      this.#send([followed]);
    }
    await this.#news(followed, FIRST_MS);
  }

  #follow(target: string, token: ReplicaToken): Followed {
    const key = keyOf(target, token);
    let followed = this.#followed.get(key);
    if (followed !== undefined && followed.leaseEndMs <= this.#options.now()) {
      this.#forget(followed);
      followed = undefined;
    }
    if (followed === undefined) {
      followed = new Followed(++this.#lastId, target, token);
      this.#byId.set(followed.id, followed);
      this.#send([followed]);
      const [oldest] = this.#followed.values();
      if (this.#followed.size >= ANSWERS_MAX) this.#forget(oldest as Followed);
    }
    this.#followed.delete(key);
    this.#followed.set(key, followed);
    followed.askedAtMs = this.#options.now();
    if (!this.#isBeating) this.#options.timers.after(BEAT_MS, () => this.#beat());
    this.#isBeating = true;
    this.#connect();
    return followed;
  }

  #forget(followed: Followed): void {
    this.#followed.delete(keyOf(followed.target, followed.token));
    this.#byId.delete(followed.id);
    if (followed.kept !== null) this.#bodies.release(followed.kept.body);
    followed.kept = null;
    followed.isDirect = true;
    if (this.#link !== null) this.#takenBack.push([followed.id, "", ""]);
    followed.tell();
  }

  /** Waits until the answer changes or is evicted, for at most `timeoutMs`. */
  #news(followed: Followed, timeoutMs: number): Promise<void> {
    const { timers } = this.#options;
    return new Promise((resolve) => {
      const woken = (): void => {
        timers.cancel(timer);
        followed.waiting.delete(woken);
        resolve();
      };
      const timer = timers.after(timeoutMs, woken);
      followed.waiting.add(woken);
    });
  }

  /** Runs every second while the cache is not empty. */
  #beat(): void {
    const { timers, now } = this.#options;
    for (const followed of this.#followed.values()) {
      // Uncacheable queries expire even while in use, since they may have become cacheable.
      const { isDirect, trueAtMs, askedAtMs, waiting } = followed;
      if (waiting.size === 0 && now() - (isDirect ? trueAtMs : askedAtMs) >= IDLE_MS) this.#forget(followed);
    }
    if (this.#followed.size === 0) {
      this.#isBeating = false;
      // Without a timer and a connection the object may be put to sleep.
      this.#link?.close();
      return;
    }
    this.#link?.beat();
    this.#connect();
    timers.after(BEAT_MS, () => this.#beat());
  }

  #connect(): void {
    const startedMs = this.#options.now();
    if (this.#link !== null || this.#followed.size === 0 || startedMs < this.#retryAtMs) return;
    if (this.#openingAtMs !== null && startedMs - this.#openingAtMs < OPENING_MS) return;
    this.#openingAtMs = startedMs;
    // Avoid a tight reconnect loop if the connection drops immediately.
    this.#retryAtMs = startedMs + RETRY_MIN_MS;
    let link: ReplicaConnection | null = null;
    const isIt = (): boolean => link !== null && link === this.#link;
    const listener: LinkListener = {
      told: (told, body) => void (isIt() && this.#told(told, body)),
      lost: () => void (isIt() && this.#lost()),
    };
    this.#options.open(listener).then(
      (opened) => {
        // An abandoned attempt has succeeded after all.
        if (this.#link !== null) return opened.close();
        this.#openingAtMs = null;
        this.#link = link = opened;
        this.#failures = 0;
        this.#askAll();
      },
      () => {
        this.#openingAtMs = null;
        this.#retryAtMs = this.#options.now() + backoffMs(this.#failures++, RETRY_MIN_MS, RETRY_MAX_MS);
        // Waiting requests fall back to the datacenter object, which reports the error.
        for (const followed of this.#followed.values()) if (followed.kept === null) this.#forget(followed);
      },
    );
  }

  /** Marks all answers as unconfirmed, so that pings no longer refresh their age. */
  #unheld(): void {
    for (const followed of this.#followed.values()) this.#unhold(followed);
  }

  #unhold(followed: Followed): void {
    if (followed.isHeld) followed.trueAtMs = Math.max(followed.trueAtMs, this.#link?.heardAtMs ?? 0);
    followed.isHeld = false;
  }

  #askAll(): void {
    this.#send([...this.#followed.values()].filter(({ isDirect }) => !isDirect));
  }

  #send(questions: readonly Followed[]): void {
    if (this.#link === null) return;
    const sentAtMs = this.#options.now();
    const asks = questions.map((followed): ReplicaAsk => {
      followed.sentAtMs = sentAtMs;
      const ask = [followed.id, followed.target, followed.kept?.Version ?? ""] as const;
      return followed.token === "" ? ask : [...ask, followed.token];
    });
    this.#link.ask([...this.#takenBack, ...asks]);
    this.#takenBack = [];
  }
}
