// DNS over UDP, on whatever socket a runtime has. A reply must leave from the address that was asked, or the client
// drops it. No runtime tells that address, so "all addresses" means one socket for each. See DESIGN.md.
import { readFile } from "node:fs/promises";
import { OperationalError } from "../../../src/types/error.ts";
import { plainAddress } from "../../../src/util/ip-address.ts";
import { memoryShare } from "../../../src/util/memory-budget.ts";
import { watchKernelDrops } from "./kernel-drops.ts";
import { UdpBacklog } from "./udp-backlog.ts";
import { memoryLimit } from "../host/memory-limit.ts";
import type { DnsHandle, DnsListener, DnsListenOptions } from "./tcp.ts";
import { ownAddresses } from "../host/facts.ts";
import { listenError } from "../sockets/open-port.ts";

/**
 * The memory assumed for one pending query, which limits how many may wait. The agent sheds most queries by how long
 * they have waited. This limit is for those that it cannot judge so, such as cached ones.
 */
const QUERY_BYTES = 4096;
const SOCKETS_MAX = 256;
const SCAN_MS = 1000;
/** A machine with thousands of addresses spends at most this share of its time on listing them. */
const SCAN_SHARE = 1 / 200;
/**
 * On Linux, all of 127/8 is local, but only 127.0.0.1 is listed. These others are in common use, so they get sockets
 * too.
 */
const LOOPBACK_ALIASES = [...Array.from({ length: 11 }, (_, at) => `127.0.0.${at + 1}`), "127.0.0.53", "127.0.1.1"];
const FIRST_UNPRIVILEGED_PORT = 1024;

/** How sockets share a port: by SO_REUSEPORT, by SO_REUSEADDR, or not at all. */
export type Sharing = "port" | "address" | "none";

/** Sends a packet, or drops it. */
export type SendPacket = (packet: Uint8Array, port: number, address: string) => void;

/** A bound socket. */
export interface UdpSocket extends DnsListener {
  readonly send: SendPacket;
  /** As `BacklogHost.limit`. Absent if the socket has only the system's small buffer. */
  limit?(packets: number): void;
}

/** Binds a socket, which passes its packets to `receive`. Rejects with the runtime's error. */
export type OpenUdp = (address: string, port: number, sharing: Sharing, receive: SendPacket) => Promise<UdpSocket>;

/** @throws OperationalError that names the address. */
export async function listenDnsUdp(open: OpenUdp, handle: DnsHandle, options: DnsListenOptions): Promise<DnsListener> {
  const { address, port } = options;
  const sockets = new Sockets(open, handle, options);
  try {
    // Unshared at first, so that a port in use is an error.
    await sockets.add(address);
    if ((address === "0.0.0.0" || address === "::") && ownAddresses() !== null) await sockets.spread();
    return sockets;
  } catch (error) {
    await sockets.close();
    throw error instanceof OperationalError ? error : listenError(error as NodeJS.ErrnoException, address, port);
  }
}

/** The sockets of one port. */
class Sockets {
  port: number;
  readonly #open: OpenUdp;
  readonly #handle: DnsHandle;
  readonly #options: DnsListenOptions;
  readonly #byAddress = new Map<string, UdpSocket>();
  readonly #countDrops = watchKernelDrops((count) => this.#options.report?.dropped?.(count));
  #sharing: Sharing = "none";
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;
  #isLookingUp = false;

  constructor(open: OpenUdp, handle: DnsHandle, options: DnsListenOptions) {
    this.#open = open;
    this.#handle = handle;
    this.#options = options;
    this.port = options.port;
  }

  async add(address: string): Promise<void> {
    let socket: UdpSocket | undefined;
    const send: SendPacket = (...packet) => socket?.send(...packet);
    const reply = isWildcard(address) ? this.#fromAskedAddress(send) : send;
    const backlog = new UdpBacklog({
      now: () => performance.now(),
      limit: (packets) => socket?.limit?.(packets),
      busy: () => this.#countDrops(this.port),
    });
    const receive = answering(this.#handle, this.#options, backlog, reply);
    socket = await this.#open(address, this.port, this.#sharing, receive);
    if (this.#isClosed || this.#byAddress.has(address)) return socket.close();
    this.#byAddress.set(address, socket);
    this.port = socket.port;
  }

  /** Replaces the one socket by one for each address. A wildcard stays for new addresses if the port can be shared. */
  async spread(): Promise<void> {
    // With SO_REUSEADDR, any user could take over an unprivileged port.
    const ways = this.port < FIRST_UNPRIVILEGED_PORT ? (["port", "address"] as const) : (["port"] as const);
    for (this.#sharing of [...ways, "none" as const]) {
      await this.#closeAll();
      if (this.#sharing === "none" || ((await this.#tryAdd("0.0.0.0")) && (await this.#tryAdd("127.0.0.1")))) break;
    }
    await this.#scan();
    if (this.#byAddress.size === 0) await this.add(this.#options.address);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    await this.#closeAll();
  }

  async #closeAll(): Promise<void> {
    await Promise.all([...this.#byAddress.keys()].map((address) => this.#remove(address)));
  }

  async #remove(address: string): Promise<void> {
    const socket = this.#byAddress.get(address);
    this.#byAddress.delete(address);
    await socket?.close();
  }

  async #tryAdd(address: string): Promise<boolean> {
    if (!this.#isClosed && !this.#byAddress.has(address) && this.#byAddress.size < SOCKETS_MAX)
      await this.add(address).catch(() => {});
    return this.#byAddress.has(address);
  }

  /** Follows the machine's addresses. One that cannot be bound yet is tried again. */
  async #scan(): Promise<void> {
    const startMs = performance.now();
    const own = ownAddresses();
    const pauseMs = Math.max(SCAN_MS, (performance.now() - startMs) / SCAN_SHARE);
    // A link-local address needs its zone.
    const wanted = new Set([...LOOPBACK_ALIASES, ...(own ?? []).filter((address) => !address.startsWith("fe80:"))]);
    for (const address of own === null ? [] : this.#byAddress.keys())
      if (!wanted.has(address) && !isWildcard(address) && !address.startsWith("127.")) await this.#remove(address);
    for (const address of this.#sharing === "none" ? wanted : ["::", ...wanted]) await this.#tryAdd(address);
    if (!this.#isClosed) this.#timer = setTimeout(() => void this.#scan(), pauseMs).unref();
  }

  /**
   * The wildcard socket gets the queries to addresses that have no socket of their own, and cannot tell which address
   * was asked. For a local client, Linux's table of sockets shows that, and the reply is sent from there.
   */
  #fromAskedAddress(otherwise: SendPacket): SendPacket {
    return (packet, port, address) => {
      if (this.#sharing === "none" || this.#isLookingUp || !address.startsWith("127."))
        return otherwise(packet, port, address);
      this.#isLookingUp = true;
      const copy = packet.slice();
      void loopbackPeerOf(port, this.port).then(async (asked) => {
        const socket = asked !== null && (await this.#tryAdd(asked)) ? this.#byAddress.get(asked) : undefined;
        this.#isLookingUp = false;
        if (!this.#isClosed) (socket?.send ?? otherwise)(copy, port, address);
      });
    };
  }
}

const isWildcard = (address: string): boolean => address === "0.0.0.0" || address === "::";

/** The address in 127/8 that a local socket is connected to, by Linux's table. Null if that is not known. */
async function loopbackPeerOf(ownPort: number, peerPort: number): Promise<string | null> {
  const hex = (port: number): string => port.toString(16).toUpperCase().padStart(4, "0");
  const table = await readFile("/proc/net/udp", "latin1").catch(() => "");
  const [, reversed] = new RegExp(`:${hex(ownPort)} ([0-9A-F]{6}7F):${hex(peerPort)} `).exec(table) ?? [];
  return reversed === undefined ? null : Buffer.from(reversed, "hex").toReversed().join(".");
}

/** Answers packets, synchronously if possible. It never throws: the handler's errors go to `onError`. */
function answering(
  handle: DnsHandle,
  { onError, report }: DnsListenOptions,
  backlog: UdpBacklog,
  send: SendPacket,
): SendPacket {
  const waitingMax = memoryShare({ memoryBytes: memoryLimit() }, "waiting") / QUERY_BYTES;
  let waiting = 0;
  const answerLater = async (pending: Promise<Uint8Array | null>, port: number, address: string): Promise<void> => {
    waiting += 1;
    try {
      const answer = await pending;
      if (answer !== null) send(answer, port, address);
    } catch (error) {
      onError?.(error);
    } finally {
      waiting -= 1;
    }
  };
  return (packet, port, address) => {
    if (!backlog.admit() || waiting >= waitingMax) return report?.dropped?.(1);
    try {
      const answer = handle(packet, "udp", plainAddress(address));
      if (answer instanceof Promise) void answerLater(answer, port, address);
      else if (answer !== null) send(answer, port, address);
    } catch (error) {
      onError?.(error);
    }
  };
}
