// Serves gRPC calls on `node:http2`. The only method is the aggregated stream of xDS. It is loaded by the first client.
import {
  createServer,
  type Http2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { Socket } from "node:net";
import { GRPC_STATUS, type GrpcCall, type GrpcHandler } from "../../../src/features/mesh/xds/grpc-call.ts";
import { surviveGoaway } from "./deno-goaway.ts";
import { serveHttp2 } from "../sockets/connection.ts";
import { addressOf } from "../sockets/open-port.ts";
import { framed, type GrpcEnd, GrpcFrames } from "./frames.ts";

const SERVICE = "/envoy.service.discovery.v3.AggregatedDiscoveryService/";
const HEADERS = { ":status": 200, "content-type": "application/grpc", "grpc-accept-encoding": "identity" };
/** Concurrent calls per connection. */
const STREAMS_MAX = 250;
/** A connection refuses new calls while it has this many megabytes of unsent messages. */
const SESSION_MEGABYTES_MAX = 256;
/** The memory for incomplete messages, of all calls together. They arrive before any token is checked. */
const HELD_BYTES_MAX = 32 * 1024 * 1024;
/** A call may still hold this much, so that large messages cannot keep ordinary clients out. */
const ORDINARY_BYTES = 256 * 1024;
/** The limit for all calls together, including those ordinary ones. */
const ALL_HELD_BYTES_MAX = 4 * HELD_BYTES_MAX;
/** Clients limit the size of trailers. */
const REASON_CHARS_MAX = 600;
/** How long a client has to read the end of its call. */
const LINGER_MS = 5000;
/** The same when the agent stops. */
const STOP_MS = 250;
const STOPPING: GrpcEnd = ["unavailable", "The agent is stopping"];
const ignore = (): void => {};

/** What the calls of one agent share. */
export interface GrpcOptions {
  /** Returns the function that starts a stream. */
  load(): Promise<(call: GrpcCall) => GrpcHandler>;
  /** The most calls that one address may have open. 0 means no limit. */
  callsPerClientMax(): number;
  /** Called when an address is refused a call beyond those. */
  refused?(address: string, why: string): void;
  /** 0 turns pings off. */
  readonly pingIntervalMs: number;
  readonly pingTimeoutMs: number;
  /** Called with a bug in a stream, which ends only that call. */
  failed(error: unknown): void;
}

/** The connections and calls on all gRPC ports of an agent. */
export class GrpcCalls {
  readonly #options: GrpcOptions;
  readonly #server: Http2Server;
  readonly #sessions = new Set<ServerHttp2Session>();
  /** Open calls by address. All clients of a Unix socket count as one. */
  readonly #calls = new Map<string, Set<ServedCall>>();
  readonly #memory = { heldBytes: 0 };
  #isStopping = false;

  constructor(options: GrpcOptions) {
    this.#options = options;
    this.#server = createServer({
      maxSessionMemory: SESSION_MEGABYTES_MAX,
      settings: { maxConcurrentStreams: STREAMS_MAX },
    });
    this.#server.on("sessionError", ignore).on("session", (session) => {
      surviveGoaway(session);
      const address = addressOf(session.socket);
      const stopPings = this.#keepAlive(session);
      this.#sessions.add(session);
      session.on("stream", (stream, headers) => this.#accept(stream, headers, address));
      session.once("close", () => {
        stopPings();
        this.#sessions.delete(session);
      });
    });
  }

  /** Serves a connection, after its handshake if it has one. */
  serve(socket: Socket): void {
    serveHttp2(this.#server, socket);
  }

  /** Tells clients to try again later, and waits briefly for that to be sent. The caller then closes the sockets. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    const calls = [...this.#calls.values()].flatMap((each) => [...each]);
    const sent = Promise.all(calls.map(({ stream }) => new Promise((closed) => stream.once("close", closed))));
    for (const call of calls) call.end(...STOPPING);
    let timer: NodeJS.Timeout | undefined;
    await Promise.race([sent, new Promise((late) => (timer = setTimeout(late, STOP_MS)))]);
    clearTimeout(timer);
    for (const session of this.#sessions) session.destroy();
  }

  /** Drops a connection that does not answer a ping. Returns a function that stops the pings. */
  #keepAlive(session: ServerHttp2Session): () => void {
    const { pingIntervalMs, pingTimeoutMs } = this.#options;
    if (pingIntervalMs <= 0 || pingTimeoutMs <= 0) return ignore;
    const ping = (): void => {
      if (session.destroyed) return;
      timer = setTimeout(() => session.destroy(), pingTimeoutMs).unref();
      session.ping((error) => {
        if (error) return;
        clearTimeout(timer);
        timer = setTimeout(ping, pingIntervalMs).unref();
      });
    };
    let timer = setTimeout(ping, pingIntervalMs).unref();
    return () => clearTimeout(timer);
  }

  #accept(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, address: string): void {
    stream.on("error", ignore);
    if (stream.destroyed || stream.closed) return;
    if (headers[":method"] !== "POST" || !headers["content-type"]?.startsWith("application/grpc"))
      return refuse(stream, { ":status": 415 });
    const open = this.#calls.get(address) ?? new Set();
    const refusal = this.#refusal(headers[":path"] ?? "", open.size);
    if (refusal?.[0] === "resourceExhausted") this.#options.refused?.(address, refusal[1]);
    if (refusal !== null) return refuse(stream, { ...HEADERS, ...trailersOf(refusal) });
    const token = headers["x-consul-token"];
    const call = new ServedCall(stream, typeof token === "string" ? token : null, address, this.#options, this.#memory);
    this.#calls.set(address, open.add(call));
    stream.once("close", () => {
      open.delete(call);
      if (open.size === 0) this.#calls.delete(address);
    });
  }

  #refusal(path: string, openCalls: number): GrpcEnd | null {
    const max = this.#options.callsPerClientMax();
    if (this.#isStopping) return STOPPING;
    if (path === `${SERVICE}DeltaAggregatedResources`)
      return [
        "unimplemented",
        'Delta xDS is not supported. Use the bootstrap of "proconsul connect envoy", or set api_type to GRPC',
      ];
    if (path !== `${SERVICE}StreamAggregatedResources`)
      return ["unimplemented", `This port serves only the aggregated stream of xDS (ADS), not ${path}`];
    if (max > 0 && openCalls >= max)
      return ["resourceExhausted", `This address has ${max} streams open: raise limits.http_max_conns_per_client`];
    return null;
  }
}

/** One open call. */
class ServedCall implements GrpcCall {
  readonly stream: ServerHttp2Stream;
  readonly token: string | null;
  readonly address: string;
  readonly #options: GrpcOptions;
  readonly #memory: { heldBytes: number };
  #frames: GrpcFrames | null = new GrpcFrames();
  #heldBytes = 0;
  #handler: GrpcHandler | null = null;

  constructor(
    stream: ServerHttp2Stream,
    token: string | null,
    address: string,
    options: GrpcOptions,
    memory: { heldBytes: number },
  ) {
    this.stream = stream;
    this.token = token;
    this.address = address;
    this.#options = options;
    this.#memory = memory;
    stream.respond(HEADERS, { waitForTrailers: true });
    stream.once("close", () => this.#release());
    // Until then, HTTP/2's flow control holds the client's messages back.
    options
      .load()
      .then((open) => this.#frames !== null && this.#start(open(this)))
      .catch((error: unknown) => this.#fail(error));
  }

  send(message: Uint8Array): boolean {
    return this.#frames !== null && this.stream.writable && this.stream.write(framed(message));
  }

  end(status: GrpcEnd[0], message: string): void {
    if (this.#frames === null) return;
    const { stream } = this;
    this.#release();
    if (stream.destroyed || stream.closed) return;
    stream.once("wantTrailers", () => stream.sendTrailers(trailersOf([status, message])));
    stream.end();
    linger(stream);
  }

  #start(handler: GrpcHandler): void {
    // The stream may have ended the call at once.
    if (this.#frames === null) return handler.closed();
    this.#handler = handler;
    const take = (message: Uint8Array): void => this.#handler?.receive(message);
    this.stream.on("drain", () => this.#guarded(() => this.#handler?.drained()));
    this.stream.on("data", (chunk: Buffer) => this.#guarded(() => this.#read(chunk, take)));
    this.stream.once("end", () =>
      this.#heldBytes > 0 ? this.end("invalidArgument", "The last gRPC frame is cut short") : this.end("ok", ""),
    );
  }

  #read(chunk: Buffer, take: (message: Uint8Array) => void): void {
    const fault = this.#frames?.push(chunk, take);
    if (fault) return this.end(...fault);
    this.#hold(this.#frames?.heldBytes ?? 0);
    const most = this.#heldBytes > ORDINARY_BYTES ? HELD_BYTES_MAX : ALL_HELD_BYTES_MAX;
    if (this.#heldBytes > 0 && this.#memory.heldBytes > most)
      this.end("resourceExhausted", "Too many large messages are arriving at once: try again");
  }

  #hold(bytes: number): void {
    this.#memory.heldBytes += bytes - this.#heldBytes;
    this.#heldBytes = bytes;
  }

  #release(): void {
    const handler = this.#handler;
    this.#frames = this.#handler = null;
    this.#hold(0);
    // A stream that calls `end` is not entered again before that call returns.
    if (handler !== null) queueMicrotask(() => this.#guarded(() => handler.closed()));
  }

  #guarded(act: () => void): void {
    try {
      act();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    this.#options.failed(error);
    this.end("internal", "The stream failed: see the agent's log");
  }
}

function trailersOf([status, message]: GrpcEnd): Record<string, string> {
  const reason = message
    .slice(0, REASON_CHARS_MAX)
    .toWellFormed()
    .replace(/[^ -$&-~]+| $/g, encodeURIComponent);
  return { "grpc-status": String(GRPC_STATUS[status]), ...(reason !== "" && { "grpc-message": reason }) };
}

function refuse(stream: ServerHttp2Stream, headers: Record<string, string | number>): void {
  stream.respond(headers, { endStream: true });
  linger(stream);
}

/** Discards what the client still sends, and resets the call if the client does not close its side. */
function linger(stream: ServerHttp2Stream): void {
  const timer = setTimeout(() => stream.destroy(), LINGER_MS).unref();
  stream.once("close", () => clearTimeout(timer)).resume();
}
