// Calls between agents on Bun, over streams or single HTTP POSTs. `Bun.serve` accepts both. Outgoing streams use a
// socket, where a call costs less than half as much as a POST. Outgoing POSTs use Bun's `fetch`, which reuses
// connections and is cheaper than its `node:http`.
import type { CallListenerOptions, PeerListener } from "../node/peer-listener.ts";
import { listenError } from "../node/open-port.ts";
import { openPeerSocket } from "../node/peer-sockets.ts";
import { fetchPeers, servePeer } from "../node/peers-fetch.ts";
import { PEER_BODY_BYTES_MAX, type PeerHandle } from "../peer-call-limits.ts";
import { StreamPeers } from "../peer-streams.ts";
import type { BunGlobal } from "./http.ts";

declare const Bun: BunGlobal;

/** Starts the listener. @throws OperationalError with the address if it cannot be bound. */
export function listenPeers(
  handle: PeerHandle,
  { address, port, refuses }: CallListenerOptions,
): Promise<PeerListener> {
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
export const httpPeers = (): StreamPeers => new StreamPeers(fetchPeers, openPeerSocket);
