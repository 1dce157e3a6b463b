// Elections (thesis §3.4), with pre-vote (§9.6), leader stickiness (§6.2) and leadership transfer (§3.10).
//
// Two things delay an election. After contact with its leader, a server promises not to vote for a while, because the
// leader's lease relies on that. And in a grace period it waits for a silent leader whose port still accepts a probe,
// which is a TCP connection (grace-period.ts).
import { isWitness } from "./configuration.ts";
import type { RaftCore } from "./core.ts";
import { campaignAtMs, followerDeadlineMs, restartElectionTimer, setElectionDeadline } from "./election-timer.ts";
import { LeaderState } from "./leader-state.ts";
import { hearsQuorum } from "./lease.ts";
import { onProbeAccepted, probeIfDue, stopWaitingFor, graceEndsMs } from "./grace-period.ts";
import { becomeCandidate, becomeFollower, becomePreCandidate } from "./role.ts";
import { broadcast } from "./sending.ts";
import type { RequestVote, GroupServer, TimeoutNow, VoteResponse } from "./types.ts";
import { asksWitnesses } from "./witness.ts";

/**
 * The heartbeat interval divided by this is how long a follower still listens after its timer has fired. That is long
 * enough to read pending messages, but short compared with an election.
 */
const LISTEN_DIVISOR = 5;

const NO_DATA: Uint8Array = new Uint8Array(0);

/** Handles the timer of a server that does not lead. */
export function onFollowerTimeout(core: RaftCore): void {
  if (core.leader !== null) probeIfDue(core, core.leader, core.lastHeardMs, core.now - followerDeadlineMs(core));
  if (core.now >= campaignAtMs(core)) onElectionTimeout(core);
}

/** Handles the result of a probe. */
export function onProbeResult(core: RaftCore, peer: string, isOpen: boolean): void {
  if (!isOpen) return stopWaitingFor(core, peer);
  onProbeAccepted(core, peer);
  // The leader's process exists, but it may have stepped down or restarted. Only then does it answer a pre-vote.
  if (peer === core.leader && core.isVoter && isInGracePeriod(core)) {
    core.send(peer, voteRequest(core, core.term + 1, true, false));
  }
}

function onElectionTimeout(core: RaftCore): void {
  // If the process stalled, messages from the leader may be queued behind this timer. That can happen even if the timer
  // is on time, when the stall has only just ended. So wait briefly before campaigning, and longer if the timer is
  // late.
  const { heartbeatMs } = core.timings;
  const isLate = core.now - campaignAtMs(core) > heartbeatMs;
  if ((isLate || core.role === "follower") && !core.wasPutOff && !core.isSoleVoter) {
    setElectionDeadline(core, core.now + (isLate ? heartbeatMs : heartbeatMs / LISTEN_DIVISOR));
    core.wasPutOff = true;
    return;
  }
  if (core.mayCampaign) return campaign(core);
  becomeFollower(core, core.term, null);
  // A witness may hold the entry that promoted this server, and need its vote.
  if (core.mayHelpWitness) askOnlyWitnesses(core);
}

/** Starts a pre-election. A sole voter skips it and elects itself. */
export function campaign(core: RaftCore): void {
  if (core.role === "leader" || !core.mayCampaign || core.log.lastIndex === 0) return;
  if (core.now < core.promiseUntilMs || core.persistence.isBlocked(core.now)) {
    setElectionDeadline(core, Math.max(core.promiseUntilMs, core.persistence.blockedUntilMs));
    return;
  }
  if (core.log.lastIndex < core.leaderCommit) {
    // This server is too far behind to win. Its outdated configuration might even list it as the only voter.
    askOnlyWitnesses(core);
    return;
  }
  if (core.isSoleVoter) {
    if (core.role === "candidate") {
      // This server's own vote is still being written to a slow disk. A new term would only add another write.
      restartElectionTimer(core);
      return;
    }
    becomeCandidate(core);
    // With no peers, nobody sees the term before its first entry is durable, so one write can store both. If there are
    // non-voters, the term must be durable first. Otherwise it could be reused with different entries after a crash.
    if (core.configuration.servers.length === 1) becomeLeader(core);
    return;
  }
  becomePreCandidate(core);
  askForPreVotes(
    core,
    core.configuration.servers.filter((server) => server.voter || isWitnessServer(server)),
  );
}

/**
 * Requests pre-votes. `servers` should include the witnesses, even if they are not known to be voters and this server
 * cannot win. A witness campaigns only when asked for a vote, and it may hold entries that this server lacks, including
 * the entry that promoted the witness.
 */
function askForPreVotes(core: RaftCore, servers: readonly GroupServer[]): void {
  const asksAll = asksWitnesses(core);
  for (const { id, witness } of servers)
    if (id !== core.id && (asksAll || witness !== true)) core.send(id, voteRequest(core, core.term + 1, true, false));
}

/** For a server that cannot win. Its call lets a witness campaign. */
function askOnlyWitnesses(core: RaftCore): void {
  restartElectionTimer(core);
  askForPreVotes(core, core.configuration.servers.filter(isWitnessServer));
}

const isWitnessServer = ({ witness }: GroupServer): boolean => witness === true;

/** Starts an election for the next term. */
function startElection(core: RaftCore, transfer: boolean): void {
  becomeCandidate(core);
  for (const id of core.members.voters)
    if (id !== core.id) core.sendAfter(id, voteRequest(core, core.term, false, transfer));
}

function voteRequest(core: RaftCore, term: number, preVote: boolean, transfer: boolean): RequestVote {
  const { lastIndex, lastTerm } = core.log;
  return { type: "request-vote", term, preVote, transfer, lastIndex, lastTerm };
}

/** Handles the leader's request to take over. The message has the current term. */
export function onTimeoutNow(core: RaftCore, from: string, _message: TimeoutNow): void {
  const isAble = core.isVoter && !core.isWitness && !core.persistence.isBlocked(core.now);
  if (core.role !== "follower" || core.leader !== from || !isAble) {
    core.drop("stale");
    return;
  }
  // The leader has given up its lease, which releases this server from its promise.
  core.promiseUntilMs = -Infinity;
  if (core.isSoleVoter) campaign(core);
  else startElection(core, true);
}

/** Counts the candidate's own vote once term and vote are durable. */
export function onVoteDurable(core: RaftCore): void {
  if (core.role !== "candidate" || core.votes === null || !core.persistence.isHardStateDurable) return;
  core.votes.record(core.id, true);
  decide(core);
}

function decide(core: RaftCore): void {
  const result = core.votes!.result(core.members.voters);
  if (result === "lost") becomeFollower(core, core.term, null);
  if (result !== "won") return;
  if (core.role === "pre-candidate") startElection(core, false);
  else becomeLeader(core);
}

function becomeLeader(core: RaftCore): void {
  core.role = "leader";
  core.votes = null;
  core.electionDeadlineMs = Infinity;
  core.campaigns = 0;
  core.leader = core.id;
  const lead = new LeaderState(core);
  core.leadership = lead;
  lead.uncommittedBytes = core.log.bytesBetween(core.commitIndex + 1, core.log.lastIndex);
  core.append({ index: lead.termStart, term: core.term, kind: "noop", data: NO_DATA });
  lead.rounds.begin(core.now);
  broadcast(core, lead);
}

/**
 * Goes on leading the term from before a restart, which needs no write. A restarted leader must otherwise begin a new
 * term, because it may have sent entries that it has lost. A server that is alone in its group has sent none.
 * @returns false if this server is not alone, did not lead this term, or has entries left to commit.
 */
export function resumeTerm(core: RaftCore): boolean {
  const { log } = core;
  const isAlone = core.isSoleVoter && core.configuration.servers.length === 1;
  if (!isAlone || core.vote !== core.id || log.lastTerm !== core.term || core.commitIndex < log.lastIndex) return false;
  core.role = "leader";
  core.electionDeadlineMs = Infinity;
  core.leader = core.id;
  core.leadership = new LeaderState(core, log.lastIndex);
  core.leadership.rounds.begin(core.now);
  return true;
}

/** Handles a vote or pre-vote request. */
export function onRequestVote(core: RaftCore, from: string, message: RequestVote): void {
  const { term, preVote } = message;
  if (isWitness(core.configuration, from)) core.witnessAsks = 0;
  if (term < core.term) {
    answer(core, from, core.term, preVote, false);
    return;
  }
  if (core.log.lastIndex === 0) {
    // A voter's log is empty only if it lost its disk, and with it the record of its votes.
    core.drop("empty-log");
    return;
  }
  if (from === core.leader && term > core.term) stopWaitingFor(core, from);
  if (preVote && isInGracePeriod(core)) {
    core.drop("leader-alive");
    return;
  }
  if (!message.transfer && isLeaderAlive(core)) {
    core.drop("leader-alive");
    return;
  }
  if (core.persistence.isBlocked(core.now)) {
    // A full disk can store no vote. A former leader says so, or its followers would take it for stalled and wait.
    if (preVote) answer(core, from, core.term, true, false);
    return;
  }
  const isUpToDate = core.log.isUpToDate(message.lastIndex, message.lastTerm);
  if (preVote) {
    const granted = isUpToDate && (term > core.term || mayVoteFor(core, from));
    answer(core, from, granted ? term : core.term, true, granted);
    if (!isUpToDate) campaignForOthers(core, from);
    return;
  }
  if (term > core.term) becomeFollower(core, term, null);
  const granted = isUpToDate && mayVoteFor(core, from);
  if (granted && core.vote === null) {
    core.vote = from;
    core.persistence.markHardState();
  }
  if (granted) restartElectionTimer(core);
  answer(core, from, core.term, false, granted);
  if (!isUpToDate) campaignForOthers(core, from);
}

/**
 * A witness campaigns if a candidate's log is behind its own, because the witness may have the only copy of committed
 * entries (witness.ts). It reaches each server only when that server calls, so its campaign has no timeout. Each caller
 * is asked until it answers, and one that has refused starts the next campaign.
 */
function campaignForOthers(core: RaftCore, caller: string): void {
  if (!core.isWitness) return;
  const vote = core.votes?.of(caller);
  if (core.votes === null || vote === false) return campaign(core);
  if (vote === true || !core.members.voters.includes(caller)) return;
  if (core.role === "candidate") core.reply(caller, voteRequest(core, core.term, false, false));
  else core.send(caller, voteRequest(core, core.term + 1, true, false));
}

function mayVoteFor(core: RaftCore, candidate: string): boolean {
  return core.vote === candidate || (core.vote === null && core.leader === null);
}

/**
 * No vote is granted while the leader is alive. This makes leases safe, and stops a partitioned server from disrupting
 * the group.
 */
function isLeaderAlive(core: RaftCore): boolean {
  return core.leadership === null ? core.now < core.promiseUntilMs : hearsQuorum(core, core.leadership);
}

/**
 * True if a follower still waits for a slow leader. A leader always counts: after a stall it reads pre-votes before it
 * has heard its quorum again, and its next heartbeat decides whether it steps down.
 */
function isInGracePeriod(core: RaftCore): boolean {
  if (core.leadership !== null) return true;
  return core.leader !== null && core.now < graceEndsMs(core, core.leader, core.lastHeardMs);
}

/** A granted vote is sent only once it is durable. A pre-vote promises nothing. */
function answer(core: RaftCore, to: string, term: number, preVote: boolean, granted: boolean): void {
  const response: VoteResponse = { type: "vote-response", term, preVote, granted };
  if (granted && !preVote) core.sendAfter(to, response);
  else core.reply(to, response);
}

export function onVoteResponse(core: RaftCore, from: string, message: VoteResponse): void {
  const { term, preVote, granted } = message;
  if (core.mayCampaign && isWitness(core.configuration, from)) core.witnessAsks = 0;
  if (from === core.leader) stopWaitingFor(core, from);
  if (term > core.term && !(preVote && granted)) {
    becomeFollower(core, term, null);
    return;
  }
  const asked = preVote ? "pre-candidate" : "candidate";
  const isCurrent = preVote && granted ? term === core.term + 1 : term === core.term;
  if (core.role !== asked || !isCurrent) {
    core.drop("stale");
    return;
  }
  core.votes!.record(from, granted);
  decide(core);
}
