// Deduplicates forwarded writes across restarts and leader changes (Ongaro's thesis, §6.3), because a proxy or a
// runtime's fetch may repeat a request. Each write reports which of its sender's earlier writes have finished, so their
// results can be dropped. This is replicated state, identical on every server. It is bounded: the least recently active
// senders, and each sender's oldest results, are evicted.
import type { CommandResult, WriteId } from "./command.ts";

const SENDERS_MAX = 16_384;
const RESULTS_MAX = 8192;
/** How many senders a storage-backed store remembers across a restart. They are written with every change. */
const MARKED_MAX = 32;

interface Sender {
  readonly name: string;
  /** All writes with a lower sequence number have finished. */
  open: number;
  readonly results: Map<number, CommandResult>;
}

/** A sender as encodable data: its name, its oldest unfinished write, and the results from that write on. */
export type SenderRecord = readonly [name: string, open: number, results: (readonly [number, CommandResult])[]];

/** The result for a duplicate write whose original result was dropped. */
const FORGOTTEN: CommandResult = {
  ok: false,
  error: {
    code: "outcome-unknown",
    // Snapshots store this text, so it must stay as 0.1.0 wrote it.
    message:
      "this write came before and was not done again; what came of it is no longer known: look before you repeat it",
  },
};

/** The forwarded writes that one store has applied. */
export class AppliedWrites {
  /** Ordered from least to most recently active. */
  readonly #senders = new Map<string, Sender>();
  #latest: Sender | null = null;

  /** The result of a write that was already applied or has finished. Undefined if the write is new. */
  resultOf([name, number]: WriteId): CommandResult | undefined {
    const sender = this.#senders.get(name);
    if (sender === undefined) return undefined;
    return number < sender.open ? FORGOTTEN : sender.results.get(number);
  }

  /** Records the result of a write. */
  add([name, number, behind]: WriteId, result: CommandResult): void {
    const sender = this.#latest?.name === name ? this.#latest : this.#move(name);
    const { results } = sender;
    const open = number - behind;
    if (open > sender.open) {
      sender.open = open;
      // Results are only roughly in order, so this loop may miss an old one. That result is ignored until a later call
      // removes it.
      for (const old of results.keys()) {
        if (old >= open) break;
        results.delete(old);
      }
    }
    // Object results are not stored, because a transaction's reads may be large.
    results.set(number, result.ok && typeof result.value === "object" ? FORGOTTEN : result);
    if (results.size > RESULTS_MAX) results.delete(results.keys().next().value as number);
  }

  /** Finds or creates a sender and marks it as the most recently active. */
  #move(name: string): Sender {
    const sender = this.#senders.get(name) ?? { name, open: 0, results: new Map<number, CommandResult>() };
    this.#senders.delete(name);
    this.#senders.set(name, sender);
    if (this.#senders.size > SENDERS_MAX) this.#senders.delete(this.#senders.keys().next().value as string);
    this.#latest = sender;
    return sender;
  }

  /** All senders, for a snapshot. */
  records(): SenderRecord[] {
    return Array.from(this.#senders.values(), recordOf);
  }

  /** The most recent senders. A storage-backed store writes them with every change. */
  marked(): SenderRecord[] {
    const records =
      this.#senders.size > MARKED_MAX ? [...this.#senders.values()].slice(-MARKED_MAX) : this.#senders.values();
    return Array.from(records, recordOf);
  }

  /** Replaces all senders with the given ones. */
  load(records: readonly SenderRecord[]): void {
    this.#senders.clear();
    this.#latest = null;
    for (const [name, open, results] of records) this.#senders.set(name, { name, open, results: new Map(results) });
  }
}

const recordOf = ({ name, open, results }: Sender): SenderRecord => [name, open, [...results]];
