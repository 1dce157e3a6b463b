// The DNS listener on Deno. UDP uses Deno.listenDatagram if `--unstable-net` enables it, and node:dgram otherwise.
// TCP works as on Node.

import { setImmediate as nextTurn } from "node:timers/promises";
import type { DnsHandle, DnsListener, DnsListenOptions } from "../node/dns/tcp.ts";
import type { OpenUdp, SendPacket } from "../node/dns/udp.ts";
import { listenBoth, openDgram, PACKETS_PER_TURN } from "../node/dns.ts";

export { recurse } from "../node/dns.ts";
export type { DnsHandle, DnsListener, DnsListenOptions } from "../node/dns/tcp.ts";

interface NetAddress {
  transport: "udp";
  hostname: string;
  port: number;
}
/** The part of https://docs.deno.com/api/deno/~/Deno.DatagramConn that is used here. */
interface DatagramConnection {
  readonly addr: NetAddress;
  receive(into: Uint8Array): Promise<[Uint8Array, NetAddress]>;
  send(data: Uint8Array, to: NetAddress): Promise<number>;
  close(): void;
}
interface DenoGlobal {
  listenDatagram?(options: NetAddress & { reuseAddress: boolean }): DatagramConnection;
}
declare const Deno: DenoGlobal;

const PACKET_BYTES_MAX = 65_535;

/** Listens on UDP and TCP, like `listenDns` on Node. */
export function listenDns(handle: DnsHandle, options: DnsListenOptions): Promise<DnsListener> {
  return listenBoth(Deno.listenDatagram === undefined ? openDgram : openDatagrams, handle, options);
}

const openDatagrams: OpenUdp = async (address, port, sharing, receive) => {
  const reuseAddress = sharing === "address";
  const connection = Deno.listenDatagram!({ transport: "udp", hostname: address, port, reuseAddress });
  let open = true;
  const received = receiveAll(connection, receive, () => open);
  return {
    port: connection.addr.port,
    // A failure only means that the client is gone.
    send: (packet, to, hostname) =>
      void connection.send(packet, { transport: "udp", hostname, port: to }).catch(() => {}),
    close: async () => {
      open = false;
      connection.close();
      await received;
    },
  };
};

async function receiveAll(connection: DatagramConnection, receive: SendPacket, isOpen: () => boolean): Promise<void> {
  const buffer = new Uint8Array(PACKET_BYTES_MAX);
  for (let packets = 1; isOpen(); packets++) {
    // Otherwise a flood would keep Deno from reading any TCP socket.
    if (packets % PACKETS_PER_TURN === 0) await nextTurn();
    try {
      const [packet, sender] = await connection.receive(buffer);
      receive(packet, sender.port, sender.hostname);
    } catch {
      // Either the socket was closed, which ends the loop, or a client refused an earlier packet, which is harmless.
      if (isOpen()) await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }
}
