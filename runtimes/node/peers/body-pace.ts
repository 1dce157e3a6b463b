// Ends a request whose body stalls or trickles. `node:http` only has a limit for the whole, which a thin link exceeds.
import type { IncomingMessage } from "node:http";
import { ProgressTimeout } from "../../../src/rpc/link/progress-timeout.ts";
import { backgroundClock } from "../../timeout-clocks.ts";

/** Closes the connection once the body is `graceMs` behind the lowest rate. A fast start earns no time beyond that. */
export function requirePace(message: IncomingMessage, graceMs: number): void {
  const timeout = new ProgressTimeout(backgroundClock, graceMs, () => {
    if (!message.complete) message.socket.destroy();
  });
  timeout.resume();
  const arrived = ({ length }: Uint8Array): void => timeout.moved(length);
  const stop = (): void => timeout.pause();
  // A listener for data would start the flow before the body's reader is there.
  message.once("resume", () => message.on("data", arrived));
  message.once("end", stop).once("close", stop);
}
