// Sends one query to a recursor over UDP or TCP, for `DnsSource.recurse`. Each query uses its own socket on a random
// port, and accepts only a reply from the recursor with a matching ID (RFC 5452).

import { connect } from "node:net";
import type { DnsTransport } from "../../../src/dns/source.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { splitAddress } from "../peers/dialler.ts";
import { lookup } from "../lookup/look-up.ts";
import { udpSocketFor } from "../sockets/udp-socket.ts";

/** Limit on queries in flight, so that a flood of external names cannot use up all sockets. */
const UNDER_WAY_MAX = 512;
let underWay = 0;

/**
 * @param recursor `address:port`, with an IPv6 address in brackets
 * @throws OperationalError `timeout`, `unreachable`, or `rate-limited` if too many queries are in flight.
 */
export async function recurse(
  packet: Uint8Array,
  transport: DnsTransport,
  recursor: string,
  timeoutMs: number,
): Promise<Uint8Array> {
  if (underWay >= UNDER_WAY_MAX) throw new OperationalError("rate-limited", "too many recursor queries in flight");
  underWay += 1;
  try {
    return await (transport === "udp" ? askUdp : askTcp)(packet, splitAddress(recursor), timeoutMs);
  } finally {
    underWay -= 1;
  }
}

interface Place {
  host: string;
  port: number;
}

function isReply(reply: Uint8Array, packet: Uint8Array): boolean {
  return reply.length >= 12 && reply[0] === packet[0] && reply[1] === packet[1];
}

function timedOut({ host, port }: Place): OperationalError {
  return new OperationalError("timeout", `recursor ${host}:${port} did not answer in time`);
}

function failed({ host, port }: Place, error: Error): OperationalError {
  return new OperationalError("unreachable", `recursor ${host}:${port}: ${error.message}`, { cause: error });
}

function askUdp(packet: Uint8Array, place: Place, timeoutMs: number): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const socket = udpSocketFor(place.host);
    const end = (settle: () => void): void => {
      clearTimeout(timer);
      socket.removeAllListeners();
      // Ignore errors while the socket closes.
      socket.on("error", () => {});
      socket.close();
      settle();
    };
    const timer = setTimeout(() => end(() => reject(timedOut(place))), timeoutMs);
    socket.on("error", (error) => end(() => reject(failed(place, error))));
    socket.on("message", (reply) => {
      if (isReply(reply, packet)) end(() => resolve(reply));
    });
    // A connected socket receives only the recursor's packets and detects a closed port at once. Use the event: a
    // `connect` callback would also run on failure, hiding the error and sending on an unconnected socket.
    socket.on("connect", () => socket.send(packet));
    socket.connect(place.port, place.host);
  });
}

function askTcp(packet: Uint8Array, place: Place, timeoutMs: number): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: place.host, port: place.port, noDelay: true, lookup });
    let received = Buffer.alloc(0);
    const end = (settle: () => void): void => {
      clearTimeout(timer);
      socket.destroy();
      settle();
    };
    const timer = setTimeout(() => end(() => reject(timedOut(place))), timeoutMs);
    socket.on("error", (error) => end(() => reject(failed(place, error))));
    socket.on("close", () => end(() => reject(failed(place, new Error("closed without an answer")))));
    socket.on("connect", () => {
      const length = Buffer.alloc(2);
      length.writeUInt16BE(packet.length);
      socket.write(Buffer.concat([length, packet]));
    });
    socket.on("data", (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      const last = received.length < 2 ? Number.POSITIVE_INFINITY : 2 + received.readUInt16BE();
      if (received.length < last) return;
      const reply = received.subarray(2, last);
      end(() =>
        isReply(reply, packet)
          ? resolve(reply)
          : reject(failed(place, new Error("the reply does not match the query"))),
      );
    });
  });
}
