// A Worker calls the servers of other datacenters over WebSockets that those servers have opened. Deploying the Worker
// closes the sockets, and the servers connect again a moment later. Requests wait for that, but only once for each
// outage. The Worker loses its memory when it sleeps, so a stored mark says that it has waited already.
import type { Timers } from "../../host/timers.ts";
import type { Blobs } from "../../platform.ts";
import { ChangeSignal } from "../../rpc/servers/change-signal.ts";
import type { KnownDatacenter } from "../../rpc/route/datacenter-router.ts";

/** How long requests wait. Servers try to connect at least every five seconds. */
const WAIT_MS = 6000;
const markOf = (datacenter: string): string => `awaited-datacenters/${datacenter}`;

/** Waits for datacenters whose servers connect to this agent. */
export class ReconnectWait {
  readonly #timers: Timers;
  readonly #blobs: Blobs;
  readonly #known: () => readonly KnownDatacenter[];
  readonly #changed: ChangeSignal;
  readonly #waits = new Map<string, Promise<void>>();

  constructor(timers: Timers, blobs: Blobs, known: () => readonly KnownDatacenter[]) {
    this.#timers = timers;
    this.#blobs = blobs;
    this.#known = known;
    this.#changed = new ChangeSignal(timers);
  }

  /** Undefined unless the datacenter is known and has no server. It never rejects. */
  until(datacenter: string): Promise<void> | undefined {
    if (!this.#isAway(datacenter)) return undefined;
    // If the mark cannot be stored, not waiting is better than waiting after every sleep.
    return this.#waits.getOrInsertComputed(datacenter, () => this.#wait(datacenter).catch(() => {}));
  }

  /** Call this when a server has connected or left. */
  changed(): void {
    this.#changed.tell();
    for (const { name, servers } of this.#known()) {
      if (servers.length === 0) continue;
      const wait = this.#waits.get(name) ?? Promise.resolve();
      this.#waits.delete(name);
      wait.then(() => this.#blobs.delete(markOf(name))).catch(() => {});
    }
  }

  #isAway(datacenter: string): boolean {
    return this.#known().some(({ name, servers }) => name === datacenter && servers.length === 0);
  }

  async #wait(datacenter: string): Promise<void> {
    if ((await this.#blobs.read(markOf(datacenter))) !== null) return;
    await this.#blobs.write(markOf(datacenter), Uint8Array.of(1));
    const untilMs = this.#timers.now + WAIT_MS;
    while (this.#isAway(datacenter) && this.#timers.now < untilMs)
      await this.#changed.untilChange(untilMs - this.#timers.now);
  }
}
