// A replica of answers, not of the state, which would not fit: it keeps what was last asked of it, and the datacenter's object says when
// one of the answers has changed (replica-sockets.ts). Cut off from there it goes on with what it has, as a Consul server without
// its leader does, and says how old that is.
import type { Timers } from "../../../src/host/timers.ts";
import type { Link, LinkListener } from "./replica-link.ts";
import { SILENT_MS } from "./replica-link.ts";
import { ALL, AS_IT_WAS, ASK_DIRECTLY, type ReplicaAsk, type ReplicaTold } from "../datacenter/replica-sockets.ts";
import type { StaleQuestion } from "../worker/stale-reads.ts";

/** An answer that nobody has asked for in so long is forgotten. */
export const IDLE_MS = 60_000;
/** What is kept at most: the least lately asked for goes first. */
const ANSWERS_MAX = 2000;
const BYTES_MAX = 32 * 1024 * 1024;
/** How long a first answer is waited for; then who asks is to ask the datacenter. */
const FIRST_MS = 10_000;
const BEAT_MS = 1000;
const RETRY_MIN_MS = 250;
const RETRY_MAX_MS = 8000;
/** An attempt to connect of which nothing was heard for so long is given up. */
const OPENING_MS = 15_000;
const JITTER_DIVISOR = 16;

/** An answer as it was told. */
export interface Kept extends ReplicaTold {
  readonly body: Uint8Array<ArrayBuffer>;
}

/** The same with what is to be said of it now. */
export interface StaleAnswer {
  readonly kept: Kept;
  /** It was true so long ago, and perhaps since. */
  readonly ageMs: number;
  /** The datacenter can be heard. */
  readonly isLinked: boolean;
}

/** What a replica is made with. */
export interface ReplicaOptions {
  readonly timers: Timers;
  /** Epoch milliseconds. */
  now(): number;
  /** Connects to the datacenter's object. */
  open(listener: LinkListener): Promise<Link>;
}

/** One question that is followed. */
class Followed {
  readonly id: number;
  readonly target: string;
  /** Null until the first one has come, and when it is the datacenter alone who can answer. */
  kept: Kept | null = null;
  isDirect = false;
  /** The object has confirmed the answer, and says when it changes. */
  isHeld = false;
  /** The answer was true then, whatever the connection says. */
  trueAtMs = 0;
  sentAtMs = 0;
  askedAtMs = 0;
  /** Those who wait for news. */
  readonly waiting = new Set<() => void>();

  constructor(id: number, target: string) {
    this.id = id;
    this.target = target;
  }

  tell(): void {
    for (const woken of this.waiting) woken();
  }
}

/** The answers of one datacenter in one region. */
export class RegionReplica {
  readonly #options: ReplicaOptions;
  /** By their targets, the least lately asked for first. */
  readonly #followed = new Map<string, Followed>();
  readonly #byId = new Map<number, Followed>();
  #lastId = ALL;
  #bytes = 0;
  #link: Link | null = null;
  /** What nobody asks for any more; said with the next questions, since to say it alone would wake the object for nothing. */
  #takenBack: ReplicaAsk[] = [];
  /** When the attempt to connect began that is under way; null when there is none. */
  #openingAtMs: number | null = null;
  #retryAtMs = 0;
  #retryMs = RETRY_MIN_MS;
  #isBeating = false;

  constructor(options: ReplicaOptions) {
    this.#options = options;
  }

  /** How many answers are kept. */
  get size(): number {
    return this.#followed.size;
  }

  /** It would give the same answer again. */
  has(kept: Kept): boolean {
    return this.#byId.get(kept.ID)?.kept === kept;
  }

  /**
   * Answers from what is kept, and follows the question from then on; one that waits for news is answered when there is some.
   * Null when only the datacenter can answer.
   */
  async ask({ target, index, waitMs, maxStaleMs }: StaleQuestion): Promise<StaleAnswer | null> {
    const { now } = this.#options;
    const followed = this.#follow(target);
    const canCome = !followed.isDirect && (this.#link !== null || this.#openingAtMs !== null);
    if (followed.kept === null && canCome) await this.#news(followed, FIRST_MS);
    const { kept } = followed;
    if (kept === null || this.#ageMs(followed) > maxStaleMs) return null;
    // He has seen more than there is here: the datacenter knows more, too, if it can be heard.
    if (index > kept.Index && this.#isLinked) return null;
    if (index >= kept.Index) {
      const untilMs = now() + waitMs * (1 + Math.random() / JITTER_DIVISOR);
      // Connected again, the replica may first be told what he has seen.
      const isSeen = (one: Kept | null): boolean => one === kept || one?.Index === index;
      while (isSeen(followed.kept) && now() < untilMs) await this.#news(followed, untilMs - now());
      followed.askedAtMs = now();
    }
    const ageMs = this.#ageMs(followed);
    return followed.kept === null || ageMs > maxStaleMs
      ? null
      : { kept: followed.kept, ageMs, isLinked: this.#isLinked };
  }

  /** The datacenter's object says something. */
  #told(told: ReplicaTold, body: Uint8Array<ArrayBuffer>): void {
    if (told.ID === ALL) {
      this.#unheld();
      this.#takenBack = [];
      this.#askAll();
      return;
    }
    const followed = this.#byId.get(told.ID);
    if (followed === undefined) return;
    followed.trueAtMs = followed.sentAtMs;
    if (told.Status === AS_IT_WAS) {
      followed.isHeld = true;
      return;
    }
    followed.isHeld = false;
    // Asked twice while the object woke.
    if (followed.kept?.Version === told.Version) return;
    this.#bytes += body.length - (followed.kept?.body.length ?? 0);
    if (told.Status === ASK_DIRECTLY) {
      followed.kept = null;
      followed.isDirect = true;
    } else {
      followed.trueAtMs = Math.max(followed.sentAtMs, this.#link?.heardAtMs ?? 0);
      followed.kept = { ...told, body };
      this.#send([followed]);
    }
    followed.tell();
    for (const [, oldest] of this.#followed) {
      if (this.#bytes <= BYTES_MAX) break;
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

  /** For how long the answer may have been wrong. */
  #ageMs({ isHeld, trueAtMs }: Followed): number {
    const heardAtMs = isHeld && this.#link !== null ? this.#link.heardAtMs : 0;
    return Math.max(0, this.#options.now() - Math.max(trueAtMs, heardAtMs));
  }

  #follow(target: string): Followed {
    let followed = this.#followed.get(target);
    if (followed === undefined) {
      followed = new Followed(++this.#lastId, target);
      this.#byId.set(followed.id, followed);
      this.#send([followed]);
      const [oldest] = this.#followed.values();
      if (this.#followed.size >= ANSWERS_MAX) this.#forget(oldest as Followed);
    }
    this.#followed.delete(target);
    this.#followed.set(target, followed);
    followed.askedAtMs = this.#options.now();
    if (!this.#isBeating) this.#options.timers.after(BEAT_MS, () => this.#beat());
    this.#isBeating = true;
    this.#connect();
    return followed;
  }

  #forget(followed: Followed): void {
    this.#followed.delete(followed.target);
    this.#byId.delete(followed.id);
    this.#bytes -= followed.kept?.body.length ?? 0;
    followed.kept = null;
    followed.isDirect = true;
    if (this.#link !== null) this.#takenBack.push([followed.id, "", ""]);
    followed.tell();
  }

  /** Waits for another answer, or the end of this one, and no longer than that. */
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

  /** Each second while anything is kept. */
  #beat(): void {
    const { timers, now } = this.#options;
    for (const followed of this.#followed.values()) {
      // What could not be kept once may be by now.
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
    // One that is lost as soon as it is there is not opened again at once.
    this.#retryAtMs = startedMs + RETRY_MIN_MS;
    let link: Link | null = null;
    const isIt = (): boolean => link !== null && link === this.#link;
    const listener: LinkListener = {
      told: (told, body) => void (isIt() && this.#told(told, body)),
      lost: () => void (isIt() && this.#lost()),
    };
    this.#options.open(listener).then(
      (opened) => {
        // One that was given up has come all the same.
        if (this.#link !== null) return opened.close();
        this.#openingAtMs = null;
        this.#link = link = opened;
        this.#retryMs = RETRY_MIN_MS;
        this.#askAll();
      },
      () => {
        this.#openingAtMs = null;
        this.#retryAtMs = this.#options.now() + this.#retryMs;
        this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MAX_MS);
        // Why, the datacenter's object says to who asks it.
        for (const followed of this.#followed.values()) if (followed.kept === null) this.#forget(followed);
      },
    );
  }

  /** From now on the connection says nothing about the answers. */
  #unheld(): void {
    const heardAtMs = this.#link?.heardAtMs ?? 0;
    for (const followed of this.#followed.values()) {
      if (followed.isHeld) followed.trueAtMs = Math.max(followed.trueAtMs, heardAtMs);
      followed.isHeld = false;
    }
  }

  #askAll(): void {
    this.#send([...this.#followed.values()].filter(({ isDirect }) => !isDirect));
  }

  #send(questions: readonly Followed[]): void {
    if (this.#link === null) return;
    const sentAtMs = this.#options.now();
    const asks = questions.map((followed): ReplicaAsk => {
      followed.sentAtMs = sentAtMs;
      return [followed.id, followed.target, followed.kept?.Version ?? ""];
    });
    this.#link.ask([...this.#takenBack, ...asks]);
    this.#takenBack = [];
  }
}
