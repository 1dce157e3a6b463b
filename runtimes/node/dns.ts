// The DNS listener on `node:dgram` and `node:net`, with UDP and TCP on one port, and the recursor client. Bun and Deno
// reuse the TCP and recursor code, and use their own UDP sockets where those are faster.

import { createSocket, type Socket } from "node:dgram";
import { isIPv6 } from "node:net";
import { OperationalError } from "../../src/types/error.ts";
import { plainAddress } from "../../src/util/ip-address.ts";
import { type DnsHandle, type DnsListener, type DnsListenOptions, listenDnsTcp } from "./dns-tcp.ts";
import { listenError } from "./open-port.ts";

export { recurse } from "./recursor-sockets.ts";

/** The requested receive buffer size. The kernel may cap it. */
const RECEIVE_BYTES = 4 * 1024 * 1024;
/** Limit on unanswered UDP queries. Further packets are dropped. */
const WAITING_MAX = 4096;
/** With port 0, how many UDP ports to try in order to find one that is also free for TCP. */
const PORT_TRIES = 10;

/** Listens on UDP and TCP. Port 0 takes any port free for both. @throws OperationalError that names the address. */
export function listenDns(handle: DnsHandle, options: DnsListenOptions): Promise<DnsListener> {
  return listenBoth(listenDnsUdp, handle, options);
}

/** Starts a UDP listener and a TCP listener on the same port. */
export async function listenBoth(
  listenUdp: (handle: DnsHandle, options: DnsListenOptions) => Promise<DnsListener>,
  handle: DnsHandle,
  options: DnsListenOptions,
): Promise<DnsListener> {
  for (let tries = 1; ; tries += 1) {
    const udp = await listenUdp(handle, options);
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

/** Listens on UDP only. */
export async function listenDnsUdp(handle: DnsHandle, options: DnsListenOptions): Promise<DnsListener> {
  const ipv6 = isIPv6(options.address);
  const socket = createSocket({
    type: ipv6 ? "udp6" : "udp4",
    recvBufferSize: RECEIVE_BYTES,
    // Replies go to a packet's source address, so there is nothing to resolve.
    lookup: (hostname, _options, found) => found(null, hostname, ipv6 ? 6 : 4),
  });
  await bind(socket, options);
  // Failed sends (a client that is gone) are reported here, too.
  socket.on("error", () => {});
  const udp = new UdpAnswers(handle, options.onError, (answer, port, address) => {
    socket.send(answer, 0, answer.length, port, address);
  });
  socket.on("message", (packet, sender) => udp.answer(packet, sender.port, sender.address));
  return { port: socket.address().port, close: () => new Promise((resolve) => socket.close(() => resolve())) };
}

function bind(socket: Socket, { address, port }: DnsListenOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    const failed = (error: NodeJS.ErrnoException): void => {
      socket.close();
      reject(listenError(error, address, port));
    };
    socket.once("error", failed);
    socket.bind({ address, port }, () => {
      socket.off("error", failed);
      resolve();
    });
  });
}

/** Answers UDP packets, synchronously if possible. Shared by all runtimes. */
export class UdpAnswers {
  readonly #handle: DnsHandle;
  readonly #onError: ((error: unknown) => void) | undefined;
  readonly #send: (answer: Uint8Array, port: number, address: string) => void;
  #waiting = 0;

  constructor(
    handle: DnsHandle,
    onError: ((error: unknown) => void) | undefined,
    send: (answer: Uint8Array, port: number, address: string) => void,
  ) {
    this.#handle = handle;
    this.#onError = onError;
    this.#send = send;
  }

  /** Never throws. Handler errors go to `onError`. */
  answer(packet: Uint8Array, port: number, address: string): void {
    if (this.#waiting >= WAITING_MAX) return;
    try {
      const answer = this.#handle(packet, "udp", plainAddress(address));
      if (answer instanceof Promise) void this.#answerLater(answer, port, address);
      else if (answer !== null) this.#send(answer, port, address);
    } catch (error) {
      this.#onError?.(error);
    }
  }

  async #answerLater(pending: Promise<Uint8Array | null>, port: number, address: string): Promise<void> {
    this.#waiting += 1;
    try {
      const answer = await pending;
      if (answer !== null) this.#send(answer, port, address);
    } catch (error) {
      this.#onError?.(error);
    } finally {
      this.#waiting -= 1;
    }
  }
}

/** Converts a bind error from Bun's or Deno's UDP socket to the wording used on Node. */
export function udpListenError(error: unknown, { address, port }: DnsListenOptions): OperationalError {
  const cause = error instanceof Error ? error : new Error(String(error));
  return listenError(cause as NodeJS.ErrnoException, address, port);
}
