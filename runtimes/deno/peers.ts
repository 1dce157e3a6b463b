// Calls between agents on Deno, over streams or single HTTP POSTs. `Deno.serve` accepts both. Outgoing streams use a
// socket, where a call costs a fifth as much as a POST. Outgoing POSTs use Deno's `fetch`.
import { serveOn } from "../deno-serve.ts";
import type { CallListenerOptions, PeerListener } from "../node/peer-listener.ts";
import { listenError } from "../node/open-port.ts";
import { openPeerSocket } from "../node/peer-sockets.ts";
import { fetchPeers, servePeer } from "../node/peers-fetch.ts";
import type { PeerHandle } from "../peer-call-limits.ts";
import { StreamPeers } from "../peer-streams.ts";

/** Starts the listener. @throws OperationalError with the address if it cannot be bound. */
export async function listenPeers(
  handle: PeerHandle,
  { address, port, room, refuses }: CallListenerOptions,
): Promise<PeerListener> {
  try {
    return serveOn<{ remoteAddr: { hostname: string } }>(
      { address, port, interrupted: () => room?.refused() },
      (request, { remoteAddr }) => servePeer(handle, request, remoteAddr.hostname, refuses),
    );
  } catch (error) {
    throw listenError(error as NodeJS.ErrnoException, address, port);
  }
}

/** Creates this runtime's transport for calls to other agents. */
export const httpPeers = (): StreamPeers => new StreamPeers(fetchPeers, openPeerSocket);
