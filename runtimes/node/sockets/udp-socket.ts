// Outgoing UDP sockets. They are connected, because only then does the system report a closed port.
import { createSocket, type Socket } from "node:dgram";
import type { LookupAddress } from "node:dns";
import { isIP } from "node:net";
import { unlessAborted } from "../../../src/host/unless-aborted.ts";
import { checkLookup } from "../checks/check-lookup.ts";
import { lookup } from "../lookup/look-up.ts";

/** Connects a socket, passes it to `use` and closes it. Rejects on any socket error, or when `signal` aborts. */
export async function withUdpSocket(
  { host, port }: { host: string; port: number },
  signal: AbortSignal,
  use: (socket: Socket) => Promise<unknown>,
): Promise<void> {
  const address = isIP(host) === 0 ? await unlessAborted(addressOf(host), signal) : host;
  signal.throwIfAborted();
  const socket = createSocket(isIP(address) === 6 ? "udp6" : "udp4");
  const used = new Promise((resolve, reject) => {
    socket.on("error", reject);
    socket.once("connect", () => void use(socket).then(resolve, reject));
    socket.connect(port, address);
  });
  try {
    await unlessAborted(used, signal);
  } finally {
    socket.close();
  }
}

/** Creates a socket that will be connected to `host`. A name stands for its IPv4 address. */
export function udpSocketFor(host: string): Socket {
  if (host.includes(":")) return createSocket("udp6");
  return createSocket({
    type: "udp4",
    lookup: (name, _family, done) => lookup(name || "0.0.0.0", { family: 4 }, done as never),
  });
}

/** Sends one datagram on a connected socket. */
export function sendDatagram(socket: Socket, bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => socket.send(bytes, (error) => (error ? reject(error) : resolve())));
}

/** Prefers IPv4, because UDP has no handshake that would show which address works. */
function addressOf(host: string): Promise<string> {
  return new Promise((resolve, reject) => {
    checkLookup(host, {}, (error, found) => {
      const all = error ? [] : (found as LookupAddress[]);
      const chosen = all.find(({ family }) => family === 4) ?? all[0];
      if (chosen === undefined) reject(new Error(`lookup ${host}: no such host`));
      else resolve(chosen.address);
    });
  });
}
