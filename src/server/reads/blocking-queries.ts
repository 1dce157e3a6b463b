// Blocking queries: https://developer.hashicorp.com/consul/api-docs/features/blocking
// A query whose answer is not newer than the client's index waits for a change to what it read, for a change to the
// token's rights, or for its deadline. It is authorized again each time that it runs.
// The wait is capped at `max_query_time` in `http/wait-limit.ts`.
import type { Timer, Timers } from "../../host/timers.ts";
import { turnsOf } from "../../host/long-work-turns.ts";
import { type Job, WorkQueue } from "../../host/work-queue.ts";
import { answerWeight, weightOfRows } from "../../rpc/reads/answer-weight.ts";
import { type Answer, asReplaced, decidingIndex, type SharedRead, unshared } from "../../rpc/answer.ts";
import { notLeader } from "../../rpc/errors.ts";
import type { Gate, QueryRunner } from "../../rpc/acl-gate.ts";
import { failsIfGone, onGoneOf, type QueryRequest } from "../../rpc/request.ts";
import type { StateStore } from "../../state/store.ts";
import type { StoreWaiters, WatchHandle } from "../../state/topic-waiters.ts";
import { listIn } from "../../util/list-in-answer.ts";
import type { Random } from "../../util/random.ts";
import { checkFence } from "../source-of-truth-fence.ts";
import { LongReads } from "./long-reads.ts";
import { Neighbours } from "./wake-empty-prefix.ts";
import { type ReadCache, uncachedWide } from "./read-cache.ts";

/** Up to a sixteenth of the wait is added at random, so that clients that arrive together do not return together. */
const JITTER_DIVISOR = 16;
/**
 * How long to hold a query whose index is higher than this store has ever had. The client got it from another store,
 * such as a rebuilt cluster. With the full wait it would miss changes. With no wait it might poll in a tight loop.
 */
const FOREIGN_INDEX_WAIT_MS = 1000;
/**
 * How many woken queries are answered in one turn of the event loop, so that heartbeats are not delayed. A large answer
 * counts as several (see `answerWeight`), because its bytes must be written to every client's connection.
 */
const ANSWERS_A_TURN = 256;
/** An uncached row counts as this many cached answers of its size. */
const UNCACHED_FACTOR = 4;
/** A turn also ends after this time. */
const ANSWERING_MS = 10;

/** What blocking queries need from the server. The store can be replaced while they wait. */
export interface BlockingHost {
  readonly state: StateStore;
  readonly watches: StoreWaiters;
  readonly cache: ReadCache;
  readonly gate: Gate;
  readonly timers: Timers;
  readonly random: Random;
  /** The store holds every acknowledged write. */
  readonly sure: boolean;
}

/** The blocking queries of one server. */
export class Blocking {
  readonly #room: WaitingRoom;

  constructor(host: BlockingHost) {
    const waiting = new Set<Waiting>();
    const woken = new WorkQueue(host.timers, { costMax: ANSWERS_A_TURN, turnMs: ANSWERING_MS });
    const runner: QueryRunner = {
      run: (state, endpoint, args) => host.cache.run(state, endpoint, args),
      wide: (state, request, rights) => host.cache.wide(state, request, rights, turnsOf(host.timers)),
    };
    const consulRunner = asConsul(host.cache, runner);
    const neighbours = new Neighbours(host.watches);
    this.#room = { host, waiting, woken, runner, consulRunner, neighbours, longReads: new LongReads() };
  }

  /** How many queries are waiting. */
  get waiting(): number {
    return this.#room.waiting.size;
  }

  /** Returns a promise only if the query has to wait, or takes several turns. */
  query<A, R>(request: QueryRequest<A, R>): SharedRead<R> | Promise<SharedRead<R>> {
    const { host } = this.#room;
    const { index, consistency, waitMs, fingerprint } = request.read;
    checkFence(host.state, request.endpoint, false);
    const shared = readNow(this.#room, request);
    if (index === 0 || decidingIndex(shared.read, request.read.asConsul) > index)
      return computed(host, request, shared, false);
    if (fingerprint !== undefined && fingerprint !== shared.fingerprint) return computed(host, request, shared, true);
    const isForeign = index > host.state.lastIndex && (consistency !== "stale" || host.sure);
    return new Promise((resolve, reject) => {
      const limitMs = isForeign ? Math.min(waitMs, FOREIGN_INDEX_WAIT_MS) : waitMs;
      new BlockedQuery(this.#room, request, limitMs, resolve, reject).wait(shared);
    });
  }

  /** Answers a query for one row now, for this request alone. Null if it is left to `query`. */
  oneRow<A, R>(request: QueryRequest<A, R>): SharedRead<R> | null {
    const { cache, gate, state } = this.#room.host;
    const { endpoint, args } = request;
    if (state.isClosed || !cache.passesOver(state, endpoint, args)) return null;
    const read = gate.readWhole(request, state);
    return read && cache.asConsul(state, endpoint.name, args, unshared(read));
  }

  /** Fails all queries that need a leader with `not-leader`, so that the route retries them. */
  abandon(): void {
    for (const query of this.#room.waiting) query.abandon();
  }

  /** Answers all queries now, because the agent is stopping. */
  release(): void {
    for (const query of this.#room.waiting) query.finish();
  }

  /** Answers all queries from a restored store, even if its indexes are lower than theirs. */
  replaced(): void {
    for (const query of this.#room.waiting) query.finish(true);
  }
}

/** Repeats a query without blocking. After a wait another server may lead, so the answer has to be confirmed. */
export async function confirmAfterWait<A, R>(
  request: QueryRequest<A, R>,
  { replaced }: SharedRead<R>,
  read: (request: QueryRequest<A, R>) => Promise<Answer<R>>,
): Promise<Answer<R>> {
  const answer = await read({ ...request, read: { ...request.read, index: 0 } });
  return replaced === true ? { ...answer, shared: asReplaced(answer.shared) } : answer;
}

/**
 * Runs the query now. A wide read, which has many rows, is done in turns. On storage, counting its keys first would
 * bill them twice. So a read is tried at once, and starts over as a wide one if it is long.
 */
function readNow<A, R>(room: WaitingRoom, request: QueryRequest<A, R>): SharedRead<R> {
  const { host } = room;
  const { gate, state } = host;
  const isPlain = request.read.asConsul === undefined;
  const runner = isPlain ? room.runner : room.consulRunner;
  if (request.endpoint.wide === undefined || !state.isStored) return gate.read(request, state, runner);
  const turns = turnsOf(host.timers);
  const short = room.longReads.attempt(request, () =>
    state.kvWithin(turns.rowsMax, () => gate.read(request, state, runner)),
  );
  if (short !== null) return short;
  const long: QueryRunner = {
    ...room.runner,
    wide: (_state, asked, rights) => uncachedWide(state, asked, rights, turns),
  };
  return gate.read(request, state, isPlain ? long : asConsul(host.cache, long));
}

/** Gives a runner's answers the indexes that Consul would report, which often follow a whole table. */
function asConsul(cache: ReadCache, runner: QueryRunner): QueryRunner {
  return {
    run: (state, endpoint, args) => cache.asConsul(state, endpoint.name, args, runner.run(state, endpoint, args)),
    wide(state, request, rights) {
      const shared = runner.wide?.(state, request, rights) ?? null;
      return shared && cache.asConsul(state, request.endpoint.name, request.args, shared);
    },
  };
}

/** Does the work of a wide read in turns. The answer remains that of the index at which it was taken. */
function computed<A, R>(
  { timers }: BlockingHost,
  request: QueryRequest<A, R>,
  shared: SharedRead<R>,
  isReplaced: boolean,
): SharedRead<R> | Promise<SharedRead<R>> {
  const { work } = shared;
  if (work === undefined) return isReplaced ? asReplaced(shared) : shared;
  // Asking for the value throws the work's error, if there was one.
  const answer = (_value: unknown): SharedRead<R> => (isReplaced ? asReplaced(shared) : shared);
  if (work.isDone) return answer(work.value);
  const turns = turnsOf(timers);
  const { endpoint, token, source, isReceived } = request;
  const owner = { token, name: endpoint.name, onGone: onGoneOf(request) };
  // Only a few large reads run at once, but DNS and the agent's own work never wait for that. The DNS of another agent
  // arrives as `health.service`.
  const isUrgent = source === undefined || (isReceived === true && endpoint.name === "health.service");
  const isLarge = !isUrgent && (shared.weight ?? 1) >= weightOfRows(turns.rowsMax);
  const done = (isLarge ? turns.runIn(turns.reads, work, work.join(), owner) : turns.run(work.join(), owner)).then(
    answer,
  );
  return request.read.onGone === undefined ? failsIfGone(done, owner.onGone) : done;
}

/** An uncached answer is read and encoded for each client separately. Unless it is one row, it takes a whole turn. */
function uncachedCost<A, R>({ endpoint, args }: QueryRequest<A, R>, { read, work }: SharedRead<R>): number {
  if (work !== undefined || endpoint.readsOneRow?.(args) !== true) return ANSWERS_A_TURN;
  return UNCACHED_FACTOR * answerWeight(listIn(read.value, endpoint.list) ?? read.value);
}

interface WaitingRoom {
  readonly runner: QueryRunner;
  readonly consulRunner: QueryRunner;
  readonly host: BlockingHost;
  readonly waiting: Set<Waiting>;
  readonly woken: WorkQueue;
  readonly longReads: LongReads;
  readonly neighbours: Neighbours;
}

interface Waiting extends Job {
  /** Answers if there is something new, or else keeps waiting. Returns how much of `ANSWERS_A_TURN` it used. */
  run(): number;
  finish(isReplaced?: boolean): void;
  abandon(): void;
}

class BlockedQuery<A, R> implements Waiting {
  readonly #room: WaitingRoom;
  readonly #request: QueryRequest<A, R>;
  readonly #resolve: (shared: SharedRead<R> | Promise<SharedRead<R>>) => void;
  readonly #reject: (error: unknown) => void;
  readonly #timer: Timer;
  readonly #forgetClient: (() => void) | undefined;
  #watch: WatchHandle | null = null;
  #fingerprint: string | undefined;
  #forgetRights: (() => void) | undefined;
  #forgetFolder: (() => void) | undefined;

  constructor(
    room: WaitingRoom,
    request: QueryRequest<A, R>,
    waitMs: number,
    resolve: (shared: SharedRead<R> | Promise<SharedRead<R>>) => void,
    reject: (error: unknown) => void,
  ) {
    const { random, timers } = room.host;
    this.#room = room;
    this.#request = request;
    this.#resolve = resolve;
    this.#reject = reject;
    const jitterMs = random.float() * (waitMs / JITTER_DIVISOR);
    this.#timer = timers.after(waitMs + jitterMs, () => this.finish());
    // If the client disconnects, no answer is made.
    this.#forgetClient = request.read.onGone?.(() => this.#end());
    room.waiting.add(this);
  }

  wait(seen: SharedRead<R>): void {
    const { host, woken, neighbours } = this.#room;
    const { index, beside, waits } = seen.read;
    const more = this.#request.read.asConsul === "quiet" ? undefined : waits?.topics;
    const topics = more === undefined || more.length === 0 ? seen.read.topics : [...seen.read.topics, ...more];
    const wake = (): void => woken.runOrAdd(this);
    this.#unwatch();
    this.#watch = host.watches.add(topics, Math.max(this.#request.read.index, index), wake);
    this.#fingerprint = seen.fingerprint;
    this.#forgetRights = host.gate.watch(seen, wake);
    if (beside?.near) this.#forgetFolder = neighbours.add(beside.near, wake);
  }

  finish(isReplaced: boolean = false): void {
    const shared = this.#read();
    if (shared !== null) this.#answer(shared, isReplaced);
  }

  abandon(): void {
    const { consistency, needsLeader } = this.#request.read;
    if (consistency === "stale" && needsLeader !== true) return;
    this.#end();
    this.#reject(notLeader());
  }

  run(): number {
    // It may have ended between being woken and having its turn.
    if (!this.#room.waiting.has(this)) return 0;
    const shared = this.#read();
    if (shared === null) return 1;
    const { index, asConsul: kind } = this.#request.read;
    const isNews = decidingIndex(shared.read, kind) > index || shared.fingerprint !== this.#fingerprint;
    if (isNews) this.#answer(shared, false);
    else this.wait(shared);
    if (!shared.fresh) return uncachedCost(this.#request, shared);
    return isNews ? Math.max(1, Math.floor(shared.weight ?? 1)) : 1;
  }

  /** Returns null if the query has failed and ended. */
  #read(): SharedRead<R> | null {
    const { state } = this.#room.host;
    try {
      checkFence(state, this.#request.endpoint, false);
      return readNow(this.#room, this.#request);
    } catch (error) {
      this.#end();
      this.#reject(error);
      return null;
    }
  }

  #answer(shared: SharedRead<R>, isReplaced: boolean): void {
    this.#end();
    const isOther = isReplaced || shared.fingerprint !== this.#fingerprint;
    try {
      this.#resolve(computed(this.#room.host, this.#request, shared, isOther));
    } catch (error) {
      this.#reject(error);
    }
  }

  #unwatch(): void {
    this.#watch?.cancel();
    this.#watch = null;
    this.#forgetRights?.();
    this.#forgetFolder?.();
  }

  #end(): void {
    this.#unwatch();
    this.#room.host.timers.cancel(this.#timer);
    this.#forgetClient?.();
    this.#room.waiting.delete(this);
  }
}
