// Ends a request whose body stalls or trickles. `node:http` only has a limit for the whole, which a thin link exceeds.
import type { IncomingMessage } from "node:http";
import { LOWEST_BYTES_PER_MS } from "../../../src/rpc/link/link.ts";

/** Closes the connection once the body is `graceMs` behind the lowest rate. A fast start earns no time beyond that. */
export function requirePace(message: IncomingMessage, graceMs: number): void {
  let dueMs = performance.now() + graceMs;
  const check = (): void => {
    if (message.complete) return;
    const leftMs = dueMs - performance.now();
    if (leftMs > 0) timer = setTimeout(check, leftMs).unref();
    else message.socket.destroy();
  };
  let timer = setTimeout(check, graceMs).unref();
  const arrived = ({ length }: Uint8Array): void => {
    dueMs = Math.min(dueMs + length / LOWEST_BYTES_PER_MS, performance.now() + graceMs);
  };
  const stop = (): void => clearTimeout(timer);
  // A listener for data would start the flow before the body's reader is there.
  message.once("resume", () => message.on("data", arrived));
  message.once("end", stop).once("close", stop);
}
