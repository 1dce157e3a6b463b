// The inputs, effects and messages of the gossip machine, which holds one member's view of a pool. Terminology follows
// SWIM (Das, Gupta, Motivala 2002), Lifeguard (Dadgar, Phillips, Currey 2018), memberlist and Serf. The machine is
// `Gossip` in gossip.ts; DESIGN.md lists the host's duties.
//
// Times are local monotonic milliseconds and are never sent to peers. An address is anything the host can call, usually
// `host:port`. A `ref` is an opaque number that the host chooses and the machine echoes. Records and messages are
// immutable, so several messages and tables may share one object.
import type { IpNetwork } from "../util/ip-address.ts";

/** Metadata that a member publishes about itself. */
export type Tags = Readonly<Record<string, string>>;

/** The supported and current versions of the protocol and of the application on top of it (the delegate). */
export interface ProtocolVersions {
  readonly protocolMin: number;
  readonly protocolMax: number;
  readonly protocolCurrent: number;
  readonly delegateMin: number;
  readonly delegateMax: number;
  readonly delegateCurrent: number;
}

/** A member's description of itself. It either has an address, or is a spoke that a hub represents. */
export interface MemberRecord {
  /** Unique in the pool. */
  readonly name: string;
  /** Empty for a spoke. */
  readonly address: string;
  /** The name of a spoke's hub. Null for other members. */
  readonly hub: string | null;
  readonly tags: Tags;
  readonly versions: ProtocolVersions;
}

/** SWIM's three member states, plus `left` for a graceful leave. */
export type MemberState = "alive" | "suspect" | "dead" | "left";

/** Serf's public status. A suspect is still `alive`. A dead member is `failed`, or `left` after a leave intent. */
export type MemberStatus = "alive" | "leaving" | "left" | "failed";

/** A network coordinate in seconds (Vivaldi with heights, Serf's form). */
export interface GossipCoordinate {
  readonly Vec: readonly number[];
  readonly Error: number;
  readonly Adjustment: number;
  readonly Height: number;
}

/** A member as the host sees it. */
export interface MemberView {
  readonly name: string;
  readonly address: string;
  readonly hub: string | null;
  readonly tags: Tags;
  readonly versions: ProtocolVersions;
  readonly status: MemberStatus;
  readonly incarnation: number;
}

// ---------------------------------------------------------------------------------------------------------- updates

/** Only the member itself raises its incarnation (SWIM §4.2). */
export interface Alive {
  type: "alive";
  incarnation: number;
  member: MemberRecord;
}

/** Member `from` could not reach member `name`. */
export interface Suspect {
  type: "suspect";
  name: string;
  incarnation: number;
  from: string;
}

/** The member is confirmed dead. If `from` equals `name`, it left gracefully. */
export interface Dead {
  type: "dead";
  name: string;
  incarnation: number;
  from: string;
}

/** A member joined at this Lamport time. Supersedes any older leave intent. */
export interface JoinIntent {
  type: "join-intent";
  name: string;
  time: number;
}

/** A member is about to leave, or is being force-left. With `prune` it is also removed immediately. */
export interface LeaveIntent {
  type: "leave-intent";
  name: string;
  time: number;
  prune: boolean;
}

/** A user event, identified by its Lamport time, name and payload. */
export interface GossipEvent {
  type: "user-event";
  time: number;
  name: string;
  payload: Uint8Array;
  /** A receiver may deliver only the newest of several events with this name. */
  coalesce: boolean;
}

/** An item of gossip, piggybacked on messages. */
export type Update = Alive | Suspect | Dead | JoinIntent | LeaveIntent | GossipEvent;

// --------------------------------------------------------------------------------------------------------- messages

/** A direct probe. The reply is `ack`, or `refused` if the receiver is not `target`. */
export interface Ping {
  type: "ping";
  from: string;
  target: string;
  updates: readonly Update[];
  /** The last `sequence` that a spoke received from its hub. 0 in other pings. */
  received: number;
}

/** Asks a helper to ping `target` (SWIM §3.1). It replies `ack` or `nack` within `timeoutMs` (Lifeguard §IV-A). */
export interface IndirectPing {
  type: "indirect-ping";
  from: string;
  target: string;
  timeoutMs: number;
  updates: readonly Update[];
}

/** Carries only updates. The reply is `ack`. */
export interface Rumours {
  type: "rumours";
  from: string;
  updates: readonly Update[];
}

/** A full state exchange. The reply is `push-pull-answer`. */
export interface PushPull {
  type: "push-pull";
  from: string;
  /** True if the caller is joining. Its whole state is then refused if any member in it is vetoed. */
  join: boolean;
  state: PoolState;
}

/** A push-pull that compares hashes first. The reply is `digest-answer`, or `refused` to get a `push-pull`. */
export interface Digest {
  type: "digest";
  from: string;
  target: string;
  /** Seeds the hashes, so that a collision does not repeat. */
  salt: number;
  /** One for each part of the state. Empty in the second call, which only delivers `state`. */
  hashes: readonly number[];
  state: PoolState;
}

/** Asks which address holds a name, to resolve a conflict. The reply is `holder`. */
export interface WhoHolds {
  type: "who-holds";
  from: string;
  name: string;
}

/** A request between members. */
export type Request = Ping | IndirectPing | Rumours | PushPull | Digest | WhoHolds;

/** A positive reply, from the target or from a helper on its behalf. */
export interface Ack {
  type: "ack";
  from: string;
  updates: readonly Update[];
  /** The responder's coordinate. Null in a relayed reply. */
  coordinate: GossipCoordinate | null;
  /** The sequence number of the `updates` sent to a spoke, which echoes it as `received`. 0 for other members. */
  sequence: number;
}

/** The helper works, but could not reach the target. */
export interface Nack {
  type: "nack";
  from: string;
  updates: readonly Update[];
}

/** The responder's full state. */
export interface PushPullAnswer {
  type: "push-pull-answer";
  from: string;
  state: PoolState;
}

/** The positions of the hashes that differ, and the responder's state in those parts. */
export interface DigestAnswer {
  type: "digest-answer";
  from: string;
  parts: readonly number[];
  state: PoolState;
}

/** The reply to `who-holds`. */
export interface NameHolder {
  type: "holder";
  from: string;
  /** The address of the live member with that name, or null if none is known. */
  address: string | null;
}

/** Why a request is refused. Some of these are also a `GossipDropReason`. */
export type RefusalReason = "malformed" | "wrong-target" | "vetoed" | "protocol" | "address" | "left";

/** A refusal, with a human-readable `text`. */
export interface GossipRefusal {
  type: "refused";
  reason: RefusalReason;
  text: string;
}

/** A reply to a `Request`. */
export type GossipAnswer = Ack | Nack | PushPullAnswer | DigestAnswer | NameHolder | GossipRefusal;

/** One row of `PoolState`. */
export interface MemberRow {
  readonly member: MemberRecord;
  readonly incarnation: number;
  readonly state: MemberState;
  /** A leave intent has been received. */
  readonly leaving: boolean;
  /** The Lamport time of the member's newest known intent. */
  readonly time: number;
}

/** A member's view of the pool. It is whole, except in a digest and its answer. */
export interface PoolState {
  readonly members: readonly MemberRow[];
  /** Lamport clock of intents. */
  readonly time: number;
  /** Lamport clock of user events. */
  readonly eventTime: number;
  /** Recent events, oldest first. */
  readonly events: readonly GossipEvent[];
}

// ---------------------------------------------------------------------------------------------------------- options

/** All in milliseconds, except multipliers and counts. Trade-offs are noted on each field. */
export interface GossipTimings {
  /** The time between probes. Shorter means faster detection but more messages. */
  probeIntervalMs: number;
  /**
   * The wait before asking helpers. Set it near the 99th percentile of round trips. A direct reply still counts until
   * the interval ends.
   */
  probeTimeoutMs: number;
  /** The number of helpers per probe (SWIM's k). */
  indirectChecks: number;
  /** Suspicion lasts at least this × log10(members) × probe interval. Lower is faster, with more false positives. */
  suspicionMult: number;
  /** An unconfirmed suspicion lasts this many times the minimum. 1 gives plain SWIM. */
  suspicionMaxTimeoutMult: number;
  /** The health score ranges from 0 to one below this value. Each point adds a probe interval. 1 gives plain SWIM. */
  awarenessMaxMultiplier: number;
  /** Messages to a suspect start with the suspicion (Lifeguard's buddy system). */
  buddySystem: boolean;
  /**
   * Accepts news of a member's death without a call to check it, even if the member has not been suspect here for long.
   * True gives plain SWIM.
   */
  believesRumours?: boolean;
  /** A loop delay (or a late timeout) above this is a stall, which lowers local health. */
  stallMs: number;
  /** How often queued updates are sent to `gossipNodes` members. */
  gossipIntervalMs: number;
  gossipNodes: number;
  /** An update is sent until this × ceil(log10(members + 1)) members have acknowledged it. */
  retransmitMult: number;
  /** How long dead members still receive gossip, so that they can refute their death. */
  gossipToTheDeadMs: number;
  /** The time between full state exchanges. Scaled up in pools of more than 32. */
  pushPullIntervalMs: number;
  /** How long the other side of a push-pull may be silent. */
  pushPullTimeoutMs: number;
  /** How long a member must be dead before another address may take its name. */
  deadNodeReclaimMs: number;
  /** How often to try reconnecting to failed members. */
  reconnectIntervalMs: number;
  /** How long failed members stay in the table. */
  reconnectTimeoutMs: number;
  /** How long members that left stay in the table. */
  tombstoneTimeoutMs: number;
  /** How often to check `reconnectTimeoutMs` and `tombstoneTimeoutMs`. */
  reapIntervalMs: number;
  /** How long intents of unknown members are buffered. */
  recentIntentMs: number;
  /** How long a leaving member waits in all for its two broadcasts to be acknowledged. */
  leaveTimeoutMs: number;
  /** How long a leaving member keeps replying after those broadcasts, while the leave propagates. */
  leavePropagateMs: number;
}

/** Limits on memory and message size. Byte counts are estimates of the encoded size. */
export interface GossipLimits {
  /** Updates piggybacked on one message. At least one is sent, however large. */
  piggybackBytes: number;
  /** Name and payload of a user event. */
  userEventBytes: number;
  /** All tags of a member. */
  tagBytes: number;
  /** The number of Lamport times for which user events are buffered, to detect duplicates. */
  eventBuffer: number;
  /** Maximum queued updates. On overflow, the most-sent update is dropped. */
  queueDepth: number;
  /** Maximum indirect probes in flight on behalf of other members. */
  relays: number;
  /** Maximum members in one push-pull. */
  members: number;
}

/**
 * An admission rule.
 * - `one-of`: the tag must have one of the values.
 * - `none-of`: the tag must have none of the values. Other members may still list one that breaks this rule.
 * - `unique`: no other member may have the same value, unless it has left.
 * - `agree`: members that have the tag and share a value of `within` must agree on the tag. Only a joiner and those
 *   matching `by` count. If the local member has the tag, its value decides, at every change. Otherwise the live
 *   members decide, and only when pools merge: when a member joins or returns after a failure.
 *
 * `message` may use the placeholders `{name}`, `{value}`, `{within}` and `{other}` (the conflicting member).
 */
export type MergeRule =
  | { type: "one-of" | "none-of"; tag: string; values: readonly string[]; message: string }
  | {
      type: "agree";
      tag: string;
      within: string;
      by: { tag: string; value: string };
      message: string;
    }
  | { type: "unique"; tag: string; message: string };

/** The options of a `Gossip` machine. */
export interface GossipOptions {
  /** Unique in the pool. */
  name: string;
  /** The advertised address. Empty for a spoke. */
  address: string;
  tags: Tags;
  versions: ProtocolVersions;
  /** The random seed. It must differ in every process. */
  seed: number;
  timings: GossipTimings;
  limits: GossipLimits;
  /** Every member must satisfy all rules. */
  mergeRules: readonly MergeRule[];
  /** The networks allowed for callers and members. Null allows all. With a list, host names are refused. */
  allowedNetworks: readonly IpNetwork[] | null;
  /** A spoke takes only members with this tag value as its hub. Null allows any member with an address. */
  hubTag: { tag: string; value: string } | null;
  /** The tag, if any, in which a member can override `reconnectTimeoutMs`, as a Go duration (`8h0m0s`). */
  reconnectTimeoutTag: string | null;
  /** The tag, if any, by which a member is recognised at a new address. It need not wait for `deadNodeReclaimMs`. */
  identityTag?: string;
  /** Enables network coordinates. */
  coordinates: boolean;
}

// ----------------------------------------------------------------------------------------------------------- inputs

/** Why a call got no answer. */
export type FailureReason =
  /** The connection was refused. */
  | "refused"
  | "timeout"
  /** The two agents have different keys or CAs. */
  | "untrusted"
  /** There is no route, or the connection broke. */
  | "unreachable";

/** An input from the host. */
export type GossipInput =
  /** The first input, sent once. `times` restores a previous run's clocks, so old events are not redelivered. */
  | { type: "start"; times?: { readonly member: number; readonly event: number } }
  /** `deadline` has passed. Early or repeated timeouts are harmless. */
  | { type: "timeout" }
  /** The reply to a call. `rttMs` is the round trip excluding connection set-up, if known. */
  | { type: "reply"; id: number; message: GossipAnswer; rttMs?: number }
  /** A call ended without a reply. */
  | { type: "failed"; id: number; reason: FailureReason }
  /** An incoming request from source address `from`. It gets one `respond`, possibly in a later step. */
  | { type: "request"; id: number; from: string; message: Request }
  /** Join through any of the addresses. Outcome: `joined`. `ignoreOld` skips events from before the join. */
  | { type: "join"; ref: number; addresses: readonly string[]; ignoreOld: boolean }
  /** Leave the pool permanently. Outcome: `left`. */
  | { type: "leave" }
  /** Mark a failed member as left. Outcome: `done` or `rejected`. */
  | { type: "force-leave"; ref: number; name: string; prune: boolean }
  /** Another agent has taken this member's place. It answers the probes, so they would never find the member dead. */
  | { type: "replaced"; name: string }
  /** Outcome: `done` or `rejected`. */
  | { type: "user-event"; ref: number; name: string; payload: Uint8Array; coalesce: boolean }
  /** Replace this member's tags. Outcome: `done` or `rejected`. */
  | { type: "tags"; ref: number; tags: Tags }
  /** The host's event loop was delayed by `ms`. */
  | { type: "loop-delay"; ms: number }
  /** The host saw activity, other than a request, from a spoke of this hub. */
  | { type: "heard"; name: string };

// ---------------------------------------------------------------------------------------------------------- effects

/** Serf's member events. */
export type MemberEventKind = "join" | "leave" | "failed" | "update" | "reap";

/** Why an input from the host was rejected. */
export type GossipRejectReason =
  /** No member of that name. */
  | "unknown-member"
  /** More bytes than `limits` allow. */
  | "too-large"
  /** This member is leaving, or has left. */
  | "leaving";

/** A failure to join through one address. */
export interface JoinFailure {
  address: string;
  reason: FailureReason | RefusalReason;
  /** The peer's explanation if it refused. Otherwise empty. */
  text: string;
}

/** An action or notification for the host. The host must handle effects in order. */
export type GossipEffect =
  /** Call `to`, then pass exactly one `reply` or `failed` to `step`. After `timeoutMs`, fail with `timeout`. */
  | { type: "call"; id: number; to: string; message: Request; timeoutMs: number }
  /** The answer to a `request`. */
  | { type: "respond"; id: number; message: GossipAnswer }
  | { type: "member"; event: MemberEventKind; member: MemberView }
  | { type: "user-event"; time: number; name: string; payload: Uint8Array; coalesce: boolean }
  /** The join has finished. `contacted` is the number of addresses that succeeded. */
  | { type: "joined"; ref: number; contacted: number; failures: readonly JoinFailure[] }
  /** The leave was broadcast and has had time to propagate. The host should stop. */
  | { type: "left" }
  | { type: "done"; ref: number }
  | { type: "rejected"; ref: number; reason: GossipRejectReason }
  /** Two members claim one name. `address` belongs to the one already known. */
  | { type: "name-conflict"; name: string; address: string; otherAddress: string }
  /** A member, or this one, is listed at one address and speaks at another. `address` is not the one known here. */
  | { type: "second-address"; name: string; address: string }
  /** Another live member won the conflict over this member's name. The host should stop. */
  | { type: "name-lost"; address: string };

// ----------------------------------------------------------------------------------------------------------- status

/** Why a message, update or input was dropped. */
export type GossipDropReason =
  /** It has a shape or values that no correct member sends. */
  | "malformed"
  /** A duplicate or outdated update. Most gossip is stale. */
  | "stale"
  /** A `suspect` or `dead` update for an unknown member. */
  | "unknown-member"
  /** Meant for another member. */
  | "wrong-target"
  /** It breaks a merge rule. */
  | "vetoed"
  /** The protocol versions are incompatible. */
  | "protocol"
  /** The sender's or the member's address is not allowed. */
  | "address"
  /** The name belongs to another member. */
  | "conflict"
  /** A limit was exceeded. */
  | "overload"
  /** The input is invalid in the current state, such as a reply to an unknown call. */
  | "unexpected";

/** Counts of the updates queued for broadcast. */
export interface QueueDepths {
  members: number;
  intents: number;
  events: number;
}

// See also: `Gossip` and its getters in gossip.ts, the default timings and limits in options.ts, and `updateSize` in
// update-size.ts.
