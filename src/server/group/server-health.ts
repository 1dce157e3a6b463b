// Tracks the health of the group's servers as this server sees it
// (https://developer.hashicorp.com/consul/docs/manage/scale/autopilot, "server health checking"). Checks run every two
// seconds, or on demand in a single-server group so that it can sleep. A server is healthy if its member is alive, it
// had recent contact with the leader, and its log has the leader's term and is neither far behind nor stuck. A new
// server is unhealthy until its first check.
import type { GroupHealth, ServerHealth } from "../../endpoint/server-group.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Raft } from "../../raft/raft.ts";
import type { ProgressStatus, GroupServer } from "../../raft/types.ts";
import { DISK_HANGS, LOST_ENTRIES } from "../../types/health-reasons.ts";
import type { UserMap } from "../../types/records.ts";
import { userMap } from "../../util/user-map.ts";

/** How long a witness may take to reply. It is far away and rarely contacted. */
const WITNESS_ANSWER_MS = 5000;
/** Shown for a witness in place of a node name. */
export const WITNESS_NAME = "witness";

/** The interval between checks (Consul's `ServerHealthInterval`). */
const INTERVAL_MS = 2000;
/** How long a leader that misses a follower waits for replies that queued up while it was stalled. */
const LISTEN_MS = 250;
/** A lagging server that makes no progress for this long is stuck, most likely on a full or hung disk. */
const STUCK_MS = 5000;

/** The autopilot settings that define a healthy server. */
export interface HealthThresholds {
  lastContactMs: number;
  maxTrailingLogs: number;
}

/** A server as a member of the LAN pool. */
export interface ServerMember {
  name: string;
  status: "alive" | "leaving" | "left" | "failed";
  version: string;
  meta: UserMap;
  /** See `ServerHealth`. */
  readReplica: boolean;
  hasAcls?: boolean;
}

export interface AutopilotHost {
  readonly timers: Timers;
  readonly raft: Omit<Raft, "step">;
  now(): number;
  wall(): number;
  thresholds(): HealthThresholds;
  member(id: string): ServerMember | null;
  /** True if the server's state was found to differ from the group's. */
  diverged(id: string): boolean;
  /** This server's own disk is full. */
  diskFull(): boolean;
  /** True if this server sleeps when idle. It may have just woken, so a lone server checks on every request. */
  sleeps(): boolean;
  /** Called after each health check. */
  looked(health: GroupHealth): void;
}

const NO_META: UserMap = Object.freeze(userMap<string>()) as UserMap;
const NO_MEMBER = { version: "", meta: NO_META, readReplica: false };

/** Checks server health periodically and keeps the latest result. */
export class HealthMonitor {
  readonly #host: AutopilotHost;
  #health: GroupHealth = { servers: [], healthy: false, failureTolerance: 0 };
  /** When each server's health last changed, by the monotonic clock. */
  readonly #since = new Map<string, number>();
  /** For each lagging server, its match index and when that last changed. */
  readonly #lacking = new Map<string, { match: number; sinceMs: number }>();
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  #hasListened = false;
  #timer: Timer | null = null;

  constructor(host: AutopilotHost) {
    this.#host = host;
  }

  /** The latest result, at most two seconds old. */
  get health(): GroupHealth {
    const { raft, sleeps } = this.#host;
    if ((sleeps() && raft.configuration.servers.length === 1) || this.#host.now() - this.#lookedAtMs >= INTERVAL_MS)
      this.#lookWhenDue();
    return this.#health;
  }

  stop(): void {
    this.#host.timers.cancel(this.#timer);
    this.#timer = null;
  }

  /** Called on becoming leader. Discards earlier results, since a follower has no contact with the others. */
  led(): void {
    this.#since.clear();
    this.#lacking.clear();
    this.#health = { ...this.#health, servers: [] };
    this.changed();
  }

  /** Called when the configuration changes. A new server starts unchecked, at the configuration entry's index. */
  changed(): void {
    const { raft } = this.#host;
    const known = new Map(this.#health.servers.map((server) => [server.id, server]));
    const index = raft.configurationIndex;
    this.#conclude(
      raft.configuration.servers.map(({ id, address, voter, witness = false }) => {
        const row = known.get(id);
        if (row !== undefined) return { ...row, address, voter };
        const unseen = {
          leader: false,
          lastContactMs: Number.POSITIVE_INFINITY,
          healthy: false,
          diverged: this.#host.diverged(id),
          stableSinceMs: this.#host.wall(),
          stableMs: 0,
        };
        this.#since.set(id, this.#host.now());
        return {
          ...this.#member(id, witness, false),
          id,
          address,
          voter,
          witness,
          lastTerm: raft.termAt(index) ?? 0,
          lastIndex: index,
          ...unseen,
        };
      }),
    );
    this.#lookLater();
  }

  /** Checks every server now. */
  look(): void {
    const { raft } = this.#host;
    const known = new Map(this.#health.servers.map((server) => [server.id, server]));
    for (const id of this.#since.keys())
      if (!raft.configuration.servers.some((server) => server.id === id)) {
        this.#since.delete(id);
        this.#lacking.delete(id);
      }
    const progress = new Map(raft.progress.map((peer) => [peer.id, peer]));
    this.#conclude(
      raft.configuration.servers.map((server) => this.#lookAt(server, progress.get(server.id), known.get(server.id))),
    );
    this.#lookLater();
    this.#host.looked(this.#health);
  }

  /** A follower may seem silent because this server was stalled, and has not read its reply yet. */
  #lookWhenDue(): void {
    const peers = this.#host.raft.progress;
    const recentMs = this.#host.now() - this.#host.thresholds().lastContactMs;
    const silent = new Set(peers.filter(({ lastContactMs }) => lastContactMs < recentMs).map(({ id }) => id));
    const wouldBlame = this.#health.servers.some(({ id, healthy, witness }) => healthy && !witness && silent.has(id));
    this.#hasListened = wouldBlame && !this.#hasListened;
    if (this.#hasListened) this.#lookLater(LISTEN_MS);
    else this.look();
  }

  #lookLater(afterMs = INTERVAL_MS): void {
    const { raft, timers } = this.#host;
    this.#lookedAtMs = this.#host.now();
    timers.cancel(this.#timer);
    this.#timer = raft.configuration.servers.length > 1 ? timers.after(afterMs, () => this.#lookWhenDue()) : null;
  }

  #conclude(servers: readonly ServerHealth[]): void {
    const voters = servers.filter(({ voter }) => voter);
    const quorum = Math.floor(voters.length / 2) + 1;
    this.#health = {
      servers,
      healthy: servers.length > 0 && servers.every(({ healthy }) => healthy),
      failureTolerance: Math.max(0, voters.filter(({ healthy }) => healthy).length - quorum),
    };
  }

  #lookAt(
    { id, address, voter, witness: marked }: GroupServer,
    peer: ProgressStatus | undefined,
    before: ServerHealth | undefined,
  ): ServerHealth {
    const { raft } = this.#host;
    const now = this.#host.now();
    const own = id === raft.id;
    // Only the leader knows the other servers' progress.
    const lastIndex = own ? raft.lastIndex : (peer?.match ?? 0);
    const lastContactMs = own
      ? raft.lastContact(now)
      : peer === undefined
        ? Number.POSITIVE_INFINITY
        : Math.max(0, now - peer.lastContactMs);
    const witness = marked === true;
    const answers = witness && peer !== undefined && this.#answers(peer);
    const seen = {
      ...this.#member(id, witness, answers),
      id,
      address,
      voter,
      witness,
      leader: id === raft.leader,
      lastContactMs,
      lastTerm: own ? raft.lastTerm : (raft.termAt(lastIndex) ?? 0),
      lastIndex,
    };
    const diverged = this.#host.diverged(id);
    // The leader's log grows in memory whatever its disk does. As with a follower, only what is durable counts.
    const isStuck = this.#isStuck(id, own ? raft.stableIndex : lastIndex, now) && !(own && this.#host.sleeps());
    const isFull = own && this.#host.diskFull();
    // An initial server that missed the bootstrap also counts as lost for a moment, but it has acknowledged nothing.
    const hasLost = peer?.state === "lost" && peer.match > 0 && seen.memberStatus === "alive";
    const fault = hasLost ? LOST_ENTRIES : own && isStuck && !isFull ? DISK_HANGS : null;
    const healthy = witness ? answers : this.#isHealthy(seen) && !diverged && !hasLost && !isStuck && !isFull;
    // A read replica that restarts as an ordinary server has to prove itself like a new one.
    const isSteady = before?.healthy === healthy && before.readReplica === seen.readReplica;
    if (!isSteady || !this.#since.has(id)) this.#since.set(id, now);
    const stableSinceMs = isSteady ? before.stableSinceMs : this.#host.wall();
    return { ...seen, healthy, diverged, ...(fault && { fault }), stableSinceMs, stableMs: now - this.#since.get(id)! };
  }

  /** Nothing reports a hung disk, or a follower's full one, so the leader infers them from a lack of progress. */
  #isStuck(id: string, match: number, now: number): boolean {
    const before = this.#lacking.get(id);
    if (match >= this.#host.raft.lastIndex) this.#lacking.delete(id);
    else if (before?.match !== match) this.#lacking.set(id, { match, sinceMs: now });
    else return now - before.sinceMs >= STUCK_MS;
    return false;
  }

  /** A witness is contacted only when needed, so it is judged by whether it replies, not by last contact. */
  #answers({ match, state, unansweredSinceMs }: ProgressStatus): boolean {
    const isLate = unansweredSinceMs !== null && this.#host.now() - unansweredSinceMs > WITNESS_ANSWER_MS;
    return match > 0 && state !== "lost" && !isLate;
  }

  #member(
    id: string,
    isWitness: boolean,
    answers: boolean,
  ): Omit<ServerMember, "status"> & Pick<ServerHealth, "memberStatus"> {
    if (isWitness) return { ...NO_MEMBER, name: WITNESS_NAME, memberStatus: answers ? "alive" : "failed" };
    const member = this.#host.member(id);
    if (member === null) return { ...NO_MEMBER, name: "", memberStatus: "none" };
    const { status, hasAcls: _hasAcls, ...rest } = member;
    return { ...rest, memberStatus: status };
  }

  #isHealthy({
    memberStatus,
    lastContactMs,
    lastTerm,
    lastIndex,
  }: Omit<ServerHealth, "healthy" | "diverged" | "stableSinceMs" | "stableMs">): boolean {
    const { raft } = this.#host;
    const { lastContactMs: contactMaxMs, maxTrailingLogs } = this.#host.thresholds();
    return (
      raft.leader !== null &&
      memberStatus === "alive" &&
      lastContactMs <= contactMaxMs &&
      lastTerm === raft.lastTerm &&
      lastIndex + maxTrailingLogs >= raft.lastIndex
    );
  }
}
