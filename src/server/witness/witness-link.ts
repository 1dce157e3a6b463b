// Lets a server follow a witness that is leader. A witness cannot make calls, so this server polls it for messages and
// pulls its snapshot if needed. This lasts until some server has caught up with the witness.
import { decodeBatch, encodeBatch } from "../../codec/raft-message.ts";
import { decode, encode } from "../../codec/value.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Message } from "../../raft/types.ts";
import { MESSAGE_PATH } from "../../rpc/raft-message-sender.ts";
import type { Peer, PeerClient } from "../../rpc/peer-calls.ts";
import { type WitnessAnswer, type WitnessOrder, WITNESS_PATH } from "./witness-orders.ts";

/** Dependencies of `WitnessLink`. */
export interface WitnessLinkOptions {
  readonly client: PeerClient;
  readonly timers: Timers;
  /** Called with messages from the witness. */
  received(from: string, messages: readonly Message[]): void;
  /** Handles a snapshot part, like `SnapshotReceiver.handle`. */
  taken(from: string, part: Uint8Array): Promise<Uint8Array>;
  log(level: "info" | "warn", message: string, fields: Record<string, unknown>): void;
}

const POLL_MS = 100;
const TIMEOUT_MS = 2000;
/** A lost call stalls the group for this long. */
const PART_CALL = { kind: "bulk", workMs: 8000 } as const;
const NO_MESSAGES = encodeBatch([]);

/** Polls a witness while it is leader. */
export class WitnessLink {
  readonly #options: WitnessLinkOptions;
  /** The leader, if it is a witness. */
  #leader: Peer | null = null;
  #timer: Timer | null = null;
  #isReading = false;

  constructor(options: WitnessLinkOptions) {
    this.#options = options;
  }

  /** Starts polling a witness that became leader. Null stops polling. */
  follow(leader: Peer | null): void {
    if (leader?.id === this.#leader?.id) return;
    this.#options.timers.cancel(this.#timer);
    this.#leader = leader;
    if (leader !== null) this.#later(leader);
  }

  #later(leader: Peer): void {
    this.#timer = this.#options.timers.after(POLL_MS, () => {
      if (this.#leader !== leader) return;
      this.#later(leader);
      void this.#ask(leader);
      if (!this.#isReading) void this.#readWanted(leader);
    });
  }

  async #ask(leader: Peer): Promise<void> {
    const { client, received } = this.#options;
    try {
      const messages = decodeBatch(await client.call(leader, MESSAGE_PATH, NO_MESSAGES, TIMEOUT_MS)) ?? [];
      if (this.#leader === leader && messages.length > 0) received(leader.id, messages);
    } catch {
      // The next poll retries, unless the witness is no longer leader.
    }
  }

  async #readWanted(leader: Peer): Promise<void> {
    const { taken, log } = this.#options;
    this.#isReading = true;
    try {
      const { snapshot: name } = (await this.#order(leader, { type: "wanted" })) as { snapshot: string | null };
      if (name === null) return;
      log("info", "reading the snapshot of the witness", { name });
      for (let offset = 0, isLast = false; !isLast && this.#leader === leader;) {
        const answer = await this.#order(leader, { type: "read", name, offset });
        const { part } = answer as Extract<WitnessAnswer, { part: unknown }>;
        const next = (decode(await taken(leader.id, encode(part))) as { offset: number }).offset;
        isLast = part.isLast && next === offset + part.data.length;
        offset = next;
      }
    } catch (error) {
      log("warn", "failed to read the snapshot of the witness", { error });
    } finally {
      this.#isReading = false;
    }
  }

  async #order(to: Peer, order: WitnessOrder): Promise<WitnessAnswer> {
    const terms = order.type === "read" ? PART_CALL : TIMEOUT_MS;
    return decode(await this.#options.client.call(to, WITNESS_PATH, encode(order), terms)) as WitnessAnswer;
  }
}
