// Lets a server follow a witness that is leader. A witness cannot make calls, so this server polls it for messages and
// pulls its snapshot if needed. This lasts until some server has caught up with the witness.
import { decode, encode } from "../../codec/value.ts";
import type { Timer } from "../../host/timers.ts";
import type { Message } from "../../raft/types.ts";
import type { Peer, PeerClient } from "../../rpc/wire/peer-calls.ts";
import { type WitnessAnswer, type WitnessOrder, WITNESS_PATH } from "./witness-orders.ts";
import { WitnessPolls, type WitnessPollsOptions } from "./witness-polls.ts";

/** Dependencies of `WitnessLink`. */
export interface WitnessLinkOptions extends WitnessPollsOptions {
  readonly client: PeerClient;
  /** Handles a snapshot part, like `SnapshotReceiver.handle`. */
  taken(from: string, part: Uint8Array): Promise<Uint8Array>;
  log(level: "info" | "warn", message: string, fields: Record<string, unknown>): void;
}

const POLL_MS = 100;
/** A far witness is polled less often, but often enough for its shortest election timeout. */
const POLLS_A_ROUND_TRIP = 2;
const POLL_MS_MAX = 400;
const TIMEOUT_MS = 2000;
/** A lost call stalls the group for this long. */
const PART_CALL = { kind: "bulk", workMs: 8000 } as const;

/** Polls a witness while it is leader. */
export class WitnessLink {
  readonly #options: WitnessLinkOptions;
  /** The leader, if it is a witness. */
  #leader: Peer | null = null;
  #polls: WitnessPolls | null = null;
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
    if (leader === null) return;
    // A few lost heartbeats make this server doubt its leader. The entries that are on their way still count then.
    if (this.#polls?.witness.id !== leader.id) {
      this.#polls?.stop();
      this.#polls = new WitnessPolls(this.#options, leader);
    }
    this.#later(leader);
  }

  stop(): void {
    this.follow(null);
    this.#polls?.stop();
  }

  /**
   * If this is a response to a witness that leads, sends it with the next poll, whose reply may bring entries. Returns
   * false for any other message.
   */
  carries(to: string, message: Message): boolean {
    if (to !== this.#leader?.id || message.type !== "append-response") return false;
    this.#polls!.send(message);
    return true;
  }

  #later(leader: Peer): void {
    const { client, timers } = this.#options;
    const farMs = Math.min(POLL_MS_MAX, (client.linkTo(leader).roundTripMs ?? 0) / POLLS_A_ROUND_TRIP);
    this.#timer = timers.after(Math.max(POLL_MS, farMs), () => {
      if (this.#leader !== leader) return;
      this.#later(leader);
      void this.#polls!.poll();
      if (!this.#isReading) void this.#readWanted(leader);
    });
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
