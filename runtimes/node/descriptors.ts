// Every connection and every open file takes a descriptor, and a process may have only so many (`ulimit -n`). Without a free one an agent
// can neither go on with its log nor call other agents, and on some runtimes it stops listening for good. So clients are
// refused before the last ones are taken.
import fs from "node:fs";
import type { Server, Socket } from "node:net";

/** What an agent has open before any client comes, about: its ports, its log, its connections to other agents. */
const OWN = 32;
/** The part of all descriptors that clients do not get, and its bounds. */
const RESERVED_PART = 0.25;
const RESERVED_MIN = 8;
const RESERVED_MAX = 256;
/** How often a refusal is logged. */
const LOG_MS = 10_000;

/** How many descriptors this process may have; `Infinity` where nothing says so. Runtimes raise the soft limit to the hard one. */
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
  /** How many connections of clients there is room for. */
  readonly clientsMax: number;
  readonly #limit: number;
  readonly #reserved: number;
  readonly #warn: (message: string) => void;
  #loggedAt = Number.NEGATIVE_INFINITY;
  #unsaid = 0;
  #counted = 0;

  /** @param warn is told, seldom, that connections were refused */
  constructor(limit: number, warn: (message: string) => void) {
    this.#limit = limit;
    this.#reserved = Math.max(RESERVED_MIN, Math.min(RESERVED_MAX, Math.floor(limit * RESERVED_PART)));
    this.clientsMax = Math.max(1, limit - this.#reserved - OWN);
    this.#warn = warn;
  }

  /**
   * True when a new connection leaves too few descriptors free. Other agents get half of what clients do not.
   * @param from who is there: "agent" or "client"
   */
  isFull(socket: Socket, from: "agent" | "client"): boolean {
    if (this.#limit === Number.POSITIVE_INFINITY) return false;
    // A new descriptor has the lowest number that is free, so it tells about how many are taken.
    const descriptor = (socket as { _handle?: { fd?: unknown } | null })._handle?.fd;
    const free = this.#limit - (typeof descriptor === "number" ? descriptor : this.#count(socket));
    if (free > (from === "agent" ? this.#reserved / 2 : this.#reserved)) return false;
    this.refused();
    return true;
  }

  /** About how many are taken, where a socket does not tell its descriptor: on Deno. */
  #count(socket: Socket): number {
    this.#counted += 1;
    socket.once("close", () => (this.#counted -= 1));
    return OWN + this.#counted;
  }

  /** Has a listener close the connections that there is no room for. */
  guard(server: Server, from: "agent" | "client"): void {
    server.prependListener("connection", (socket: Socket) => {
      if (!this.isFull(socket, from)) return;
      socket.on("error", () => {});
      socket.destroy();
    });
  }

  /** A connection or a request was refused for want of descriptors. */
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

  /** What to say at the start of the limit of connections that one client may have; null when there is room for so many. */
  complaint(connectionsPerClientMax: number): string | null {
    if (connectionsPerClientMax <= this.clientsMax) return null;
    return (
      `limits.http_max_conns_per_client is ${connectionsPerClientMax}, but this process may open only ${this.#limit} files, ` +
      `which leaves room for about ${this.clientsMax} connections of all clients together: raise the limit of open files (ulimit -n, or LimitNOFILE in systemd), or lower the setting`
    );
  }
}
