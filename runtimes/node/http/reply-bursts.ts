// Sends the replies of one turn of the event loop together, at its end. Waking a sleeping client costs the kernel more
// than a small write costs the store. In a burst, a client or proxy with many connections is woken only once.
import { setImmediate } from "node:timers";

let due: (() => void)[] = [];

/** Calls `send` at the end of this turn. It must not throw. */
export function inBurst(send: () => void): void {
  if (due.push(send) === 1) setImmediate(sendAll);
}

function sendAll(): void {
  const sends = due;
  due = [];
  for (const send of sends) send();
}
