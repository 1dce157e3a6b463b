// Calls between agents. Frequent calls use streams (peers/sockets.ts), and the rest are `node:http` POSTs on
// pooled connections. The server port accepts both. Control calls have their own connections, so others cannot delay
// them.
import { Agent, type AgentOptions, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Peers } from "../../src/platform.ts";
import { SingleCall } from "../../src/rpc/link/single-call.ts";
import { CERTIFICATE_REQUIRED } from "../../src/rpc/seal/tls-policy.ts";
import { type ErrorOptions, OperationalError } from "../../src/types/error.ts";
import { text } from "../../src/util/bytes.ts";
import { joinHostPort } from "../../src/util/ip-address.ts";
import { isForeignPage, isPeerPath, type PeerHandle } from "../peer-call-limits.ts";
import { StreamPeers } from "../peer-streams.ts";
import { readBody } from "./peers/call-body.ts";
import {
  type CallListenerOptions,
  callServer,
  openCallListener,
  type PeerListener,
  refuseCall,
  refuseOther,
  serveCall,
} from "./peers/listener.ts";
import { type Dial, splitAddress } from "./peers/dialler.ts";
import { openPeerSocket, peerSocketOpener, takeStreams } from "./peers/sockets.ts";
import { keepAlive } from "./sockets/keep-alive.ts";
import { lookup } from "./lookup/look-up.ts";
import { NO_RUNTIME_PROXY } from "./checks/proxy-environment.ts";
import { RESENDS_ON_BROKEN_CONNECTION } from "./workarounds.ts";

export type { PeerHandle } from "../peer-call-limits.ts";

/** Longer than the callers' idle timeout, so that a connection is not closed just as it is reused. */
const LISTENER_IDLE_MS = 120_000;
const CLIENT_IDLE_MS = 30_000;
const BODY_MS = 15 * 60_000;
const CONTROL_SOCKETS_MAX = 16;
const FREE_SOCKETS_MAX = 64;
const DIAL_MS = 10_000;

/** Starts the listener. @throws OperationalError with the address if it cannot be bound. */
export async function listenPeers(handle: PeerHandle, options: CallListenerOptions): Promise<PeerListener> {
  const server = callServer(options, { idleMs: LISTENER_IDLE_MS, bodyMs: BODY_MS }, (message, response) =>
    serve(handle, options, message, response),
  );
  const streams = new Set<Socket>();
  const requests = server.listeners("connection") as ((socket: Socket) => void)[];
  server.removeAllListeners("connection");
  server.on("connection", (socket: Socket) =>
    takeStreams(
      handle,
      socket,
      (other) => requests.forEach((take) => take.call(server, other)),
      streams,
      options.security,
    ),
  );
  return openCallListener(server, options, () => {
    for (const socket of streams) socket.destroy();
  });
}

function serve(
  handle: PeerHandle,
  { refuses }: CallListenerOptions,
  message: IncomingMessage,
  response: ServerResponse,
): void {
  if (!isPeerPath(message.url as string)) return refuseOther(response, message.url as string);
  if (message.method !== "POST") return refuseCall(response, 405);
  if (isForeignPage(message.headers.origin, message.headers["sec-fetch-site"])) return refuseCall(response, 403);
  void serveCall(handle, message, response, refuses);
}

/** Creates a pool of HTTP connections, which `dial` opens if it is given. */
export function connectionPool(options: AgentOptions, dial?: Dial): Agent {
  const agent = new Agent({
    ...NO_RUNTIME_PROXY,
    keepAlive: true,
    maxFreeSockets: FREE_SOCKETS_MAX,
    timeout: CLIENT_IDLE_MS,
    ...options,
  });
  if (dial === undefined) return agent;
  agent.createConnection = ({ host, port }, callback) => {
    const done = callback as (error: Error | null, socket?: Socket) => void;
    dial(joinHostPort(String(host), Number(port)), { timeoutMs: DIAL_MS }).then(
      (socket) => done(null, socket),
      (error: Error) => done(new OperationalError("unreachable", error.message, { cause: error })),
    );
    return undefined;
  };
  return agent;
}

/** Calls other agents. */
class HttpPeers implements Peers {
  readonly #control: Agent;
  readonly #others: Agent;

  constructor(dial?: Dial) {
    // Deno resends a request if a reused connection breaks, and a command would then be applied twice.
    const reuses = !RESENDS_ON_BROKEN_CONNECTION;
    this.#control = connectionPool({ keepAlive: reuses, maxSockets: CONTROL_SOCKETS_MAX }, dial);
    this.#others = connectionPool({ keepAlive: reuses }, dial);
  }

  readonly call: Peers["call"] = (address, path, body, timeoutMs, _sending, _datacenter, tracker) => {
    return new Promise((resolve, reject) => {
      const { host, port } = splitAddress(address);
      let isConnected = false;
      const call = request({
        host,
        port,
        lookup,
        path,
        method: "POST",
        agent: tracker?.kind === "control" ? this.#control : this.#others,
        headers: { "Content-Type": "application/octet-stream", "Content-Length": body.length },
      });
      const fail = (why: string, late: "timeout" | "outcome-unknown", options: ErrorOptions): void =>
        reject(new OperationalError(isConnected ? late : "unreachable", `${address}: ${why}`, options));
      const timeOut = (): void => {
        fail(
          isConnected ? "no answer in time" : "no connection in time",
          "timeout",
          isConnected ? {} : { subcode: "no-answer" },
        );
        call.destroy();
      };
      const progress = new SingleCall(() => performance.now(), timeOut, tracker);
      const timer = tracker === undefined ? setTimeout(timeOut, timeoutMs) : undefined;
      call.on("socket", (socket) => {
        keepAlive(socket);
        if (socket.connecting) socket.once("connect", () => (isConnected = true));
        else isConnected = true;
      });
      call.on("error", (error) => {
        clearTimeout(timer);
        if (error instanceof OperationalError) reject(error);
        else fail(error.message, "outcome-unknown", { cause: error });
      });
      call.on("response", (response) => {
        response.on("data", (chunk: Uint8Array) => progress.received(chunk.length));
        readBody(response)
          .then(
            (bytes) => {
              if (response.statusCode === 200) resolve(bytes);
              else if (response.statusCode === CERTIFICATE_REQUIRED)
                reject(
                  new OperationalError("unreachable", `${address}: ${text(bytes)}`, { subcode: "own-certificate" }),
                );
              else fail(`it answered ${response.statusCode}`, "outcome-unknown", { subcode: "foreign-peer" });
            },
            (error: unknown) => fail("the connection ended before its answer", "outcome-unknown", { cause: error }),
          )
          .finally(() => clearTimeout(timer));
      });
      call.end(body);
    });
  };
}

/** Creates this runtime's transport for calls to other agents. */
export const httpPeers = (): StreamPeers => new StreamPeers(new HttpPeers(), openPeerSocket);

/** Creates a transport whose connections `dial` opens. It works on all three runtimes. */
export const dialledPeers = (dial: Dial): StreamPeers => new StreamPeers(new HttpPeers(dial), peerSocketOpener(dial));
