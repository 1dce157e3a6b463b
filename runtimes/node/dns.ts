// The DNS listener on `node:dgram` and `node:net`, with UDP and TCP on one port, and the recursor client. Bun and Deno
// reuse the TCP and recursor code, and use their own UDP sockets where those are faster.

import { createSocket, type Socket } from "node:dgram";
import { isIPv6 } from "node:net";
import { setImmediate } from "node:timers";
import { type DnsHandle, type DnsListener, type DnsListenOptions, listenDnsTcp } from "./dns/tcp.ts";
import { listenDnsUdp, type OpenUdp } from "./dns/udp.ts";
import { ifAvailable } from "./host/system-answers.ts";
import { ALLOCATES_RECEIVE_BUFFER_PER_PACKET, UDP_STARVES_TCP } from "./workarounds.ts";

export { recurse } from "./dns/recursor-sockets.ts";

/** The requested receive buffer size. The kernel may cap it. */
const RECEIVE_BYTES = 4 * 1024 * 1024;
/** A jumbo frame. With the default of 64 KiB for each packet, a flood would keep the garbage collector busy. */
const QUERY_BYTES_MAX = 9216;
const RECEIVE_BYTES_MIN = 32 * 1024;
/** Linux charges a small packet 832 bytes, and doubles the requested size. */
const PACKET_BYTES = 416;
/** As many as Node reads from a socket in one turn of the event loop. */
export const PACKETS_PER_TURN = 32;
/** With port 0, how many UDP ports to try in order to find one that is also free for TCP. */
const PORT_TRIES = 10;

/** Listens on UDP and TCP. Port 0 takes any port free for both. @throws OperationalError that names the address. */
export function listenDns(handle: DnsHandle, options: DnsListenOptions): Promise<DnsListener> {
  return listenBoth(openDgram, handle, options);
}

/** Starts a UDP listener and a TCP listener on the same port. */
export async function listenBoth(open: OpenUdp, handle: DnsHandle, options: DnsListenOptions): Promise<DnsListener> {
  for (let tries = 1; ; tries += 1) {
    const udp = await listenDnsUdp(open, handle, options);
    try {
      const tcp = await listenDnsTcp(handle, { ...options, port: udp.port });
      const close = async (): Promise<void> => void (await Promise.all([udp.close(), tcp.close()]));
      return { port: udp.port, close };
    } catch (error) {
      await udp.close();
      if (options.port !== 0 || tries === PORT_TRIES) throw error;
    }
  }
}

/** Opens a socket of `node:dgram`. */
export const openDgram: OpenUdp = async (address, port, sharing, receive) => {
  const ipv6 = isIPv6(address);
  const socket = createSocket({
    type: ipv6 ? "udp6" : "udp4",
    reusePort: sharing === "port",
    reuseAddr: sharing === "address",
    recvBufferSize: ALLOCATES_RECEIVE_BUFFER_PER_PACKET ? QUERY_BYTES_MAX : RECEIVE_BYTES,
    // Replies go to a packet's source address, so there is nothing to resolve.
    lookup: (hostname, _options, found) => found(null, hostname, ipv6 ? 6 : 4),
  });
  try {
    // The handler stays. Failed sends (a client that is gone) are reported there, too.
    await new Promise<void>((bound, failed) => socket.on("error", failed).bind({ address, port }, bound));
  } catch (error) {
    socket.close();
    throw error;
  }
  socket.on("message", (packet, sender) => receive(packet, sender.port, sender.address));
  let isOpen = true;
  if (UDP_STARVES_TCP) readInTurns(socket, () => isOpen);
  return {
    port: socket.address().port,
    send: (packet, to, at) => void (isOpen && socket.send(packet, 0, packet.length, to, at)),
    limit(packets) {
      if (!isOpen || ALLOCATES_RECEIVE_BUFFER_PER_PACKET) return;
      const bytes = Math.min(RECEIVE_BYTES, Math.max(RECEIVE_BYTES_MIN, Math.ceil(packets) * PACKET_BYTES));
      ifAvailable(() => socket.setRecvBufferSize(bytes));
    },
    close() {
      isOpen = false;
      return new Promise((closed) => socket.close(() => closed()));
    },
  };
};

/** `node:dgram` has no way to pause, so this uses the socket's handle, if it finds one. */
function readInTurns(socket: Socket, isOpen: () => boolean): void {
  const handle = Object.getOwnPropertySymbols(socket)
    .map((key) => (Reflect.get(socket, key) as { handle?: { recvStop?(): void; recvStart(): void } } | null)?.handle)
    .find(Boolean);
  let packets = 0;
  socket.on("message", () => {
    if (++packets % PACKETS_PER_TURN !== 0 || handle?.recvStop === undefined) return;
    handle.recvStop();
    setImmediate(() => isOpen() && handle.recvStart());
  });
}
