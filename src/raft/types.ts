// The inputs, effects and messages of the Raft machine. Terminology follows Ongaro's thesis ("Consensus: Bridging
// Theory and Practice", 2014). The machine is `Raft` in raft.ts; DESIGN.md lists the host's duties.
//
// Indexes and terms are non-negative integers, where 0 means none. Times are local monotonic milliseconds and are never
// sent to peers. A `ref` is an opaque number that the host chooses and the machine echoes.

/** `command` carries the store's bytes, `noop` opens a term (thesis §6.4), `config` carries a `Configuration`. */
export type EntryKind = "command" | "noop" | "config";

/** One entry of the log. Indexes start at 1 and have no gaps. */
export interface Entry {
  index: number;
  term: number;
  kind: EntryKind;
  data: Uint8Array;
}

/** An applied entry whose data is only in the stored log (read-back.ts). */
export interface ReleasedEntry extends Omit<Entry, "data"> {
  data: null;
  /** The length of the data. */
  bytes: number;
}

/** An entry as the machine holds it. */
export type LogEntry = Entry | ReleasedEntry;

/** A server's persistent state (thesis Figure 3.1), written atomically as one record. */
export interface HardState {
  term: number;
  /** The server voted for in `term`, or null. */
  vote: string | null;
}

/** A member of the group. A non-voter receives the log and counts in no quorum (thesis §4.2.1). */
export interface GroupServer {
  id: string;
  address: string;
  voter: boolean;
  /** Set only on a witness, which has a log but no store and serves no clients (witness.ts). */
  witness?: true;
}

/** The group's servers, sorted by unique id. Empty before bootstrap. */
export interface Configuration {
  readonly servers: readonly GroupServer[];
  /** The group's ID. Every later configuration copies it. Raft only stores it, and the transport compares it. */
  readonly cluster?: string;
}

/** A snapshot's position in the log. It includes the configuration, whose entry may be compacted. */
export interface SnapshotPoint {
  /** The last entry that the snapshot covers. */
  index: number;
  /** That entry's term. */
  term: number;
  /** The newest configuration at or before `index`; `Raft.configurationAt(index)` gives both fields. */
  configuration: Configuration;
  /** The index of the entry that `configuration` came from. */
  configurationIndex: number;
}

// ---------------------------------------------------------------------------------------------------------- options

/** All in milliseconds. They should be equal across a group; hard requirements are noted on each field. */
export interface RaftTimings {
  /** The heartbeat interval. Shorter means more messages; longer means slower failover and a shorter usable lease. */
  heartbeatMs: number;
  /** A longer interval, while every follower answers each heartbeat before the next. Absent: `heartbeatMs`. */
  relaxedHeartbeatMs?: number;
  /**
   * T. A follower campaigns after a random time in [T, 2T) without leader contact, and grants no vote for T after
   * contact. A leader steps down after T without a quorum. Shorter fails over faster; longer tolerates stalls.
   */
  electionTimeoutMs: number;
  /**
   * The longest wait for a silent server that still accepts connections, in place of T (grace-period.ts). Absent, or at
   * most T: no longer than for a dead one.
   */
  gracePeriodMs?: number;
  /**
   * How long the leader may read locally, from the start of a round that a quorum acknowledged. At most 0.9 T. 0
   * disables the lease.
   */
  leaseMs: number;
  /** The longest delay of a commit notice when there is nothing else to send. 0 sends it immediately. */
  commitNotifyMs: number;
}

/** Limits on memory and message size. Byte counts refer to `Entry.data`. */
export interface RaftLimits {
  maxEntriesPerMessage: number;
  /** A message carries at least one entry, however large. */
  maxBytesPerMessage: number;
  /** Maximum append messages in flight to one follower. */
  maxInflight: number;
  /** Maximum bytes in flight to one follower. */
  maxInflightBytes: number;
  /** Maximum bytes of uncommitted proposals. Further proposals are rejected with `overloaded`. */
  maxUncommittedBytes: number;
  /** Maximum entries per `commit` effect. `maxBytesPerMessage` also applies, except to a single entry. */
  maxEntriesPerCommit: number;
  /** Entries kept below a new snapshot, so that a follower slightly behind needs no snapshot. */
  trailingEntries: number;
  /** Bytes kept below a new snapshot. The stricter of the two limits applies. */
  trailingBytes: number;
  /** How much log before the previous snapshot may wait for a follower that catches up. */
  sparedBytes: number;
  /** The data of an entry of this size is released once it is applied and durable. The host must be able to read it. */
  releasedBytesMin: number;
}

export interface RaftOptions {
  /** This server's id, which must never be reused. A server that lost its disk must rejoin with a new id. */
  id: string;
  /** A witness has no state machine, and leads only to bring another server up to date (witness.ts). */
  witness?: boolean;
  /** The seed of the random election timeouts. Servers that shared one would keep campaigning at the same moment. */
  seed: number;
  /** The stored hard state, or null if none was ever written. */
  hardState: HardState | null;
  /** The last compacted entry, just before `entries`. Zeros if the log was never compacted. */
  base: { index: number; term: number };
  /** The stored log after `base`. The machine copies the array, not the entries. */
  entries: readonly Entry[];
  /** The newest durable snapshot, or null. It lies between `base` and the log's end inclusive: see `reconcileLog`. */
  snapshot: SnapshotPoint | null;
  /** The last applied index, at least `snapshot.index`. `commit` effects start after it. */
  applied: number;
  timings: RaftTimings;
  limits: RaftLimits;
}

// --------------------------------------------------------------------------------------------------------- messages

/** Requests a vote in `term` (thesis §3.4). In a pre-vote (§9.6), `term` is the sender's term plus one. */
export interface RequestVote {
  type: "request-vote";
  term: number;
  preVote: boolean;
  /** The leader requested this election (§3.10), so leader stickiness does not apply. */
  transfer: boolean;
  lastIndex: number;
  lastTerm: number;
}

/** `term` is the requested term if a pre-vote is granted, and otherwise the responder's term. */
export interface VoteResponse {
  type: "vote-response";
  term: number;
  preVote: boolean;
  granted: boolean;
}

/** Replicates entries (§3.5). Without entries it is a heartbeat. */
export interface AppendEntries {
  type: "append-entries";
  term: number;
  prevIndex: number;
  prevTerm: number;
  /** The leader's commit index. */
  commit: number;
  /** The leader's heartbeat round, echoed in the reply. Read index and lease depend on it. */
  round: number;
  /** The leader's lease duration. The receiver grants no vote until the lease has expired. */
  leaseMs: number;
  entries: readonly Entry[];
}

export interface AppendResponse {
  type: "append-response";
  term: number;
  /** The round of the request. */
  round: number;
  success: boolean;
  /** On success, the index up to which the follower's durable log matches. Otherwise the refused `prevIndex`. */
  index: number;
  /** On refusal, the last entry whose index and term are at most `prevIndex` and `prevTerm` (etcd's hint). */
  hintIndex: number;
  hintTerm: number;
  /** The follower's last index, durable or not. 0 means that it has no data at all. */
  lastIndex: number;
}

/** Tells the transfer target to campaign now, without pre-vote (§3.10). */
export interface TimeoutNow {
  type: "timeout-now";
  term: number;
}

/** A message between servers. One object may go to several peers, so an encoder can cache it by identity. */
export type Message = RequestVote | VoteResponse | AppendEntries | AppendResponse | TimeoutNow;

export interface OutgoingMessage {
  to: string;
  message: Message;
}

// ----------------------------------------------------------------------------------------------------------- inputs

export interface Proposal {
  ref: number;
  data: Uint8Array;
}

/** One membership change (§4). `add` adds a non-voter, or changes the address of a known server. */
export type ConfigurationChange =
  | { kind: "add"; id: string; address: string; witness?: true }
  | { kind: "promote"; id: string }
  | { kind: "demote"; id: string }
  | { kind: "remove"; id: string }
  /** Gives its ID to a group that has none. */
  | { kind: "name"; id: string };

export type RaftInput =
  /**
   * The first input, sent once. It starts the timers. A sole voter becomes leader in this step. With `resumes`, a
   * server that is alone in its group keeps its term, and writes nothing (`resumeTerm`).
   */
  | { type: "start"; resumes?: boolean }
  /** Creates a group. All initial voters must use the same configuration. Dropped if the log is not empty. */
  | { type: "bootstrap"; configuration: Configuration }
  /**
   * Recovers from a permanent loss of quorum. This server keeps its log and becomes the only member of `configuration`.
   * `term` is the highest term among the other survivors. The new term exceeds both `term` and this server's current
   * term. Dropped if this server leads other voters or has an empty log. See host duty 15 in DESIGN.md.
   */
  | { type: "recover"; configuration: Configuration; term: number }
  /** `deadline` has passed. Early or repeated timeouts are harmless. */
  | { type: "timeout" }
  /** Campaign now (with pre-vote), without waiting for the election timeout. */
  | { type: "campaign" }
  /** A batch to append. It is accepted or rejected as a whole. */
  | { type: "propose"; entries: readonly Proposal[] }
  | { type: "message"; from: string; message: Message }
  /** The `persist` or `install-snapshot` with this token, and every one before it, is durable. */
  | { type: "persisted"; token: number }
  /** The disk is full. No part of this `persist`, or of any later one, was written. */
  | { type: "persist-refused"; token: number }
  /** A local snapshot is durable, so the log below it can be compacted. */
  | { type: "snapshot-taken"; snapshot: SnapshotPoint }
  /** A peer's snapshot is complete, verified and durable. `term` comes from the sender's `send-snapshot`. */
  | { type: "snapshot-received"; from: string; term: number; snapshot: SnapshotPoint }
  /** A `send-snapshot` has ended. If `ok`, the peer has the snapshot at `index`; otherwise it is retried later. */
  | { type: "snapshot-sent"; peer: string; index: number; ok: boolean }
  /** The entries of a `read-entries`, all with their data. None if they were compacted meanwhile. */
  | { type: "entries-read"; peer: string; entries: readonly Entry[] }
  /** A `read-entries` has failed. `index` is that of its last released entry. */
  | { type: "entries-unreadable"; peer: string; index: number }
  | { type: "change"; ref: number; change: ConfigurationChange }
  /** Hand leadership to `to`, or to the best voter. */
  | { type: "transfer"; ref: number; to: string | null }
  /** Ask for an index that makes a read linearizable without trusting clocks (§6.4). It fails on a follower. */
  | { type: "read-index"; ref: number }
  /** Send pending commit notices now, because a request on a follower is waiting for one. */
  | { type: "notice" }
  /** A message to this peer was probably lost. */
  | { type: "unreachable"; peer: string }
  /** The round trip to this peer has changed. Until this is stepped, a peer counts as near. */
  | { type: "distance"; peer: string; roundTripMs: number }
  /** The connection of a `probe` was accepted, or the peer refused or closed it. Silence is not reported. */
  | { type: "probed"; peer: string; isOpen: boolean };

// ---------------------------------------------------------------------------------------------------------- effects

export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

export type RaftRejectReason =
  | "not-leader"
  /** A leadership transfer is in progress. It will soon succeed or fail. */
  | "transferring"
  /** The previous membership change is not committed yet. */
  | "config-pending"
  /** The leader has not yet committed an entry of its own term (see membership.ts). */
  | "not-ready"
  /**
   * The change is a no-op, names an unknown server or leaves only witnesses as voters. Also used for an invalid
   * transfer target.
   */
  | "invalid"
  /** The server to promote has not yet acknowledged any entry to this leader. */
  | "not-caught-up"
  | "overloaded"
  | "disk-full";

/** The host must perform effects in the order returned. */
export type RaftEffect =
  /**
   * Write `entries` and `hardState` (null: unchanged) atomically, in token order. Afterwards, pass `persisted` to
   * `step` and send the messages in `then`. Any stored entries from `entries[0].index` onward are replaced. The batch
   * is never empty.
   */
  | {
      type: "persist";
      token: number;
      entries: readonly Entry[];
      hardState: HardState | null;
      then: readonly OutgoingMessage[];
    }
  /** Send now; the message depends on no pending write. It may be lost, duplicated or delayed. */
  | { type: "send"; to: string; message: Message }
  /** Open a new connection to this peer, send nothing, and close it after `holdMs`. Report with `probed`. */
  | { type: "probe"; peer: string; holdMs: number }
  /**
   * The proposal or change `refs[i]` got index `index + i`. It succeeds if `commit` delivers it with this term. It may
   * instead be `truncated`, or its outcome may never be known.
   */
  | { type: "accepted"; refs: readonly number[]; index: number; term: number }
  /** Definitely not appended to the log. */
  | { type: "rejected"; refs: readonly number[]; reason: RaftRejectReason; leader: string | null }
  /**
   * Entries from `fromIndex` onward were removed. `lost` means that no other server can have them (a sole voter's disk
   * was full). Otherwise the outcome is unknown, since other servers may still commit them.
   */
  | { type: "truncated"; fromIndex: number; lost: boolean }
  /** Apply these committed entries. They come in order, without gaps. */
  | { type: "commit"; entries: readonly Entry[] }
  /** The role, term or known leader changed. The outcome of uncommitted proposals remains unknown. */
  | { type: "role"; role: Role; term: number; leader: string | null }
  /** The active configuration changed, by append, rollback or snapshot. `index` is its log index. */
  | { type: "configuration"; configuration: Configuration; index: number }
  /** Reads `refs` are linearizable once `index` is applied here. */
  | { type: "read-ready"; refs: readonly number[]; index: number }
  | { type: "read-failed"; refs: readonly number[]; leader: string | null }
  /** Read the data that these entries lack. Always answer with `entries-read` or `entries-unreadable`. */
  | { type: "read-entries"; peer: string; entries: readonly LogEntry[] }
  /** Send the newest snapshot and `term` to this peer out of band. Report the result with `snapshot-sent`. */
  | { type: "send-snapshot"; to: string; term: number }
  /**
   * Replace log and state with a received snapshot. Call `LogStore.reset(index, term)` in token order. Restore the
   * state machine before any later `commit`, unless it is already at or past `index` (as when a refused write is
   * retried). Afterwards, pass `persisted` to `step` and send the messages in `then`.
   */
  | { type: "install-snapshot"; token: number; snapshot: SnapshotPoint; then: readonly OutgoingMessage[] }
  /** The received snapshot will not be installed and can be deleted. */
  | { type: "snapshot-refused"; index: number }
  /** Call `LogStore.compact(index, term)` at any time after all earlier `persist` effects. */
  | { type: "compact"; index: number; term: number }
  | { type: "transfer-done"; ref: number; leader: string }
  | { type: "transfer-failed"; ref: number }
  /** A voter lost its disk, with entries that it had acknowledged. It gets no more entries. Alert the operator. */
  | { type: "peer-lost-data"; peer: string };

// ----------------------------------------------------------------------------------------------------------- status

/**
 * `probe`: one message at a time until the logs match. `replicate`: pipelined. `snapshot`: waiting for a snapshot.
 * `lost`: the peer has lost its data.
 */
export type ProgressState = "probe" | "replicate" | "snapshot" | "lost";

/** The leader's view of a peer. */
export interface ProgressStatus {
  id: string;
  voter: boolean;
  /** The peer durably holds the leader's log up to here. */
  match: number;
  /** The next entry to send. */
  next: number;
  state: ProgressState;
  /** Monotonic time of its last answer. */
  lastContactMs: number;
  /** Since when a reply has been outstanding, or null. */
  unansweredSinceMs: number | null;
}

/** Why a message or input was dropped. */
export type RaftDropReason =
  /** It belongs to an earlier term, attempt or state. */
  | "stale"
  /** It has a shape or values that no correct server sends. */
  | "malformed"
  /** From a server that is not in the configuration, where that matters. */
  | "unknown-peer"
  /** A second leader in one term, or entries that conflict with committed ones. Another server is faulty. */
  | "conflict"
  /** A vote request reached a server with an empty log (wiped disk). */
  | "empty-log"
  /** A vote request arrived while the leader was alive. */
  | "leader-alive"
  /** The input is invalid in the current state. */
  | "unexpected";

// See also: `Raft` and its getters in raft.ts, `RAFT_DEFAULTS` and `reconcileLog` in options.ts, and the configuration
// helpers in configuration.ts.
