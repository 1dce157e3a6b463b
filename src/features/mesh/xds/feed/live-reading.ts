// A "reading" is one value from which xDS resources are built, such as a service's instances. This keeps one up to date
// with blocking requests, for as long as a source (a builder of resources) uses it.
import type { Need, Rights } from "../../../../acl/rights.ts";
import type { Agent } from "../../../../agent/agent.ts";
import type { Logger } from "../../../../agent/telemetry/logger.ts";
import { isSilence } from "../../../../rpc/reads/answer-cache-entry.ts";
import type { QueryOptions } from "../../../../rpc/answer.ts";
import { follow } from "../../../../rpc/reads/follow-query.ts";
import { type ErrorCode, OperationalError } from "../../../../types/error.ts";
import { backoffMs } from "../../../../util/backoff.ts";
import type { Reading } from "../resources/source.ts";

const WAIT_MS = 5 * 60_000;
const RETRY_MIN_MS = 100;
const RETRY_MAX_MS = 5000;
/** For a refusal that the rights at this agent do not explain, such as that of another datacenter. */
const REFUSED_RETRY_MAX_MS = 5 * 60_000;
/** The least time between two requests that bring nothing new. */
const IDLE_MS = 250;
const FINAL: ReadonlySet<ErrorCode> = new Set(["permission-denied", "not-found", "invalid-request", "refused"]);

/** True for the refusal of a token that nobody could look up. It says nothing about the token. */
export const isUnresolved = (error: unknown): boolean =>
  error instanceof OperationalError && error.subcode === "token-unresolved";

/** True if the error is the answer to the question. Any other leaves the reading as it is. */
const isFinal = (error: OperationalError): boolean => FINAL.has(error.code) && !isUnresolved(error);

/** The result of one request. */
export interface Fetched<T> {
  readonly value: T;
  readonly index: number;
  readonly fingerprint?: string | undefined;
  /** What the status should say about the value. */
  readonly warning?: string;
}

/** How to read one value. */
export interface ReadRecipe<T> {
  /** Names it for a person, such as `the intentions of "api"`. Different questions may have the same. */
  readonly about: string;
  /** True if it is asked in another datacenter, which may be down for good. A first read then fails on any error. */
  readonly isRemote?: boolean;
  /** Set for a discovery chain. Readings with the same `key` have the same index, whatever their tokens. */
  readonly chain?: { readonly service: string; readonly key: string };
  /** If the token lacks this, a refused request is repeated only when its rights change. */
  readonly need?: Need;
  /** Set if the request cannot block, and is repeated after this time. */
  readonly pollMs?: number;
  fetch(read: QueryOptions, last: T | undefined): Promise<Fetched<T>>;
}

/** A source that uses a reading. */
export interface ReadingSubscriber {
  changed(): void;
  /** The reading has stopped being kept up to date, or is again. */
  lagChanged(): void;
  /** The token could read it, and no longer can. */
  lostRight(error: OperationalError): void;
}

/** What a reading needs of the feed. */
interface Feed {
  readonly agent: Agent;
  readonly log: Logger;
  warn(message: string, fields: Record<string, unknown>, topic: string): void;
}

/** What it needs of its token. Those in `waiting` are called when the rights change. */
interface TokenFeed {
  readonly rights: Rights | null;
  readonly waiting: Set<() => void>;
}

/** A reading and its readers. */
export class LiveReading<T> {
  /** New readers must start another reading instead. */
  isRetired = false;
  /** Of the current value. */
  index = 0;
  readonly question: ReadRecipe<T>;
  readonly readers: Set<ReadingSubscriber> = new Set();
  current: Reading<T> = { state: "loading" };
  /** What the status should say about it, or "". */
  warning = "";
  /** True while it has a value, but its requests fail. */
  isLagging = false;
  readonly #feed: Feed;
  readonly #token: TokenFeed | null;
  /** What waits for the end. An AbortController would take several times the memory. */
  #onGone: (() => void)[] | null;
  #fingerprint: string | undefined;

  /** @param token null for a public one. @param ended called when its last reader has left. */
  constructor(feed: Feed, token: TokenFeed | null, question: ReadRecipe<T>, ended: () => void) {
    this.#feed = feed;
    this.#token = token;
    this.question = question;
    this.#onGone = [ended];
    void follow({
      isOver: () => this.#onGone === null,
      read: (index) => this.#read(index),
      failed: (error, failures) => {
        this.#failed(error, failures);
        if (this.isRefused) return this.#sleep(null, true);
        const isDenied = error instanceof OperationalError && error.code === "permission-denied" && isFinal(error);
        const waitMs = backoffMs(failures - 1, RETRY_MIN_MS, isDenied ? REFUSED_RETRY_MAX_MS : RETRY_MAX_MS);
        return this.#sleep(waitMs * (0.5 + feed.agent.random.float() / 2), isDenied);
      },
    });
  }

  /** True if it was refused, and the token's rights at this agent say the same. */
  get isRefused(): boolean {
    const { current, question } = this;
    const isDenied = current.state === "failed" && current.error.code === "permission-denied";
    return isDenied && question.need !== undefined && this.#token?.rights?.meets(question.need) === false;
  }

  leave(reader: ReadingSubscriber): void {
    if (!this.readers.delete(reader) || this.readers.size > 0) return;
    const waiting = this.#onGone ?? [];
    this.#onGone = null;
    for (const gone of waiting) gone();
  }

  readonly #whenGone = (gone: () => void): (() => void) => {
    this.#onGone?.push(gone);
    return () => void (this.#onGone &&= this.#onGone.filter((each) => each !== gone));
  };

  async #read(index: number): Promise<number> {
    const { timers } = this.#feed.agent;
    const { pollMs } = this.question;
    const startedMs = timers.now;
    const last = this.current.state === "loaded" ? this.current.value : undefined;
    const blocking = pollMs === undefined && index > 0;
    const fetched = await this.question.fetch(
      {
        consistency: "default",
        index: blocking ? index : 0,
        waitMs: blocking ? WAIT_MS : 0,
        fingerprint: this.#fingerprint,
        onGone: this.#whenGone,
      },
      last,
    );
    this.index = fetched.index;
    this.#fingerprint = fetched.fingerprint;
    this.warning = fetched.warning ?? "";
    if (fetched.value !== last) this.#set({ state: "loaded", value: fetched.value });
    this.#setLagging(false);
    const pauseMs = pollMs ?? (fetched.index === index ? startedMs + IDLE_MS - timers.now : 0);
    if (pauseMs > 0) await this.#sleep(pauseMs);
    return fetched.index;
  }

  #failed(cause: unknown, failures: number): void {
    if (this.#onGone === null) return;
    const { about, isRemote = false } = this.question;
    const error = cause instanceof OperationalError ? cause : new OperationalError("refused", String(cause), { cause });
    const { current } = this;
    this.warning = `Cannot read ${about}: ${error.message}`;
    const isKept = !isFinal(error) && (current.state === "loaded" || !isRemote);
    const isNew = !isKept && !(current.state === "failed" && current.error.message === error.message);
    if (isNew) this.#set({ state: "failed", error });
    this.#setLagging(this.current.state === "loaded");
    // The route reports an outage by itself, and a stream its refused names. Every reading would repeat that.
    if (failures === 1 && !isSilence(error) && !this.isRefused) {
      if (error === cause) this.#feed.warn(`failed to read ${about}`, { error }, "failed to read");
      else this.#feed.log.error(`failed to read ${about}`, { error });
    }
    if (isNew && current.state === "loaded" && error.code === "permission-denied")
      for (const reader of Array.from(this.readers)) reader.lostRight(error);
  }

  #setLagging(isLagging: boolean): void {
    if (this.isLagging === isLagging) return;
    this.isLagging = isLagging;
    for (const reader of this.readers) reader.lagChanged();
  }

  #set(reading: Reading<T>): void {
    this.current = reading;
    for (const reader of this.readers) reader.changed();
  }

  /** @param ms null for no limit. @param wantsRights it also ends when the token's rights change. */
  #sleep(ms: number | null, wantsRights = false): Promise<void> {
    const { timers } = this.#feed.agent;
    if (this.#onGone === null) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        timers.cancel(timer);
        forget();
        this.#token?.waiting.delete(wake);
        resolve();
      };
      const timer = ms === null ? null : timers.after(ms, wake);
      const forget = this.#whenGone(wake);
      if (wantsRights) this.#token?.waiting.add(wake);
    });
  }
}
