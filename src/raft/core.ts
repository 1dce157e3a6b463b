// The state of one Raft server, shared by the modules in this folder. `Raft` (raft.ts) owns it and is the only entry
// point. Election, replication, membership and the rest are functions on this state.
import { assert } from "../util/assert.ts";
import { Random } from "../util/random.ts";
import { ConfigurationHistory, findServer, isVoter, NO_SERVERS } from "./configuration.ts";
import type { LeaderState } from "./leader-state.ts";
import { Log } from "./log.ts";
import { Persistence } from "./persistence.ts";
import type { VoteTally } from "./quorum.ts";
import type {
  Configuration,
  RaftDropReason,
  Entry,
  Message,
  RaftEffect,
  RaftLimits,
  RaftOptions,
  RaftTimings,
  Role,
} from "./types.ts";

export class RaftCore {
  readonly id: string;
  readonly isWitness: boolean;
  readonly timings: RaftTimings;
  readonly limits: RaftLimits;
  readonly random: Random;
  readonly log: Log;
  readonly members: ConfigurationHistory;
  readonly persistence: Persistence;

  /** The time of the current step. Never decreases. */
  now: number = -Infinity;
  isStarted = false;
  role: Role = "follower";
  term: number;
  vote: string | null;
  leader: string | null = null;
  commitIndex: number;
  /** The last entry delivered in a `commit` effect, or already applied at boot. */
  deliveredIndex: number;
  snapshotIndex: number;
  /** The last entry that the host has failed to read back, or 0. */
  unreadableIndex = 0;
  /** The leader's last reported commit index. A log that ends before it is known to be behind. */
  leaderCommit = 0;

  /** The votes of the current election or pre-election. */
  votes: VoteTally | null = null;
  /** Set if and only if this server is the leader. */
  leadership: LeaderState | null = null;
  /** Not part of `leadership`, because the transfer is still tracked after this server steps down. */
  transfer: LeadershipTransfer | null = null;

  /** When this server will campaign, if it is a voter and hears from no leader. */
  electionDeadlineMs: number = Infinity;
  /** The current randomized timeout, in [T, 2T). */
  electionTimeoutMs = 0;
  /** Campaigns started since the last contact with a leader. */
  campaigns = 0;
  /** Campaigns since a leader or a witness last said anything (witness.ts). */
  witnessAsks = 0;
  /** The election timeout has fired and been postponed once. */
  wasPutOff = false;
  lastHeardMs: number = -Infinity;
  /** No vote is granted before this time, except in a transfer. The leader's lease depends on this promise. */
  promiseUntilMs: number = -Infinity;
  /** The latest silence of each peer that this server has waited for in its present role. */
  readonly silences: Map<string, PeerSilence> = new Map();
  /** What the distance of each peer adds to its timeouts, and what the leader has announced of that (distance.ts). */
  readonly slacks: Map<string, number> = new Map();
  leaderSlackMs = 0;

  effects: RaftEffect[] = [];
  readonly dropped: Record<RaftDropReason, number> = {
    stale: 0,
    malformed: 0,
    "unknown-peer": 0,
    conflict: 0,
    "empty-log": 0,
    "leader-alive": 0,
    unexpected: 0,
  };

  constructor(options: RaftOptions) {
    const { snapshot, hardState } = options;
    this.id = options.id;
    this.isWitness = options.witness === true;
    this.timings = options.timings;
    this.limits = options.limits;
    this.random = new Random(options.seed);
    this.log = new Log(options.base, options.entries);
    this.term = hardState?.term ?? 0;
    this.vote = hardState?.vote ?? null;
    this.snapshotIndex = snapshot?.index ?? 0;
    this.commitIndex = options.applied;
    this.deliveredIndex = options.applied;
    this.members = new ConfigurationHistory({
      configuration: snapshot?.configuration ?? NO_SERVERS,
      index: snapshot?.configurationIndex ?? 0,
    });
    this.persistence = new Persistence(this.log.lastIndex);
  }

  get configuration(): Configuration {
    return this.members.current;
  }

  get isVoter(): boolean {
    return this.members.voters.includes(this.id);
  }

  /**
   * A removed server may campaign until its removal commits, because it may hold entries that the others lack. Its own
   * vote does not count (thesis §4.2.2).
   */
  get mayCampaign(): boolean {
    if (this.isVoter) return true;
    return (
      this.members.index > this.commitIndex && isVoter(this.members.at(this.members.index - 1).configuration, this.id)
    );
  }

  /** True for a member of a group with a witness, which can ask for this server's vote only when it is called. */
  get mayHelpWitness(): boolean {
    const { configuration } = this;
    return configuration.servers.some(({ witness }) => witness) && findServer(configuration, this.id) !== undefined;
  }

  /**
   * Whether the election timer runs. A witness has no timer, and campaigns only in response to vote requests
   * (witness.ts). A non-voter, or a server without a log, uses it only to notice that its leader is gone and to call a
   * witness.
   */
  get isTimed(): boolean {
    if (this.isWitness) return false;
    if (this.mayCampaign || this.mayHelpWitness) return true;
    return this.leader !== null && (this.log.lastIndex === 0 || findServer(this.configuration, this.id) !== undefined);
  }

  /** True when this server alone is a majority. */
  get isSoleVoter(): boolean {
    return this.members.voters.length === 1 && this.members.voters[0] === this.id;
  }

  drop(reason: RaftDropReason): void {
    this.dropped[reason] += 1;
  }

  emit(effect: RaftEffect): void {
    this.effects.push(effect);
  }

  /** Sends immediately. The message must not depend on state that is not yet durable. */
  send(to: string, message: Message): void {
    this.effects.push({ type: "send", to, message });
  }

  /** Sends once this step is durable. */
  sendAfter(to: string, message: Message): void {
    this.persistence.sendAfter(to, message);
  }

  /** Sends now if term and vote are durable, else once they are. */
  reply(to: string, message: Message): void {
    if (this.persistence.isHardStateDurable) this.send(to, message);
    else this.sendAfter(to, message);
  }

  append(entry: Entry): void {
    this.log.append(entry);
    this.persistence.markEntries(entry.index);
  }

  /** Commits everything up to `index`. */
  commitTo(index: number): void {
    assert(index >= this.commitIndex, `commit ${index} is behind ${this.commitIndex}`);
    assert(index <= this.log.lastIndex, `commit ${index} is beyond the log, which ends at ${this.log.lastIndex}`);
    this.commitIndex = index;
  }

  /** Removes the entries from index `from` onward. `lost` means that no other server can have them. */
  truncate(from: number, lost: boolean): void {
    assert(from > this.commitIndex, `entry ${from} is committed`);
    this.log.truncate(from);
    this.persistence.truncate(from);
    this.emit({ type: "truncated", fromIndex: from, lost });
    if (this.members.truncate(from)) this.emitConfiguration();
  }

  emitConfiguration(): void {
    this.emit({ type: "configuration", configuration: this.members.current, index: this.members.index });
  }
}

/** What is known about one stretch of a peer's silence (grace-period.ts). */
export interface PeerSilence {
  /** When the peer was last heard. Hearing it again ends this silence. */
  readonly sinceMs: number;
  /** When to probe next. Infinity once the peer is known not to be stalled. */
  probeAtMs: number;
  /** The peer seems stalled rather than dead until this time, so this server waits. It never waits beyond `limitMs`. */
  reasonUntilMs: number;
  limitMs: number;
}

export interface LeadershipTransfer {
  readonly ref: number;
  readonly target: string;
  /** The term in which the transfer began. */
  readonly term: number;
  readonly deadlineMs: number;
}
