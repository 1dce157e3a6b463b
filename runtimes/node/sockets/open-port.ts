// Opens every TCP port and Unix socket of an agent, with TLS as an option. The protocol's server does not know about
// TLS: it is given each connection after the handshake.
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { OperationalError } from "../../../src/types/error.ts";
import { plainAddress, joinHostPort } from "../../../src/util/ip-address.ts";
import { bindUnix, type UnixSocket } from "./unix-socket.ts";
import { type AcceptTime, connectionOf } from "./connection.ts";
import { keepAlive } from "./keep-alive.ts";
import { REPORTS_MISSING_ADDRESS_AS_EINVAL } from "../workarounds.ts";

/** Performs the handshake on a new connection. Calls `ready` with the socket to serve, or closes the connection. */
export type TlsAcceptor = (socket: Socket, ready: (socket: Socket) => void) => void;

/** Options for `listen`. */
export interface ListenOptions {
  /** With `tls`, nothing is read from a new connection until this calls `start`. */
  pace?: ((start: (arrival: AcceptTime) => void) => void) | undefined;
  address: string;
  port: number;
  /** Listen here instead of on the address and port. */
  unix?: UnixSocket | undefined;
  /** Length of the kernel's queue of pending connections. */
  backlog?: number;
  /** As in Go, 0.0.0.0 then stands for the IPv6 addresses too. IPv4 clients may appear as `::ffff:a.b.c.d`. */
  bothFamilies?: boolean;
  tls?: TlsAcceptor | undefined;
  /** Sees each connection first, before any handshake, and may destroy it. */
  admit?: (socket: Socket) => void;
}

/** An open port. */
export interface Listener {
  readonly port: number;
  /** Stops listening, and resolves once all connections have closed. */
  close(): Promise<void>;
}

/** A port that can close before its connections. */
export interface OpenPort extends Listener {
  /** Refuses new connections. `close` must follow. */
  stopAccepting(): void;
}

function openPort(listener: Listener, closeConnections?: () => void): OpenPort {
  let closing: Promise<void> | undefined;
  return {
    port: listener.port,
    stopAccepting: () => void (closing ??= listener.close()),
    close() {
      closeConnections?.();
      return (closing ??= listener.close());
    },
  };
}

/** Serves a port with `server`. @throws OperationalError with the address if it cannot be bound. */
export async function listen(server: Server, options: ListenOptions): Promise<OpenPort> {
  const { tls, pace } = options;
  if (tls === undefined) return openPort(await bind(server, options));
  const front = createServer({ noDelay: true, allowHalfOpen: true, pauseOnConnect: pace !== undefined });
  const open = new Set<Socket>();
  const track = (socket: Socket): void => {
    if (open.has(socket)) return;
    open.add(socket);
    socket.on("error", () => socket.destroy()).once("close", () => open.delete(socket));
  };
  const start = (raw: Socket): void => {
    if (raw.destroyed) return;
    tls(raw, (socket) => {
      track(socket);
      server.emit("connection", socket);
      socket.resume();
    });
  };
  front.on("connection", (raw: Socket) => {
    track(raw);
    // One that is to be refused must get its reply before the limits close it.
    if (pace === undefined || connectionOf(raw).isDismissed) start(raw);
    else
      pace((arrival) => {
        connectionOf(raw).arrival = arrival;
        start(raw);
      });
  });
  const listener = await bind(front, options);
  // `node:http` starts to enforce its timeouts on this event.
  server.emit("listening");
  return openPort(listener, () => {
    server.close(() => {});
    for (const socket of [...open].reverse()) socket.destroy();
  });
}

/** The address of a socket's client, or "". An IPv4 client has its own spelling, whichever family the port has. */
export const addressOf = ({ remoteAddress = "" }: Pick<Socket, "remoteAddress">): string => plainAddress(remoteAddress);

let accepted = 0;

/** How many connections this process has accepted. libuv takes one from each port in a turn of the event loop. */
export const acceptedCount = (): number => accepted;

async function bind(server: Server, options: ListenOptions): Promise<Listener> {
  const { address, unix, bothFamilies, admit } = options;
  if (admit !== undefined) server.prependListener("connection", admit);
  server.on("connection", () => void accepted++);
  if (unix !== undefined) {
    await bindUnix(server, unix);
    return { port: 0, close: () => close(server) };
  }
  server.prependListener("connection", keepAlive);
  // A machine without IPv6 refuses this. Any other error comes again with the address that was given.
  const isWide = bothFamilies === true && address === "0.0.0.0";
  const port = isWide ? await bindTcp(server, { ...options, address: "::" }).catch(() => null) : null;
  if (port === null) return { port: await bindTcp(server, options), close: () => close(server) };
  // Some systems keep the families apart. On the others, the port is now in use.
  const ipv4 = createServer({ noDelay: true, allowHalfOpen: true });
  ipv4.on("connection", (socket) => server.emit("connection", socket));
  await bindTcp(ipv4, { ...options, port }).catch(() => {});
  return { port, close: async () => void (await Promise.all([close(server), ipv4.listening && close(ipv4)])) };
}

const close = (server: Server): Promise<void> => new Promise((closed) => server.close(() => closed()));

function bindTcp(server: Server, { address, port, backlog }: ListenOptions): Promise<number> {
  return new Promise((resolve, reject) => {
    // The handler stays. A later error is a failed accept, which leaves the port open.
    server.on("error", (error) => reject(listenError(error, address, port)));
    server.listen({ host: address, port, backlog }, () => resolve((server.address() as AddressInfo).port));
  });
}

/** Accepts every connection without TLS. With it, `node:net` owns the port, which works alike on all runtimes. */
export const withoutHandshake: TlsAcceptor = (socket, ready) => ready(socket);

/** Builds an error that names the address that could not be bound, and how to fix it. */
export function listenError(error: NodeJS.ErrnoException, address: string, port: number): OperationalError {
  const where = joinHostPort(address, port);
  const why =
    error.code === "EADDRINUSE"
      ? "the port is in use; stop the other process or choose another port"
      : error.code === "EADDRNOTAVAIL" || (error.code === "EINVAL" && REPORTS_MISSING_ADDRESS_AS_EINVAL)
        ? "this machine has no such address; if it has a new one, replace the old one in the flags and in every " +
          "configuration file, such as init.hcl (bind_addr, advertise_addr, addresses), and start again"
        : error.code === "EACCES"
          ? "no permission to listen on this port"
          : error.message;
  return new OperationalError("unreachable", `listen ${where}: ${why}`, { cause: error });
}
