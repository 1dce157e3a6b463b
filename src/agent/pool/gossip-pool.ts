// An agent's membership in one gossip pool. Drives the machine in src/gossip over calls between agents; see
// src/gossip/DESIGN.md for the host's duties.
//
// Create a `GossipPool` from `poolSettings` and call `start`. Pass incoming calls on `path` to `handle`. To shut down
// gracefully, call `leave` and then `stop`.
import { decodeRequest, encodeAnswer } from "../../codec/gossip-message.ts";
import { Gossip } from "../../gossip/gossip.ts";
import type {
  GossipCoordinate,
  GossipAnswer,
  GossipEffect,
  GossipInput,
  MemberEventKind,
  MemberStatus,
  MemberView,
  GossipRejectReason,
  Tags,
} from "../../gossip/types.ts";
import { MachineHost } from "../../host/machine-host.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Peers, Platform } from "../../platform.ts";
import { RefusalLog } from "../../rpc/seal/refusal-log.ts";
import { OperationalError } from "../../types/error.ts";
import type { UserMap } from "../../types/records.ts";
import type { Meter } from "../../util/metric-instruments.ts";
import { Random, seedOf } from "../../util/random.ts";
import type { Logger, Logs } from "../telemetry/logger.ts";
import { openRequest, sealAnswer } from "./datacenter-label.ts";
import { rejection } from "./pool-errors.ts";
import { PoolCalls } from "./gossip-calls.ts";
import { EVENT_WORDS } from "./event-words.ts";
import { gossipStatistics, poolInstruments, type PoolInstruments } from "./gossip-metrics.ts";
import type { PoolSettings } from "./gossip-settings.ts";
import { JoinAddresses } from "./join-addresses.ts";
import { plainIp, splitHostPort } from "./member-address.ts";
import { RetryJoiner, type JoinResult } from "./retry-join.ts";
import { type PoolMemory, SAVED_MEMBERS, SavedMembers } from "./saved-members.ts";
import { StateExchanges } from "./state-exchanges.ts";
import { WanRejoin } from "./wan-rejoin.ts";

/** A user event. The pool delivers each one once. */
export interface PoolEvent {
  /** Its Lamport time. */
  readonly time: number;
  readonly name: string;
  readonly payload: Uint8Array;
  readonly coalesce: boolean;
}

/** Callbacks from a pool to its agent. */
export interface PoolListener {
  /** Also called for this agent's own join. */
  member(event: MemberEventKind, member: MemberView): void;
  userEvent(event: PoolEvent): void;
  /** A member, or this agent, has probably moved. The pool lists the old address until that has failed. */
  secondAddress?(name: string, address: string): void;
  /** Another agent won the majority vote in a name conflict. This agent must stop. */
  nameLost(address: string): void;
  /** `retry_join` ran out of attempts. Consul's agent exits with code 1 in this case. */
  joinExhausted(): void;
  /** The pool stopped because of a bug. */
  failed(error: unknown): void;
}

/** Settings and dependencies of `GossipPool`. */
export interface PoolOptions extends PoolSettings {
  readonly platform: Pick<Platform, "now" | "random" | "blobs" | "resolve" | "discover">;
  /** The transport to other agents. */
  readonly peers: Peers;
  readonly timers: Timers;
  readonly logs: Logs;
  readonly meter: Meter;
  /** The logger name without the pool suffix: `agent.server.serf` or `agent.client.serf`. */
  readonly module: string;
  readonly listener: PoolListener;
}

/** Maximum number of unanswered incoming requests, across all members. */
const OPEN_REQUESTS_MAX = 1024;

interface Waiter {
  joined(result: Omit<JoinResult, "names">): void;
  done(): void;
  rejected(reason: GossipRejectReason): void;
}

/** A LAN or WAN gossip pool. */
export class GossipPool {
  readonly addresses: JoinAddresses;
  readonly exchanges: StateExchanges;
  readonly #options: PoolOptions;
  readonly #gossip: Gossip;
  readonly #host: MachineHost<GossipInput, GossipEffect>;
  readonly #log: Logger;
  readonly #joiner: RetryJoiner;
  /** Keeps rejoining missing datacenters. WAN pool only: LAN members find each other without it. */
  readonly #keeper: WanRejoin | null;
  readonly #snapshot: SavedMembers;
  readonly #calls: PoolCalls;
  readonly #instruments: PoolInstruments;
  readonly #refusals: RefusalLog;
  /** Reply callbacks of incoming requests, by request id. */
  readonly #open = new Map<number, (answer: GossipAnswer) => void>();
  /** The agent's own requests to the machine, by `ref`. */
  readonly #waiters = new Map<number, Waiter>();
  readonly #leavers: (() => void)[] = [];
  #lastId = 0;
  #isStarted = false;
  #isLeaving = false;
  /** True when rejoining with a saved event clock. Events missed since the save must not be ignored as old. */
  #isBack = false;
  /** Saved members not yet heard of in this run. A LAN pool drops them as soon as it finds any member. */
  remembered: PoolMemory["members"] = [];
  /** The agent left in its last run, so it does not return to the saved members. */
  staysOut = false;
  /** While it is set, this member makes no call and refuses all with this text. The others take it for failed. */
  mutedFor: string | null = null;
  #forgetting: Timer | null = null;
  #times = { member: 0, event: 0 };

  constructor(options: PoolOptions) {
    const { kind, gossip, peers, platform, timers, logs, module, listener } = options;
    this.#options = options;
    this.#log = logs.logger(`${module}.${kind}`);
    this.addresses = new JoinAddresses(options, logs.logger("agent"));
    this.exchanges = new StateExchanges(timers);
    const seed = seedOf(platform.random(4));
    this.#gossip = new Gossip({ ...gossip, seed });
    this.#host = new MachineHost({
      machine: this.#gossip,
      platform,
      timers,
      timeout: { type: "timeout" },
      perform: (effect) => this.#perform(effect),
      failed: (error) => {
        this.#log.error("gossip stopped: this is a bug", { error });
        this.#end();
        listener.failed(error);
      },
    });
    this.#instruments = poolInstruments(options.meter, kind, this.#gossip, () => platform.now());
    this.#refusals = new RefusalLog(
      () => platform.now(),
      (message, fields) => this.#log.warn(message, fields),
    );
    this.#calls = new PoolCalls({
      scope: options,
      path: this.path,
      self: gossip,
      peers,
      platform,
      exchanges: this.exchanges,
      log: this.#log,
      instruments: this.#instruments,
    });
    this.#joiner = new RetryJoiner({
      kind,
      timers,
      random: new Random(seed + 1),
      agentLog: logs.logger("agent"),
      log: this.#log,
      pool: this,
      join: (addresses) => this.join(addresses, !this.#isBack),
      isInCompany: (others = 1) => this.#gossip.states.alive + this.#gossip.states.suspect > others,
    });
    this.#keeper = kind === "lan" ? null : this.#makeKeeper(logs.logger("agent"));
    this.#snapshot = new SavedMembers({
      blobs: platform.blobs,
      name: SAVED_MEMBERS[kind],
      timers,
      log: this.#log,
      memory: () => this.#memory(),
    });
  }

  #makeKeeper(log: Logger): WanRejoin {
    const { timers, retryJoin, gossip } = this.#options;
    return new WanRejoin({
      timers,
      log,
      written: retryJoin.addresses,
      intervalMs: retryJoin.intervalMs,
      own: gossip.address,
      resolve: async (written) => (await this.addresses.resolve([written])).found,
      members: () => this.#gossip.members,
      remembered: () => this.remembered,
      isBusy: () => this.exchanges.isBusy,
      join: (address) => this.join([address], true),
    });
  }

  /** The path on which every member accepts calls for this pool. */
  get path(): string {
    return `/gossip/1/${this.#options.kind}`;
  }

  /**
   * Starts gossiping, and joins the saved members and `retry_join` addresses in the background.
   * @param tags replaces the tags from the settings.
   * @throws OperationalError if the saved members cannot be read.
   */
  async start(tags?: Tags): Promise<void> {
    const { rejoinAfterLeave, retryJoin, gossip, listener } = this.#options;
    const memory = await this.#snapshot.load();
    if (this.#host.stopped) return;
    this.staysOut = memory?.hasLeft === true && !rejoinAfterLeave;
    if (memory !== null && !this.staysOut) {
      if (memory.hasLeft) this.#log.info("serf: Ignoring previous leave in snapshot");
      this.#isBack = true;
      this.remembered = memory.members.filter(({ name }) => name !== gossip.name);
    }
    this.#isStarted = true;
    if (memory === null) this.#dispatch({ type: "start" });
    else this.#dispatch({ type: "start", times: { member: memory.memberTime, event: memory.eventTime } });
    if (tags !== undefined) void this.setTags(tags);
    void this.#joiner.rejoin(this.remembered, gossip.timings.reconnectIntervalMs);
    void this.#joiner.retryJoin(retryJoin, () => listener.joinExhausted());
    this.#keeper?.start();
    // Saved members that never show up expire after the same timeout as failed ones.
    if (this.#keeper !== null && this.remembered.length > 0)
      this.#forgetting = this.#options.timers.after(gossip.timings.reconnectTimeoutMs, () => (this.remembered = []));
  }

  /** Handles a call from the member at IP address `from`. Never rejects, even on malformed input. */
  async handle(from: string, bytes: Uint8Array): Promise<Uint8Array> {
    this.#instruments.accept.add(1);
    const answer = sealAnswer(encodeAnswer(await this.#answer(from, bytes)));
    this.#instruments.sent.add(answer.length);
    return answer;
  }

  /** Reports an event loop stall, so that other members are not blamed for the timeouts it caused. */
  loopDelay(ms: number): void {
    if (this.#isStarted && ms > this.#options.gossip.timings.stallMs) this.#dispatch({ type: "loop-delay", ms });
  }

  /**
   * Joins through any of these addresses, resolving hostnames and adding the default port.
   * @throws OperationalError `shutting-down` if the pool is leaving or has stopped.
   */
  async join(addresses: readonly string[], ignoreOld: boolean): Promise<JoinResult> {
    const { found, failures } = await this.addresses.resolve(addresses);
    if (found.length === 0 && failures.length > 0) return { contacted: 0, failures, names: new Map() };
    return new Promise((resolve, reject) => {
      this.#ask((ref) => ({ type: "join", ref, addresses: found, ignoreOld }), reject, {
        joined: ({ contacted, failures: others }) =>
          resolve({ contacted, failures: [...failures, ...others], names: this.#calls.names(found) }),
      });
    });
  }

  /** Marks a failed member as left; `prune` also reaps it immediately. Returns false if the name is unknown. */
  forceLeave(name: string, prune: boolean): Promise<boolean> {
    const before = this.remembered.length;
    this.remembered = this.remembered.filter((member) => member.name !== name);
    if (this.remembered.length < before && this.#gossip.member(name) === null) return Promise.resolve(true);
    return new Promise((resolve, reject) => {
      this.#ask((ref) => ({ type: "force-leave", ref, name, prune }), reject, {
        done: () => resolve(true),
        rejected: () => resolve(false),
      });
    });
  }

  /** Marks a member as failed, or frees the name of a failed one, because another agent has taken its place. */
  replaced(name: string): void {
    this.#dispatch({ type: "replaced", name });
  }

  /**
   * Sends an event to all members. It is delivered locally before this returns.
   * @throws OperationalError `refused` if it is too large, `shutting-down` if the pool is leaving.
   */
  fire(name: string, payload: Uint8Array, coalesce: boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#ask((ref) => ({ type: "user-event", ref, name, payload, coalesce }), reject, { done: resolve });
    });
  }

  /** Updates this agent's tags. @throws OperationalError as `fire` does. */
  setTags(tags: Tags): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#ask((ref) => ({ type: "tags", ref, tags }), reject, { done: resolve });
    });
  }

  /** Leaves gracefully. Notifying other members takes a few seconds. Call `stop` afterwards. */
  async leave(): Promise<void> {
    this.#joiner.stop();
    this.#keeper?.stop();
    // Persist the intent first, in case the process dies before the leave completes.
    this.#isLeaving = true;
    void this.#snapshot.flush();
    if (this.#isStarted && !this.#host.stopped && !this.#gossip.hasLeft) {
      await new Promise<void>((resolve) => {
        this.#leavers.push(resolve);
        if (this.#leavers.length === 1) this.#dispatch({ type: "leave" });
      });
    }
    await this.#snapshot.flush();
  }

  /** Stops immediately, without notifying other members. */
  async stop(): Promise<void> {
    this.#end();
    await this.#snapshot.flush();
    await this.#snapshot.stop();
  }

  // ----------------------------------------------------------------------------------------------------------- status

  /** This agent's own member record. */
  get self(): MemberView {
    return this.#gossip.self;
  }

  /** All known members in any status, including this agent, sorted by name. */
  get members(): MemberView[] {
    return this.#gossip.members;
  }

  member(name: string): MemberView | null {
    return this.#gossip.member(name);
  }

  /** How many members have each status. */
  get counts(): Readonly<Record<MemberStatus, number>> {
    return this.#gossip.counts;
  }

  /** This agent's network coordinate; null if coordinates are disabled. */
  get coordinate(): GossipCoordinate | null {
    return this.#gossip.coordinate;
  }

  /** Another member's coordinate, from its last reply to our probe. */
  coordinateOf(name: string): GossipCoordinate | null {
    return this.#gossip.coordinateOf(name);
  }

  get hasLeft(): boolean {
    return this.#gossip.hasLeft;
  }

  /** The machine's internals for metrics, and its lookups that do not walk the pool. */
  get status(): Omit<Gossip, "step"> {
    return this.#gossip;
  }

  /** A section of `info`: `serf_lan` or `serf_wan`. */
  statistics(isEncrypted: boolean): UserMap {
    return gossipStatistics(this.#gossip, isEncrypted);
  }

  // --------------------------------------------------------------------------------------------------------- requests

  #answer(from: string, bytes: Uint8Array): GossipAnswer | Promise<GossipAnswer> {
    const opened = openRequest(bytes, this.#options);
    if (typeof opened === "string") {
      this.#refusals.note(from, opened);
      return { type: "refused", reason: "vetoed", text: opened };
    }
    const message = opened === null ? null : decodeRequest(opened);
    if (message === null) return { type: "refused", reason: "malformed", text: "malformed request" };
    if (this.mutedFor !== null) return { type: "refused", reason: "left", text: this.mutedFor };
    if (!this.#isStarted || this.#host.stopped)
      return { type: "refused", reason: "left", text: `'${this.#gossip.name}' is not in the pool` };
    if (this.#open.size >= OPEN_REQUESTS_MAX) return { type: "refused", reason: "left", text: "too many requests" };
    const isJoin = message.type === "push-pull" && message.join;
    return new Promise((resolve) => {
      this.#open.set(++this.#lastId, (answer) => {
        if (answer.type === "refused" && (isJoin || answer.reason === "vetoed")) this.#refusals.note(from, answer.text);
        resolve(answer);
      });
      this.#dispatch({ type: "request", id: this.#lastId, from: plainIp(from), message });
    });
  }

  /** Submits a local request to the machine. */
  #ask(input: (ref: number) => GossipInput, reject: (error: OperationalError) => void, waiter: Partial<Waiter>): void {
    if (!this.#isStarted || this.#host.stopped) {
      reject(new OperationalError("shutting-down", "the agent is not in this pool"));
      return;
    }
    const ref = ++this.#lastId;
    this.#waiters.set(ref, {
      joined: () => {},
      done: () => {},
      rejected: (reason) => reject(rejection(reason, this.#options.gossip.limits)),
      ...waiter,
    });
    this.#dispatch(input(ref));
  }

  // ---------------------------------------------------------------------------------------------------------- effects

  #dispatch(input: GossipInput): void {
    this.#host.dispatch(input);
    const { memberTime, eventTime } = this.#gossip;
    if (memberTime === this.#times.member && eventTime === this.#times.event) return;
    this.#snapshot.touch(eventTime !== this.#times.event);
    this.#times = { member: memberTime, event: eventTime };
  }

  #perform(effect: GossipEffect): void {
    const { listener } = this.#options;
    switch (effect.type) {
      case "call":
        void this.#call(effect);
        return;
      case "respond":
        this.#open.get(effect.id)?.(effect.message);
        this.#open.delete(effect.id);
        return;
      case "member":
        return this.#member(effect.event, effect.member);
      case "user-event":
        this.#instruments.events.add(1);
        return listener.userEvent(effect);
      case "joined":
        return this.#joined(effect);
      case "done":
        this.#waiters.get(effect.ref)?.done();
        this.#waiters.delete(effect.ref);
        return;
      case "rejected":
        this.#waiters.get(effect.ref)?.rejected(effect.reason);
        this.#waiters.delete(effect.ref);
        return;
      case "left":
        for (const done of this.#leavers.splice(0)) done();
        return;
      case "name-conflict":
        this.#log.error(
          `serf: Node name conflict: '${effect.name}' is at ${effect.address} and ${effect.otherAddress}`,
        );
        return;
      case "second-address":
        return listener.secondAddress?.(effect.name, effect.address);
      case "name-lost":
        this.#log.error("serf: minority in name conflict resolution: this agent must stop", { other: effect.address });
        return listener.nameLost(effect.address);
    }
  }

  #member(event: MemberEventKind, member: MemberView): void {
    const host = event === "update" || event === "reap" ? "" : ` ${splitHostPort(member.address).host}`;
    this.#instruments.member(event, member.name);
    this.#log.info(`serf: ${EVENT_WORDS[event]}: ${member.name}${host}`);
    // Drop the saved members that the machine's member list now supersedes.
    if (this.remembered.length > 0 && this.#isInCompany)
      this.remembered =
        this.#keeper === null ? [] : this.remembered.filter(({ name }) => this.#gossip.member(name) === null);
    this.#snapshot.touch();
    this.#options.listener.member(event, member);
  }

  #joined({ ref, contacted, failures }: GossipEffect & { type: "joined" }): void {
    const waiter = this.#waiters.get(ref);
    this.#waiters.delete(ref);
    waiter?.joined({ contacted, failures: this.#calls.explain(failures) });
  }

  async #call(effect: GossipEffect & { type: "call" }): Promise<void> {
    const muted = { type: "failed", id: effect.id, reason: "unreachable" } as const;
    this.#dispatch(await (this.mutedFor !== null ? muted : this.#calls.call(effect)));
  }

  get #isInCompany(): boolean {
    const { alive, suspect } = this.#gossip.states;
    return alive + suspect > 1;
  }

  #memory(): PoolMemory {
    const { name, members, memberTime, eventTime } = this.#gossip;
    const known = members
      .filter((member) => member.name !== name && member.status !== "left" && member.address !== "")
      .map((member) => ({ name: member.name, address: member.address, isAlive: member.status !== "failed" }));
    const remembered = this.remembered.filter((member) => this.#gossip.member(member.name) === null);
    return { members: [...known, ...remembered], memberTime, eventTime, hasLeft: this.#isLeaving };
  }

  /** Stops the machine and settles all pending requests. */
  #end(): void {
    this.#joiner.stop();
    this.#keeper?.stop();
    this.#options.timers.cancel(this.#forgetting);
    this.#host.stop();
    for (const answer of this.#open.values())
      answer({ type: "refused", reason: "left", text: `'${this.#gossip.name}' is not in the pool` });
    this.#open.clear();
    for (const waiter of this.#waiters.values()) waiter.rejected("leaving");
    this.#waiters.clear();
    for (const done of this.#leavers.splice(0)) done();
  }
}
