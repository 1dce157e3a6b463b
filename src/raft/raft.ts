// The Raft machine: one server, as a function from inputs to effects (thesis chapters 3 to 6, except joint consensus).
// It does no I/O, has no clock and throws only on a bug. DESIGN.md lists the host's duties.
import { assert, unreachable } from "../util/assert.ts";
import { advanceCommit } from "./commit.ts";
import type { PlacedConfiguration } from "./configuration.ts";
import { decodeConfiguration, encodeConfiguration, isConfiguration, makeConfiguration } from "./configuration.ts";
import { RaftCore } from "./core.ts";
import { onDistance } from "./distance.ts";
import { followerDeadlineMs, restartElectionTimer, setElectionDeadline } from "./election-timer.ts";
import {
  campaign,
  onFollowerTimeout,
  onProbeResult,
  onRequestVote,
  onTimeoutNow,
  onVoteDurable,
  onVoteResponse,
  resumeTerm,
} from "./election.ts";
import { onAppendEntries } from "./follower.ts";
import { probeSilentVoters, canReadLocally, hearsQuorum } from "./lease.ts";
import { onChange } from "./membership.ts";
import { isWellFormed, isWellFormedSnapshot } from "./message-check.ts";
import { checkOptions } from "./options.ts";
import { onEntriesRead, onEntriesUnreadable, releaseApplied } from "./read-back.ts";
import { beginReadRound, onRead } from "./read-index.ts";
import { onRecover } from "./forced-recovery.ts";
import { onAppendResponse, onPropose, onUnreachable } from "./replication.ts";
import { becomeFollower } from "./role.ts";
import { beginRound, heartbeatIntervalMs, noticeCommit, sendNotices } from "./sending.ts";
import { onSnapshotReceived, onSnapshotSent, onSnapshotTaken } from "./snapshot.ts";
import { handOver, promptTransferTarget, onTransfer, settleTransfer } from "./leadership-transfer.ts";
import type {
  Configuration,
  RaftDropReason,
  Entry,
  LogEntry,
  Message,
  ProgressStatus,
  RaftEffect,
  RaftInput,
  RaftOptions,
  Role,
} from "./types.ts";
import { updateWitnessNeed } from "./witness.ts";

/** The term of the bootstrap entry. It never has a leader. */
const BOOTSTRAP_TERM = 1;

export class Raft {
  readonly #core: RaftCore;
  /** The values in the last `role` effect. */
  #saidRole: Role = "follower";
  #saidTerm = -1;
  #saidLeader: string | null = null;
  /** When the last batch was delivered, if committed entries are left. */
  #backlogAtMs: number | null = null;

  /** @throws AssertionError when the options contradict each other. */
  constructor(options: RaftOptions) {
    checkOptions(options);
    const core = new RaftCore(options);
    const known = options.snapshot?.index ?? 0;
    for (const entry of options.entries) {
      if (entry.kind !== "config" || entry.index <= known) continue;
      const configuration = decodeConfiguration(entry.data);
      assert(configuration !== null, `the configuration at ${entry.index} is unreadable`);
      core.members.append(configuration, entry.index);
    }
    this.#core = core;
  }

  /** Processes one input to completion. `now` is monotonic milliseconds. Perform the effects in order. */
  step(now: number, input: RaftInput): RaftEffect[] {
    const core = this.#core;
    if (now > core.now) core.now = now;
    core.effects = [];
    if (core.isStarted || input.type === "start") this.#handle(input);
    else core.drop("unexpected");
    this.#finish(input.type === "timeout");
    return core.effects;
  }

  #handle(input: RaftInput): void {
    const core = this.#core;
    switch (input.type) {
      case "start":
        return this.#start(input.resumes === true);
      case "bootstrap":
        return this.#bootstrap(input.configuration);
      case "recover":
        return onRecover(core, input.configuration, input.term);
      case "timeout":
        return this.#timeout();
      case "campaign":
        return campaign(core);
      case "propose":
        return onPropose(core, input.entries);
      case "message":
        return this.#message(input.from, input.message);
      case "persisted":
        return this.#persisted(input.token);
      case "persist-refused":
        return this.#persistRefused(input.token);
      case "snapshot-taken":
        return onSnapshotTaken(core, input.snapshot);
      case "snapshot-received":
        if (isWellFormedSnapshot(input.snapshot)) {
          return onSnapshotReceived(core, input.from, input.term, input.snapshot);
        }
        return core.drop("malformed");
      case "snapshot-sent":
        return onSnapshotSent(core, input.peer, input.index, input.ok);
      case "entries-read":
        return onEntriesRead(core, input.peer, input.entries);
      case "entries-unreadable":
        return onEntriesUnreadable(core, input.peer, input.index);
      case "change":
        return onChange(core, input.ref, input.change);
      case "transfer":
        return onTransfer(core, input.ref, input.to);
      case "read-index":
        return onRead(core, input.ref);
      case "notice":
        if (core.leadership !== null && core.leadership.notifyDeadlineMs < Infinity) sendNotices(core, core.leadership);
        return;
      case "unreachable":
        return onUnreachable(core, input.peer);
      case "distance":
        return onDistance(core, input.peer, input.roundTripMs);
      case "probed":
        return onProbeResult(core, input.peer, input.isOpen);
      default:
        return unreachable(input);
    }
  }

  #start(resumes: boolean): void {
    const core = this.#core;
    assert(!core.isStarted, "the machine has already started");
    core.isStarted = true;
    // This server may have acknowledged a leader just before it stopped. Renew the promise not to vote, because that
    // leader's lease depends on it.
    if (core.term > BOOTSTRAP_TERM && !core.isSoleVoter && !core.isWitness) {
      core.promiseUntilMs = core.now + core.timings.electionTimeoutMs;
    }
    restartElectionTimer(core);
    if (resumes && resumeTerm(core)) return;
    if (core.isSoleVoter) campaign(core);
  }

  #bootstrap(configuration: Configuration): void {
    const core = this.#core;
    if (core.log.lastIndex !== 0 || !isConfiguration(configuration)) return core.drop("unexpected");
    const first = makeConfiguration(configuration.servers, configuration.cluster);
    if (core.term < BOOTSTRAP_TERM) becomeFollower(core, BOOTSTRAP_TERM, null);
    core.append({ index: 1, term: BOOTSTRAP_TERM, kind: "config", data: encodeConfiguration(first) });
    core.members.append(first, 1);
    core.emitConfiguration();
    restartElectionTimer(core);
    if (core.isSoleVoter) campaign(core);
  }

  #timeout(): void {
    const core = this.#core;
    if (core.leadership !== null) this.#leaderTimeout();
    else if (core.isTimed) onFollowerTimeout(core);
  }

  #leaderTimeout(): void {
    const core = this.#core;
    const lead = core.leadership!;
    if (core.now >= lead.notifyDeadlineMs) sendNotices(core, lead);
    if (core.now < lead.heartbeatDeadlineMs || lead.progress.size === 0) return;
    const lateMs = core.now - lead.heartbeatDeadlineMs;
    lead.heartbeatDeadlineMs = core.now + heartbeatIntervalMs(core, lead);
    // After a stall, replies may be queued behind this timeout. Process them before deciding to step down.
    const isStalled = lateMs > core.timings.heartbeatMs && !lead.wasStalled;
    lead.wasStalled = isStalled;
    probeSilentVoters(core, lead, lateMs);
    if (!isStalled && !hearsQuorum(core, lead)) {
      becomeFollower(core, core.term, null);
      return;
    }
    updateWitnessNeed(core, lead);
    if (!beginReadRound(core, lead)) beginRound(core, lead, true);
    promptTransferTarget(core, lead);
  }

  #message(from: string, message: Message): void {
    const core = this.#core;
    if (from === core.id || from === "" || !isWellFormed(message)) return core.drop("malformed");
    switch (message.type) {
      case "request-vote":
        return onRequestVote(core, from, message);
      case "vote-response":
        return onVoteResponse(core, from, message);
      case "append-entries":
        return onAppendEntries(core, from, message);
      default:
    }
    // For the other message types, a newer term makes this server a follower and an older term is stale.
    if (message.term > core.term) becomeFollower(core, message.term, null);
    if (message.term < core.term) return core.drop("stale");
    switch (message.type) {
      case "append-response":
        return onAppendResponse(core, from, message);
      case "timeout-now":
        return onTimeoutNow(core, from, message);
      default:
        return unreachable(message);
    }
  }

  #persisted(token: number): void {
    const core = this.#core;
    if (!core.persistence.confirm(token, core.effects)) return core.drop("unexpected");
    if (core.leadership === null) return onVoteDurable(core);
    advanceCommit(core, core.leadership);
    if (core.leadership !== null) noticeCommit(core, core.leadership);
  }

  /** Handles a full disk. A leader hands over, but a sole voter rolls back entries that no other server has seen. */
  #persistRefused(token: number): void {
    const core = this.#core;
    const { persistence, log } = core;
    if (!persistence.refuse(token, core.now + core.timings.electionTimeoutMs)) return core.drop("unexpected");
    const lead = core.leadership;
    if (lead === null) {
      setElectionDeadline(core, Math.max(core.electionDeadlineMs, persistence.blockedUntilMs));
      return;
    }
    const from = Math.max(persistence.stableIndex, core.commitIndex) + 1;
    const isTakenBack = core.isSoleVoter && from > lead.sentIndex && from > lead.termStart && from <= log.lastIndex;
    if (!isTakenBack) return handOver(core, lead);
    lead.uncommittedBytes -= log.bytesBetween(from, log.lastIndex);
    persistence.forgetBacklog(from);
    core.truncate(from, true);
    lead.syncProgress(core);
  }

  /** Ends a step: emits its writes, delivers committed entries and reports role changes. */
  #finish(isTimeout: boolean): void {
    const core = this.#core;
    const { effects, log } = core;
    settleTransfer(core);
    core.persistence.flush(core.now, log, { term: core.term, vote: core.vote }, effects);
    releaseApplied(core);
    if (core.deliveredIndex < core.commitIndex && (isTimeout || this.#backlogAtMs === null)) {
      // Deliver in batches: applying a hundred thousand entries at once after a restart would block heartbeats in both
      // directions. The rest waits for timeouts, since many other inputs can share one turn. A witness applies nothing.
      const from = core.deliveredIndex + 1;
      const { maxEntriesPerCommit, maxBytesPerMessage } = core.limits;
      const most = Math.min(maxEntriesPerCommit, core.commitIndex - core.deliveredIndex);
      core.deliveredIndex = core.isWitness ? core.commitIndex : log.lastWithin(from, most, maxBytesPerMessage);
      effects.push({ type: "commit", entries: log.slice(from, core.deliveredIndex) });
      this.#backlogAtMs = core.now;
    }
    if (core.deliveredIndex >= core.commitIndex) this.#backlogAtMs = null;
    if (
      core.isStarted &&
      (core.role !== this.#saidRole || core.term !== this.#saidTerm || core.leader !== this.#saidLeader)
    ) {
      this.#saidRole = core.role;
      this.#saidTerm = core.term;
      this.#saidLeader = core.leader;
      effects.push({ type: "role", role: core.role, term: core.term, leader: core.leader });
    }
  }

  /** When the next `timeout` input is due, on the clock of `now`. Null if none is needed. */
  get deadline(): number | null {
    const core = this.#core;
    const lead = core.leadership;
    if (this.#backlogAtMs !== null) return this.#backlogAtMs;
    let at = core.transfer?.deadlineMs ?? Infinity;
    if (core.persistence.hasBacklog) at = Math.min(at, core.persistence.blockedUntilMs);
    if (lead === null) {
      if (core.isStarted && core.isTimed) at = Math.min(at, followerDeadlineMs(core));
    } else if (lead.progress.size > 0) {
      at = Math.min(at, lead.heartbeatDeadlineMs, lead.notifyDeadlineMs);
    }
    return at === Infinity ? null : at;
  }

  get id(): string {
    return this.#core.id;
  }
  get role(): Role {
    return this.#core.role;
  }
  get term(): number {
    return this.#core.term;
  }
  /** The leader of `term`, if known. */
  get leader(): string | null {
    return this.#core.leader;
  }
  /** The target of the leadership transfer in progress, or null. */
  get transferTarget(): string | null {
    return this.#core.transfer?.target ?? null;
  }
  get commitIndex(): number {
    return this.#core.commitIndex;
  }
  /** The highest index that this server knows to be committed, whether it holds it or not. */
  get knownCommit(): number {
    return Math.max(this.#core.commitIndex, this.#core.leaderCommit);
  }
  get lastIndex(): number {
    return this.#core.log.lastIndex;
  }
  get lastTerm(): number {
    return this.#core.log.lastTerm;
  }
  /** Entries after this index are in the log. */
  get baseIndex(): number {
    return this.#core.log.baseIndex;
  }
  /** The log is durable up to here. */
  get stableIndex(): number {
    return this.#core.persistence.stableIndex;
  }
  /** The index of the newest snapshot that this server took or installed, or 0. */
  get snapshotIndex(): number {
    return this.#core.snapshotIndex;
  }
  /** The active configuration, committed or not. */
  get configuration(): Configuration {
    return this.#core.configuration;
  }
  /** The log index of the active configuration. */
  get configurationIndex(): number {
    return this.#core.members.index;
  }
  /** Counts of dropped messages and inputs since the start, by reason. */
  get dropped(): Readonly<Record<RaftDropReason, number>> {
    return this.#core.dropped;
  }

  /** The configuration to store in a snapshot taken at `index`. Requires `index >= snapshotIndex`. */
  configurationAt(index: number): PlacedConfiguration {
    return this.#core.members.at(index);
  }

  /** The term of the entry at `index`; null when it is not in the log. */
  termAt(index: number): number | null {
    return this.#core.log.termAt(index);
  }

  /** The entries in [from, to], which must be in the log. Any that were applied before this step may be released. */
  outlineBetween(from: number, to: number): LogEntry[] {
    return this.#core.log.outline(from, to);
  }

  /** The same for entries that cannot have been released. */
  entriesBetween(from: number, to: number): Entry[] {
    return this.#core.log.slice(from, to);
  }

  /** The progress of each peer, sorted by id. Empty unless this server is the leader. */
  get progress(): ProgressStatus[] {
    const { leadership, members } = this.#core;
    const all = Array.from(leadership?.progress.values() ?? [], ({ id, match, next, state, ...contact }) => ({
      id,
      voter: members.voters.includes(id),
      match,
      next,
      state,
      lastContactMs: contact.lastContactMs,
      unansweredSinceMs: contact.unansweredSinceMs,
    }));
    return all.sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  /** True if a message that is being sent has entries, or would be refused if it overtook those in flight. */
  isInOrder(to: string, message: Message): boolean {
    if (message.type !== "append-entries") return false;
    const progress = this.#core.leadership?.progress.get(to);
    return message.entries.length > 0 || (progress?.state === "replicate" && message.prevIndex > progress.match);
  }

  /** The last index that a `commit` effect has delivered. It lags behind `commitIndex` while batches wait. */
  get deliveredIndex(): number {
    return this.#core.deliveredIndex;
  }

  /**
   * True if a local read of the applied state is linearizable: this server is the leader, its lease holds at `now`, and
   * it has committed an entry in its term. The host must have applied every `commit` effect.
   */
  canReadLocally(now: number): boolean {
    return canReadLocally(this.#core, now);
  }

  /** Milliseconds since the last contact with a leader: 0 on the leader, Infinity if there has been none. */
  lastContact(now: number): number {
    return this.#core.role === "leader" ? 0 : Math.max(0, now - this.#core.lastHeardMs);
  }
}
