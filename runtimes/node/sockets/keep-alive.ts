// TCP keep-alive (RFC 9293, 3.8.4). It ends a quiet connection whose other side has vanished, which would otherwise go
// on counting toward the limits on connections. Node and Bun send ten probes, a second apart.
import type { Socket } from "node:net";
import { CANNOT_SET_KEEP_ALIVE_INTERVAL } from "../workarounds.ts";

/** The silence before the first probe. */
const IDLE_MS = 30_000;
const PROBE_MS = 2000;

/**
 * Deno leaves the system's 75 s between probes. But whenever the idle time is set, Linux probes a connection that has
 * been quiet for that long. So it is set again and again.
 */
const NEEDS_PACING = CANNOT_SET_KEEP_ALIVE_INTERVAL && process.platform === "linux";
const paced = new Set<Socket>();
let timer: NodeJS.Timeout | undefined;
let rounds = 0;

/** Turns keep-alive on for a TCP socket. */
export function keepAlive(socket: Socket): void {
  if (socket.destroyed) return;
  if (socket.connecting) return void socket.once("connect", () => keepAlive(socket));
  socket.setKeepAlive(true, IDLE_MS);
  if (!NEEDS_PACING || paced.has(socket)) return;
  paced.add(socket);
  socket.once("close", () => paced.delete(socket));
  timer ??= setInterval(pace, PROBE_MS).unref();
}

function pace(): void {
  // The runtime skips a call that changes nothing.
  const idleMs = IDLE_MS - (++rounds % 2) * 1000;
  for (const socket of paced) {
    if (socket.destroyed) paced.delete(socket);
    else socket.setKeepAlive(true, idleMs);
  }
  if (paced.size > 0) return;
  clearInterval(timer);
  timer = undefined;
}
