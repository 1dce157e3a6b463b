// A pool of gossip machines on a virtual clock and an in-memory network with latency and loss. Members can be dead,
// blocked (traffic stops but timers run, as in Lifeguard's experiments) or frozen (the whole process stops). The seed
// determines the whole run.
import { Gossip } from "../../src/gossip/gossip.ts";
import { GOSSIP_LIMITS, LAN_TIMINGS } from "../../src/gossip/options.ts";
import type {
  FailureReason,
  GossipAnswer,
  GossipEffect,
  GossipInput,
  GossipOptions,
  GossipTimings,
  MemberRow,
  Request,
  ProtocolVersions,
} from "../../src/gossip/types.ts";
import { Random } from "../../src/util/random.ts";
import { Calendar } from "./calendar.ts";
import { messageSize } from "./message-size.ts";

export const VERSIONS: ProtocolVersions = {
  protocolMin: 1,
  protocolMax: 5,
  protocolCurrent: 2,
  delegateMin: 2,
  delegateMax: 5,
  delegateCurrent: 4,
};

export function optionsOf(name: string, change: Partial<GossipOptions> = {}): GossipOptions {
  return {
    name,
    address: `${name}:8301`,
    tags: {},
    versions: VERSIONS,
    seed: 1,
    timings: LAN_TIMINGS,
    limits: GOSSIP_LIMITS,
    mergeRules: [],
    allowedNetworks: null,
    hubTag: null,
    reconnectTimeoutTag: null,
    coordinates: true,
    ...change,
  };
}

export interface NetworkOptions {
  seed: number;
  timings?: Partial<GossipTimings>;
  /** The minimum one-way latency. Random jitter can double it. */
  latencyMs?: number;
  /** The share of requests and of answers that are lost; the caller then hears nothing until its timeout. */
  loss?: number;
  /** If true, a dead member's host refuses connections. Otherwise it stays silent. */
  refuses?: boolean;
  coordinates?: boolean;
  /** For large pools: hosts keep no effects, and `bytes` is not estimated. */
  isLean?: boolean;
}

/** A scheduled event: a member's deadline, or a message in flight. */
type Happening =
  | { type: "wake"; host: Host; deadline: number }
  | { type: "request"; from: Host; id: number; to: string; message: Request }
  | { type: "answer"; from: Host; to: Host; id: number; message: GossipAnswer }
  | { type: "failed"; to: Host; id: number; reason: FailureReason }
  | { type: "do"; what: () => void };

export class Host {
  readonly name: string;
  readonly address: string;
  readonly gossip: Gossip;
  isUp = true;
  /** Nothing comes in or goes out. */
  isBlocked = false;
  /** Nothing happens at all. */
  isFrozen = false;
  /** Events held until the member resumes. */
  readonly held: Happening[] = [];
  /** Calls that have not ended. */
  readonly calls: Set<number> = new Set<number>();
  /** Only hosts on the same side reach each other. */
  side = 0;
  wakeAt: number | null = null;
  readonly effects: GossipEffect[] = [];
  constructor(options: GossipOptions) {
    this.name = options.name;
    this.address = options.address === "" ? `spoke:${options.name}` : options.address;
    this.gossip = new Gossip(options);
  }
}

export class Network {
  now = 0;
  readonly hosts: Host[] = [];
  readonly byAddress: Map<string, Host> = new Map<string, Host>();
  readonly options: NetworkOptions;
  readonly random: Random;
  /** Nearly every call ends before its timeout, which then need not be sorted. */
  readonly #calendar = new Calendar<Happening>((one) => one.type !== "failed" || one.to.calls.has(one.id));
  /** Requests that have not been answered. */
  readonly #requests = new Map<number, { from: Host; call: number }>();
  #requestCount = 0;
  messages = 0;
  bytes = 0;
  /** Blocked links, as `a>b`. */
  readonly cuts: Set<string> = new Set<string>();
  /** Called with every effect of every member. */
  onEffect: (host: Host, effect: GossipEffect) => void = () => undefined;
  /** Called before every step. */
  onStep: (host: Host, input: GossipInput) => void = () => undefined;

  constructor(options: NetworkOptions) {
    this.options = options;
    this.random = new Random(options.seed);
  }

  add(name: string, change: Partial<GossipOptions> = {}): Host {
    const timings = { ...LAN_TIMINGS, ...this.options.timings };
    const coordinates = this.options.coordinates ?? true;
    const host = new Host(optionsOf(name, { seed: this.random.next(), timings, coordinates, ...change }));
    const former = this.hosts.findIndex((one) => one.name === name && !one.isUp);
    if (former >= 0) this.hosts[former] = host;
    else this.hosts.push(host);
    this.byAddress.set(host.address, host);
    this.step(host, { type: "start" });
    return host;
  }

  host(name: string): Host {
    return this.hosts.find((host) => host.name === name)!;
  }

  step(host: Host, input: GossipInput): void {
    this.onStep(host, input);
    for (const effect of host.gossip.step(this.now, input)) this.#perform(host, effect);
    const { deadline } = host.gossip;
    if (deadline === null || deadline === host.wakeAt) return;
    host.wakeAt = deadline;
    this.#calendar.push(Math.max(deadline, this.now), { type: "wake", host, deadline });
  }

  at(time: number, what: () => void): void {
    this.#calendar.push(time, { type: "do", what });
  }

  kill(host: Host): void {
    host.isUp = false;
  }

  block(host: Host): void {
    host.isBlocked = true;
  }

  freeze(host: Host): void {
    host.isFrozen = true;
  }

  /** Resumes a blocked or frozen member. Its overdue timer fires first, then the held events. */
  resume(host: Host): void {
    const wasFrozen = host.isFrozen;
    host.isBlocked = false;
    host.isFrozen = false;
    if (wasFrozen) this.#wake(host);
    for (const happening of host.held.splice(0)) this.#happen(happening);
  }

  /** No message between these two, either way. */
  cut(a: string, b: string): void {
    this.cuts.add(`${a}>${b}`).add(`${b}>${a}`);
  }

  /** Advances time by `ms`. */
  run(ms: number): void {
    this.runUntil(this.now + ms);
  }

  runUntil(time: number, isDone: () => boolean = () => false): boolean {
    for (let next; (next = this.#calendar.take(time)) !== undefined;) {
      this.now = Math.max(this.now, next.at);
      this.#happen(next.value);
      if (isDone()) return true;
    }
    this.now = time;
    return isDone();
  }

  #wake(host: Host): void {
    host.wakeAt = null;
    if (host.isUp) this.step(host, { type: "timeout" });
  }

  #happen(happening: Happening): void {
    switch (happening.type) {
      case "do":
        return happening.what();
      case "wake":
        if (happening.host.wakeAt !== happening.deadline || happening.host.isFrozen) return;
        return this.#wake(happening.host);
      case "request":
        return this.#deliver(happening);
      case "answer":
      case "failed": {
        const { to, id } = happening;
        // A call can time out while the caller is blocked, but not while it is frozen.
        if (to.isFrozen || (to.isBlocked && happening.type === "answer")) return void to.held.push(happening);
        if (!to.isUp || !to.calls.delete(id)) return;
        if (happening.type === "answer") return this.step(to, { type: "reply", id, message: happening.message });
        return this.step(to, { type: "failed", id, reason: happening.reason });
      }
    }
  }

  #deliver(happening: Happening & { type: "request" }): void {
    const { from, id, to, message } = happening;
    // A request that was aborted while queued is not sent.
    if (!from.calls.has(id)) return;
    if (from.isBlocked || from.isFrozen) return void from.held.push(happening);
    const host = this.byAddress.get(to);
    if (host === undefined || !host.isUp) {
      if (host === undefined || (this.options.refuses ?? false)) {
        this.#calendar.push(this.now + this.#latency(), { type: "failed", to: from, id, reason: "refused" });
      }
      return;
    }
    if (this.#isCut(from, host)) return;
    if (host.isBlocked || host.isFrozen) return void host.held.push(happening);
    this.#requests.set(this.#requestCount, { from, call: id });
    this.step(host, { type: "request", id: this.#requestCount++, from: from.address, message });
  }

  #isCut(from: Host, to: Host): boolean {
    return from.side !== to.side || (this.cuts.size > 0 && this.cuts.has(`${from.name}>${to.name}`));
  }

  #latency(): number {
    const { latencyMs = 1 } = this.options;
    return latencyMs * (1 + this.random.float());
  }

  #send(message: Request | GossipAnswer): boolean {
    this.messages += 1;
    if (this.options.isLean !== true) this.bytes += messageSize(message);
    const { loss = 0 } = this.options;
    return loss === 0 || this.random.float() >= loss;
  }

  #perform(host: Host, effect: GossipEffect): void {
    this.onEffect(host, effect);
    switch (effect.type) {
      case "call": {
        const { id, to, message, timeoutMs } = effect;
        host.calls.add(id);
        this.#calendar.push(this.now + timeoutMs, { type: "failed", to: host, id, reason: "timeout" });
        if (this.#send(message))
          this.#calendar.push(this.now + this.#latency(), { type: "request", from: host, id, to, message });
        return;
      }
      case "respond": {
        const request = this.#requests.get(effect.id);
        // A test stepped this request itself.
        if (request === undefined) return;
        const { from, call } = request;
        this.#requests.delete(effect.id);
        if (!this.#send(effect.message) || this.#isCut(host, from)) return;
        this.#calendar.push(this.now + this.#latency(), {
          type: "answer",
          from: host,
          to: from,
          id: call,
          message: effect.message,
        });
        return;
      }
      default:
        if (this.options.isLean !== true) host.effects.push(effect);
    }
  }
}

/** Starts `count` members named m0, m1 … They join through m0 at short intervals, and retry until they succeed. */
export function startPool(count: number, options: NetworkOptions): Network {
  const network = new Network(options);
  for (let at = 0; at < count; at += 1) {
    const host = network.add(`m${at}`);
    if (at === 0) continue;
    const join = (): void => {
      if (host.effects.some((effect) => effect.type === "joined" && effect.contacted > 0)) return;
      network.step(host, { type: "join", ref: 1, addresses: ["m0:8301"], ignoreOld: true });
      network.at(network.now + 11_000, join);
    };
    network.at(10 * at, join);
  }
  return network;
}

/** True when every member that is up knows exactly `alive` members to be alive. */
export function isConverged(network: Network, alive: number): boolean {
  return network.hosts.every((host) => !host.isUp || host.gossip.counts.alive === alive);
}

/** Gives every member the records of all the others, which is far quicker than joining. */
export function fillPool(network: Network): void {
  const members = network.hosts.map(({ gossip }): MemberRow => {
    const { name, address, hub, tags, versions, incarnation } = gossip.self;
    return { member: { name, address, hub, tags, versions }, incarnation, state: "alive", leaving: false, time: 0 };
  });
  const state = { members, time: 0, eventTime: 0, events: [] };
  for (const host of network.hosts) {
    const message = { type: "push-pull", from: host.name, join: false, state } as const;
    host.gossip.step(network.now, { type: "request", id: 0, from: host.address, message });
    network.step(host, { type: "timeout" });
  }
}
