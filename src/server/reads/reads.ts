// How a server answers queries: as its store is for `stale`; as the leader out of its lease, or after asking a quorum
// whether it still leads (thesis §6.4); and as a follower by follower-reads.ts. Whatever waited is looked at again before it
// is given out: another server may lead by then.
import type { Platform } from "../../platform.ts";
import type { Answer, Consistency, SharedRead } from "../../rpc/answer.ts";
import { notLeader } from "../../rpc/errors.ts";
import type { PeerDoor } from "../../rpc/peer-door.ts";
import type { QueryRequest } from "../../rpc/request.ts";
import { OperationalError } from "../../types/error.ts";
import type { Consensus } from "../consensus/consensus.ts";
import { confirmAfterWait } from "./blocking.ts";
import { FollowerReads, type FollowerReadsHost } from "./follower-reads.ts";

/** What Consul says of a leader that was never heard: the longest time that Go knows. */
const NEVER_MS = 9_223_372_036_854;

/** What reads need of the server. */
export interface ReadsHost extends Omit<FollowerReadsHost, "leaderPeer" | "appliedIndex" | "readIndex"> {
  readonly server: {
    /** It leads, and everything before its term is applied. */
    readonly leading: boolean;
    readonly readable: boolean;
    /** What is done here now is linearizable. */
    readonly sure: boolean;
    /** It is the whole group. */
    readonly alone: boolean;
    readonly leader: string | null;
    readonly leaderPeer: ReturnType<FollowerReadsHost["leaderPeer"]>;
    readonly appliedIndex: number;
    untilChange(timeoutMs: number): Promise<void>;
  };
  readonly platform: Pick<Platform, "now" | "barrier">;
  /** @throws OperationalError `no-leader` before the start. */
  consensus(): Consensus;
}

/** The reads of one server. */
export class Reads {
  readonly #host: ReadsHost;
  readonly #follower: FollowerReads;
  #stopped = false;

  constructor(host: ReadsHost) {
    this.#host = host;
    const { server, timers, client, blocking, electionTimeoutMs } = host;
    this.#follower = new FollowerReads({
      timers,
      client,
      blocking,
      electionTimeoutMs,
      leaderPeer: () => server.leaderPeer,
      appliedIndex: () => server.appliedIndex,
      readIndex: (consistent) => this.#readIndex(consistent),
    });
  }

  /** Takes the other servers' questions. */
  serve(door: PeerDoor): void {
    this.#follower.serve(door);
  }

  /** An entry, or a snapshot, was applied: for every one of them, so it costs next to nothing. */
  applied(index: number): void {
    this.#follower.applied(index);
  }

  /** @param isKnown somebody leads, perhaps this server. */
  leaderChanged(isKnown: boolean): void {
    this.#follower.leaderChanged(isKnown);
  }

  /** Whatever waits is answered with what there is. */
  stop(): void {
    this.#stopped = true;
    this.#follower.stop();
  }

  /** @throws OperationalError as `Authority.query`. */
  query<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>> {
    const { server, blocking } = this.#host;
    const isStale = request.read.consistency === "stale";
    if (!isStale && !server.leading) return this.#follower.query(request);
    if (!isStale && (request.read.consistency === "consistent" || !server.sure)) return this.#consistent(request);
    const shared = blocking.query(request);
    if (!(shared instanceof Promise)) return this.#answer(shared);
    return shared.then((late) =>
      isStale || this.#stopped || server.readable
        ? this.#answer(late)
        : confirmAfterWait(request, late, (again) => this.#consistent(again)),
    );
  }

  /**
   * Does something once a quorum has said that this server leads still.
   * @throws OperationalError `not-leader` or `no-leader` when it does not; nothing has been done then.
   */
  async confirmed<T>(request: () => T | Promise<T>): Promise<T> {
    const { server, consensus, platform } = this.#host;
    if (!server.leading) throw notLeader();
    // On a leader everything committed is applied in the same turn, so the confirmed index is always there already.
    await consensus().readIndex();
    platform.barrier?.();
    return request();
  }

  /** Milliseconds since the leader was heard. */
  get lastContactMs(): number {
    const { server, consensus, platform } = this.#host;
    return server.leading ? 0 : Math.min(NEVER_MS, consensus().raft.lastContact(platform.now()));
  }

  /**
   * True when the store here, as it is when that is known, may answer a read of this consistency; false when it may not, or
   * nobody can tell. Never rejects.
   */
  isCurrent(consistency: Consistency): boolean | Promise<boolean> {
    const { server, platform } = this.#host;
    // Without a leader a stale answer says so.
    if (consistency === "stale") return server.leader !== null;
    if (!server.readable || (consistency === "consistent" && !server.alone)) return this.#becomesCurrent(consistency);
    if (consistency === "consistent") platform.barrier?.();
    return true;
  }

  async #becomesCurrent(consistency: Consistency): Promise<boolean> {
    try {
      if (!this.#host.server.leading) return await this.#follower.isCurrent(consistency);
      await this.confirmed(() => {});
      return true;
    } catch (error) {
      if (error instanceof OperationalError) return false;
      throw error;
    }
  }

  /** True once the store here holds all that was acknowledged before the call; false when that is not known in time. */
  async untilCurrent(timeoutMs: number): Promise<boolean> {
    const { server, platform } = this.#host;
    const until = platform.now() + timeoutMs;
    for (;;) {
      if (server.readable) return true;
      try {
        if (server.leading) {
          await this.confirmed(() => {});
          return true;
        }
        if (server.leaderPeer !== null && (await this.#follower.isCurrent("consistent"))) return true;
      } catch (error) {
        if (!(error instanceof OperationalError)) throw error;
      }
      const leftMs = until - platform.now();
      if (leftMs <= 0) return false;
      await server.untilChange(Math.min(leftMs, CURRENT_POLL_MS));
    }
  }

  async #consistent<A, R>(request: QueryRequest<A, R>): Promise<Answer<R>> {
    const shared = await this.confirmed(() => this.#host.blocking.query(request));
    if (request.read.index === 0 || this.#stopped || this.#host.server.readable) return this.#answer(shared);
    return confirmAfterWait(request, shared, (again) => this.#consistent(again));
  }

  /** The log index that a read of another server must wait for. */
  #readIndex(consistent: boolean): number | Promise<number> {
    const { server, consensus } = this.#host;
    if (!server.leading) throw notLeader();
    // The asker is about to wait until it has heard of this very commit.
    consensus().notice();
    return !consistent && server.readable ? server.appliedIndex : consensus().readIndex();
  }

  #answer<R>(shared: SharedRead<R>): Answer<R> {
    const { server } = this.#host;
    return {
      shared,
      index: Math.max(1, shared.read.index),
      knownLeader: server.leader !== null,
      lastContactMs: this.lastContactMs,
    };
  }
}

/** How long to wait before the leader is asked again. */
const CURRENT_POLL_MS = 10;
