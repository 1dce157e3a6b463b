// Delivers statsd lines. Each batch gets a new socket, so a server that has restarted or moved is found again.
// https://docs.datadoghq.com/developers/dogstatsd/unix_socket/
import { connect, type NetConnectOpts } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import type { StatsdAddress } from "../../../src/config/config-types.ts";
import { unlessAborted } from "../../../src/host/unless-aborted.ts";
import { messageOf } from "../../../src/util/error-reason.ts";
import { sendUnixDatagram } from "../../unix-datagram.ts";
import { checkLookup } from "../checks/check-lookup.ts";
import { sendDatagram, withUdpSocket } from "../sockets/udp-socket.ts";

/** Fits in an Ethernet frame. */
const UDP_BYTES_MAX = 1400;
/** The size of DogStatsD's read buffer. */
const UNIX_BYTES_MAX = 8192;
/** A burst would overflow the receiver's buffer. The pause also gives ICMP errors time to arrive. */
const UDP_PAUSE_MS = 1;
const UNIX_RETRY_MS = 10;
const UNIX_ATTEMPTS = 20;

/** Implements `Platform.sendStatsd`. */
export async function sendStatsd(address: StatsdAddress, lines: readonly string[], signal: AbortSignal): Promise<void> {
  if ("path" in address) return sendUnix(address, packetsOf(lines, UNIX_BYTES_MAX), signal);
  const packets = packetsOf(lines, UDP_BYTES_MAX);
  if (address.network === "tcp")
    return sendStream({ ...address, autoSelectFamily: true, lookup: checkLookup }, packets, signal);
  return withUdpSocket(address, signal, async (socket) => {
    for (const packet of packets) {
      await sendDatagram(socket, packet);
      await pause(UDP_PAUSE_MS);
    }
  });
}

/** Packs whole lines. A line over the limit gets its own packet. */
function packetsOf(lines: readonly string[], bytesMax: number): Buffer[] {
  const packets: string[] = [];
  let room = 0;
  for (const line of lines) {
    const bytes = Buffer.byteLength(line) + 1;
    if (bytes > room) {
      packets.push("");
      room = bytesMax;
    }
    packets[packets.length - 1] += `${line}\n`;
    room -= bytes;
  }
  return packets.map((packet) => Buffer.from(packet));
}

async function sendUnix(
  { network, path }: StatsdAddress & { path: string },
  packets: Buffer[],
  signal: AbortSignal,
): Promise<void> {
  if (network !== "unixgram") {
    try {
      return await sendStream({ path }, packets.flatMap(withLength), signal);
    } catch (error) {
      const takesDatagrams = (error as NodeJS.ErrnoException).code === "EPROTOTYPE";
      if (network === "unixstream" || !takesDatagrams) throw error;
    }
  }
  for (const packet of packets) {
    signal.throwIfAborted();
    for (let attempt = 1; !isTaken(path, packet); attempt++) {
      if (attempt === UNIX_ATTEMPTS) throw new Error(`the socket ${path} is missing, full or not writable`);
      await pause(UNIX_RETRY_MS);
    }
  }
}

function isTaken(path: string, packet: Buffer): boolean {
  try {
    return sendUnixDatagram(path, packet, "fail");
  } catch (error) {
    throw new Error(`${messageOf(error)}. Otherwise use UDP, or Datadog's dogstatsd_stream_socket`, { cause: error });
  }
}

function withLength(packet: Buffer): Buffer[] {
  const length = Buffer.alloc(4);
  length.writeUInt32LE(packet.length);
  return [length, packet];
}

async function sendStream(to: NetConnectOpts, packets: Buffer[], signal: AbortSignal): Promise<void> {
  const socket = connect(to);
  const sent = new Promise((resolve, reject) => {
    socket.on("error", reject).once("finish", resolve);
    socket.once("connect", () => socket.end(Buffer.concat(packets)));
  });
  try {
    await unlessAborted(sent, signal);
  } finally {
    socket.destroy();
  }
}
