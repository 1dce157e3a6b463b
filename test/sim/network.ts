// The simulated network between agents and clients. A call is a request and a reply, each with latency and subject to
// the active rules. Unless a rule interferes, messages arrive once and intact, as over TCP. Calls are refused if no
// process is listening, and break if the process dies. links/ adds streams, and links with a rate.
import type { CallTracker } from "../../src/platform.ts";
import { SMALL_BYTES_MAX } from "../../src/rpc/link/paced-queue.ts";
import { SingleCall } from "../../src/rpc/link/single-call.ts";
import { OperationalError } from "../../src/types/error.ts";
import type { Random } from "../../src/util/random.ts";
import { allocate } from "../../src/util/byte-pool.ts";
import type { EventQueue } from "./event-queue.ts";
import { HostLinks, type LinkSettings, type Packet } from "./links/host-links.ts";
import { PAYLOAD_BYTES, type Route, Tcp } from "./links/tcp.ts";
import type { SimAgent } from "./sim-agent.ts";
import { between, chance } from "./streams.ts";
import type { Trace } from "./trace.ts";
import type { SimReply } from "./types.ts";

/** The pseudo host that all clients are on. */
export const CLIENT_HOST = "client";

/** Selects messages by their source and destination hosts. */
export type Scope = (from: string, to: string) => boolean;

/** One fault's effect on messages. Rules combine, and omitted fields have no effect. */
export interface NetworkRule {
  /** The kind of fault that it counts towards. */
  readonly kind: string;
  /** Where the rule applies. The default is everywhere. */
  scope?: Scope;
  /** Selects the affected messages. */
  applies(from: string, to: string, isReply: boolean, path: string): boolean;
  /** The probability that a message is lost: 1 is a cut. */
  loss?: number;
  /** Extra latency, in milliseconds. */
  delayMs?: (random: Random) => number;
  /**
   * `duplicate` is the probability that a repeatable message arrives twice. `double` repeats any call, up to `laterMs`
   * later.
   */
  duplicate?: number;
  double?: { readonly share: number; readonly laterMs: number };
  /** The probability that a message is corrupted. */
  garble?: number;
  /** The probability of a bit flip in a snapshot chunk. */
  flip?: number;
  /** Messages are kept here until the rule ends, and then come all at once. */
  held?: (() => void)[];
}

/** The network's dependencies and settings. */
export interface NetworkOptions {
  readonly events: EventQueue;
  readonly random: Random;
  readonly trace: Trace;
  /** The minimum and maximum message latency. */
  readonly latencyMs: readonly [number, number];
  /** Extra latency between datacenters, for the pairs 1-2, 1-3 and 2-3. */
  readonly linkMs: readonly number[];
  /** Absent: the links have no rate. */
  readonly hostLinks?: readonly LinkSettings[] | undefined;
  agentAt(host: string): SimAgent | undefined;
  fired(kind: string): void;
}

/** Calls to these paths are safe to repeat, so a transport may duplicate them. */
const REPEATABLE = /^\/(raft|gossip)\//;
const SNAPSHOT_PATH = "/raft/1/snapshot";
/** What rules see as the path of a TCP probe. */
const KNOCK = "knock";
/** Until then, a knock waits for a refusal. */
const REFUSAL_MS = 50;
const GARBAGE = 0x7f;
/** The size of the head of a request or response. */
const HTTP_BYTES = 150;

/** A call that an agent is serving. It breaks if the agent dies. */
export interface OpenCall {
  broken(): void;
}

/** A knock that has had no answer. Between the two times, any bytes from its host count as one. */
export interface Knock {
  readonly host: string;
  readonly fromMs: number;
  readonly untilMs: number;
  told(isOpen: boolean): void;
}

/** The ways in which the recipient of a call can end it. */
export interface Replies {
  answer(reply: Uint8Array): void;
  refuse(code: "unreachable" | "outcome-unknown", text: string): void;
}

/** The number of a host's datacenter, from 0; -1 for clients. */
export const siteOf = (host: string): number => (host === CLIENT_HOST ? -1 : host.charCodeAt(SITE_AT) - ZERO);
/** Hosts are 10.<datacenter>.x.y. */
const SITE_AT = 3;
const ZERO = 48;

const hosts = new Map<string, string>();

/** Cached, because the same few addresses are called constantly. */
export function hostOf(address: string): string {
  let host = hosts.get(address);
  if (host === undefined) hosts.set(address, (host = address.slice(0, address.lastIndexOf(":"))));
  return host;
}

export class Network {
  readonly rules: NetworkRule[] = [];
  /** Observes every call and reply as it is sent. */
  onSaid: ((from: SimAgent, toHost: string, path: string, bytes: Uint8Array, isReply: boolean) => void) | null = null;
  /** Says why TLS refuses a call, or returns null. Null if the agents use no TLS. */
  tlsRefusal: ((from: SimAgent, to: SimAgent, path: string) => string | null) | null = null;
  /** While set, newly added rules are limited to this scope. */
  scope: Scope | null = null;
  /** Messages sent so far. */
  messages = 0;
  readonly events: EventQueue;
  readonly agentAt: NetworkOptions["agentAt"];
  /** Null unless the links have rates. */
  readonly links: HostLinks | null;
  readonly #options: NetworkOptions;

  constructor(options: NetworkOptions) {
    const { events, agentAt, hostLinks } = options;
    this.#options = options;
    this.events = events;
    this.agentAt = agentAt;
    this.links = hostLinks === undefined ? null : new HostLinks(events, hostLinks);
  }

  /** Puts a rule in force until the returned function is called. */
  add(rule: NetworkRule): () => void {
    if (this.scope !== null) rule.scope = this.scope;
    this.rules.push(rule);
    return () => {
      const at = this.rules.indexOf(rule);
      if (at >= 0) this.rules.splice(at, 1);
      for (const deliver of rule.held?.splice(0) ?? []) this.#options.events.after(this.#latency(), deliver);
    };
  }

  /** A call of one agent to another, over a transport that knows only deadlines. */
  call(from: SimAgent, address: string, path: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return this.single(from, address, path, this.said(from, address, path, body), timeoutMs);
  }

  /** Shows a call to the checkers, and returns the copy to send. */
  said(from: SimAgent, address: string, path: string, body: Uint8Array): Uint8Array {
    const sent = copyOf(body);
    this.onSaid?.(from, hostOf(address), path, sent, false);
    return sent;
  }

  /** Carries a call as a request of its own. A tracker takes the place of `timeoutMs`. */
  single(
    from: SimAgent,
    address: string,
    path: string,
    sent: Uint8Array,
    timeoutMs: number,
    tracker?: CallTracker,
  ): Promise<Uint8Array> {
    const { events } = this;
    const { life } = from;
    const host = hostOf(address);
    return new Promise((resolve, reject) => {
      let isSettled = false;
      const settle = (then: () => void): void => {
        if (isSettled) return;
        isSettled = true;
        events.cancel(timer);
        from.run(life, then);
      };
      const timeOut = (): void => settle(() => reject(lost("timeout", `${address}: no answer in time`)));
      const timer = tracker === undefined ? events.after(timeoutMs, timeOut) : null;
      const carrier = tracker && new SingleCall(() => from.clock.now(), timeOut, tracker);
      const back = (bytes: number, then: () => void): void =>
        this.#send(host, from.host, true, path, bytes, () => settle(then), carrier);
      this.#send(from.host, host, false, path, sent.length, () =>
        this.serve(from, address, path, sent, {
          answer: (reply) => back(reply.length, () => resolve(this.replyOf(host, from.host, path, reply))),
          refuse: (code, text) => back(0, () => reject(lost(code, `${address}: ${text}`))),
        }),
      );
    });
  }

  /** Hands over a call that has arrived. The active rules may alter or repeat it. */
  serve(from: SimAgent, address: string, path: string, sent: Uint8Array, { answer, refuse }: Replies): void {
    const { events, trace, random, fired, agentAt } = this.#options;
    const host = hostOf(address);
    let isAnswered = false;
    const deliver = (bytes: Uint8Array): void => {
      const target = agentAt(host);
      if (target === undefined || !target.listens(address)) return refuse("unreachable", "connection refused");
      const why = this.tlsRefusal?.(from, target, path) ?? null;
      if (why !== null) {
        fired("tls-refused");
        return refuse("unreachable", why);
      }
      trace.time(events.now);
      trace.word(path);
      trace.bytes(bytes);
      if (trace.lines !== null) trace.line(events.now, `${from.name} > ${target.name} ${path} ${bytes.length} bytes`);
      const answered = (reply: Uint8Array): void => {
        isAnswered = true;
        this.onSaid?.(target, from.host, path, reply, true);
        answer(reply);
      };
      target.serve({ broken: () => refuse("outcome-unknown", "connection reset") }, path, bytes, from.host, answered);
    };
    const arriving = this.#altered(from.host, host, false, path, sent);
    for (const rule of this.rules) {
      if ((rule.double ?? rule.duplicate) === undefined || !holds(rule, from.host, host, false, path)) continue;
      if (rule.duplicate !== undefined && REPEATABLE.test(path) && chance(random, rule.duplicate)) {
        fired(rule.kind);
        events.after(between(random, 0, 50), () => deliver(arriving.slice()));
      }
      const first = agentAt(host);
      if (rule.double === undefined || first?.up !== true || !chance(random, rule.double.share)) continue;
      const { life } = first;
      fired(rule.kind);
      // It goes to the run that got the original. If that run ended without replying, it goes to the current one.
      events.after(between(random, 0, rule.double.laterMs), () => {
        if (agentAt(host)?.listens(address) === true && (!isAnswered || first.life === life)) deliver(arriving.slice());
      });
    }
    deliver(arriving);
  }

  /** A reply as it arrives. */
  replyOf(from: string, to: string, path: string, reply: Uint8Array): Uint8Array {
    return this.#altered(from, to, true, path, reply);
  }

  /** The way of a connection's packets, from its caller or back. */
  route(from: string, to: string, isReply: boolean): Route {
    const { events, links } = this;
    const one = links?.of(from);
    const other = links?.of(to);
    const hasRate = links !== null && one !== undefined && other !== undefined;
    const wayMs = this.#options.latencyMs[1] + this.#linkMs(from, to);
    return {
      events,
      hasRate,
      thereMs: () => wayMs + (hasRate ? links.delayMs(one, other) : 0),
      backMs: () => wayMs + (hasRate ? links.delayMs(other, one) : 0),
      transmit: (packet: Packet) => {
        const ms = this.#wayMs(from, to, isReply, packet.path, packet.arrived);
        if (ms === "lost") packet.lost();
        else if (ms === "held") return;
        else if (hasRate) links.carry(one, other, packet, ms);
        else events.after(ms, packet.arrived);
      },
    };
  }

  /** `Platform.knock`, as in runtimes/node/peers/knock.ts. The kernel accepts a connection for a frozen process. */
  knock(from: SimAgent, address: string, holdMs: number, told: (isOpen: boolean) => void): void {
    const { events, agentAt } = this.#options;
    const { life } = from;
    const host = hostOf(address);
    const untilMs = events.now + holdMs;
    const knock: Knock = { host, fromMs: events.now + REFUSAL_MS, untilMs, told };
    from.knocks.add(knock);
    this.#send(from.host, host, false, KNOCK, 0, () => {
      const isOpen = agentAt(host)?.listens(address) === true;
      this.#send(host, from.host, true, KNOCK, 0, () => {
        const isUnanswered = from.knocks.delete(knock);
        if (events.now <= untilMs && (isUnanswered || !isOpen)) from.run(life, () => told(isOpen));
      });
    });
  }

  /** Reports that an agent has read bytes on a stream with this host. That answers its knocks there. */
  heard({ knocks }: SimAgent, host: string): void {
    const { now } = this.events;
    for (const knock of knocks) {
      if (now > knock.untilMs) knocks.delete(knock);
      else if (knock.host === host && now >= knock.fromMs && knocks.delete(knock)) knock.told(true);
    }
  }

  /** A client's HTTP request. */
  request(to: SimAgent, method: string, target: string, body: string | undefined): Promise<SimReply> {
    return new Promise((resolve, reject) => {
      const fail = (code: "unreachable" | "outcome-unknown", text: string): void =>
        this.#send(to.host, CLIENT_HOST, true, target, 0, () => reject(lost(code, `${to.name}: ${text}`)));
      this.#send(CLIENT_HOST, to.host, false, target, 0, () => {
        if (!to.up) {
          fail("unreachable", "connection refused");
          return;
        }
        to.serveRequest({ broken: () => fail("outcome-unknown", "connection reset") }, method, target, body, (reply) =>
          this.#send(to.host, CLIENT_HOST, true, target, 0, () => resolve(reply)),
        );
      });
    });
  }

  /** Sends a message one way. On links with a rate it is a connection's packets, and otherwise it is lost as a whole. */
  #send(
    from: string,
    to: string,
    isReply: boolean,
    path: string,
    bytes: number,
    deliver: () => void,
    carrier?: SingleCall,
  ): void {
    if (this.links !== null && from !== CLIENT_HOST && to !== CLIENT_HOST) {
      const tcp = new Tcp(this.route(from, to, isReply), () => carrier?.received(PAYLOAD_BYTES));
      return tcp.write(path, HTTP_BYTES + bytes, bytes > SMALL_BYTES_MAX, deliver);
    }
    const ms = this.#wayMs(from, to, isReply, path, deliver);
    if (typeof ms === "number") this.events.after(ms, deliver);
  }

  /** How long a message or packet takes under the active rules. One that holds it calls `deliver` later. */
  #wayMs(from: string, to: string, isReply: boolean, path: string, deliver: () => void): number | "lost" | "held" {
    const { random, fired } = this.#options;
    this.messages += 1;
    // Packets on one way keep their order, unless a rule delays some.
    let ms = (this.links === null ? this.#latency() : this.#options.latencyMs[1]) + this.#linkMs(from, to);
    for (const rule of this.rules) {
      if (!holds(rule, from, to, isReply, path)) continue;
      if (rule.loss !== undefined && (rule.loss >= 1 || chance(random, rule.loss))) {
        fired(rule.kind);
        return "lost";
      }
      if (rule.held !== undefined) {
        fired(rule.kind);
        rule.held.push(deliver);
        return "held";
      }
      if (rule.delayMs !== undefined) {
        const more = rule.delayMs(random);
        if (more > 0) fired(rule.kind);
        ms += more;
      }
    }
    return ms;
  }

  #altered(from: string, to: string, isReply: boolean, path: string, bytes: Uint8Array): Uint8Array {
    const { random, fired } = this.#options;
    let arriving = bytes;
    for (const rule of this.rules) {
      if ((rule.garble ?? rule.flip) === undefined || !holds(rule, from, to, isReply, path)) continue;
      if (rule.garble !== undefined && chance(random, rule.garble)) {
        fired(rule.kind);
        arriving = garbled(bytes, random);
      }
      if (rule.flip !== undefined && !isReply && path === SNAPSHOT_PATH && chance(random, rule.flip)) {
        fired(rule.kind);
        arriving = flipped(bytes, random);
      }
    }
    return arriving;
  }

  #linkMs(from: string, to: string): number {
    const { linkMs } = this.#options;
    if (linkMs.length === 0) return 0;
    const a = siteOf(from);
    const b = siteOf(to);
    // The pairs 0-1, 0-2 and 1-2 map to positions 0, 1 and 2.
    return a === b || a < 0 || b < 0 ? 0 : (linkMs[a + b - 1] ?? 0);
  }

  #latency(): number {
    const [least, most] = this.#options.latencyMs;
    return least + this.#options.random.float() * (most - least);
  }
}

const holds = (rule: NetworkRule, from: string, to: string, isReply: boolean, path: string): boolean =>
  rule.scope?.(from, to) !== false && rule.applies(from, to, isReply, path);

/** Copies the bytes, because the sender may reuse its buffer. */
export function copyOf(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const copy = allocate(bytes.length);
  copy.set(bytes);
  return copy;
}

const lost = (code: "timeout" | "unreachable" | "outcome-unknown", text: string): OperationalError =>
  new OperationalError(code, text);

/** The worst case of undetected corruption: the whole message is garbage. */
function garbled(bytes: Uint8Array, random: Random): Uint8Array {
  const length = chance(random, 0.5) ? bytes.length : random.below(bytes.length + 1);
  return Uint8Array.from({ length }, (_, at) => (at === 0 ? GARBAGE : random.below(256)));
}

/** Flips one bit in the data at the end of a snapshot chunk. */
function flipped(bytes: Uint8Array, random: Random): Uint8Array {
  const copy = bytes.slice();
  const at = copy.length - 1 - random.below(Math.max(1, copy.length >> 2));
  copy[at] = (copy[at] as number) ^ (1 << random.below(8));
  return copy;
}
