// Unix datagram sockets on Linux. No runtime offers them, but each can call the C library.

/** The C library functions that are used here. */
interface SocketCalls {
  socket(family: number, type: number, protocol: number): number;
  sendto(
    socket: number,
    bytes: Uint8Array,
    length: bigint,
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

let library: SocketCalls | undefined;

/**
 * Sends one datagram. Returns false if it was not taken.
 * @param whenFull `block` stops the whole process until the receiver has room.
 * @throws if this is not Linux, or the runtime cannot or may not call the C library.
 */
export function sendUnixDatagram(path: string, message: Uint8Array, whenFull: "block" | "fail"): boolean {
  library ??= openLibrary();
  const address = socketAddress(path);
  const socket = library.socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const flags = whenFull === "block" ? 0 : MSG_DONTWAIT;
  const sent = Number(library.sendto(socket, message, BigInt(message.length), flags, address, address.length));
  library.close(socket);
  return sent === message.length;
}

function openLibrary(): SocketCalls {
  if (process.platform !== "linux") throw new Error("Unix datagram sockets need Linux");
  if ("Deno" in globalThis)
    return Deno.dlopen(LIBRARY, {
      socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
      sendto: { parameters: ["i32", "buffer", "usize", "i32", "buffer", "u32"], result: "isize" },
      close: { parameters: ["i32"], result: "i32" },
    }).symbols;
  if (!("Bun" in globalThis))
    return nodeFfi().dlopen(LIBRARY, {
      socket: { arguments: ["i32", "i32", "i32"], return: "i32" },
      sendto: { arguments: ["i32", "buffer", "u64", "i32", "buffer", "u32"], return: "i64" },
      close: { arguments: ["i32"], return: "i32" },
    }).functions;
  // Avoid `import`: bundlers and the other runtimes cannot resolve this module.
  const ffi = process.getBuiltinModule("bun:ffi") as unknown as Ffi;
  return ffi.dlopen(LIBRARY, {
    socket: { args: ["i32", "i32", "i32"], returns: "i32" },
    sendto: { args: ["i32", "ptr", "usize", "i32", "ptr", "u32"], returns: "i64" },
    close: { args: ["i32"], returns: "i32" },
  }).symbols;
}

/** Node warns that the module is experimental when it loads it. Users did not ask for it, so they are spared that. */
function nodeFfi(): typeof import("node:ffi") {
  // oxlint-disable-next-line typescript/unbound-method -- it is only put back
  const { emitWarning } = process;
  process.emitWarning = () => {};
  try {
    const ffi = process.getBuiltinModule("node:ffi");
    if (ffi === undefined)
      throw new Error("Unix datagram sockets need node:ffi: use an official build of Node 26.9 or later, with FFI on");
    return ffi;
  } finally {
    process.emitWarning = emitWarning;
  }
}

/** Builds Linux's `struct sockaddr_un`. A leading "@" marks an abstract socket and becomes a zero byte. */
function socketAddress(path: string): Uint8Array {
  const name = Buffer.from(path.startsWith("@") ? `\0${path.slice(1)}` : `${path}\0`);
  const family = new Uint8Array(Uint16Array.of(AF_UNIX).buffer);
  return Buffer.concat([family, name]);
}
