// One value that blocking requests keep up to date, for as long as a source uses it.
import type { Agent } from "../../../../agent/agent.ts";
import { isSilence } from "../../../../rpc/answer-cache-entry.ts";
import type { QueryOptions } from "../../../../rpc/answer.ts";
import { follow } from "../../../../rpc/follow-query.ts";
import { type ErrorCode, OperationalError } from "../../../../types/error.ts";
import { backoffMs } from "../../../../util/backoff.ts";
import type { Reading } from "../resources/source.ts";

const WAIT_MS = 5 * 60_000;
const RETRY_MIN_MS = 100;
const RETRY_MAX_MS = 5000;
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
export interface Question<T> {
  /** Names it for a person, such as `the intentions of "api"`. Different questions may have the same. */
  readonly about: string;
  /** True if it is asked in another datacenter, which may be down for good. A first read then fails on any error. */
  readonly isRemote?: boolean;
  /** Set for a discovery chain. Readings with the same `key` have the same index, whatever their tokens. */
  readonly chain?: { readonly service: string; readonly key: string };
  /** Set if the request cannot block, and is repeated after this time. */
  readonly pollMs?: number;
  fetch(read: QueryOptions, last: T | undefined): Promise<Fetched<T>>;
}

/** A source that uses a reading. */
export interface Reader {
  changed(): void;
  /** The token could read it, and no longer can. */
  lostRight(error: OperationalError): void;
}

/** A reading and its readers. */
export class LiveReading<T> {
  /** New readers must start another reading instead. */
  isRetired = false;
  /** Of the current value. */
  index = 0;
  readonly question: Question<T>;
  readonly readers: Set<Reader> = new Set();
  current: Reading<T> = { state: "loading" };
  /** What the status should say about it, or "". */
  warning = "";
  readonly #agent: Agent;
  /** What waits for the end. An AbortController would take several times the memory. */
  #onGone: (() => void)[] | null;
  #fingerprint: string | undefined;

  /** @param ended called when its last reader has left. */
  constructor(agent: Agent, question: Question<T>, ended: () => void) {
    this.#agent = agent;
    this.question = question;
    this.#onGone = [ended];
    void follow({
      isOver: () => this.#onGone === null,
      read: (index) => this.#read(index),
      failed: (error, failures) => {
        this.#failed(error, failures);
        return this.#sleep(backoffMs(failures - 1, RETRY_MIN_MS, RETRY_MAX_MS) * (0.5 + agent.random.float() / 2));
      },
    });
  }

  leave(reader: Reader): void {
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
    const { timers } = this.#agent;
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
    // The route reports an outage by itself, and every reading would repeat that.
    if (failures === 1 && !isSilence(error))
      this.#agent.logs.log(error === cause ? "warn" : "error", "agent.xds", `failed to read ${about}`, { error });
    if (!isFinal(error) && (current.state === "loaded" || !isRemote)) return;
    if (current.state === "failed" && current.error.message === error.message) return;
    this.#set({ state: "failed", error });
    if (current.state === "loaded" && error.code === "permission-denied")
      for (const reader of Array.from(this.readers)) reader.lostRight(error);
  }

  #set(reading: Reading<T>): void {
    this.current = reading;
    for (const reader of this.readers) reader.changed();
  }

  #sleep(ms: number): Promise<void> {
    const { timers } = this.#agent;
    if (this.#onGone === null) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = timers.after(ms, () => resolve(forget()));
      const forget = this.#whenGone(() => resolve(timers.cancel(timer)));
    });
  }
}
