// Tells systemd that the agent has started, on Deno.
import { LIBRARY, sendReady, type SocketCalls } from "../systemd-message.ts";

/** The part of https://docs.deno.com/api/deno/~/Deno.dlopen that is used here. */
interface DenoGlobal {
  dlopen(library: string, symbols: Record<keyof SocketCalls, object>): { symbols: SocketCalls };
}
declare const Deno: DenoGlobal;

/** Tells systemd that the API is ready, if systemd is waiting. @returns the reason for a failure, or null */
export const tellReady = (): string | null => sendReady(openLibrary);

function openLibrary(): SocketCalls {
  return Deno.dlopen(LIBRARY, {
    socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
    sendto: { parameters: ["i32", "buffer", "usize", "i32", "buffer", "u32"], result: "isize" },
    close: { parameters: ["i32"], result: "i32" },
  }).symbols;
}
