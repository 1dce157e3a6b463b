// Answers queries with the requested consistency. A stale read uses the store as it is, once the server has caught up
// (catch-up.ts). The leader relies on its lease, or confirms its leadership with a quorum (Raft thesis §6.4). A
// follower uses follower-reads.ts.
import { ALL_RIGHTS, type Rights } from "../../acl/rights.ts";
import { reachOf } from "../../endpoint/reach.ts";
import type { Platform } from "../../platform.ts";
import type { Gate } from "../../rpc/acl-gate.ts";
import type { Answer, Consistency, SharedRead } from "../../rpc/answer.ts";
import { noLeader, notLeader } from "../../rpc/errors.ts";
import type { PeerDispatcher } from "../../rpc/wire/peer-calls.ts";
import { afterHold, type QueryRequest } from "../../rpc/request.ts";
import type { StateStore } from "../../state/store.ts";
import { OperationalError } from "../../types/error.ts";
import type { Consensus } from "../consensus/consensus.ts";
import type { ServerPart } from "../server-part.ts";
import { confirmAfterWait } from "./blocking-queries.ts";
import { CatchUp } from "./catch-up.ts";
import { FollowerReads, type FollowerReadsHost } from "./follower-reads.ts";

/** Consul's last contact for a server that has never heard from a leader: Go's longest duration. */
const NEVER_MS = 9_223_372_036_854;

/** What reads need from the server. */
export interface ReadsHost extends Omit<FollowerReadsHost, "leaderPeer" | "appliedIndex" | "named" | "readIndex"> {
  readonly server: {
    /** It leads and has applied everything from earlier terms. */
    readonly leading: boolean;
    readonly readable: boolean;
    /** A request that runs here now is linearizable. */
    readonly sure: boolean;
    /** It is the only server in its group. */
    readonly alone: boolean;
    readonly leader: string | null;
    readonly fence?: Error | null;
    readonly leaderPeer: ReturnType<FollowerReadsHost["leaderPeer"]>;
    readonly appliedIndex: number;
    readonly state: StateStore;
    readonly gate: Gate;
    readonly aclDuties: { readonly settingUp: Promise<void> | null };
    untilChange(timeoutMs: number): Promise<void>;
  };
  readonly platform: Pick<Platform, "now" | "barrier">;
  /** @throws OperationalError `no-leader` before the server has started. */
  consensus(): Consensus;
}

/** The reads of one server. */
export class Reads implements ServerPart {
  readonly catchUp: CatchUp;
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
      named: (index) => this.catchUp.aim(index),
      readIndex: (consistent) => this.#readIndex(consistent),
    });
    this.catchUp = new CatchUp({ timers, server, ask: () => this.#follower.isCurrent("default") });
  }

  /** Serves the other servers' read index calls. */
  serve(dispatcher: PeerDispatcher): void {
    this.#follower.serve(dispatcher);
  }

  applied(index: number): void {
    this.catchUp.check();
    this.#follower.applied(index);
  }

  replaced(index: number): void {
    this.applied(index);
  }

  leaderChanged(isKnown: boolean): void {
    this.#follower.leaderChanged(isKnown);
    this.catchUp.start();
  }

  /** From now on, waiting queries are answered without confirmation. */
  stop(): void {
    this.#stopped = true;
    this.catchUp.stop();
    this.#follower.stop();
  }

  /** Runs a query after something that it must wait for. That time counts toward the wait of a blocking query. */
  after<A, R>(
    hold: Promise<void>,
    request: QueryRequest<A, R>,
    query: (request: QueryRequest<A, R>) => Answer<R> | Promise<Answer<R>>,
  ): Promise<Answer<R>> {
    const { platform } = this.#host;
    const startedMs = platform.now();
    return hold.then(() => query(afterHold(request, platform.now() - startedMs)));
  }

  /** @throws OperationalError as `LocalServer.query`. */
  query<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>> {
    const { server, blocking } = this.#host;
    const isStale = request.read.consistency === "stale";
    if (isStale && !this.catchUp.isDone) throw noLeader();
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
   * The direct path for a default read of one row, with Consul's index. Null unless this server can answer it at once,
   * and no cache would be of use. The caller then takes the ordinary path, which also makes all refusals.
   */
  oneRow<A, R>(request: QueryRequest<A, R>): Answer<R> | null {
    const { server, blocking } = this.#host;
    const shared = server.readable && server.aclDuties.settingUp === null ? blocking.oneRow(request) : null;
    return shared && this.#answer(shared);
  }

  /**
   * Runs a request after a quorum has confirmed that this server still leads.
   * @throws OperationalError `not-leader` or `no-leader` otherwise. The request has not run then.
   */
  async confirmed<T>(
    request: () => T | Promise<T>,
    rightsOf: () => ReturnType<Gate["identify"]> = () => ALL_RIGHTS,
  ): Promise<T> {
    const { server, consensus } = this.#host;
    if (!server.leading) throw notLeader();
    await consensus().readIndex();
    let isRefused = false;
    try {
      return request();
    } catch (error) {
      isRefused = error instanceof OperationalError && error.code === "permission-denied";
      throw error;
    } finally {
      // The platform holds back the reply until then, so the barrier may come last.
      if (!isRefused) this.#barrier(rightsOf);
    }
  }

  /**
   * Has the platform hold back the reply until it is sure that no other instance of this agent has taken over. That is
   * a billed write, so it is skipped for a token without rights, which is shown nothing anyway.
   */
  #barrier(rightsOf: () => ReturnType<Gate["identify"]>): void {
    const { platform } = this.#host;
    if (platform.barrier === undefined) return;
    const rights = rightsOf();
    if (rights instanceof Promise || (rights !== null && reachOf(rights).hasAny)) platform.barrier();
  }

  /** Milliseconds since this server heard from the leader. */
  get lastContactMs(): number {
    const { server, consensus, platform } = this.#host;
    if (server.fence) return NEVER_MS;
    return server.leading ? 0 : Math.min(NEVER_MS, consensus().raft.lastContact(platform.now()));
  }

  /** Whether the store here can answer a read of this consistency. False if that is not certain. Never rejects. */
  isCurrent(consistency: Consistency, rights: Rights = ALL_RIGHTS): boolean | Promise<boolean> {
    const { server } = this.#host;
    // Without a leader, a stale answer needs different headers, so it cannot be reused.
    if (consistency === "stale") return server.leader !== null && this.catchUp.isDone;
    if (!server.readable || (consistency === "consistent" && !server.alone)) return this.#becomesCurrent(consistency);
    if (consistency === "consistent") this.#barrier(() => rights);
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

  /** Waits until the store holds every write acknowledged before the call. Returns false after `timeoutMs`. */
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
    const { blocking, server } = this.#host;
    const shared = await this.confirmed(
      () => blocking.query(request),
      () => server.gate.identify(server.gate.effective(request, server.state).token),
    );
    if (request.read.index === 0 || this.#stopped || this.#host.server.readable) return this.#answer(shared);
    return confirmAfterWait(request, shared, (again) => this.#consistent(again));
  }

  /** The log index that a follower must apply before it answers a read. */
  #readIndex(consistent: boolean): number | Promise<number> {
    const { server, consensus } = this.#host;
    if (!server.leading) throw notLeader();
    const { settingUp } = server.aclDuties;
    if (settingUp !== null) return settingUp.then(() => this.#readIndex(consistent));
    // The follower is about to wait for this commit, so announce it now.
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
