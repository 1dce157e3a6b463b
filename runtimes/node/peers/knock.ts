// `Platform.knock`: tells a server that is slow from one that is gone.
import { connect, type Socket } from "node:net";
import { lookup } from "../lookup/look-up.ts";
import { splitAddress } from "./dialler.ts";

/** A closed port has refused a near caller by then. */
const REFUSAL_MS = 50;
const MAPPED_PREFIX = "::ffff:";

/** The knocks that have had no answer so far, and the host of each. */
const unanswered = new Map<() => void, string>();

/**
 * Reports bytes on a stream with this IP address. Like an accepted connection, they show that its machine is there. The
 * full queue of a thin link may drop the knock itself.
 */
export function heardFrom(address: string): void {
  if (unanswered.size === 0) return;
  const from = address.startsWith(MAPPED_PREFIX) ? address.slice(MAPPED_PREFIX.length) : address;
  for (const [accepted, host] of unanswered) if (host === from) accepted();
}

/** The connection is held, because a proxy accepts it before it finds that the server is gone. */
export function knock(address: string, holdMs: number, told: (isOpen: boolean) => void): void {
  const { host, port } = splitAddress(address);
  let socket: Socket;
  try {
    socket = connect({ host, port, autoSelectFamily: true, lookup });
  } catch {
    // The port is not valid.
    return told(false);
  }
  let isOver = false;
  let isAccepted = false;
  const stopListening = (): void => {
    clearTimeout(listening);
    unanswered.delete(accepted);
  };
  const accepted = (): void => {
    stopListening();
    if (isOver || isAccepted) return;
    isAccepted = true;
    told(true);
  };
  const end = (): void => {
    isOver = true;
    stopListening();
    clearTimeout(timer);
    socket.destroy();
  };
  const closed = (): void => {
    if (isOver) return;
    end();
    told(false);
  };
  // After a stall of this process, the timer fires before the connection's events are read.
  const timer = setTimeout(() => setImmediate(end), holdMs);
  const listening = setTimeout(() => unanswered.set(accepted, host), REFUSAL_MS);
  socket.on("connect", accepted).on("error", closed).on("end", closed).on("close", closed).resume().unref();
  timer.unref();
  listening.unref();
}
