// Runs several watches for one reader, and hands out their messages in the order in which they arrive. A watch is asked
// for its next message only when the reader has taken its last one, so at most one message of each waits here.
//
// /v1/watch has two public formats (docs/watching.md). Each is a `StreamFormat`: see merged.ts and compact.ts.
import type { Timer, Timers } from "../../host/timers.ts";
import { stringifyJson } from "../../util/json.ts";
import { type WatchFeed, type FeedMessage, message } from "./feed.ts";
import { PROGRESS_MS } from "./querier.ts";

/** So many watches start in one turn of the event loop, and the next ones wait for their first messages. */
const STARTS_MAX = 32;
/** They wait no longer than this, so that a slow watch delays no other. */
const START_WAIT_MS = 250;
/** A watch that has had no answer for this long hangs. */
const OVERDUE_MS = PROGRESS_MS + 5000;
/** Finds two fields at the start of a message. It stops before the rows, where a user's text could imitate them. */
const HEAD = /^"Index":\d+(?:,"LastContact":(\d+))?(?:,"Filtered":(true|false))?/;

/** What the reader knows of one watch. */
export interface Mark {
  /** The position to resume from, or "". */
  id: string;
  /** `new` until it has had a message other than `compacted`. Then `filtered` if ACLs leave out rows, or `whole`. */
  told: "new" | "whole" | "filtered" | "failed";
}

/** Why a watch cannot go on. */
export interface WatchRefusal {
  readonly status: number;
  readonly reason: string;
  /** As `fullCodeOf` gives it. */
  readonly code?: string | undefined;
  /** The request is at fault, although Consul's status for that is 500. */
  readonly isOwnFault?: boolean;
  /** The `Retry-After` header of the reply that refused its start. */
  readonly retryAfter?: string | undefined;
}

/** What differs between the formats of a stream. */
export interface StreamFormat {
  /** The stream sends one `progress` for all watches, and drops those of each watch that tell nothing new. */
  readonly sharesProgress: boolean;
  /** True if this refusal ends the whole stream with `end`. Otherwise the watch sends `failed`, and the rest go on. */
  endsStream(refusal: WatchRefusal, watch: Readonly<Mark>): boolean;
  /**
   * Turns the message of one watch into a message of the stream.
   * @param of the JSON field that names the watch, such as `"Of":"kv/a"`
   * @param marks of all watches, with this message counted
   */
  encode(own: FeedMessage, of: string, marks: readonly Readonly<Mark>[]): FeedMessage;
}

/** One watch of a stream. */
export interface StreamMember {
  readonly name: string;
  /** Starts the watch, and returns its first message. */
  start(since: string): Promise<FeedMessage | WatchRefusal>;
  /** Returns its next message. It rejects only for a bug. */
  next(): Promise<FeedMessage | WatchRefusal>;
  stop(): void;
}

interface Running extends Mark {
  readonly member: StreamMember;
  isStarting: boolean;
  answeredMs: number;
  lastContactMs: number;
}

/** Runs the watches of one stream. It starts them when it is first read. */
export class Multiplexer {
  /** Called when all watches have started. `marks` may have moved on by then, without any message. */
  onSettled: (() => void) | undefined;
  readonly #timers: Timers;
  readonly #format: StreamFormat;
  readonly #watches: Running[];
  readonly #closed: () => void;
  readonly #unsent: { watch: Running; own: FeedMessage | WatchRefusal }[] = [];
  /** The watches that have had no answer since their start, or since the last `progress`. */
  readonly #unheard = new Set<Running>();
  #unstarted: Running[] | null = null;
  #starting = 0;
  #startTimer: Timer | null = null;
  #progressTimer: Timer | null = null;
  #wake: (() => void) | undefined;
  #bug: { error: unknown } | null = null;
  #isClosed = false;

  /**
   * @param ids the position at which each member resumes, or "" for one that starts with its state
   * @param closed called once, when the stream ends for any reason
   */
  constructor(
    timers: Timers,
    format: StreamFormat,
    members: readonly StreamMember[],
    ids: readonly string[],
    closed: () => void,
  ) {
    this.#timers = timers;
    this.#format = format;
    this.#closed = closed;
    this.#watches = members.map((member, at) => ({
      member,
      id: ids[at] ?? "",
      told: "new",
      isStarting: true,
      answeredMs: 0,
      lastContactMs: 0,
    }));
  }

  /**
   * What the reader knows after all the messages taken so far. A Worker stores this before it sleeps, and sets it on a
   * new stream, before the first read, so that the reader is not told the same things again.
   */
  get marks(): readonly Readonly<Mark>[] {
    return this.#watches;
  }

  set marks(marks: readonly Readonly<Mark>[]) {
    for (const [at, { id, told }] of marks.entries()) Object.assign(this.#watches[at] as Running, { id, told });
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The refusal with which the next `take` will end the stream, if it will. */
  get ending(): WatchRefusal | undefined {
    const next = this.#unsent[0];
    if (next === undefined || "event" in next.own) return undefined;
    return this.#format.endsStream(next.own, next.watch) ? next.own : undefined;
  }

  /** Waits until `take` has a message. Returns false if the stream has ended. */
  async ready(): Promise<boolean> {
    if (this.#unstarted === null && !this.#isClosed) {
      this.#unstarted = this.#live();
      if (this.#format.sharesProgress) this.#newRound();
      this.#startSome();
    }
    while (!this.#isClosed && this.#unsent.length === 0 && !this.#isConfirmed() && !this.#hasFailed())
      await new Promise<void>((resolve) => (this.#wake = resolve));
    if (this.#bug !== null) throw this.#bug.error;
    return !this.#isClosed;
  }

  /** Returns the next message, if there is one, and lets its watch go on. */
  take(): FeedMessage | undefined {
    if (this.#isClosed) return undefined;
    if (this.#hasFailed()) return this.#end("every watch of this stream has failed");
    if (this.#isConfirmed()) return this.#progress();
    const next = this.#unsent.shift();
    if (next === undefined) return undefined;
    if (this.#startTimer?.pending === false) this.#startAfter(0);
    const { watch, own } = next;
    const of = `"Of":${stringifyJson(watch.member.name, false)}`;
    return this.#format.encode("event" in own ? this.#goOn(watch, own) : this.#refused(watch, own), of, this.#watches);
  }

  /** The messages, one by one. */
  async *feed(): WatchFeed {
    try {
      while (await this.ready()) for (let next; (next = this.take()) !== undefined;) yield next;
    } finally {
      this.close();
    }
  }

  /** Ends all watches. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timers.cancel(this.#startTimer);
    this.#timers.cancel(this.#progressTimer);
    this.#unsent.length = 0;
    this.#closed();
    for (const { member } of this.#watches) member.stop();
    this.#wake?.();
  }

  #live(): Running[] {
    return this.#watches.filter(({ told }) => told !== "failed");
  }

  #hasFailed(): boolean {
    return this.#watches.every(({ told }) => told === "failed");
  }

  #startSome(): void {
    // The reader is behind. Taking a message brings us back here.
    if (this.#unsent.length >= STARTS_MAX) return;
    for (const watch of this.#unstarted!.splice(0, STARTS_MAX)) {
      this.#starting++;
      this.#await(watch, watch.member.start(watch.id));
    }
    this.#startAfter(START_WAIT_MS);
  }

  #startAfter(delayMs: number): void {
    this.#timers.cancel(this.#startTimer);
    if (this.#unstarted!.length > 0) this.#startTimer = this.#timers.after(delayMs, () => this.#startSome());
  }

  #started(watch: Running): void {
    watch.isStarting = false;
    if (--this.#starting > 0) return;
    if (this.#unstarted!.length === 0) this.onSettled?.();
    else this.#startAfter(0);
  }

  #await(watch: Running, next: Promise<FeedMessage | WatchRefusal>): void {
    next
      .then((own) => this.#arrived(watch, own))
      .catch((error: unknown) => {
        if (!this.#isClosed) this.#bug = { error };
        this.close();
      });
  }

  #arrived(watch: Running, own: FeedMessage | WatchRefusal): void {
    if (this.#isClosed) return;
    watch.answeredMs = this.#timers.now;
    const isQuiet = "event" in own && own.event === "progress" && toldAfter(watch, own) === watch.told;
    if (isQuiet && this.#format.sharesProgress) this.#goOn(watch, own);
    else {
      // The shared `progress` says that every watch is current, so it must wait until this refusal has been sent.
      if (!("event" in own)) this.#unheard.add(watch);
      this.#unsent.push({ watch, own });
    }
    this.#wake?.();
  }

  /** Records a message that the reader has taken or does not need, and asks for the next. */
  #goOn(watch: Running, own: FeedMessage): FeedMessage {
    watch.id = own.id;
    if (own.event !== "compacted") {
      watch.told = toldAfter(watch, own);
      watch.lastContactMs = Number(HEAD.exec(own.body)?.[1] ?? 0);
      if (watch.isStarting) this.#started(watch);
      else this.#unheard.delete(watch);
    }
    this.#await(watch, watch.member.next());
    return own;
  }

  /** Ends the watch or the whole stream, and returns the message that says so. */
  #refused(watch: Running, own: WatchRefusal): FeedMessage {
    if (this.#format.endsStream(own, watch)) return this.#end(own.reason);
    watch.told = "failed";
    watch.id = "";
    watch.member.stop();
    this.#unheard.delete(watch);
    if (watch.isStarting) this.#started(watch);
    const code = own.code ? `,"Code":"${own.code}"` : "";
    return message("failed", "", `"Status":${own.status},"Reason":${stringifyJson(own.reason, false)}${code}`);
  }

  /** True if the shared `progress` is due: its time has come, and every watch has had a recent answer. */
  #isConfirmed(): boolean {
    if (this.#unheard.size > 0 || this.#progressTimer?.pending !== false) return false;
    const earliestMs = this.#timers.now - OVERDUE_MS;
    return this.#live().every(({ answeredMs }) => answeredMs >= earliestMs);
  }

  #progress(): FeedMessage {
    this.#newRound();
    return message("progress", "", `"LastContact":${Math.max(...this.#live().map((watch) => watch.lastContactMs))}`);
  }

  #newRound(): void {
    for (const watch of this.#live()) this.#unheard.add(watch);
    this.#progressTimer = this.#timers.after(PROGRESS_MS, () => this.#wake?.());
  }

  #end(reason: string): FeedMessage {
    this.close();
    return message("end", "", `"Reason":${stringifyJson(reason, false)}`);
  }
}

function toldAfter({ told }: Mark, { event, body }: FeedMessage): Mark["told"] {
  const filtered = HEAD.exec(body)?.[2] ?? String(told === "filtered" && event !== "state");
  return filtered === "true" ? "filtered" : "whole";
}
