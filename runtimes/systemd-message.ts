// A service tells systemd that it has started by sending a datagram to NOTIFY_SOCKET (sd_notify(3)). Bun and Deno have
// no Unix datagram sockets, but they can call the C library.

/** The C library functions that are used here. */
export interface SocketCalls {
  socket(family: number, type: number, protocol: number): number;
  sendto(
    socket: number,
    bytes: Uint8Array,
    length: number,
    flags: number,
    address: Uint8Array,
    addressLength: number,
  ): number | bigint;
  close(socket: number): number;
}

/** The C library on distributions that use systemd. */
export const LIBRARY = "libc.so.6";
const AF_UNIX = 1;
const SOCK_DGRAM = 2;

/**
 * Sends READY=1 if systemd expects it.
 * @param load opens the C library, and may throw
 * @returns the reason for a failure; null if the message was sent or is not expected
 */
export function sendReady(load: () => SocketCalls): string | null {
  const path = takeNotifySocket();
  if (path === "") return null;
  const another = anotherMain();
  if (another !== null) return another;
  try {
    const calls = load();
    const message = Buffer.from("READY=1");
    const address = socketAddress(path);
    const socket = calls.socket(AF_UNIX, SOCK_DGRAM, 0);
    const sent = Number(calls.sendto(socket, message, message.length, 0, address, address.length));
    calls.close(socket);
    return sent === message.length ? null : `nothing can be sent to ${path}`;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Returns NOTIFY_SOCKET ("" if unset) and removes it, so that child processes cannot notify on the agent's behalf. */
export function takeNotifySocket(): string {
  const { NOTIFY_SOCKET: path = "" } = process.env;
  delete process.env.NOTIFY_SOCKET;
  return path;
}

/**
 * Returns an explanation if this is known not to be the service's main process, otherwise null. systemd normally
 * ignores messages from other processes.
 */
export function anotherMain(): string | null {
  const { SYSTEMD_EXEC_PID: main } = process.env;
  if (main === undefined || main === String(process.pid)) return null;
  return `the unit starts process ${main}, which started this one: let it start the agent itself, without npm or a shell`;
}

/** Builds Linux's `struct sockaddr_un`. A leading "@" marks an abstract socket and becomes a zero byte. */
function socketAddress(path: string): Uint8Array {
  const name = Buffer.from(path.startsWith("@") ? `\0${path.slice(1)}` : `${path}\0`);
  const family = new Uint8Array(Uint16Array.of(AF_UNIX).buffer);
  return Buffer.concat([family, name]);
}
