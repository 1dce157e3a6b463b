// The gossip machine: one member of a pool, as a function from inputs to effects. It implements SWIM's failure detector
// and dissemination, Lifeguard's extensions, and Serf's intents, events and coordinates. It does no I/O, has no clock
// and throws only on a bug. DESIGN.md lists the host's duties.
import { assert } from "../util/assert.ts";
import type { Veto } from "./admission.ts";
import { isAllowedAddress } from "./admission.ts";
import { heardSpoke, onHubAnswer, onHubMissed, onHubTimeout, onSpokeTimeout, setHub } from "./hub-and-spoke.ts";
import { onVerified, onVote } from "./name-conflict.ts";
import type { GossipCall } from "./core.ts";
import { GossipCore } from "./core.ts";
import { forceLeave } from "./join-leave-intents.ts";
import { onJoin, onJoinAnswer } from "./join.ts";
import { onLeave, settleLeave } from "./leave.ts";
import { byName, isReachable, statusOf, viewOf } from "./member-table.ts";
import { changeSelf, onReplaced, onSuspicionTimeout } from "./membership.ts";
import { isAnswer, isRequest } from "./message-check.ts";
import { checkOptions } from "./options.ts";
import { onDirectAnswer, onHelperAnswer, onProbeDeadline, onProbeTimeout } from "./probe.ts";
import { exchangeAll, isMissed, mergeState, onDigest, onPushPull, onPushPullTimeout, pushParts } from "./push-pull.ts";
import { onIndirectPing, onRelayed } from "./indirect-probe.ts";
import { pushPullScale } from "./scaling.ts";
import { tagsSize } from "./update-size.ts";
import { answerUpdates, onGossipTimeout } from "./spreading.ts";
import { noteStall } from "./stall.ts";
import type {
  GossipAnswer,
  GossipCoordinate,
  GossipDropReason,
  FailureReason,
  GossipEffect,
  GossipInput,
  GossipOptions,
  MemberStatus,
  MemberView,
  PoolState,
  QueueDepths,
  RefusalReason,
  GossipRejectReason,
  Request,
  Tags,
  Update,
} from "./types.ts";
import { onUpdates } from "./updates.ts";
import { onReapTimeout, onReconnectTimeout } from "./reap-and-reconnect.ts";
import { sendUserEvent } from "./user-events.ts";

/** One member of a pool; the contract is in types.ts and DESIGN.md. */
export class Gossip {
  readonly #core: GossipCore;
  /** The deadline as of the last step, which the host's timer follows. */
  #deadlineMs: number = Infinity;
  /** Another member is reachable, so the probe and push-pull timers are running. */
  #isInCompany = false;

  /** @throws AssertionError when the options contradict each other. */
  constructor(options: GossipOptions) {
    checkOptions(options);
    this.#core = new GossipCore(options);
  }

  /** Processes one input to completion. `now` is monotonic milliseconds. Perform the effects in order. */
  step(now: number, input: GossipInput): GossipEffect[] {
    const core = this.#core;
    if (now > core.now) core.now = now;
    core.effects = [];
    core.missed = [];
    // A missed deadline suggests a stall, so replies may be queued behind this input.
    if (this.#deadlineMs < Infinity) noteStall(core, core.now - this.#deadlineMs);
    if (core.isStarted) this.#handle(input);
    else if (input.type === "start") this.#start(input.times);
    else core.drop("unexpected");
    this.#finish();
    return core.effects;
  }

  /** When the next `timeout` input is due, on the clock of `now`. Null if none is needed. */
  get deadline(): number | null {
    return this.#deadlineMs === Infinity ? null : this.#deadlineMs;
  }

  #handle(input: GossipInput): void {
    const core = this.#core;
    switch (input.type) {
      case "start":
        return core.drop("unexpected");
      case "timeout":
        return this.#timeout();
      case "reply":
        return this.#reply(input.id, input.message, input.rttMs);
      case "failed":
        return this.#failed(input.id, input.reason);
      case "request":
        return this.#request(input.id, input.from, input.message);
      case "join":
        if (core.leaving !== null) return this.#reject(input.ref, "leaving");
        return onJoin(core, input.ref, input.addresses, input.ignoreOld);
      case "leave":
        return onLeave(core);
      case "force-leave":
        return this.#settle(input.ref, forceLeave(core, input.name, input.prune), "unknown-member");
      case "replaced":
        return onReplaced(core, input.name);
      case "user-event":
        if (core.leaving !== null) return this.#reject(input.ref, "leaving");
        return this.#settle(input.ref, sendUserEvent(core, input.name, input.payload, input.coalesce), "too-large");
      case "tags":
        return this.#tags(input.ref, input.tags);
      case "loop-delay":
        return noteStall(core, input.ms);
      case "heard":
        return heardSpoke(core, input.name);
    }
  }

  #start(times: { readonly member: number; readonly event: number } | undefined): void {
    const core = this.#core;
    core.isStarted = true;
    if (times !== undefined) {
      core.clock.witness(times.member);
      core.eventClock.witness(times.event);
      core.events.minTime = times.event;
    }
    core.self.incarnation = 1;
    core.table.setState(core.self, "alive", core.now);
    // Time 0 is reserved: it precedes every intent and event.
    core.clock.next();
    core.eventClock.next();
    core.emitMember("join", core.self);
  }

  #settle(ref: number, isDone: boolean, reason: GossipRejectReason): void {
    if (isDone) this.#core.emit({ type: "done", ref });
    else this.#reject(ref, reason);
  }

  #reject(ref: number, reason: GossipRejectReason): void {
    this.#core.emit({ type: "rejected", ref, reason });
  }

  #tags(ref: number, tags: Tags): void {
    const core = this.#core;
    if (core.leaving !== null) return this.#reject(ref, "leaving");
    if (tagsSize(tags) > core.options.limits.tagBytes) return this.#reject(ref, "too-large");
    changeSelf(core, { tags });
    core.emit({ type: "done", ref });
  }

  #timeout(): void {
    const core = this.#core;
    if (core.leaving?.phase === "left") return;
    if (core.probe !== null) onProbeDeadline(core, core.probe);
    if (core.now >= core.suspicionAtMs) onSuspicionTimeout(core);
    if (core.now >= core.spokeCheckAtMs) onSpokeTimeout(core);
    if (core.uplink !== null) {
      if (core.now >= core.uplink.atMs) onHubTimeout(core, core.uplink);
    } else {
      if (core.now >= core.probeAtMs) onProbeTimeout(core);
      if (core.now >= core.gossipAtMs) onGossipTimeout(core);
    }
    if (core.now >= core.pushPullAtMs) onPushPullTimeout(core);
    if (core.now >= core.reconnectAtMs) onReconnectTimeout(core);
    if (core.now >= core.reapAtMs) onReapTimeout(core);
  }

  // --------------------------------------------------------------------------------------------------------- requests

  #request(id: number, from: string, message: Request): void {
    const core = this.#core;
    const { limits, allowedNetworks } = core.options;
    if (!isAllowedAddress(from, allowedNetworks)) {
      return this.#refuse(id, "address", `requests from ${from} are not allowed`);
    }
    if (!isRequest(message, limits)) return this.#refuse(id, "malformed", "malformed request");
    if (core.leaving?.phase === "left")
      return core.respond(id, { type: "refused", reason: "left", text: `'${core.name}' has left` });
    heardSpoke(core, message.from);
    switch (message.type) {
      case "ping":
        if (message.target !== core.name) {
          return this.#refuse(id, "wrong-target", `this is '${core.name}', not '${message.target}'`);
        }
        onUpdates(core, message);
        return this.#acknowledge(id, message.from, message.received);
      case "rumours":
        onUpdates(core, message);
        return this.#acknowledge(id, message.from, 0);
      case "indirect-ping":
        onUpdates(core, message);
        return onIndirectPing(core, id, message);
      case "push-pull":
        return onPushPull(core, id, message);
      case "digest":
        return onDigest(core, id, message);
      case "who-holds": {
        const member = core.table.get(message.name);
        const address = member !== undefined && isReachable(member) ? member.record.address : null;
        return core.respond(id, { type: "holder", from: core.name, address });
      }
    }
  }

  #refuse(id: number, reason: RefusalReason & GossipDropReason, text: string): void {
    this.#core.drop(reason);
    this.#core.respond(id, { type: "refused", reason, text });
  }

  #acknowledge(id: number, to: string, received: number): void {
    const core = this.#core;
    const { updates, sequence } = answerUpdates(core, to, received);
    const coordinate = core.coordinates?.own ?? null;
    core.respond(id, { type: "ack", from: core.name, updates: [...core.missed, ...updates], coordinate, sequence });
  }

  // ---------------------------------------------------------------------------------------------------------- answers

  #reply(id: number, message: GossipAnswer, rttMs: number | undefined): void {
    const core = this.#core;
    const call = core.calls.get(id);
    if (call === undefined) return core.drop("unexpected");
    if (!isAnswer(message, core.options.limits)) {
      core.drop("malformed");
      return this.#failed(id, "unreachable");
    }
    core.calls.delete(id);
    if (message.type === "refused") core.queue.fail(call.items);
    else core.queue.acknowledge(call.items, core.retransmitLimit);
    if (message.type === "ack" || message.type === "nack") this.#hear(message);
    this.#answered(call, message, null);
    if (call.purpose.type === "probe" && message.type === "ack") this.#measure(call, message, rttMs);
  }

  #failed(id: number, reason: FailureReason): void {
    const core = this.#core;
    const call = core.calls.get(id);
    if (call === undefined) return core.drop("unexpected");
    core.calls.delete(id);
    core.queue.fail(call.items);
    this.#answered(call, null, reason);
  }

  /** Applies the updates in a reply. */
  #hear(reply: { from: string; updates: readonly Update[] }): void {
    this.#core.isHearing = true;
    onUpdates(this.#core, reply);
    this.#core.isHearing = false;
  }

  /** Merges the state in a push-pull reply. */
  #merge(from: string, state: PoolState, isJoin: boolean, eventsFrom: number | null): Veto | null {
    const joiner = isJoin || isMissed(this.#core, from) ? this.#core.name : null;
    this.#core.isHearing = true;
    const veto = mergeState(this.#core, from, state, joiner, isJoin, eventsFrom);
    this.#core.isHearing = false;
    return veto;
  }

  /** Handles the end of a call, with either `answer` or `failure`. */
  #answered({ purpose }: GossipCall, answer: GossipAnswer | null, failure: FailureReason | null): void {
    const core = this.#core;
    switch (purpose.type) {
      case "probe":
        onDirectAnswer(core, purpose.probe, answer);
        return;
      case "help":
        return onHelperAnswer(core, purpose.probe, answer, failure);
      case "relay":
        return onRelayed(core, purpose, answer);
      case "rumours":
        purpose.member.isBeingTold = false;
        return;
      case "push-pull":
        return this.#pulled(purpose, answer, failure);
      case "digest":
        return this.#compared(purpose, answer);
      case "reconnect":
        if (answer?.type === "holder") exchangeAll(core, purpose.address);
        return;
      case "claimant":
        return;
      case "hub":
        return onHubAnswer(core, purpose.uplink, answer?.type === "ack" ? answer.sequence : null);
      case "change-hub":
        if (answer?.type !== "push-pull-answer") return onHubMissed(core, purpose.uplink, purpose.member);
        purpose.uplink.isCalling = false;
        this.#merge(answer.from, answer.state, false, null);
        return setHub(core, purpose.uplink, answer.from);
      case "verify":
        return onVerified(core, purpose.conflict, answer);
      case "vote":
        return onVote(core, purpose.conflict, answer);
    }
  }

  #pulled(
    purpose: GossipCall["purpose"] & { type: "push-pull" },
    answer: GossipAnswer | null,
    failure: FailureReason | null,
  ): void {
    const core = this.#core;
    const { join, address } = purpose;
    if (answer?.type === "push-pull-answer") {
      const { state } = answer;
      const veto = this.#merge(answer.from, state, join !== null, join?.ignoreOld === true ? state.eventTime : null);
      if (veto === null && core.uplink?.hub === null) setHub(core, core.uplink, answer.from);
      if (join !== null) onJoinAnswer(core, join, veto && { address, reason: veto.reason, text: veto.text });
      return;
    }
    if (join === null) return;
    if (answer?.type === "refused") onJoinAnswer(core, join, { address, reason: answer.reason, text: answer.text });
    else onJoinAnswer(core, join, { address, reason: failure ?? "malformed", text: "" });
  }

  #compared({ address, digest }: GossipCall["purpose"] & { type: "digest" }, answer: GossipAnswer | null): void {
    const core = this.#core;
    if (answer?.type === "refused") return exchangeAll(core, address);
    if (answer?.type !== "digest-answer" || answer.from !== digest.target) return;
    if (this.#merge(answer.from, answer.state, false, null) === null) pushParts(core, address, digest, answer);
  }

  /** Updates the coordinates from a probe's round trip. */
  #measure({ purpose, sentMs }: GossipCall, answer: GossipAnswer & { type: "ack" }, rttMs: number | undefined): void {
    const core = this.#core;
    assert(purpose.type === "probe", "only direct probes are measured");
    const { member } = purpose.probe;
    if (core.coordinates === null || answer.coordinate === null || answer.from !== member.record.name) return;
    const rttS = (rttMs ?? core.now - sentMs) / 1000;
    if (core.coordinates.update(answer.from, answer.coordinate, rttS)) member.coordinate = answer.coordinate;
    else core.drop("malformed");
  }

  // ------------------------------------------------------------------------------------------------- the end of a step

  #finish(): void {
    const core = this.#core;
    if (core.leaving !== null) settleLeave(core, core.leaving);
    this.#setTimers();
    this.#deadlineMs = this.#nextMs();
  }

  /**
   * Runs only the timers that are needed, so that this member can sleep. Some are not needed while it is alone, and
   * others while no member has failed or left.
   */
  #setTimers(): void {
    const core = this.#core;
    const { timings, random, table } = core;
    const isInCompany = table.reachable > 1;
    if (isInCompany && !this.#isInCompany) {
      // Add jitter, so that members that start together do not run in lockstep.
      core.probeAtMs = core.now + random.float() * timings.probeIntervalMs;
      const pushPullMs = pushPullScale(timings.pushPullIntervalMs, table.reachable);
      core.pushPullAtMs = Math.min(core.pushPullAtMs, core.now + random.float() * pushPullMs);
      if (core.queue.size > 0 && core.gossipAtMs === Infinity) core.gossipAtMs = core.now;
    } else if (!isInCompany && this.#isInCompany) {
      core.probeAtMs = Infinity;
      core.pushPullAtMs = Infinity;
    }
    this.#isInCompany = isInCompany;
    const isAnybodyGone = table.size > table.reachable || core.recentIntents.size > 0;
    if (isAnybodyGone && core.reapAtMs === Infinity) {
      core.reapAtMs = core.now + timings.reapIntervalMs;
      core.reconnectAtMs = core.now + timings.reconnectIntervalMs;
    } else if (!isAnybodyGone) {
      core.reapAtMs = Infinity;
      core.reconnectAtMs = Infinity;
    }
  }

  #nextMs(): number {
    const core = this.#core;
    if (!core.isStarted || core.leaving?.phase === "left") return Infinity;
    const slow = Math.min(
      core.suspicionAtMs,
      core.spokeCheckAtMs,
      core.pushPullAtMs,
      core.reapAtMs,
      core.reconnectAtMs,
    );
    const leave = core.leaving?.deadlineMs ?? Infinity;
    if (core.uplink !== null) return Math.min(slow, leave, core.uplink.atMs);
    const probe = core.probe === null ? Infinity : Math.min(core.probe.helpAtMs, core.probe.deadlineMs);
    return Math.min(slow, leave, probe, core.probeAtMs, core.gossipAtMs);
  }

  // ----------------------------------------------------------------------------------------------------------- status

  get name(): string {
    return this.#core.name;
  }
  get self(): MemberView {
    return viewOf(this.#core.self);
  }
  /** All known members, including this one, sorted by name. */
  get members(): MemberView[] {
    return this.#core.table.sorted.map(viewOf);
  }
  /** The number of known members, in any status. */
  get size(): number {
    return this.#core.table.size;
  }
  /** How many members have each status. */
  get counts(): Readonly<Record<MemberStatus, number>> {
    const counts: Record<MemberStatus, number> = { alive: 0, leaving: 0, left: 0, failed: 0 };
    for (const member of this.#core.table.all) counts[statusOf(member)] += 1;
    return counts;
  }
  /** How many members are in each of SWIM's states. */
  get states(): Readonly<Record<"alive" | "suspect" | "dead" | "left", number>> {
    return { ...this.#core.table.states };
  }
  /** Counts of the updates that have changed another member since the start, by type. */
  get accepted(): Readonly<GossipCore["accepted"]> {
    return this.#core.accepted;
  }
  /** Local health: 0 is healthy. */
  get healthScore(): number {
    return this.#core.awareness.score;
  }
  /** Lamport time of intents. */
  get memberTime(): number {
    return this.#core.clock.time;
  }
  /** Lamport time of user events. */
  get eventTime(): number {
    return this.#core.eventClock.time;
  }
  /** Counts of the updates queued for broadcast. */
  get queueDepths(): QueueDepths {
    return this.#core.queue.depths;
  }
  /** This member's network coordinate, or null if coordinates are disabled. */
  get coordinate(): GossipCoordinate | null {
    return this.#core.coordinates?.own ?? null;
  }
  /** How many times the coordinate diverged and was reset. */
  get coordinateResets(): number {
    return this.#core.coordinates?.resets ?? 0;
  }
  /** True once the `left` effect has been emitted. */
  get hasLeft(): boolean {
    return this.#core.leaving?.phase === "left";
  }
  /** Counts of dropped messages, updates and inputs since the start, by reason. */
  get dropped(): Readonly<Record<GossipDropReason, number>> {
    return this.#core.dropped;
  }

  /** The local view of the named member. */
  member(name: string): MemberView | null {
    const member = this.#core.table.get(name);
    return member === undefined ? null : viewOf(member);
  }

  /** The members whose tag has this value, sorted by name. The cost does not depend on the other members. */
  tagged(tag: string, value: string): MemberView[] {
    return [...this.#core.table.tagged(tag, value)].sort(byName).map(viewOf);
  }

  /** A member's coordinate as of its last probe reply, or the current one for this member. */
  coordinateOf(name: string): GossipCoordinate | null {
    if (name === this.#core.name) return this.coordinate;
    return this.#core.table.get(name)?.coordinate ?? null;
  }
}
