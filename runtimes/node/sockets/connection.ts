// What the limits know of an accepted connection: since when it is idle, and how to close it without harm. The code
// that serves its protocol reports both. A connection that reports nothing, such as a stream, is never idle.
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Http2Session } from "node:http2";
import type { Socket } from "node:net";
import { setImmediate } from "node:timers";

/** A shorter pause is a busy client between two requests. It is no longer than the `Retry-After` of a refusal. */
const IDLE_MS_MIN = 1000;
/** A stopping agent expects another request for this long after a reply, and a first one after it has accepted. */
const NEXT_REQUEST_MS = 200;
const FIRST_REQUEST_MS = 1000;
const BUSY = Number.POSITIVE_INFINITY;
const connections = new WeakMap<Socket | Http2Session, Connection>();

/** When a connection was accepted, by `performance.now()`, and whether later ones may have been read before it. */
export interface AcceptTime {
  readonly atMs: number;
  readonly isPassed: boolean;
}

/** Whether a request with this method is of use to a client that reads no reply. */
export const isWrite = (method: string | undefined): boolean =>
  method === "PUT" || method === "POST" || method === "DELETE";

/** One connection. It is busy from the start, because its first request is on the way. */
export class Connection {
  /** By `performance.now()`. Infinite while it is busy. */
  idleSinceMs: number = BUSY;
  /** A limit has refused or evicted it. None of its requests may run, except a heartbeat. */
  isDismissed = false;
  /** The agent is stopping, so the next reply is the last. */
  isDraining = false;
  /** That reply has begun, so a request that is pipelined behind it must not run. */
  hasLastReply = false;
  /** Set until its first request is answered, on a port that paces its connections. */
  arrival: AcceptTime | undefined;
  /** Its latest request is a write. */
  isWriting = false;
  /** It was refused for lack of descriptors. */
  lacksDescriptor = false;
  /** Answers the request that has just begun with a refusal, and ends. Only HTTP/1.1 sets it. */
  refuseRequest: (() => void) | null = null;
  /** Called once, when the next request begins and before it runs. */
  beforeNextRequest: (() => void) | null = null;
  /** Closes it while it is idle. A protocol that can tell the client that nothing more has run replaces this. */
  farewell: () => void = () => this.destroy();
  readonly #raw: Socket;
  #socket: Socket;
  readonly #onDismissed: (() => void)[] = [];
  readonly #onClosed: (() => void)[] = [];
  #onDrain: Set<() => void> | null = null;
  /** When it was accepted. Null once a request has begun. */
  #unusedSinceMs: number | null = performance.now();
  #requests = 0;
  /** `node:http` reports a request only once its head is whole. Bytes beyond these show that one has begun. */
  #bytesServed = Number.POSITIVE_INFINITY;

  constructor(socket: Socket) {
    this.#raw = this.#socket = socket;
  }

  /** False if a part of a request has arrived, or a part of a reply is unsent. */
  get isQuiet(): boolean {
    return this.#socket.writableLength === 0 && this.#socket.bytesRead <= this.#bytesServed;
  }

  /** True if a close now would cut no request, and is unlikely to cross one. */
  isDrained(nowMs: number): boolean {
    if (this.#socket.writableFinished) return true;
    if (this.#unusedSinceMs !== null) return nowMs - this.#unusedSinceMs >= FIRST_REQUEST_MS;
    return nowMs - this.idleSinceMs >= NEXT_REQUEST_MS && this.isQuiet;
  }

  drain(): void {
    this.isDraining = true;
    for (const tell of this.#onDrain ?? []) tell();
    this.#onDrain = null;
  }

  /** Calls `listener` when the agent stops, or now if it is stopping. Returns a function that cancels this. */
  onDrain(listener: () => void): () => void {
    if (this.isDraining) listener();
    else (this.#onDrain ??= new Set()).add(listener);
    return () => this.#onDrain?.delete(listener);
  }

  /** A request has begun. */
  busy(): void {
    this.#unusedSinceMs = null;
    this.idleSinceMs = BUSY;
    const waiting = this.beforeNextRequest;
    if (waiting === null) return;
    this.beforeNextRequest = null;
    waiting();
  }

  /** All requests are answered. */
  idle(): void {
    this.arrival = undefined;
    this.idleSinceMs = performance.now();
  }

  /** After a handshake, the connection goes on as `socket`. */
  continueAs(socket: Socket): void {
    connections.set((this.#socket = socket), this);
  }

  /** Is busy until a request of `node:http` has been both read and answered. */
  followRequest(message: IncomingMessage, response: ServerResponse): void {
    this.#begin();
    this.isWriting = isWrite(message.method);
    const end = (): void => {
      this.#bytesServed = this.#socket.bytesRead;
      this.#end();
    };
    response.on("close", () => (message.complete ? end() : message.once("end", end)));
  }

  /** Is busy while the session has a stream. Its GOAWAY tells the client which streams have not run. */
  followSession(session: Http2Session): void {
    this.farewell = () => session.close();
    connections.set(session, this);
    this.idle();
    session.on("stream", (stream) => {
      this.#begin();
      stream.on("close", () => this.#end());
    });
    // A new connection gets its first request through. Not all clients repeat one that a GOAWAY has refused.
    session.once("stream", () => this.onDrain(() => void setImmediate(this.farewell)));
  }

  onDismissed(listener: () => void): void {
    this.#onDismissed.push(listener);
  }

  onClosed(listener: () => void): void {
    this.#onClosed.push(listener);
  }

  dismiss(): void {
    this.isDismissed = true;
    for (const tell of this.#onDismissed.splice(0)) tell();
  }

  closed(): void {
    for (const tell of this.#onClosed.splice(0)) tell();
  }

  /** Closes it while it is idle, to make room. */
  evict(): void {
    this.dismiss();
    this.farewell();
  }

  /** Frees the descriptor at once. */
  destroy(): void {
    this.#socket.destroy();
    this.#raw.destroy();
    // More connections may be accepted before the socket says so.
    this.closed();
  }

  #begin(): void {
    this.#requests += 1;
    this.busy();
  }

  #end(): void {
    if (--this.#requests === 0) this.idle();
  }
}

/** The connections that count towards one limit. */
export class ConnectionGroup extends Set<Connection> {
  /** No member can be evicted before this time, so a flood of refusals costs no search for each. */
  #searchAtMs = 0;

  /** Returns the member that has been idle longest, which the caller must remove. */
  longestIdle(): Connection | undefined {
    const nowMs = performance.now();
    if (nowMs < this.#searchAtMs) return undefined;
    let longest: Connection | undefined;
    for (const each of this) if (each.idleSinceMs < (longest?.idleSinceMs ?? nowMs) && each.isQuiet) longest = each;
    this.#searchAtMs = (longest?.idleSinceMs ?? nowMs) + IDLE_MS_MIN;
    return nowMs < this.#searchAtMs ? undefined : longest;
  }
}

/** Connections that stay open outside the limits. When there are too many, the oldest is closed at once. */
export class Overflow {
  readonly #members = new Set<Connection>();
  readonly #max: number;

  constructor(max: number) {
    this.#max = max;
  }

  /** The caller deletes the connection when it closes. */
  add(connection: Connection): void {
    if (this.#members.size >= this.#max) {
      const [oldest] = this.#members;
      oldest?.farewell();
      oldest?.destroy();
    }
    this.#members.add(connection);
  }

  delete(connection: Connection): void {
    this.#members.delete(connection);
  }
}

/** The connection of an accepted socket, or of the TLS socket around it. */
export function connectionOf(socket: Socket): Connection {
  let connection = connections.get(socket);
  if (connection === undefined) connections.set(socket, (connection = new Connection(socket)));
  return connection;
}

/** The connection of a session from `serveHttp2`. */
export const connectionOfSession = (session: Http2Session | undefined): Connection | undefined =>
  session && connections.get(session);

/** Hands a socket to a server of `node:http2`. Its session hides the socket, but is made during this call. */
export function serveHttp2(server: NodeJS.EventEmitter, socket: Socket): void {
  // HTTP/2 has no half-closed connections, and would not notice that the client has gone.
  socket.allowHalfOpen = false;
  socket.once("end", () => socket.destroy());
  const follow = (session: Http2Session): void => connectionOf(socket).followSession(session);
  server.on("session", follow).emit("connection", socket);
  server.off("session", follow);
}
