// The leader puts the coordinates of a large fleet into few log entries. Alone, each would cost a write to every
// server's disk, and wake all who watch coordinates. They are hints, and an agent sends a lost one again.
import type { Timer, Timers } from "../../host/timers.ts";
import type { RequestSource } from "../../rpc/request.ts";
import { checkCommand } from "../../state/commands/form.ts";
import type { Command } from "../../state/command.ts";
import type { StateStore } from "../../state/store.ts";
import type { NodeCoordinate } from "../../types/records.ts";

/** The longest that a coordinate waits, and the most that share an entry. Both are Consul's. */
const PERIOD_MS = 5000;
const BATCH_MAX = 128;
/** This many in each period do not wait, so a small datacenter needs no timer. */
const PROMPT_MAX = 8;

/** The server that leads. */
export interface CoordinateHost {
  readonly timers: Timers;
  readonly server: { readonly state: StateStore; write(command: Command, reason: string): Promise<unknown> };
}

/** The coordinates that one leader has acknowledged and not yet written. */
export class CoordinateBatches {
  readonly #host: CoordinateHost;
  readonly #waiting = new Map<string, NodeCoordinate>();
  #timer: Timer | null = null;
  #periodEndMs = Number.NEGATIVE_INFINITY;
  #prompt = 0;

  constructor(host: CoordinateHost) {
    this.#host = host;
  }

  /**
   * True if the command will be written later. That is only done with what an agent sends about itself, so a client
   * still reads its own write. @throws OperationalError if the command is malformed.
   */
  takes(command: Command & { type: "coordinate.update" }, source: RequestSource | undefined): boolean {
    const { timers, server } = this.#host;
    const [update] = command.updates;
    if (update === undefined || command.updates.length > 1 || update.Segment !== "") return false;
    if (source?.remoteAddress !== "" || source.agentName !== update.Node) return false;
    if (this.#waiting.size === 0) {
      if (timers.now >= this.#periodEndMs) {
        this.#periodEndMs = timers.now + PERIOD_MS;
        this.#prompt = 0;
      }
      if (++this.#prompt <= PROMPT_MAX) return false;
    }
    // One malformed update would spoil its whole batch.
    checkCommand(command, server.state.formatVersion);
    this.#waiting.set(update.Node, update);
    if (this.#waiting.size === BATCH_MAX) this.#write();
    else this.#timer ??= timers.after(this.#periodEndMs - timers.now, () => this.#write());
    return true;
  }

  /** Drops what is waiting. */
  clear(): void {
    this.#host.timers.cancel(this.#timer);
    this.#timer = null;
    this.#waiting.clear();
  }

  #write(): void {
    const updates = [...this.#waiting.values()];
    this.clear();
    this.#host.server.write({ type: "coordinate.update", updates }, "coordinates").catch(() => {});
  }
}
