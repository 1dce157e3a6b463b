// Default and consistent reads on a follower (Raft thesis §6.4). The follower asks the leader for a read index, waits
// until it has applied that index, and answers from its own store. Many reads share one small call. The leader uses its
// lease for `default` and a quorum for `consistent`. Both are linearizable.
//
// The index is fetched by a call, not by a Raft message. That saves two messages, and the reply to an earlier attempt
// cannot be mistaken for the current one (etcd #20418).
import { decode, encode } from "../../codec/value.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { type Answer, type Consistency, currentAnswer, decidingIndex } from "../../rpc/answer.ts";
import { callQuery } from "../../rpc/forward/forward-request.ts";
import { noLeader } from "../../rpc/errors.ts";
import type { Peer, PeerClient, PeerDispatcher } from "../../rpc/wire/peer-calls.ts";
import type { QueryRequest } from "../../rpc/request.ts";
import { OperationalError } from "../../types/error.ts";
import { type Blocking, confirmAfterWait } from "./blocking-queries.ts";

/** The path on which a follower asks the leader for a read index. */
const READ_INDEX_PATH = "/rpc/1/read-index";

/** A near leader answers within this time. Reads do not wait longer than that for the call to a far one. */
const GATHER_MS = 5;
/** How long a read waits for its index to be applied here, beyond a round trip. It is then forwarded to the leader. */
const CATCH_UP_MS = 250;
/** After this many election timeouts without a leader, blocking queries go back to the route, which holds them. */
const LEADERLESS_TIMEOUTS = 4;

interface ReadIndexCall {
  /** Confirm with a quorum, which is safe even if clocks drift. */
  consistent: boolean;
}

/** What follower reads need from the server. */
export interface FollowerReadsHost {
  readonly timers: Timers;
  readonly client: PeerClient;
  readonly blocking: Blocking;
  readonly electionTimeoutMs: number;
  leaderPeer(): Peer | null;
  /** The log index that was applied last. */
  appliedIndex(): number;
  /** Told of each read index that the leader has named. */
  named(index: number): void;
  /** On the leader: the index that makes a read linearizable. @throws OperationalError `not-leader`. */
  readIndex(consistent: boolean): number | Promise<number>;
}

/** The reads that one server answers as a follower. */
export class FollowerReads {
  readonly #host: FollowerReadsHost;
  readonly #indexes: { default: ReadIndexes; consistent: ReadIndexes };
  readonly #applied = new AppliedWaiters();
  /** Fails the reads that were forwarded to the leader, when the leader changes. */
  readonly #forwarded = new Set<(error: OperationalError) => void>();
  #leaderless: Timer | null = null;
  #stopped = false;

  constructor(host: FollowerReadsHost) {
    this.#host = host;
    const reached = (index: number): boolean | Promise<boolean> => {
      host.named(index);
      if (host.appliedIndex() >= index) return true;
      const leader = host.leaderPeer();
      const roundTripMs = (leader && host.client.linkTo(leader).roundTripMs) ?? 0;
      return this.#applied.until(index, host.timers, CATCH_UP_MS + roundTripMs);
    };
    this.#indexes = {
      default: new ReadIndexes(host, false, reached),
      consistent: new ReadIndexes(host, true, reached),
    };
  }

  /** Serves the other servers' read index calls. */
  serve(dispatcher: PeerDispatcher): void {
    dispatcher.serve(READ_INDEX_PATH, async (_from, body) => {
      const { consistent } = decode(body) as ReadIndexCall;
      return encode(await this.#host.readIndex(consistent === true));
    });
  }

  /** Answers linearizably. @throws OperationalError `no-leader`, `not-leader` or a call's error. A retry is safe. */
  async query<A, R>(request: QueryRequest<A, R>): Promise<Answer<R>> {
    if (!(await this.isCurrent(request.read.consistency))) return await this.#atLeader(request);
    const shared = this.#host.blocking.query(request);
    if (!(shared instanceof Promise)) return currentAnswer(shared);
    const late = await shared;
    // A change was committed after the read index, and so during the request. Only the lack of one can be outdated.
    const { consistency, index, asConsul } = request.read;
    const isChange = consistency === "default" && decidingIndex(late.read, asConsul) > index;
    if (this.#stopped || (isChange && index > 0)) return currentAnswer(late);
    return await confirmAfterWait(request, late, (again) => this.query(again));
  }

  /**
   * Waits until the store holds every write acknowledged before the call. Returns false if it lags too far.
   * @throws OperationalError as `query`.
   */
  isCurrent(consistency: Consistency): Promise<boolean> {
    return this.#indexes[consistency === "consistent" ? "consistent" : "default"].reached();
  }

  /** Called for every applied entry and snapshot. */
  applied(index: number): void {
    if (index >= this.#applied.lowest) this.#applied.tell(index);
  }

  /** @param isKnown there is a leader, which may be this server. */
  leaderChanged(isKnown: boolean): void {
    const { timers, electionTimeoutMs, blocking } = this.#host;
    const error = new OperationalError("not-leader", "leadership changed while a read was under way");
    this.#indexes.default.fail(error);
    this.#indexes.consistent.fail(error);
    for (const fail of this.#forwarded) fail(error);
    this.#forwarded.clear();
    timers.cancel(this.#leaderless);
    this.#leaderless = isKnown ? null : timers.after(LEADERLESS_TIMEOUTS * electionTimeoutMs, () => blocking.abandon());
  }

  /** From now on, waiting queries are answered without confirmation. */
  stop(): void {
    this.#stopped = true;
    this.#host.timers.cancel(this.#leaderless);
    this.#leaderless = null;
  }

  /** Forwards a read to the leader, because this store lags. */
  async #atLeader<A, R>(request: QueryRequest<A, R>): Promise<Answer<R>> {
    const { client, timers } = this.#host;
    const leaderPeer = this.#host.leaderPeer();
    if (leaderPeer === null) throw noLeader();
    let fail: (error: OperationalError) => void = () => {};
    const lost = new Promise<never>((_resolve, reject) => {
      fail = reject;
      this.#forwarded.add(fail);
    });
    try {
      return await Promise.race([
        callQuery({ client, peer: leaderPeer, leaderOnly: true, holdMs: 0, timers }, request),
        lost,
      ]);
    } finally {
      this.#forwarded.delete(fail);
    }
  }
}

/** The reads that share one call. It resolves to whether the store has reached the read index. */
type Batch = PromiseWithResolvers<boolean>;

/** Fetches read indexes. A read that arrives after a call was sent waits for the next call. */
class ReadIndexes {
  readonly #host: FollowerReadsHost;
  readonly #call: Uint8Array;
  readonly #reached: (index: number) => boolean | Promise<boolean>;
  #waiting: Batch | null = null;
  readonly #underWay = new Set<Batch>();
  #sentMs = 0;
  #timer: Timer | null = null;

  /** @param reached waits for an index to be applied here, and reports whether it was. */
  constructor(host: FollowerReadsHost, consistent: boolean, reached: (index: number) => boolean | Promise<boolean>) {
    this.#host = host;
    const call: ReadIndexCall = { consistent };
    this.#call = encode(call);
    this.#reached = reached;
  }

  /** See `FollowerReads.isCurrent`. */
  reached(): Promise<boolean> {
    if (this.#waiting !== null) return this.#waiting.promise;
    const batch: Batch = Promise.withResolvers();
    this.#waiting = batch;
    if (this.#underWay.size === 0) void Promise.resolve().then(() => this.#send());
    else this.#timer = this.#host.timers.at(this.#sentMs + GATHER_MS, () => void this.#send());
    return batch.promise;
  }

  /** Fails the batches in flight and the waiting batch. */
  fail(error: OperationalError): void {
    const batches = [...this.#underWay, this.#waiting];
    this.#underWay.clear();
    this.#waiting = null;
    this.#host.timers.cancel(this.#timer);
    for (const batch of batches) batch?.reject(error);
  }

  async #send(): Promise<void> {
    const { client, timers } = this.#host;
    const batch = this.#waiting;
    if (batch === null) return;
    timers.cancel(this.#timer);
    this.#waiting = null;
    this.#underWay.add(batch);
    this.#sentMs = timers.now;
    try {
      const leaderPeer = this.#host.leaderPeer();
      if (leaderPeer === null) throw noLeader();
      const index = decode(await client.call(leaderPeer, READ_INDEX_PATH, this.#call, { kind: "control" })) as number;
      batch.resolve(this.#reached(index));
    } catch (error) {
      batch.reject(error);
    }
    if (this.#underWay.delete(batch) && this.#underWay.size === 0) void this.#send();
  }
}

/** The reads that wait for an index to be applied. */
class AppliedWaiters {
  #waiting: { index: number; done(isApplied: boolean): void }[] = [];
  /** The lowest index that a read waits for. */
  lowest: number = Number.POSITIVE_INFINITY;

  /** Resolves to true when the index is applied, or to false after a timeout. */
  until(index: number, timers: Timers, timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const waiter = {
        index,
        done: (isApplied: boolean): void => {
          timers.cancel(timer);
          resolve(isApplied);
        },
      };
      const timer = timers.after(timeoutMs, () => {
        this.#waiting = this.#waiting.filter((other) => other !== waiter);
        this.#settle();
        resolve(false);
      });
      this.#waiting.push(waiter);
      this.lowest = Math.min(this.lowest, index);
    });
  }

  tell(index: number): void {
    const done = this.#waiting.filter((waiter) => waiter.index <= index);
    this.#waiting = this.#waiting.filter((waiter) => waiter.index > index);
    this.#settle();
    for (const waiter of done) waiter.done(true);
  }

  #settle(): void {
    this.lowest = Number.POSITIVE_INFINITY;
    for (const { index } of this.#waiting) this.lowest = Math.min(this.lowest, index);
  }
}
