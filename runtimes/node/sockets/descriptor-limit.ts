// Refuses clients before the process runs out of file descriptors (`ulimit -n`). Without a free descriptor, an agent
// cannot extend its log or call other agents, and on some runtimes it stops listening permanently.
import fs from "node:fs";
import type { Server, Socket } from "node:net";

/** Roughly how many descriptors an agent needs for its listeners, log and connections to other agents. */
const OWN = 32;
/** The share of descriptors withheld from clients, and its bounds. */
const RESERVED_PART = 0.25;
const RESERVED_MIN = 8;
const RESERVED_MAX = 256;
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

  /** @param warn called, at a limited rate, when connections are refused */
  constructor(limit: number, warn: (message: string) => void) {
    this.#limit = limit;
    this.#reserved = Math.max(RESERVED_MIN, Math.min(RESERVED_MAX, Math.floor(limit * RESERVED_PART)));
    this.clientsMax = Math.max(1, limit - this.#reserved - OWN);
    this.#warn = warn;
  }

  /**
   * True if a new connection leaves too few descriptors free. Agents may use half of the reserve.
   * @param from the kind of peer that connected
   */
  isFull(socket: Socket, from: "agent" | "client"): boolean {
    if (this.#limit === Number.POSITIVE_INFINITY) return false;
    // A new descriptor gets the lowest free number, which approximates how many are in use.
    const descriptor = (socket as { _handle?: { fd?: unknown } | null })._handle?.fd;
    const free = this.#limit - (typeof descriptor === "number" ? descriptor : this.#count(socket));
    if (free > (from === "agent" ? this.#reserved / 2 : this.#reserved)) return false;
    this.refused();
    return true;
  }

  /** Estimates the descriptors in use on Deno, whose sockets do not expose theirs. */
  #count(socket: Socket): number {
    this.#counted += 1;
    socket.once("close", () => (this.#counted -= 1));
    return OWN + this.#counted;
  }

  /** Makes a listener close connections that exceed the budget. */
  guard(server: Server, from: "agent" | "client"): void {
    server.prependListener("connection", (socket: Socket) => {
      if (!this.isFull(socket, from)) return;
      socket.on("error", () => {});
      socket.destroy();
    });
  }

  /** Records that a connection or request was refused for lack of descriptors. */
  refused(): void {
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
