// Refuses clients before the process runs out of file descriptors (`ulimit -n`). Without a free descriptor, an agent
// cannot extend its log or call other agents, and on some runtimes it stops listening permanently.
import fs from "node:fs";
import type { Socket } from "node:net";
import { type Connection, ConnectionGroup, connectionOf } from "./connection.ts";
import type { LimitReport } from "./limit-report.ts";

/** Roughly how many descriptors an agent needs for its listeners, log and connections to other agents. */
const OWN = 32;
/** The share of descriptors withheld from clients, and its bounds. */
const RESERVED_PART = 0.25;
const RESERVED_MIN = 8;
const RESERVED_MAX = 256;
/**
 * The share of that reserve that must stay free when another agent connects, and when a client connects for which
 * another connection was closed (a successor).
 */
const LEFT_BY_AGENTS = 0.5;
const LEFT_BY_SUCCESSORS = 0.75;
/** The share of that reserve in which refused clients wait for their reply. */
const REFUSED_PART = 0.125;
/** How often a refusal is logged. */
const LOG_MS = 10_000;

/** The process's descriptor limit, or `Infinity` if unknown. Runtimes raise the soft limit to the hard limit. */
export function descriptorLimit(): number {
  try {
    const found = /^Max open files +(\d+)/m.exec(fs.readFileSync("/proc/self/limits", "utf8"));
    return found === null ? Number.POSITIVE_INFINITY : Number(found[1]);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** Tells a listener whether there is room for one more connection. */
export class DescriptorBudget {
  /** The maximum number of client connections. */
  readonly clientsMax: number;
  readonly #limit: number;
  readonly #reserved: number;
  readonly #warn: (message: string) => void;
  #loggedAt = Number.NEGATIVE_INFINITY;
  #unsaid = 0;
  #counted = 0;
  /** The clients of all listeners. An agent's connection is never closed for its descriptor. */
  readonly #clients = new ConnectionGroup();
  readonly #dismissed = new Set<Connection>();
  /** The refused clients that wait for their reply. */
  #waiting = 0;
  /** The open connections with a descriptor of the reserve, and `#counted` when the last of them came. */
  #inReserve = 0;
  #countedWhenFull = 0;

  /** @param warn called, at a limited rate, when connections are refused */
  constructor(limit: number, warn: (message: string) => void) {
    this.#limit = limit;
    this.#reserved = Math.max(RESERVED_MIN, Math.min(RESERVED_MAX, Math.floor(limit * RESERVED_PART)));
    this.clientsMax = Math.max(1, limit - this.#reserved - OWN);
    this.#warn = warn;
  }

  /**
   * Counts a new connection until it closes. Returns false if it leaves too few descriptors free.
   * @param from the kind of peer that connected
   * @param mayEvict whether an idle client is closed to make room
   */
  admit(socket: Socket, from: "agent" | "client", mayEvict: boolean, report?: LimitReport): boolean {
    if (this.#limit === Number.POSITIVE_INFINITY) return true;
    // A new descriptor gets the lowest free number, which approximates how many are in use. Deno does not expose it.
    const descriptor = (socket as { _handle?: { fd?: unknown } | null })._handle?.fd;
    const free = this.#limit - (typeof descriptor === "number" ? descriptor : OWN + this.#counted + 1);
    const isInReserve = free <= this.#reserved;
    if (isInReserve) this.#countedWhenFull = this.#counted;
    // An eviction frees a low number, so the next connection would seem to have plenty of room.
    const isFull = isInReserve || (this.#inReserve > 0 && this.#counted >= this.#countedWhenFull);
    const isSuccessor = isFull && this.#freeOne(mayEvict, report);
    const left = from === "agent" ? LEFT_BY_AGENTS : isSuccessor ? LEFT_BY_SUCCESSORS : 1;
    if (free <= this.#reserved * left) return false;
    this.#count(connectionOf(socket), from, isInReserve);
    return true;
  }

  /**
   * Lets a connection that was not admitted wait until its request can be refused. Returns false if too many do.
   * It pushes out no other: in a burst, Deno would free that descriptor too late, and stop listening.
   */
  keepForRefusal(connection: Connection): boolean {
    if (this.#waiting >= this.#reserved * REFUSED_PART) return false;
    this.#waiting += 1;
    connection.lacksDescriptor = true;
    connection.onClosed(() => void (this.#waiting -= 1));
    return true;
  }

  #freeOne(mayEvict: boolean, report: LimitReport | undefined): boolean {
    const [dismissed] = this.#dismissed;
    const leaving = dismissed ?? (mayEvict ? this.#clients.longestIdle() : undefined);
    if (leaving !== dismissed) report?.evicted();
    leaving?.evict();
    leaving?.destroy();
    return leaving !== undefined;
  }

  #count(connection: Connection, from: "agent" | "client", isInReserve: boolean): void {
    this.#counted += 1;
    if (isInReserve) this.#inReserve += 1;
    if (from === "client") this.#clients.add(connection);
    connection.onDismissed(() => this.#dismissed.add(connection));
    connection.onClosed(() => {
      this.#counted -= 1;
      if (isInReserve) this.#inReserve -= 1;
      this.#clients.delete(connection);
      this.#dismissed.delete(connection);
    });
  }

  /** Records that a connection or request was refused for lack of descriptors. */
  refused(address: string, report: LimitReport | undefined): void {
    report?.refused(address, "the limit of open files is reached");
    this.#unsaid += 1;
    const now = performance.now();
    if (now - this.#loggedAt < LOG_MS) return;
    this.#loggedAt = now;
    this.#warn(
      `Too many open files: refused ${this.#unsaid} connection(s). This process may open ${this.#limit}: raise the limit (ulimit -n, or LimitNOFILE in systemd)`,
    );
    this.#unsaid = 0;
  }

  /** Returns a warning if the per-client connection limit exceeds the budget, otherwise null. */
  complaint(connectionsPerClientMax: number): string | null {
    if (connectionsPerClientMax <= this.clientsMax) return null;
    return (
      `limits.http_max_conns_per_client is ${connectionsPerClientMax}, but this process may open only ${this.#limit} files, ` +
      `which leaves room for about ${this.clientsMax} client connections in total: raise the limit of open files (ulimit -n, or LimitNOFILE in systemd), or lower the setting`
    );
  }
}
