// How the servers of the group are, from this server's point of view, looked at every two seconds while there are others
// (https://developer.hashicorp.com/consul/docs/manage/scale/autopilot, "server health checking"); a server alone looks
// when it is asked, so that it may sleep. A server is healthy when its member is alive, the leader heard of it lately,
// and its log is of the leader's term and hardly behind. One that has just come is not healthy until it was looked at.
import type { GroupHealth, ServerHealth } from "../../endpoint/server-group.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Raft } from "../../raft/raft.ts";
import type { ProgressStatus, Server } from "../../raft/types.ts";
import type { UserMap } from "../../types/records.ts";
import { userMap } from "../../util/user-map.ts";

/** A witness may take so long to answer: it is far away, and asked seldom. */
const WITNESS_ANSWER_MS = 5000;
/** What a witness is called where servers have the names of their nodes. */
export const WITNESS_NAME = "witness";

/** Milliseconds between two looks; Consul's `ServerHealthInterval`. */
const INTERVAL_MS = 2000;
/** A server that is heard, and in so long stores nothing of what it lacks, cannot: its disk is full, most likely. */
const STUCK_MS = 5000;

/** When a server counts as healthy: the part of the autopilot configuration that says so. */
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
}

export interface AutopilotHost {
  readonly timers: Timers;
  readonly raft: Omit<Raft, "step">;
  now(): number;
  wall(): number;
  thresholds(): HealthThresholds;
  member(id: string): ServerMember | null;
  /** What it holds was found to be other than what the group holds. */
  diverged(id: string): boolean;
  /** This server's own disk is full. */
  diskFull(): boolean;
  /** This server may have been started for the very question: alone in its group, it answers without waiting for a second look. */
  sleeps(): boolean;
  /** All servers were looked at. */
  looked(health: GroupHealth): void;
}

const NO_META: UserMap = Object.freeze(userMap<string>()) as UserMap;

/** Looks from time to time, and remembers what it saw. */
export class HealthMonitor {
  readonly #host: AutopilotHost;
  #health: GroupHealth = { servers: [], healthy: false, failureTolerance: 0 };
  /** Since when each server's health is what it is, by the monotonic clock. */
  readonly #since = new Map<string, number>();
  /** Of those who lack entries: up to where they have them, and since when. */
  readonly #lacking = new Map<string, { match: number; sinceMs: number }>();
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | null = null;

  constructor(host: AutopilotHost) {
    this.#host = host;
  }

  /** What the last look saw; it is never older than two seconds. */
  get health(): GroupHealth {
    const { raft, sleeps } = this.#host;
    if ((sleeps() && raft.configuration.servers.length === 1) || this.#host.now() - this.#lookedAtMs >= INTERVAL_MS)
      this.look();
    return this.#health;
  }

  stop(): void {
    this.#host.timers.cancel(this.#timer);
    this.#timer = null;
  }

  /** This server leads from now on. It heard of the others only from their leader before: what it saw of them counts for nothing. */
  led(): void {
    this.#since.clear();
    this.#lacking.clear();
    this.#health = { ...this.#health, servers: [] };
    this.changed();
  }

  /** The group's configuration changed: who is new was never looked at, and holds at least the entry that names it. */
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

  /** Looks at every server of the group now. */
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

  #lookLater(): void {
    const { raft, timers } = this.#host;
    this.#lookedAtMs = this.#host.now();
    timers.cancel(this.#timer);
    this.#timer = raft.configuration.servers.length > 1 ? timers.after(INTERVAL_MS, () => this.look()) : null;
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
    { id, address, voter, witness: marked }: Server,
    peer: ProgressStatus | undefined,
    before: ServerHealth | undefined,
  ): ServerHealth {
    const { raft } = this.#host;
    const now = this.#host.now();
    const own = id === raft.id;
    // Only the leader hears of the others; elsewhere nothing is known of them.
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
    const stores = own ? !this.#host.diskFull() : !this.#isStuck(id, lastIndex, now);
    const healthy = witness ? answers : this.#isHealthy(seen) && !diverged && stores;
    const isSteady = before !== undefined && before.healthy === healthy;
    if (!isSteady || !this.#since.has(id)) this.#since.set(id, now);
    const stableSinceMs = isSteady ? before.stableSinceMs : this.#host.wall();
    return { ...seen, healthy, diverged, stableSinceMs, stableMs: now - this.#since.get(id)! };
  }

  /** Messages between servers do not say that a disk is full: the leader sees that what it sends is not stored. */
  #isStuck(id: string, match: number, now: number): boolean {
    const before = this.#lacking.get(id);
    if (match >= this.#host.raft.lastIndex) this.#lacking.delete(id);
    else if (before?.match !== match) this.#lacking.set(id, { match, sinceMs: now });
    else return now - before.sinceMs >= STUCK_MS;
    return false;
  }

  /** It is spoken to when there is a reason: what counts is that it then answers. */
  #answers({ match, state, unansweredSinceMs }: ProgressStatus): boolean {
    const isLate = unansweredSinceMs !== null && this.#host.now() - unansweredSinceMs > WITNESS_ANSWER_MS;
    return match > 0 && state !== "lost" && !isLate;
  }

  #member(
    id: string,
    isWitness: boolean,
    answers: boolean,
  ): Pick<ServerHealth, "name" | "memberStatus" | "version" | "meta"> {
    if (isWitness)
      return { name: WITNESS_NAME, memberStatus: answers ? "alive" : "failed", version: "", meta: NO_META };
    const member = this.#host.member(id);
    if (member === null) return { name: "", memberStatus: "none", version: "", meta: NO_META };
    return { name: member.name, memberStatus: member.status, version: member.version, meta: member.meta };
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
