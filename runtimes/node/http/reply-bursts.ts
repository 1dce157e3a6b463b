// Sends the replies of one turn of the event loop together, at its end. Waking a sleeping client costs the kernel more
// than a small write costs the store. In a burst, a client or proxy with many connections is woken only once.
import { setImmediate } from "node:timers";

/** A client works on this many replies while the agent answers further requests. */
const BURST_MAX = 8;

let due: (() => void)[] = [];

/** Calls `send` at the end of this turn, or once the burst is full. It must not throw. */
export function inBurst(send: () => void): void {
  if (due.push(send) === 1) setImmediate(sendAll);
  else if (due.length === BURST_MAX) queueMicrotask(sendAll);
}

function sendAll(): void {
  const sends = due;
  due = [];
  for (const send of sends) send();
}
