// Tells systemd that the agent has started, on Bun.
import { LIBRARY, sendReady, type SocketCalls } from "../systemd-message.ts";

/** The part of https://bun.com/docs/runtime/ffi that is used here. */
interface BunFfi {
  dlopen(library: string, symbols: Record<keyof SocketCalls, object>): { symbols: SocketCalls };
}

/** Tells systemd that the API is ready, if systemd is waiting. @returns the reason for a failure, or null */
export const tellReady = (): string | null => sendReady(openLibrary);

function openLibrary(): SocketCalls {
  // Avoid `import`: bundlers and the other runtimes cannot resolve this module.
  const ffi = process.getBuiltinModule("bun:ffi") as unknown as BunFfi;
  return ffi.dlopen(LIBRARY, {
    socket: { args: ["i32", "i32", "i32"], returns: "i32" },
    sendto: { args: ["i32", "ptr", "usize", "i32", "ptr", "u32"], returns: "i64" },
    close: { args: ["i32"], returns: "i32" },
  }).symbols;
}
