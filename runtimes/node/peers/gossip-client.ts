// Outgoing gossip calls on Node, Bun and Deno: HTTP/1.1 POSTs on dedicated sockets. Probes rotate through all members,
// so only the few most recently used connections stay open. A connection carries one call at a time. A large call
// (push-pull) gets its own, so that it cannot delay a probe.
import type { Socket } from "node:net";
import type { CallTracker, Peers } from "../../../src/platform.ts";
import { SingleCall } from "../../../src/rpc/link/single-call.ts";
import { CERTIFICATE_REQUIRED } from "../../../src/rpc/seal/tls-policy.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { dialTimeout } from "../sockets/dial-error.ts";
import { type Dial, dial } from "./dialler.ts";
import { GOSSIP_BODY_BYTES_MAX } from "./gossip-listener.ts";

const GOSSIP_PREFIX = "/gossip/";
const IDLE_SOCKETS_MAX = 32;
/**
 * A connection should last until its member's next probe, because a TLS handshake costs more than all other idle work.
 * The listeners of every release wait 60 s.
 */
const IDLE_MS = 50_000;
/** Longer requests are push-pulls. */
const PROBE_BYTES_MAX = 16 * 1024;
const HEAD_BYTES_MAX = 16 * 1024;
const END_OF_HEAD = "\r\n\r\n";

/** HashiCorp's Consul speaks Serf and its own protocol on these ports, and hangs up on our calls. */
const CLOSED_WITHOUT_REPLY =
  "it ended the connection without an answer. If that is an agent of HashiCorp's Consul, it speaks another protocol. " +
  "Proconsul agents can only join each other: use the address of a Proconsul agent";

/** Sends calls under `/gossip/` on dedicated connections, and the rest through `others`. */
export function withGossip(others: Peers): Peers {
  const gossip: Peers = new GossipPeers();
  return {
    call: (address, path, ...rest) => (path.startsWith(GOSSIP_PREFIX) ? gossip : others).call(address, path, ...rest),
  };
}

/** A connection to one address. */
interface Connection {
  readonly address: string;
  readonly socket: Socket;
  /** It has carried a call before. */
  isUsed: boolean;
  /** Handlers for incoming data and for the end of the connection. */
  take(chunk: Uint8Array): void;
  ended(error: NodeJS.ErrnoException | null): void;
}

/** A call in progress. */
interface Call {
  readonly address: string;
  readonly request: Uint8Array;
  /** Whether to reuse the connection afterwards. */
  readonly isKept: boolean;
  /** Called when it goes out on a connection. Returns what reports the progress of the reply, if it is tracked. */
  sending(): SingleCall | null;
  /** The connection the call is on now. */
  connection: Connection | null;
  readonly timeoutMs: number;
  isSent: boolean;
  hasTimedOut: boolean;
  resolve(answer: Uint8Array): void;
  reject(error: OperationalError): void;
}

/** The transport for gossip calls. */
export class GossipPeers implements Peers {
  /** Least recently used first. */
  readonly #idle = new Set<Connection>();
  readonly #dial: Dial;

  constructor(connect: Dial = dial) {
    this.#dial = connect;
  }

  /** The number of idle connections. */
  get idle(): number {
    return this.#idle.size;
  }

  call(
    address: string,
    path: string,
    body: Uint8Array,
    timeoutMs: number,
    sending?: () => void,
    _datacenter?: string,
    tracker?: CallTracker,
  ): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      // The address comes from other members and ends up in a header, so validate it.
      if (!/^[\w.:%[\]-]+:\d+$/.test(address)) {
        reject(new OperationalError("unreachable", `${JSON.stringify(address)} is not a valid address`));
        return;
      }
      const isKept = body.length <= PROBE_BYTES_MAX;
      const head =
        `POST ${path} HTTP/1.1\r\nHost: ${address}\r\nContent-Type: application/octet-stream\r\n` +
        `Content-Length: ${body.length}\r\n${isKept ? "" : "Connection: close\r\n"}\r\n`;
      const timeOut = (): void => {
        const { connection } = call;
        call.hasTimedOut = true;
        call.reject(
          call.isSent ? new OperationalError("timeout", `${address}: no answer in time`) : dialTimeout(address),
        );
        connection?.socket.destroy();
      };
      const timer = setTimeout(timeOut, timeoutMs);
      const call: Call = {
        address,
        request: Buffer.concat([Buffer.from(head, "latin1"), body]),
        isKept,
        sending: () => {
          sending?.();
          if (tracker === undefined) return null;
          // The tracker takes over only now, so that a large call to a dead address fails as soon as a small one.
          clearTimeout(timer);
          return new SingleCall(() => performance.now(), timeOut, tracker);
        },
        connection: null,
        timeoutMs,
        isSent: false,
        hasTimedOut: false,
        resolve: (answer) => {
          clearTimeout(timer);
          call.connection = null;
          resolve(answer);
        },
        reject: (error) => {
          clearTimeout(timer);
          call.connection = null;
          reject(error);
        },
      };
      const kept = isKept ? this.#takeIdle(address) : null;
      if (kept === null) this.#connect(call);
      else this.#send(call, kept);
    });
  }

  /** Sends the call on a new connection. */
  #connect(call: Call): void {
    this.#dial(call.address, { timeoutMs: 2 * call.timeoutMs }).then((socket) => {
      const connection = this.#adopt(call.address, socket);
      // Keep the connection for the next probe. Otherwise a slow handshake would make every probe time out.
      if (call.hasTimedOut) this.#keep(connection);
      else this.#send(call, connection);
    }, call.reject);
  }

  #send(call: Call, connection: Connection): void {
    call.connection = connection;
    const answer = new AnswerReader();
    const progress = call.sending();
    connection.take = (chunk) => {
      progress?.received(chunk.length);
      const state = answer.push(chunk);
      if (state === "more") return;
      if (state === "done" && call.isKept && !answer.closes) this.#keep(connection);
      else discard(connection);
      if (state === "done") call.resolve(answer.body);
      else
        call.reject(new OperationalError(answer.code, `${call.address}: ${answer.fault}`, { subcode: answer.subcode }));
    };
    connection.ended = (error) => {
      if (call.connection !== connection) return;
      // The peer may have closed the idle connection before the call arrived. Retry on a new one.
      if (connection.isUsed && !answer.hasBegun) return this.#connect(call);
      const why = answer.hasBegun ? (error?.message ?? "the connection ended before its answer") : CLOSED_WITHOUT_REPLY;
      const subcode = answer.hasBegun ? undefined : "foreign-peer";
      call.reject(new OperationalError("outcome-unknown", `${call.address}: ${why}`, { cause: error, subcode }));
    };
    call.isSent = true;
    connection.socket.write(call.request);
  }

  #adopt(address: string, socket: Socket): Connection {
    const connection: Connection = { address, socket, isUsed: false, take: () => {}, ended: () => {} };
    let failure: NodeJS.ErrnoException | null = null;
    socket.on("data", (chunk: Uint8Array) => connection.take(chunk));
    socket.on("error", (error) => {
      failure = error;
    });
    socket.on("end", () => socket.destroy());
    socket.on("timeout", () => socket.destroy());
    socket.on("close", () => {
      this.#idle.delete(connection);
      connection.ended(failure);
    });
    return connection;
  }

  #takeIdle(address: string): Connection | null {
    for (const connection of this.#idle) {
      if (connection.address !== address || connection.socket.destroyed) continue;
      this.#idle.delete(connection);
      connection.socket.setTimeout(0);
      connection.socket.ref();
      return connection;
    }
    return null;
  }

  #keep(connection: Connection): void {
    connection.isUsed = true;
    // Data on an idle connection is a protocol error.
    connection.take = () => connection.socket.destroy();
    connection.ended = () => {};
    connection.socket.setTimeout(IDLE_MS);
    connection.socket.unref();
    this.#idle.add(connection);
    if (this.#idle.size <= IDLE_SOCKETS_MAX) return;
    const [longest] = this.#idle;
    this.#idle.delete(longest as Connection);
    discard(longest as Connection);
  }
}

function discard(connection: Connection): void {
  connection.take = () => {};
  connection.ended = () => {};
  connection.socket.destroy();
}

/** Parses one reply in the form that our listeners send: headers, then a body of Content-Length bytes. */
class AnswerReader {
  /** Header bytes until the headers are complete, then body bytes. */
  #chunks: Uint8Array[] = [];
  #have = 0;
  /** The body's length; null until the headers are complete. */
  #length: number | null = null;
  hasBegun = false;
  /** The peer closes the connection after this reply. */
  closes = false;
  fault = "the reply is not from a Proconsul agent";
  code: "outcome-unknown" | "unsupported" = "outcome-unknown";
  subcode: "foreign-peer" | "own-certificate" = "foreign-peer";

  get body(): Uint8Array {
    return this.#chunks.length === 1 ? (this.#chunks[0] as Uint8Array) : Buffer.concat(this.#chunks);
  }

  push(chunk: Uint8Array): "more" | "done" | "bad" {
    this.hasBegun = true;
    this.#chunks.push(chunk);
    this.#have += chunk.length;
    const length = this.#length ?? this.#head();
    if (typeof length !== "number") return length;
    return this.#have < length ? "more" : this.#have === length ? "done" : "bad";
  }

  /** Parses the headers, if complete, and returns the body's length. */
  #head(): number | "more" | "bad" {
    const bytes = Buffer.concat(this.#chunks);
    const end = bytes.indexOf(END_OF_HEAD);
    if (end < 0) return bytes.length > HEAD_BYTES_MAX ? "bad" : "more";
    const head = bytes.toString("latin1", 0, end);
    const status = /^HTTP\/1\.[01] (\d{3})/.exec(head)?.[1];
    if (status === "404") {
      this.code = "unsupported";
      this.fault = "the peer does not serve this gossip pool; check the port";
    } else if (Number(status) === CERTIFICATE_REQUIRED) {
      this.subcode = "own-certificate";
      this.fault = "it has verify_gossip on and accepts no certificate of this agent; its log says why";
    } else if (status !== undefined && status !== "200") this.fault = `it answered ${status}`;
    const stated = /^content-length: *(\d+) *$/im.exec(head)?.[1];
    if (status !== "200" || stated === undefined || Number(stated) > GOSSIP_BODY_BYTES_MAX) return "bad";
    this.closes = /^connection: *close *$/im.test(head);
    this.#chunks = [bytes.subarray(end + END_OF_HEAD.length)];
    this.#have = bytes.length - end - END_OF_HEAD.length;
    this.#length = Number(stated);
    return this.#length;
  }
}
