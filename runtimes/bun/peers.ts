// Calls between agents on Bun, which use Node's code. `Bun.serve` has no TCP keep-alive, and Bun's `fetch` would send
// calls to the environment's proxy. Before Bun 1.4, `node:http` cannot use our sockets, so `Bun.serve` listens.
import type { CallListenerOptions, PeerListener } from "../node/peers/listener.ts";
import { listenError } from "../node/sockets/open-port.ts";
import { openPeerSocket } from "../node/peers/sockets.ts";
import { PEER_BODY_BYTES_MAX, type PeerHandle } from "../peer-call-limits.ts";
import { StreamPeers } from "../peer-streams.ts";
import type { BunGlobal } from "./http.ts";
import { dial } from "../node/peers/dialler.ts";
import { dialledPeers, listenPeersOnSockets } from "../node/peers.ts";
import { servePeer } from "../node/peers/old-bun-answers.ts";
import { singleCalls } from "../node/peers/old-bun-calls.ts";
import { SERVERS_IGNORE_HANDED_SOCKETS } from "../node/workarounds.ts";

declare const Bun: BunGlobal;

/** Starts the listener. @throws OperationalError with the address if it cannot be bound. */
export function listenPeers(handle: PeerHandle, options: CallListenerOptions): Promise<PeerListener> {
  return (SERVERS_IGNORE_HANDED_SOCKETS ? listenNative : listenPeersOnSockets)(handle, options);
}

function listenNative(handle: PeerHandle, { address, port, refuses }: CallListenerOptions): Promise<PeerListener> {
  try {
    const server = Bun.serve({
      hostname: address,
      port,
      // A forwarded blocking query can outlast Bun's idle timeout.
      idleTimeout: 0,
      maxRequestBodySize: PEER_BODY_BYTES_MAX,
      fetch: (request, bun) => servePeer(handle, request, bun.requestIP(request)?.address ?? "", refuses),
    });
    return Promise.resolve({ port: server.port, close: () => server.stop(true) });
  } catch (error) {
    return Promise.reject(listenError(error as NodeJS.ErrnoException, address, port));
  }
}

/** Creates this runtime's transport for calls to other agents. */
export const httpPeers = (): StreamPeers =>
  SERVERS_IGNORE_HANDED_SOCKETS ? new StreamPeers(singleCalls, openPeerSocket) : dialledPeers(dial);
