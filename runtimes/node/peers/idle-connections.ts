// Connections to other agents, and the pool in which they wait between two calls.
import type { Socket } from "node:net";

/** A connection to one address. It carries one call at a time, and whoever has it sets the two handlers. */
export class CallConnection {
  readonly address: string;
  readonly socket: Socket;
  take: (chunk: Buffer) => void = () => {};
  /** Gets null if the connection has ended cleanly. */
  ended: (error: Error | null) => void = () => {};

  constructor(address: string, socket: Socket) {
    this.address = address;
    this.socket = socket;
    let failure: Error | null = null;
    socket.on("data", (chunk: Buffer) => this.take(chunk));
    socket.on("error", (error) => void (failure = error));
    socket.on("end", () => socket.destroy());
    socket.on("timeout", () => socket.destroy());
    socket.on("close", () => this.ended(failure));
  }

  /** Closes it, and calls no handler any more. */
  discard(): void {
    this.take = this.ended = () => {};
    this.socket.destroy();
  }
}

/** How many connections may be idle, and for how long. Beyond a count, the one that has waited longest is closed. */
export interface IdleLimits {
  readonly idleMs: number;
  readonly totalMax: number;
  readonly perAddressMax: number;
}

/** Idle connections. They do not keep the process alive. */
export class IdleConnections {
  readonly #limits: IdleLimits;
  /** Both have the longest idle first. */
  readonly #all = new Set<CallConnection>();
  readonly #byAddress = new Map<string, CallConnection[]>();

  constructor(limits: IdleLimits) {
    this.#limits = limits;
  }

  get size(): number {
    return this.#all.size;
  }

  /** Takes the most recently used connection, so that those left over from a burst time out. */
  take(address: string): CallConnection | undefined {
    const connection = this.#byAddress.get(address)?.findLast(({ socket }) => !socket.destroyed);
    if (connection === undefined) return undefined;
    this.#forget(connection);
    connection.socket.setTimeout(0);
    connection.socket.ref();
    return connection;
  }

  /** Adds a connection. @param allowedMs how long the peer keeps it open */
  keep(connection: CallConnection, allowedMs: number = Infinity): void {
    const { idleMs, totalMax, perAddressMax } = this.#limits;
    // Data on an idle connection is a protocol error.
    connection.take = connection.ended = () => this.#drop(connection);
    connection.socket.setTimeout(Math.min(idleMs, allowedMs));
    connection.socket.unref();
    const same = this.#byAddress.get(connection.address) ?? [];
    this.#byAddress.set(connection.address, same);
    same.push(connection);
    this.#all.add(connection);
    if (same.length > perAddressMax) this.#drop(same[0] as CallConnection);
    if (this.#all.size > totalMax) this.#drop(this.#all.values().next().value as CallConnection);
  }

  #drop(connection: CallConnection): void {
    this.#forget(connection);
    connection.discard();
  }

  #forget(connection: CallConnection): void {
    const same = this.#byAddress.get(connection.address) as CallConnection[];
    same.splice(same.indexOf(connection), 1);
    if (same.length === 0) this.#byAddress.delete(connection.address);
    this.#all.delete(connection);
  }
}
