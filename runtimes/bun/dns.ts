// The DNS listener on Bun. UDP uses Bun's own socket, which is 50% faster than its node:dgram. TCP works as on Node.

import type { DnsHandle, DnsListener, DnsListenOptions } from "../node/dns/tcp.ts";
import type { OpenUdp } from "../node/dns/udp.ts";
import { listenBoth } from "../node/dns.ts";

export { recurse } from "../node/dns.ts";
export type { DnsHandle, DnsListener, DnsListenOptions } from "../node/dns/tcp.ts";

/** The part of Bun's UDP socket that is used here (https://bun.sh/docs/api/udp). */
interface BunUdpSocket {
  readonly port: number;
  /** Returns false if the kernel's buffer is full. The datagram is then dropped, which UDP allows. */
  send(data: Uint8Array, port: number, address: string): boolean;
  close(): void;
}
interface BunGlobal {
  udpSocket(options: {
    hostname: string;
    port: number;
    flags: number;
    socket: {
      data(socket: BunUdpSocket, packet: Uint8Array, port: number, address: string): void;
      error?(socket: BunUdpSocket, error: Error): void;
    };
  }): Promise<BunUdpSocket>;
}
declare const Bun: BunGlobal;

/**
 * The flags for sharing a port, as Bun's own node:dgram passes them. Where they have no effect, the port is not shared.
 */
const FLAGS = { none: 0, port: 4, address: 16 } as const;

/**
 * When a reply cannot be delivered, Bun reports that by failing the next send, even one to another client. The failure
 * clears the error, so the send is tried again.
 */
const SEND_ATTEMPTS = 4;

/** Listens on UDP and TCP, like `listenDns` on Node. */
export function listenDns(handle: DnsHandle, options: DnsListenOptions): Promise<DnsListener> {
  return listenBoth(openUdp, handle, options);
}

const openUdp: OpenUdp = async (hostname, port, sharing, receive) => {
  const socket = await Bun.udpSocket({
    hostname,
    port,
    flags: FLAGS[sharing],
    socket: { data: (_socket, packet, from, address) => receive(packet, from, address), error: () => {} },
  });
  return {
    port: socket.port,
    send(packet, to, address) {
      for (let attempt = 0; attempt < SEND_ATTEMPTS; attempt++) {
        try {
          return void socket.send(packet, to, address);
        } catch {
          // If every attempt fails, this client is unreachable or the socket is closed.
        }
      }
    },
    close: () => Promise.resolve(socket.close()),
  };
};
