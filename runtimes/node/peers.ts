// Calls between agents on Node, Bun and Deno. Frequent calls share streams (peers/sockets.ts), and each of the rest is
// a POST of its own (peers/call-client.ts). The server port accepts both.
import { Agent, type IncomingMessage, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { OperationalError } from "../../src/types/error.ts";
import { joinHostPort } from "../../src/util/ip-address.ts";
import { isForeignPage, isPeerPath, type PeerHandle } from "../peer-call-limits.ts";
import { StreamPeers } from "../peer-streams.ts";
import { CallClient } from "./peers/call-client.ts";
import {
  type CallListenerOptions,
  callServer,
  openCallListener,
  type PeerListener,
  refuseCall,
  refuseOther,
  serveCall,
} from "./peers/listener.ts";
import { type Dial, dial } from "./peers/dialler.ts";
import { peerSocketOpener, takeStreams } from "./peers/sockets.ts";
import { NO_RUNTIME_PROXY } from "./checks/proxy-environment.ts";

export type { PeerHandle } from "../peer-call-limits.ts";

/** Longer than the callers' idle timeout, so that a connection is not closed just as it is reused. */
const LISTENER_IDLE_MS = 120_000;
const CLIENT_IDLE_MS = 30_000;
const BODY_MS = 15 * 60_000;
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

/** Creates a pool of `node:http` connections, for web requests to a datacenter's gateway. `connect` opens them. */
export function connectionPool(connect: Dial): Agent {
  const agent = new Agent({
    ...NO_RUNTIME_PROXY,
    keepAlive: true,
    maxFreeSockets: FREE_SOCKETS_MAX,
    timeout: CLIENT_IDLE_MS,
  });
  agent.createConnection = ({ host, port }, callback) => {
    const done = callback as (error: Error | null, socket?: Socket) => void;
    connect(joinHostPort(String(host), Number(port)), { timeoutMs: DIAL_MS }).then(
      (socket) => done(null, socket),
      (error: Error) => done(new OperationalError("unreachable", error.message, { cause: error })),
    );
    return undefined;
  };
  return agent;
}

/** Creates a transport for calls to other agents, whose connections `connect` opens. */
export const dialledPeers = (connect: Dial): StreamPeers =>
  new StreamPeers(new CallClient(connect), peerSocketOpener(connect));

/** Creates this runtime's transport for calls to other agents. */
export const httpPeers = (): StreamPeers => dialledPeers(dial);
