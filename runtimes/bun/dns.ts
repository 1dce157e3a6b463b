// The DNS listener on Bun. UDP uses Bun's own socket, which is 50% faster than its node:dgram. TCP works as on Node.

import type { DnsHandle, DnsListener, DnsListenOptions } from "../node/dns-tcp.ts";
import { listenBoth, UdpAnswers, udpListenError } from "../node/dns.ts";

export { recurse } from "../node/dns.ts";
export type { DnsHandle, DnsListener, DnsListenOptions } from "../node/dns-tcp.ts";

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
    socket: {
      data(socket: BunUdpSocket, packet: Uint8Array, port: number, address: string): void;
      error?(socket: BunUdpSocket, error: Error): void;
    };
  }): Promise<BunUdpSocket>;
}
declare const Bun: BunGlobal;

/** Listens on UDP and TCP, like `listenDns` on Node. */
export function listenDns(handle: DnsHandle, options: DnsListenOptions): Promise<DnsListener> {
  return listenBoth(listenDnsUdp, handle, options);
}

async function listenDnsUdp(handle: DnsHandle, options: DnsListenOptions): Promise<DnsListener> {
  let socket: BunUdpSocket | null = null;
  const udp = new UdpAnswers(handle, options.onError, (answer, port, address) => {
    try {
      socket?.send(answer, port, address);
    } catch {
      // The client is gone.
    }
  });
  try {
    socket = await Bun.udpSocket({
      hostname: options.address,
      port: options.port,
      socket: {
        data: (_socket, packet, port, address) => udp.answer(packet, port, address),
        error: () => {},
      },
    });
  } catch (error) {
    throw udpListenError(error, options);
  }
  const { port } = socket;
  return {
    port,
    close: () => {
      socket?.close();
      socket = null;
      return Promise.resolve();
    },
  };
}
