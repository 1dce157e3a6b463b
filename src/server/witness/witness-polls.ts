// A witness cannot make calls. While it leads, a server polls it, and its Raft messages come in the replies.
//
// Each poll is a web request of its own, so the replies can overtake each other. That lets a heartbeat get past a slow
// reply with entries. But a message that builds on those entries can get past too. It must wait for them here, because
// its refusal would make the witness send them again.
import { decodeBatch, encodeBatch, encodeMessage } from "../../codec/raft-message.ts";
import type { Timers } from "../../host/timers.ts";
import type { AppendEntries, AppendResponse, Message } from "../../raft/types.ts";
import type { Peer, PeerClient } from "../../rpc/wire/peer-calls.ts";
import { MESSAGE_PATH } from "../../rpc/wire/raft-message-sender.ts";

/** Dependencies of `WitnessPolls`. */
export interface WitnessPollsOptions {
  readonly client: Pick<PeerClient, "call">;
  readonly timers: Timers;
  /** The end of this server's log. */
  lastIndex(): number;
  /** Called with messages from the witness. */
  received(from: string, messages: readonly Message[]): void;
}

const WORK_MS = 2000;
/** Four replies may have entries. The other calls carry heartbeats. */
const CALLS_MAX = 8;
/** The limit on the messages that wait, in each direction. Raft tolerates the loss of others. */
const MESSAGES_MAX = 64;
/** By this time a refusal has reached the witness, unless its call has failed. */
const REFUSAL_MS = 5000;

/** A message that has arrived before the entries that it follows, and the calls that may still bring them. */
interface Early {
  readonly message: AppendEntries;
  readonly calls: readonly object[];
}

/** The polls of one witness. */
export class WitnessPolls {
  readonly witness: Peer;
  readonly #options: WitnessPollsOptions;
  readonly #calls = new Set<object>();
  readonly #outgoing: Message[] = [];
  #early: Early[] = [];
  /** The last term in which the witness found the end of this log. Until it has, it needs each refusal at once. */
  #foundTerm = 0;
  /** When each refusal was last queued, by term and index. */
  readonly #refusedMs = new Map<string, number>();
  #isStopped = false;

  constructor(options: WitnessPollsOptions, witness: Peer) {
    this.#options = options;
    this.witness = witness;
  }

  /** Queues a message for the next poll, which starts now if none is under way. */
  send(message: AppendResponse): void {
    if (!message.success && !this.#mayRefuse(message)) return;
    if (this.#outgoing.push(message) > MESSAGES_MAX) this.#outgoing.shift();
    if (this.#calls.size === 0) void this.poll();
  }

  async poll(): Promise<void> {
    if (this.#calls.size >= CALLS_MAX) return;
    const call = {};
    this.#calls.add(call);
    // The messages of this turn share the call.
    await Promise.resolve();
    const batch = encodeBatch(this.#outgoing.splice(0).map(encodeMessage));
    let messages: readonly Message[] = [];
    try {
      messages = decodeBatch(await this.#options.client.call(this.witness, MESSAGE_PATH, batch, WORK_MS)) ?? [];
    } catch {
      // The next poll retries, unless the witness is no longer leader.
      this.#refusedMs.clear();
    }
    this.#calls.delete(call);
    for (const message of messages) this.#take(message);
    this.#release();
  }

  /** Ignores the replies that are still on their way. */
  stop(): void {
    this.#isStopped = true;
  }

  /** A second refusal could arrive after the entries have left, and the witness would then send them again. */
  #mayRefuse({ term, index }: AppendResponse): boolean {
    const { now } = this.#options.timers;
    const key = `${term}/${index}`;
    if (now - (this.#refusedMs.get(key) ?? -Infinity) < REFUSAL_MS) return false;
    if (this.#refusedMs.size >= MESSAGES_MAX) this.#refusedMs.clear();
    this.#refusedMs.set(key, now);
    return true;
  }

  #take(message: Message): void {
    if (message.type !== "append-entries") return this.#deliver(message);
    const fits = message.prevIndex <= this.#options.lastIndex();
    if (fits) this.#foundTerm = Math.max(this.#foundTerm, message.term);
    if (fits) return this.#deliver(message);
    if (message.term > this.#foundTerm) return this.#deliver(message);
    const isProbe = message.entries.length === 0;
    // The oldest probe for a loss is the first to be released, and says all that a later one would.
    const isRepeated = isProbe && this.#early.some((each) => each.message.entries.length === 0);
    if (!isRepeated && this.#early.length < MESSAGES_MAX) this.#early.push({ message, calls: [...this.#calls] });
  }

  #release(): void {
    const early = this.#early.toSorted((a, b) => a.message.prevIndex - b.message.prevIndex);
    this.#early = [];
    for (const each of early) {
      const mustWait =
        each.message.prevIndex > this.#options.lastIndex() && each.calls.some((call) => this.#calls.has(call));
      if (mustWait) this.#early.push(each);
      else this.#deliver(each.message);
    }
  }

  #deliver(message: Message): void {
    if (!this.#isStopped) this.#options.received(this.witness.id, [message]);
  }
}
