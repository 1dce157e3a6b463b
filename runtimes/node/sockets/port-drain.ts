// Closes a port without cutting a request. The port closes first, so a client that is told to close its connection is
// refused at its next attempt, and knows that nothing was sent.
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Connection } from "./connection.ts";
import type { OpenPort } from "./open-port.ts";

/** A steady flood of connections must not keep the port open. */
const ACCEPT_MS_MAX = 250;
/** A client whose connection has closed turns to the idle ones in its pool, so those stay open this long. */
const POOL_MS = 500;

/** The connections of one port. */
export class PortDrain {
  readonly #open = new Set<Connection>();
  #hasAccepted = false;
  #keepUntilMs = 0;

  add(connection: Connection): void {
    this.#hasAccepted = true;
    this.#open.add(connection);
    connection.onClosed(() => {
      this.#open.delete(connection);
      if (connection.hasLastReply) this.#keepUntilMs = performance.now() + POOL_MS;
    });
  }

  /** Closes the port, and makes each connection's next reply its last. */
  async begin(port: OpenPort): Promise<void> {
    // First accept the connections that are queued. Closing the port would reset them, and their clients may have sent
    // a request already.
    const untilMs = performance.now() + ACCEPT_MS_MAX;
    do {
      this.#hasAccepted = false;
      await nextTurn();
      await nextTurn();
    } while (this.#hasAccepted && performance.now() < untilMs);
    port.stopAccepting();
    for (const connection of this.#open) connection.drain();
  }

  isDone(): boolean {
    const nowMs = performance.now();
    for (const connection of this.#open) if (!connection.isDrained(nowMs)) return false;
    return this.#open.size === 0 || nowMs >= this.#keepUntilMs;
  }
}
