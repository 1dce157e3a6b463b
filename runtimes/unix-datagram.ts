// Unix datagram sockets on Linux. No runtime offers them, but Bun and Deno can call the C library.

/** The C library functions that are used here. */
interface SocketCalls {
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

const LIBRARY = "libc.so.6";
const AF_UNIX = 1;
const SOCK_DGRAM = 2;
/** Child processes must not inherit the socket. */
const SOCK_CLOEXEC = 0x8_0000;
const MSG_DONTWAIT = 0x40;

/** The part of https://bun.com/docs/runtime/ffi and https://docs.deno.com/api/deno/~/Deno.dlopen that is used here. */
interface Ffi {
  dlopen(library: string, symbols: Record<keyof SocketCalls, object>): { symbols: SocketCalls };
}
declare const Deno: Ffi;

/** True if `sendUnixDatagram` works here. */
export const hasUnixDatagrams: boolean = process.platform === "linux" && ("Bun" in globalThis || "Deno" in globalThis);

let library: SocketCalls | undefined;

/**
 * Sends one datagram. Returns false if it was not taken.
 * @param whenFull `block` stops the whole process until the receiver has room.
 * @throws if the C library cannot be loaded.
 */
export function sendUnixDatagram(path: string, message: Uint8Array, whenFull: "block" | "fail"): boolean {
  library ??= openLibrary();
  const address = socketAddress(path);
  const socket = library.socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const flags = whenFull === "block" ? 0 : MSG_DONTWAIT;
  const sent = Number(library.sendto(socket, message, message.length, flags, address, address.length));
  library.close(socket);
  return sent === message.length;
}

function openLibrary(): SocketCalls {
  if ("Deno" in globalThis)
    return Deno.dlopen(LIBRARY, {
      socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
      sendto: { parameters: ["i32", "buffer", "usize", "i32", "buffer", "u32"], result: "isize" },
      close: { parameters: ["i32"], result: "i32" },
    }).symbols;
  // Avoid `import`: bundlers and the other runtimes cannot resolve this module.
  const ffi = process.getBuiltinModule("bun:ffi") as unknown as Ffi;
  return ffi.dlopen(LIBRARY, {
    socket: { args: ["i32", "i32", "i32"], returns: "i32" },
    sendto: { args: ["i32", "ptr", "usize", "i32", "ptr", "u32"], returns: "i64" },
    close: { args: ["i32"], returns: "i32" },
  }).symbols;
}

/** Builds Linux's `struct sockaddr_un`. A leading "@" marks an abstract socket and becomes a zero byte. */
function socketAddress(path: string): Uint8Array {
  const name = Buffer.from(path.startsWith("@") ? `\0${path.slice(1)}` : `${path}\0`);
  const family = new Uint8Array(Uint16Array.of(AF_UNIX).buffer);
  return Buffer.concat([family, name]);
}
