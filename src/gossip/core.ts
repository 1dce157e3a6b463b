// The state of one member, shared by the modules in this folder. `Gossip` (gossip.ts) owns it and is the only entry
// point. Probing, dissemination, membership and the rest are functions on this state.
import { Random } from "../util/random.ts";
import type { MemberAdmission } from "./admission.ts";
import { Awareness } from "./local-health.ts";
import { CoordinateClient } from "./coordinate.ts";
import { EventBuffer } from "./event-buffer.ts";
import { LamportClock } from "./lamport.ts";
import { isSpoke, type Member, MemberTable, viewOf } from "./member-table.ts";
import { ProbeRing } from "./probe-ring.ts";
import { retransmitLimit, suspicionTimeoutMs } from "./scaling.ts";
import type {
  Alive,
  Digest,
  GossipDropReason,
  GossipAnswer,
  GossipEffect,
  GossipOptions,
  GossipTimings,
  MemberEventKind,
  MemberRecord,
  Request,
  Update,
} from "./types.ts";
import type { Uplink, NameConflict, Intent, JoinAttempt, Leaving, Probe } from "./pending-exchanges.ts";
import { type QueuedUpdate, UpdateQueue } from "./update-queue.ts";

/** The purpose of a call, which determines how its reply is handled. */
export type Purpose =
  /** The direct probe. */
  | { type: "probe"; probe: Probe }
  /** An indirect probe through a helper. */
  | { type: "help"; probe: Probe }
  /** A probe on behalf of another member, whose `request` awaits the result. */
  | { type: "relay"; request: number; from: string; target: string }
  | { type: "rumours"; member: Member }
  /** A state exchange with a member or, with `join`, with an unknown address. */
  | { type: "push-pull"; address: string; join: JoinAttempt | null }
  /** A comparison of digests, or the call that follows it. */
  | { type: "digest"; address: string; digest: Digest }
  /** Checks that something answers at a failed member's address. */
  | { type: "reconnect"; address: string }
  /**
   * Tells another address that has claimed a failed member's name that this member counts as dead. The reply carries
   * its refutation.
   */
  | { type: "claimant" }
  /** A spoke's call to its hub. */
  | { type: "hub"; uplink: Uplink }
  /** A spoke's first call to a candidate hub. */
  | { type: "change-hub"; uplink: Uplink; member: Member }
  /** Checks whether a rival for this member's name is alive. */
  | { type: "verify"; conflict: NameConflict }
  /** Asks which address holds this member's name. */
  | { type: "vote"; conflict: NameConflict };

/** A call in flight. */
export interface GossipCall {
  readonly purpose: Purpose;
  readonly sentMs: number;
  /** The updates that a reply will acknowledge. */
  readonly items: readonly QueuedUpdate[];
}

/** The state of one member, with helpers that emit effects. */
export class GossipCore {
  readonly options: GossipOptions;
  readonly timings: GossipTimings;
  readonly name: string;
  readonly random: Random;
  readonly table: MemberTable = new MemberTable();
  /** This member, as others see it. */
  readonly self: Member;
  readonly admission: MemberAdmission;
  readonly ring: ProbeRing;
  readonly queue: UpdateQueue;
  readonly awareness: Awareness;
  readonly coordinates: CoordinateClient | null;

  /** The time of the current step. Never decreases. */
  now: number = -Infinity;
  isStarted = false;
  /** Set while a reply is processed, so that a spoke does not echo updates back to its hub. */
  isHearing = false;
  /** Collects the updates to broadcast while a large pool's state is merged. Otherwise null. */
  merged: Update[] | null = null;
  /** The shortened push-pull interval after news was left to push-pull. It doubles with each exchange. */
  catchUpMs: number = Infinity;
  /** The probe in progress. */
  probe: Probe | null = null;
  /** The Lamport clocks for intents and for user events. */
  readonly clock: LamportClock = new LamportClock();
  readonly eventClock: LamportClock = new LamportClock();
  readonly events: EventBuffer;
  /** Intents of members that are not known yet. */
  readonly recentIntents: Map<string, Intent> = new Map<string, Intent>();
  /** Set once `leave` is requested. */
  leaving: Leaving | null = null;
  /** Set if and only if this member is a spoke. */
  readonly uplink: Uplink | null;
  /** The unresolved conflict over this member's name, if any. */
  conflict: NameConflict | null = null;
  /** How many `alive` updates under this member's name have contradicted its own state. */
  contradictions = 0;
  /** The number of probes in flight on behalf of other members. */
  relays = 0;
  readonly calls: Map<number, GossipCall> = new Map<number, GossipCall>();
  #lastCall = 0;

  /** When each timer fires next. Infinity means that it is off. */
  probeAtMs: number = Infinity;
  gossipAtMs: number = Infinity;
  pushPullAtMs: number = Infinity;
  suspicionAtMs: number = Infinity;
  spokeCheckAtMs: number = Infinity;
  reapAtMs: number = Infinity;
  reconnectAtMs: number = Infinity;
  /** When the last stall of this process was noticed. */
  stalledMs: number = -Infinity;

  effects: GossipEffect[] = [];
  /** The `alive` updates to add to the reply, because the sender made outdated accusations against those members. */
  missed: Alive[] = [];
  readonly accepted: Record<"alive" | "suspect" | "dead", number> = { alive: 0, suspect: 0, dead: 0 };
  readonly dropped: Record<GossipDropReason, number> = {
    malformed: 0,
    stale: 0,
    "unknown-member": 0,
    "wrong-target": 0,
    vetoed: 0,
    protocol: 0,
    address: 0,
    conflict: 0,
    overload: 0,
    unexpected: 0,
  };

  constructor(options: GossipOptions) {
    const { name, address, tags, versions, timings, limits } = options;
    this.options = options;
    this.timings = timings;
    this.name = name;
    this.random = new Random(options.seed);
    const record: MemberRecord = { name, address, hub: null, tags, versions };
    this.self = this.table.add(record, -Infinity);
    this.uplink = isSpoke(record) ? { hub: null, atMs: Infinity, received: 0, failures: 0, isCalling: false } : null;
    const { mergeRules, allowedNetworks } = options;
    this.admission = { versions, mergeRules, allowedNetworks, table: this.table, self: this.self };
    this.ring = new ProbeRing(this.table, this.random, this.self);
    this.queue = new UpdateQueue(limits.queueDepth);
    this.awareness = new Awareness(timings.awarenessMaxMultiplier);
    this.coordinates = options.coordinates ? new CoordinateClient(this.random) : null;
    this.events = new EventBuffer(limits.eventBuffer);
  }

  /** How many acknowledgements an update needs. A spoke needs only one, since its hub spreads the update. */
  get retransmitLimit(): number {
    return this.uplink === null ? retransmitLimit(this.timings.retransmitMult, this.table.reachable) : 1;
  }

  /** The minimum suspicion timeout at the current pool size. */
  get suspicionMinMs(): number {
    return suspicionTimeoutMs(this.timings.suspicionMult, this.table.reachable, this.timings.probeIntervalMs);
  }

  drop(reason: GossipDropReason): void {
    this.dropped[reason] += 1;
  }

  emit(effect: GossipEffect): void {
    this.effects.push(effect);
  }

  emitMember(event: MemberEventKind, member: Member): void {
    this.effects.push({ type: "member", event, member: viewOf(member) });
  }

  call(to: string, message: Request, timeoutMs: number, purpose: Purpose, items: readonly QueuedUpdate[]): void {
    this.#lastCall += 1;
    this.calls.set(this.#lastCall, { purpose, sentMs: this.now, items });
    this.effects.push({ type: "call", id: this.#lastCall, to, message, timeoutMs });
  }

  respond(id: number, message: GossipAnswer): void {
    this.effects.push({ type: "respond", id, message });
  }
}
