// Makes idle blocking queries cheap on a link to or from a Worker, where each call is billed.
//
// Take fifty watches on keys that never change. Forwarded as usual, each of them would make a call every 30 seconds.
// Instead, once a query has waited without news, this agent keeps its answer and calls the query idle. When the client
// asks the same again, it waits here. One shared call asks the other side about all fifty, and returns when any of
// them may have news. `serve-idle-queries.ts` answers that call.
//
// The shared call never brings an answer. It only says which kept answers to drop, and the queries that waited for
// those are then forwarded as usual. If it fails, all are dropped. So new answers and errors always come the usual way.
import { decode, encode } from "../../codec/value.ts";
import { keyOf } from "../../endpoint/endpoint.ts";
import { valueForm } from "../../endpoint/endpoint-list.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { KeyFields } from "../../types/key-fields.ts";
import { listIn } from "../../util/list-in-answer.ts";
import { type Answer, asReplaced, decidingIndex } from "../answer.ts";
import type { RequestId } from "../forward/deduplicate-commands.ts";
import { FORWARD_PATH, type WireRequest } from "../forward/forward-request.ts";
import type { Peer, PeerClient } from "../wire/peer-calls.ts";
import { afterHold, type QueryRequest } from "../request.ts";
import { type EndedQuery, IDLE_QUERIES, IDLE_QUERIES_MAX, type IdleQuery } from "./serve-idle-queries.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an answer with such a key is not kept" }>;

/** A query counts as idle once it has waited this long without news. */
const IDLE_AFTER_MS = 5000;
/** A query waits here at least this long, so that it hears of a write that came just before it. */
const WAIT_MS_MIN = 1000;
/** Queries that become idle within this time share one new call. */
const GATHER_MS = 100;
/** If no query is renewed within this time, the shared call pauses, so that the Worker can sleep. */
const RENEWAL_MS = 10_000;
/** How long an unused answer is kept. A client agent changes its server every few minutes, and comes back. */
const KEPT_MS = 3_600_000;
const TIMEOUT_MS = 10_000;
/** Limits the encoded queries and answers that are kept for one link. */
const BYTES_MAX = 2 * 1024 * 1024;

/**
 * Whether this blocking query may wait here, and get a kept answer. A query with a very short wait wants a current one.
 * But a client agent cuts a long wait into slices, whose last can be short, so any wait from another agent counts.
 */
export const mayIdle = <A, R>({ endpoint, read, isReceived }: QueryRequest<A, R>): boolean =>
  read.waitMs >= (isReceived === true ? 1 : WAIT_MS_MIN) &&
  read.consistency !== "consistent" &&
  read.at === undefined &&
  endpoint.search === undefined;

/** What is needed of the link to one datacenter. */
export interface IdleQueriesOptions {
  readonly timers: Timers;
  readonly client: PeerClient;
  /** How long the shared call waits. */
  readonly waitMs: number;
  /** Picks the server for the shared call. */
  deliver(send: (peer: Peer) => Promise<Uint8Array>): Promise<Uint8Array>;
}

/** An idle query and its kept answer. */
interface Entry {
  readonly key: string;
  readonly query: IdleQuery;
  readonly answer: Answer<unknown>;
  /** The answer holds for queries up to this index. */
  readonly index: number;
  readonly bytes: number;
  readonly waiters: Set<() => void>;
  usedMs: number;
  /** A restore has replaced the store on the other side, so the index of the kept answer means nothing there. */
  isReplaced?: boolean;
}

/** The idle queries of one agent at one datacenter. */
export class IdleQueries {
  readonly #options: IdleQueriesOptions;
  readonly #entries = new Map<string, Entry>();
  #bytes = 0;
  #timer: Timer | null = null;
  /** The shared call in flight. */
  #callId: RequestId | null = null;
  #resumedMs = 0;
  #isStopped = false;

  constructor(options: IdleQueriesOptions) {
    this.#options = options;
  }

  /**
   * Runs one slice of a blocking query.
   * @param token as the other side knows it
   * @throws as `forward`.
   */
  async read<A, R>(
    request: QueryRequest<A, R>,
    token: string,
    forward: (request: QueryRequest<A, R>) => Promise<Answer<R>>,
  ): Promise<Answer<R>> {
    const { timers } = this.#options;
    const { endpoint, args, read } = request;
    const asConsul = read.asConsul === "arriving" ? "held" : read.asConsul;
    const question = endpoint.key(args) ?? JSON.stringify(args);
    const key = keyOf(token, endpoint.name, `${read.consistency} ${asConsul} ${question}`);
    const startedMs = timers.now;
    const entry = this.#entries.get(key);
    // While nobody asks, the shared call pauses, and a change would go unnoticed. So a kept answer is trusted only if
    // the call has been running again for a while, or if this query waits long enough for it to report.
    const isLong =
      read.waitMs >= IDLE_AFTER_MS || (this.#callId !== null && startedMs - this.#resumedMs >= IDLE_AFTER_MS);
    if (entry !== undefined && isLong && read.index <= entry.index && isNoNews(entry.answer, request)) {
      if (this.#callId === null) this.#callSoon();
      await this.#wait(entry, request);
      if (this.#entries.get(key) === entry) return copyOf(entry.answer as Answer<R>);
      if (entry.isReplaced === true) {
        const current = await forward({ ...request, read: { ...read, index: 0 } });
        return { ...current, shared: asReplaced(current.shared) };
      }
    }
    const rest = afterHold(request, timers.now - startedMs);
    const sentMs = timers.now;
    const answer = await forward(rest);
    const isIdle = timers.now - sentMs >= IDLE_AFTER_MS && isNoNews(answer, { read: { ...read, asConsul } });
    if (isIdle) this.#keep(key, { ...request, token, read: { ...read, asConsul } }, answer);
    return answer;
  }

  stop(): void {
    this.#isStopped = true;
    this.#options.timers.cancel(this.#timer);
    for (const entry of this.#entries.values()) this.#drop(entry);
  }

  /** Resolves when the time is up, the caller has left or the entry is dropped. */
  #wait<A, R>(entry: Entry, { read }: QueryRequest<A, R>): Promise<void> {
    const { timers } = this.#options;
    return new Promise((resolve) => {
      const end = (): void => {
        entry.waiters.delete(end);
        entry.usedMs = timers.now;
        timers.cancel(timer);
        forget?.();
        resolve();
      };
      const timer = timers.after(Math.max(WAIT_MS_MIN, read.waitMs), end);
      const forget = read.onGone?.(end);
      entry.waiters.add(end);
    });
  }

  #keep<A, R>(key: string, { endpoint, args, token, read }: QueryRequest<A, R>, answer: Answer<R>): void {
    const { timers } = this.#options;
    const { name, list } = endpoint;
    const { fingerprint, read: result } = answer.shared;
    if (this.#isStopped || !answer.knownLeader || result.rest !== undefined) return;
    // A key with a TTL vanishes at its deadline, but the index rises only at the next sweep. The shared call would not
    // notice in time, so such an answer is not kept.
    if ((listIn(result.value, list) ?? [result.value]).some(expires)) return;
    const index = Math.max(read.index, answer.index);
    const before = this.#entries.get(key);
    if (before !== undefined && before.index >= index) return;
    if (before !== undefined) this.#drop(before);
    const { consistency, asConsul } = read;
    const options = {
      consistency,
      index,
      waitMs: 0,
      ...(asConsul !== undefined && { asConsul }),
      ...(fingerprint !== undefined && { fingerprint }),
    };
    const call = encode({ name, args, token, options } satisfies WireRequest);
    const bytes = call.length + encode({ value: valueForm(name).pack(result.value) }).length;
    if (bytes > BYTES_MAX || !this.#makeRoom(bytes)) return;
    this.#bytes += bytes;
    const query: IdleQuery = [call, decidingIndex(result, "quiet")];
    const kept = copyOf(answer);
    this.#entries.set(key, { key, query, answer: kept, index, bytes, waiters: new Set(), usedMs: timers.now });
    this.#callSoon();
  }

  /** Gives up unused answers if that is needed. Returns false if there is still no room. */
  #makeRoom(bytes: number): boolean {
    const fits = (): boolean => this.#entries.size < IDLE_QUERIES_MAX && this.#bytes + bytes <= BYTES_MAX;
    for (const entry of this.#entries.values()) if (!fits() && this.#unusedMs(entry) > RENEWAL_MS) this.#drop(entry);
    return fits();
  }

  #unusedMs({ waiters, usedMs }: Entry): number {
    return waiters.size > 0 ? 0 : this.#options.timers.now - usedMs;
  }

  #callSoon(): void {
    const { timers } = this.#options;
    if (this.#callId === null) this.#resumedMs = timers.now;
    if (this.#timer?.pending !== true) this.#timer = timers.after(GATHER_MS, () => void this.#call());
  }

  #drop(entry: Entry): void {
    if (this.#entries.get(entry.key) !== entry) return;
    this.#entries.delete(entry.key);
    this.#bytes -= entry.bytes;
    for (const end of entry.waiters) end();
  }

  /** Starts the shared call, in place of the one in flight. */
  async #call(): Promise<void> {
    const { timers, client, waitMs, deliver } = this.#options;
    timers.cancel(this.#timer);
    for (const entry of this.#entries.values()) if (this.#unusedMs(entry) > KEPT_MS) this.#drop(entry);
    const entries = [...this.#entries.values()];
    if (entries.every((entry) => this.#unusedMs(entry) > RENEWAL_MS)) return;
    const args = { queries: entries.map(({ query }) => query), waitMs, replaces: this.#callId };
    const id = (this.#callId = client.requestIds.next());
    const body = encode({ name: IDLE_QUERIES, args, id } satisfies WireRequest);
    let ended = entries;
    try {
      const reply = await deliver((peer) => client.call(peer, FORWARD_PATH, body, waitMs + TIMEOUT_MS));
      const positions = new Map(decode(reply) as EndedQuery[]);
      for (const [at, entry] of entries.entries()) entry.isReplaced ||= positions.get(at) === true;
      ended = entries.filter((_entry, at) => positions.has(at));
    } catch {
      // Each query is forwarded again, and then meets the error itself.
    }
    if (this.#callId !== id) return;
    this.#callId = null;
    for (const entry of ended) this.#drop(entry);
    void this.#call();
  }
}

const isNoNews = ({ shared }: Answer<unknown>, { read }: Pick<QueryRequest<never, never>, "read">): boolean =>
  shared.replaced !== true &&
  decidingIndex(shared.read, read.asConsul) <= read.index &&
  (read.fingerprint === undefined || read.fingerprint === shared.fingerprint);

const expires = (row: unknown): boolean => (row as { ExpiresAtMs?: number } | null)?.ExpiresAtMs !== undefined;

/** Readers attach their encodings to an answer. Each gets a copy, or the kept one would grow beyond `BYTES_MAX`. */
const copyOf = <R>(answer: Answer<R>): Answer<R> => ({ ...answer, shared: { ...answer.shared, encodings: new Map() } });
