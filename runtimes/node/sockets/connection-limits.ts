// Limits that keep one client from holding too many of a listener's resources. A connection has a "place" while it
// counts toward the limits. All of them share one rule: the connection that has been idle longest gives up its place,
// and the new one is refused only if none is idle. A "dismissed" connection has been refused or evicted, and may stay
// open briefly to get its last reply.
import type { Socket } from "node:net";
import type { Writable } from "node:stream";
import { type Connection, ConnectionGroup, connectionOf, Overflow } from "./connection.ts";
import type { DescriptorBudget } from "./descriptor-limit.ts";
import { atLimit, type LimitReport } from "./limit-report.ts";
import { addressOf } from "./open-port.ts";

/** How long a dismissed client may go on sending. A close with unread input is a reset, which can destroy the reply. */
const LINGER_MS = 10_000;
/** The most dismissed connections that a listener keeps open. */
const LINGERING_MAX = 1024;
/** The most idle connections that a listener keeps open after they have given up their place. */
const SET_ASIDE_MAX = 1024;
/** Their largest share of the clients' descriptors. */
const SET_ASIDE_PART = 0.25;

/** The most writes that a listener finishes outside its limit, because their clients have hung up. */
export const UNAWAITED_MAX = 1024;

/** What an agent gives to each of its listeners. */
export interface LimitOptions {
  /** The process's descriptor budget. If absent, no connection is refused for lack of descriptors. */
  room?: DescriptorBudget;
  report?: LimitReport;
}

/** The limits of one listener. */
export interface LimitRules {
  readonly from: "agent" | "client";
  /** 0 means no limit. All clients of a Unix socket count as one. */
  perClientMax(address: string): number;
  /** The name of that limit, unless it is fixed. */
  readonly setting?: string;
  readonly totalMax?: number;
  /** A connection over these limits is only dismissed, and the protocol tells it why after the handshake. */
  readonly explains?: boolean;
  /** What a connection is sent if descriptors are lacking, and it cannot even wait for the protocol's refusal. */
  readonly fullReply?: string | undefined;
}

/** Admits the connections of one listener. */
export class ConnectionLimit {
  readonly #options: LimitOptions;
  readonly #rules: LimitRules;
  readonly #all = new ConnectionGroup();
  readonly #byAddress = new Map<string, ConnectionGroup>();
  /** The address of each connection that has a place. */
  readonly #addresses = new Map<Connection, string>();
  readonly #lingering = new Overflow(LINGERING_MAX);
  readonly #setAside: Overflow;
  #unawaited = 0;

  constructor(options: LimitOptions, rules: LimitRules) {
    this.#options = options;
    this.#rules = rules;
    this.#setAside = new Overflow(Math.min(SET_ASIDE_MAX, (options.room?.clientsMax ?? Infinity) * SET_ASIDE_PART));
  }

  /** Counts a new connection until it closes, or refuses it. Call it before anything else serves the socket. */
  readonly admit = (socket: Socket): void => {
    const { room, report } = this.#options;
    const { from, explains, fullReply } = this.#rules;
    const connection = connectionOf(socket);
    const address = addressOf(socket);
    socket.on("error", () => {}).once("close", () => connection.closed());
    const why = this.#refusal(address);
    if (why !== null) report?.refused(address, why);
    if (why !== null && !explains) return connection.destroy();
    if (room?.admit(socket, from, why === null, report) === false) {
      if (why === null) room.refused(address, report);
      if (fullReply === undefined) return connection.destroy();
      if (!room.keepForRefusal(connection)) {
        socket.write(fullReply);
        return connection.destroy();
      }
    }
    connection.onDismissed(() => this.#linger(connection));
    if (why !== null || connection.lacksDescriptor) return connection.dismiss();
    this.#place(connection, address);
    connection.onDismissed(() => this.#forget(connection));
    connection.onClosed(() => this.#forget(connection));
  };

  /**
   * Reports the end of a client's input. A write then frees its place, because a script that does not wait has only
   * one connection at a time, however far it is ahead. It would not read a refusal either.
   */
  inputEnded(connection: Connection): void {
    if (!connection.isWriting || !this.#addresses.has(connection) || this.#unawaited >= UNAWAITED_MAX) return;
    this.#forget(connection);
    this.#unawaited += 1;
    connection.onClosed(() => (this.#unawaited -= 1));
  }

  /** True if this socket's client has used up half of its places. */
  isNearLimit(socket: Socket): boolean {
    const address = addressOf(socket);
    const max = this.#rules.perClientMax(address);
    return max > 0 && (this.#byAddress.get(address)?.size ?? 0) >= max / 2;
  }

  /** Makes room for a connection from this address. Returns why there is none, or null. */
  #refusal(address: string): string | null {
    const { perClientMax, setting, totalMax = 0 } = this.#rules;
    const max = perClientMax(address);
    if (!this.#makeRoom(this.#byAddress.get(address), max)) return atLimit(max, setting);
    return this.#makeRoom(this.#all, totalMax) ? null : `the port has ${totalMax} in use, which is a fixed limit`;
  }

  #makeRoom(group: ConnectionGroup | undefined, max: number): boolean {
    if (max <= 0 || group === undefined || group.size < max) return true;
    const idle = group.longestIdle();
    if (idle === undefined) return false;
    if (idle.refuseRequest === null) idle.evict();
    else this.#putAside(idle);
    this.#options.report?.evicted();
    return true;
  }

  /**
   * Takes a connection's place, but leaves it open. HTTP/1.1 has no safe way to close: a request may cross the close,
   * and a reply sent ahead is read as the answer to a later request. Its next request asks for a place again.
   */
  #putAside(connection: Connection): void {
    const address = this.#addresses.get(connection) as string;
    this.#forget(connection);
    this.#setAside.add(connection);
    connection.beforeNextRequest = () => {
      this.#setAside.delete(connection);
      const why = this.#refusal(address);
      if (why === null) return this.#place(connection, address);
      this.#options.report?.refused(address, why);
      connection.dismiss();
    };
  }

  #place(connection: Connection, address: string): void {
    const group = this.#byAddress.get(address) ?? new ConnectionGroup();
    this.#byAddress.set(address, group.add(connection));
    this.#addresses.set(connection, address);
    this.#all.add(connection);
  }

  #forget(connection: Connection): void {
    connection.beforeNextRequest = null;
    this.#setAside.delete(connection);
    const address = this.#addresses.get(connection);
    if (address === undefined) return;
    this.#addresses.delete(connection);
    this.#all.delete(connection);
    const group = this.#byAddress.get(address);
    if (group?.delete(connection) && group.size === 0) this.#byAddress.delete(address);
  }

  #linger(connection: Connection): void {
    this.#lingering.add(connection);
    const timer = setTimeout(() => connection.destroy(), LINGER_MS).unref();
    connection.onClosed(() => {
      clearTimeout(timer);
      this.#lingering.delete(connection);
    });
  }
}

const SWEEPS_PER_TIMEOUT = 4;
const SWEEP_MS_MAX = 30_000;

/**
 * `http_config.write_timeout`: closes connections and streams whose client does not read what was written to them.
 * It polls, so a reply costs nothing. A blocking query or a quiet stream has nothing to send, and stays open.
 */
export class WriteTimeout {
  readonly #timeoutMs: number;
  /** When each stream was first seen with a backlog, or null if it has drained since. */
  readonly #blockedAtMs = new Map<Writable, number | null>();
  #timer: NodeJS.Timeout | undefined;

  /** @param timeoutMs 0 for no limit */
  constructor(timeoutMs = 0) {
    this.#timeoutMs = timeoutMs;
  }

  /** Watches a stream until it closes. The stream must have an error handler. */
  watch(stream: Writable): void {
    if (this.#timeoutMs <= 0 || stream.destroyed) return;
    this.#blockedAtMs.set(stream, null);
    timed.add(stream);
    stream.once("close", () => this.#blockedAtMs.delete(stream));
    const sweepMs = Math.min(SWEEP_MS_MAX, this.#timeoutMs / SWEEPS_PER_TIMEOUT);
    this.#timer ??= setInterval(() => this.#sweep(), sweepMs).unref();
  }

  #sweep(): void {
    const watched = this.#blockedAtMs;
    const nowMs = performance.now();
    for (const [stream, sinceMs] of watched) {
      if (sinceMs !== null) {
        if (nowMs - sinceMs >= this.#timeoutMs) stream.destroy(new Error("write timeout"));
      } else if (stream.writableNeedDrain || (stream.writableEnded && !stream.writableFinished)) {
        watched.set(stream, nowMs);
        stream.once("drain", () => watched.has(stream) && watched.set(stream, null));
      }
    }
    if (watched.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

const timed = new WeakSet<Writable>();

/** Whether a `WriteTimeout` with a limit watches this socket or stream. */
export const hasWriteTimeout = (stream: Writable): boolean => timed.has(stream);
