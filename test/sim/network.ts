// The simulated network between agents and clients. A call is a request and a reply, each with latency and subject to
// the active rules. Unless a rule interferes, messages arrive once and intact, as over TCP. Calls are refused if no
// process is listening, and break if the process dies.
import { OperationalError } from "../../src/types/error.ts";
import type { Random } from "../../src/util/random.ts";
import { allocate } from "../../src/util/byte-pool.ts";
import type { EventQueue } from "./event-queue.ts";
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
  agentAt(host: string): SimAgent | undefined;
  fired(kind: string): void;
}

/** Calls to these paths are safe to repeat, so a transport may duplicate them. */
const REPEATABLE = /^\/(raft|gossip)\//;
const SNAPSHOT_PATH = "/raft/1/snapshot";
/** What rules see as the path of a TCP probe. */
const KNOCK = "knock";
const GARBAGE = 0x7f;

/** A call that an agent is serving. It breaks if the agent dies. */
export interface OpenCall {
  broken(): void;
}

/** The number of a host's datacenter, from 0; -1 for clients. */
export const siteOf = (host: string): number => (host === CLIENT_HOST ? -1 : host.charCodeAt(SITE_AT) - ZERO);
/** Hosts are 10.<datacenter>.x.y. */
const SITE_AT = 3;
const ZERO = 48;

const hosts = new Map<string, string>();

/** Cached, because the same few addresses are called constantly. */
function hostOf(address: string): string {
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
  readonly #options: NetworkOptions;

  constructor(options: NetworkOptions) {
    this.#options = options;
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

  /** A call of one agent to another: `Peers.call` of its platform. */
  call(from: SimAgent, address: string, path: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const { events, trace } = this.#options;
    const { life } = from;
    const host = hostOf(address);
    const sent = copyOf(body);
    this.onSaid?.(from, host, path, sent, false);
    return new Promise((resolve, reject) => {
      let isSettled = false;
      let isAnswered = false;
      const settle = (then: () => void): void => {
        if (isSettled) return;
        isSettled = true;
        events.cancel(timer);
        from.run(life, then);
      };
      const timer = events.after(timeoutMs, () =>
        settle(() => reject(lost("timeout", `${address}: no answer in time`))),
      );
      const answer = (reply: Uint8Array): void =>
        this.#send(host, from.host, true, path, reply, (bytes) => settle(() => resolve(bytes)));
      const refuse = (code: "unreachable" | "outcome-unknown", text: string): void =>
        this.#send(host, from.host, true, path, null, () => settle(() => reject(lost(code, `${address}: ${text}`))));
      this.#send(from.host, host, false, path, sent, (bytes, firstLife) => {
        const target = this.#options.agentAt(host);
        // A duplicate goes to the run that got the original. If that run ended without replying, it goes to the current
        // one.
        if (firstLife !== undefined && (target?.listens(address) !== true || (isAnswered && target.life !== firstLife)))
          return;
        if (target === undefined || !target.listens(address)) {
          refuse("unreachable", "connection refused");
          return;
        }
        const why = this.tlsRefusal?.(from, target, path) ?? null;
        if (why !== null) {
          this.#options.fired("tls-refused");
          refuse("unreachable", why);
          return;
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
      });
    });
  }

  /** `Platform.knock`. The kernel accepts a connection for a process that is frozen. */
  knock(from: SimAgent, address: string, holdMs: number, told: (isOpen: boolean) => void): void {
    const { events, agentAt } = this.#options;
    const { life } = from;
    const host = hostOf(address);
    const untilMs = events.now + holdMs;
    this.#send(from.host, host, false, KNOCK, null, () => {
      const isOpen = agentAt(host)?.listens(address) === true;
      this.#send(host, from.host, true, KNOCK, null, () => {
        if (events.now <= untilMs) from.run(life, () => told(isOpen));
      });
    });
  }

  /** A client's HTTP request. */
  request(to: SimAgent, method: string, target: string, body: string | undefined): Promise<SimReply> {
    return new Promise((resolve, reject) => {
      const fail = (code: "unreachable" | "outcome-unknown", text: string): void =>
        this.#send(to.host, CLIENT_HOST, true, target, null, () => reject(lost(code, `${to.name}: ${text}`)));
      this.#send(CLIENT_HOST, to.host, false, target, null, () => {
        if (!to.up) {
          fail("unreachable", "connection refused");
          return;
        }
        to.serveRequest({ broken: () => fail("outcome-unknown", "connection reset") }, method, target, body, (reply) =>
          this.#send(to.host, CLIENT_HOST, true, target, null, () => resolve(reply)),
        );
      });
    });
  }

  /** Sends a message one way, applying the active rules. */
  #send(
    from: string,
    to: string,
    isReply: boolean,
    path: string,
    bytes: Uint8Array | null,
    deliver: (bytes: Uint8Array, firstLife?: number) => void,
  ): void {
    const { events, random, fired, agentAt } = this.#options;
    this.messages += 1;
    let ms = this.#latency() + this.#linkMs(from, to);
    let arriving = bytes ?? NOTHING;
    let times = 1;
    let againMs: number | null = null;
    for (const rule of this.rules) {
      if (rule.scope?.(from, to) === false || !rule.applies(from, to, isReply, path)) continue;
      if (rule.loss !== undefined && (rule.loss >= 1 || chance(random, rule.loss))) {
        fired(rule.kind);
        return;
      }
      if (rule.held !== undefined) {
        fired(rule.kind);
        rule.held.push(() => deliver(arriving));
        return;
      }
      if (rule.delayMs !== undefined) {
        const more = rule.delayMs(random);
        if (more > 0) fired(rule.kind);
        ms += more;
      }
      if (bytes === null) continue;
      if (rule.double !== undefined && !isReply && chance(random, rule.double.share)) {
        fired(rule.kind);
        againMs = between(random, 0, rule.double.laterMs);
      }
      if (rule.duplicate !== undefined && !isReply && REPEATABLE.test(path) && chance(random, rule.duplicate)) {
        fired(rule.kind);
        times += 1;
      }
      if (rule.garble !== undefined && chance(random, rule.garble)) {
        fired(rule.kind);
        arriving = garbled(bytes, random);
      }
      if (rule.flip !== undefined && !isReply && path === SNAPSHOT_PATH && chance(random, rule.flip)) {
        fired(rule.kind);
        arriving = flipped(bytes, random);
      }
    }
    events.after(ms, () => {
      const { up = false, life = 0 } = againMs === null ? {} : (agentAt(to) ?? {});
      if (up) events.after(againMs!, () => deliver(arriving.slice(), life));
      deliver(arriving);
    });
    for (; times > 1; times -= 1) events.after(ms + between(random, 0, 50), () => deliver(arriving.slice()));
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

const NOTHING = new Uint8Array(0);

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
