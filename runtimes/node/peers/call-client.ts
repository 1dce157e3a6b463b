// Single calls to other agents on Node, Bun and Deno: one HTTP/1.1 POST for each, on connections that are reused. All
// gossip goes this way, and so does any other call that no stream takes (../../peer-streams.ts).
//
// It writes to sockets itself, because a caller must know whether its call may have arrived, and a write must never
// arrive twice. A runtime's HTTP client may resend a request without telling. call-rules.ts says what may be resent.
import type { CallTracker, Peers } from "../../../src/platform.ts";
import { SingleCall } from "../../../src/rpc/link/single-call.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { type CallRules, cutShort, foreignReply, isGossipPath, rulesFor } from "./call-rules.ts";
import { type Dial, dial } from "./dialler.ts";
import { CallConnection, IdleConnections } from "./idle-connections.ts";
import { ReplyParser } from "./reply-parser.ts";

/** A body up to this size is copied behind its head, so that both go out in one write. */
const JOINED_BYTES_MAX = 64 * 1024;

/** Sends gossip as single calls, and the rest through `others`. */
export function withGossip(others: Peers): Peers {
  const gossip: Peers = new CallClient();
  return { call: (address, path, ...rest) => (isGossipPath(path) ? gossip : others).call(address, path, ...rest) };
}

/** What the calls of one sort share. */
interface Lane {
  readonly rules: CallRules;
  readonly dial: Dial;
  readonly idle: IdleConnections;
  /** By address, the calls that have not ended, oldest first. Those beyond `rules.callsMax` have not started. */
  readonly calls: Map<string, Set<Call>>;
}

/** The arguments of `Peers.call`. */
interface CallOrder {
  readonly address: string;
  readonly path: string;
  readonly body: Uint8Array;
  readonly timeoutMs: number;
  readonly sending: (() => void) | undefined;
  readonly tracker: CallTracker | undefined;
}

/** The transport for single calls. */
export class CallClient implements Peers {
  readonly #lanes = new Map<CallRules, Lane>();
  readonly #dial: Dial;

  /** @param connect opens each connection, with TLS if the calls need that */
  constructor(connect: Dial = dial) {
    this.#dial = connect;
  }

  /** The number of idle connections. */
  get idle(): number {
    return [...this.#lanes.values()].reduce((sum, { idle }) => sum + idle.size, 0);
  }

  readonly call: Peers["call"] = (address, path, body, timeoutMs, sending, _datacenter, tracker) => {
    // The address comes from other members and ends up in a header, so validate it.
    if (!/^[\w.:%[\]-]+:\d+$/.test(address))
      return Promise.reject(new OperationalError("unreachable", `${JSON.stringify(address)} is not a valid address`));
    const rules = rulesFor(path, tracker?.kind);
    let lane = this.#lanes.get(rules);
    if (lane === undefined)
      this.#lanes.set(rules, (lane = { rules, dial: this.#dial, idle: new IdleConnections(rules), calls: new Map() }));
    return new Call(lane, { address, path, body, timeoutMs, sending, tracker }).outcome;
  };
}

/** One call, from the wait for a connection to its outcome. */
class Call {
  readonly outcome: Promise<Uint8Array>;
  readonly #lane: Lane;
  readonly #order: CallOrder;
  readonly #isPooled: boolean;
  readonly #settle: (outcome: Uint8Array | OperationalError) => void;
  #stage: "waiting" | "dialling" | "sent" | "ended" = "waiting";
  #connection: CallConnection | undefined;
  /** The timer limits the call until its tracker does, if it has one. */
  #timer: ReturnType<typeof setTimeout> | undefined;
  #progress: SingleCall | undefined;

  constructor(lane: Lane, order: CallOrder) {
    const { rules, calls } = (this.#lane = lane);
    const { address, body, timeoutMs, tracker } = (this.#order = order);
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
    this.outcome = promise;
    this.#settle = (outcome) => (outcome instanceof OperationalError ? reject(outcome) : resolve(outcome));
    this.#isPooled = body.length <= rules.pooledBytesMax;
    if (tracker !== undefined && rules.tracksDial) this.#track();
    else this.#timer = setTimeout(() => this.#timeOut(), timeoutMs);
    const queue = calls.get(address) ?? new Set();
    calls.set(address, queue.add(this));
    if (queue.size <= rules.callsMax) this.#start();
  }

  #track(): void {
    clearTimeout(this.#timer);
    const timeOut = (): void => this.#timeOut();
    this.#progress = new SingleCall(() => performance.now(), timeOut, this.#order.tracker);
  }

  #start(): void {
    this.#stage = "dialling";
    const kept = this.#isPooled ? this.#lane.idle.take(this.#order.address) : undefined;
    if (kept === undefined) this.#dial();
    else this.#send(kept, this.#lane.rules.mayResend);
  }

  #dial(): void {
    const { rules, idle } = this.#lane;
    const { address, timeoutMs } = this.#order;
    this.#lane.dial(address, { timeoutMs: rules.dialMs(timeoutMs) }).then(
      (socket) => {
        const connection = new CallConnection(address, socket);
        // Keep a late connection for the next call. Otherwise a slow handshake would make every probe time out.
        if (this.#stage === "ended") idle.keep(connection);
        else this.#send(connection, false);
      },
      (error: OperationalError) => this.#end(rules.dialFailed(error)),
    );
  }

  /** @param mayResend whether to try a new connection if this one ends without a reply */
  #send(connection: CallConnection, mayResend: boolean): void {
    const { rules } = this.#lane;
    const { address, sending, tracker } = this.#order;
    const reply = new ReplyParser(rules.replyBytesMax);
    this.#stage = "sent";
    this.#connection = connection;
    sending?.();
    if (tracker !== undefined && !rules.tracksDial) this.#track();
    connection.take = (chunk) => {
      this.#progress?.received(chunk.length);
      const parsed = reply.push(chunk);
      if (parsed === "done") this.#replied(connection, reply);
      else if (parsed === "bad") this.#end(foreignReply(address, "the reply is not from a Proconsul agent"));
    };
    connection.ended = (error) => {
      if (reply.endsWithConnection && error === null) this.#replied(connection, reply);
      else if (reply.hasBegun) this.#end(cutShort(address, error));
      else if (mayResend) this.#dial();
      else this.#end(rules.hungUp(address, error));
    };
    this.#write(connection);
  }

  #write({ socket }: CallConnection): void {
    const { address, path, body } = this.#order;
    const head = Buffer.from(
      `POST ${path} HTTP/1.1\r\nHost: ${address}\r\nContent-Type: application/octet-stream\r\n` +
        `Content-Length: ${body.length}\r\n${this.#isPooled ? "" : "Connection: close\r\n"}\r\n`,
      "latin1",
    );
    for (const part of body.length <= JOINED_BYTES_MAX ? [Buffer.concat([head, body])] : [head, body])
      socket.write(part);
  }

  #replied(connection: CallConnection, { status, body, idleMs }: ReplyParser): void {
    if (status !== 200) return this.#end(this.#lane.rules.refused(this.#order.address, status, body));
    // If the peer has replied before it had the whole call, the rest would be taken for the start of the next one.
    if (this.#isPooled && idleMs > 0 && connection.socket.writableLength === 0) {
      this.#connection = undefined;
      this.#lane.idle.keep(connection, idleMs);
    }
    this.#end(body);
  }

  #timeOut(): void {
    const { address } = this.#order;
    this.#end(
      this.#stage === "sent"
        ? new OperationalError("timeout", `${address}: no answer in time`)
        : this.#lane.rules.dialLate(address),
    );
  }

  /** Settles the call, closes its connection unless that is back in the pool, and gives its turn to the next call. */
  #end(outcome: Uint8Array | OperationalError): void {
    if (this.#stage === "ended") return;
    const hadTurn = this.#stage !== "waiting";
    this.#stage = "ended";
    clearTimeout(this.#timer);
    this.#connection?.discard();
    this.#settle(outcome);
    const { rules, calls } = this.#lane;
    const queue = calls.get(this.#order.address) as Set<Call>;
    queue.delete(this);
    if (queue.size === 0) calls.delete(this.#order.address);
    if (!hadTurn || queue.size < rules.callsMax) return;
    for (const next of queue) if (next.#stage === "waiting") return next.#start();
  }
}
