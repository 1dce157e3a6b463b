// Callers that do not wait for each other, and that give up. A request resolves to "ok", or to what went wrong.
import { randomBytes, randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { setTimeout as sleep } from "node:timers/promises";
import { dnsQuery, HttpCaller } from "../ordinary/callers.ts";
import type { Container } from "./container.ts";
import type { Settings } from "./settings.ts";

/** An agent takes 200 connections from one address, so callers come from many. */
const ADDRESSES = 250;
/** Node reads 32 packets from a socket in each turn, so with one socket the answers would be late here. */
const DNS_SOCKETS = 64;
const SMALL_BYTES = 200;
const NOISE = randomBytes(16 * 2 ** 20);

let opened = 0;

export const connectTo = (agent: Container): HttpCaller =>
  new HttpCaller(agent, `127.0.1.${1 + (opened++ % ADDRESSES)}`, 0);

/** A value that differs from the last, and does not compress. */
export function newValue(bytes: number = SMALL_BYTES): Buffer<ArrayBuffer> {
  const at = randomInt(NOISE.length - bytes);
  return NOISE.subarray(at, at + bytes);
}

/** Calls `start` at a steady pace, whether or not its earlier work has ended. */
export async function steadily(
  perSecond: number,
  start: (n: number) => unknown,
  seconds: number = Infinity,
): Promise<void> {
  if (perSecond === 0) return;
  const fromMs = performance.now();
  for (let n = 0, passedMs = 0; passedMs < 1000 * seconds; passedMs = performance.now() - fromMs) {
    while (n <= (passedMs * perSecond) / 1000) start(n++);
    await sleep(Math.max(5, fromMs + (1000 * n) / perSecond - performance.now()));
  }
}

export class Crowd {
  readonly #agent: Container;
  readonly #timeoutMs: number;
  readonly #connectionsMax: number;
  readonly #free: HttpCaller[] = [];
  readonly #busy = new Set<HttpCaller>();
  readonly #sockets = Array.from({ length: DNS_SOCKETS }, () => createSocket({ type: "udp4" }));
  readonly #queries = new Map<number, (outcome: string) => void>();
  readonly #outcomes = new Map<string, number>();
  #queryId = 0;

  constructor(agent: Container, { timeout, connections }: Pick<Settings, "timeout" | "connections">) {
    this.#agent = agent;
    this.#timeoutMs = 1000 * timeout;
    this.#connectionsMax = connections;
    for (const socket of this.#sockets)
      socket.on("message", (reply) => {
        this.#queries.get(reply.readUInt16BE(0))?.(reply.readUInt16BE(6) > 0 ? "ok" : `rcode ${reply[3]! & 15}`);
      });
  }

  /** How each `request` has ended. */
  get outcomes(): string {
    return [...this.#outcomes].map(([outcome, count]) => `${outcome}: ${count}`).join(", ");
  }

  /** The nth request of an overload or a burst. It reads what the daily work changes. */
  async request({ kind, services, watches, bytes }: Settings, n: number): Promise<string> {
    let outcome: string;
    if (kind === "dns") outcome = await this.lookUp(`web-${n % services}`);
    else if (kind === "read")
      outcome = await this.#call((caller) => caller.get(`watched/${n % Math.ceil(watches / 2)}`));
    else if (kind === "write") outcome = await this.put(`crowd/${n % 1000}`);
    else outcome = await this.put(`large/${n % 4}`, bytes);
    this.#outcomes.set(outcome, (this.#outcomes.get(outcome) ?? 0) + 1);
    return outcome;
  }

  put(key: string, bytes?: number): Promise<string> {
    return this.#call((caller) => caller.put(key, newValue(bytes)));
  }

  async lookUp(service: string): Promise<string> {
    const id = this.#queryId++ & 0xffff;
    if (this.#queries.has(id)) return "unsent";
    this.#sockets[id % DNS_SOCKETS]!.send(
      dnsQuery(id, `${service}.service.consul`),
      this.#agent.ports.dns,
      "127.0.0.1",
    );
    const outcome = await this.#inTime(new Promise((resolve) => this.#queries.set(id, resolve)));
    this.#queries.delete(id);
    return outcome;
  }

  hangUp(): void {
    for (const caller of [...this.#free, ...this.#busy]) caller.close();
  }

  async #call(send: (caller: HttpCaller) => Promise<unknown>): Promise<string> {
    if (this.#busy.size >= this.#connectionsMax) return "unsent";
    let free = this.#free.pop();
    while (free?.isOpen === false) free = this.#free.pop();
    const caller = free ?? connectTo(this.#agent);
    const failed = ({ message }: Error): string => {
      if (/^connection: close/im.test(message)) caller.close();
      return /^HTTP\/1\.1 (\d+)/.exec(message)?.[1] ?? "broken";
    };
    this.#busy.add(caller);
    const outcome = await this.#inTime(send(caller).then(() => "ok", failed));
    this.#busy.delete(caller);
    if (outcome === "late") caller.close();
    else this.#free.push(caller);
    return outcome;
  }

  #inTime(outcome: Promise<string>): Promise<string> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, this.#timeoutMs, "late");
      void outcome.then(resolve).then(() => clearTimeout(timer));
    });
  }
}
