// Sends Raft messages to other servers in batches. Each peer has two lanes, each with one call in flight. One lane
// carries entries, so the follower receives them in order. The other carries heartbeats, votes and responses, so they
// never wait behind entries. The peer's immediate responses come back in the reply. A failed call is reported to the
// Raft machine, which resends what it still needs. If a call hangs (a lost packet, a dead connection), the next one is
// sent in parallel. After timeouts, calls get more time, or a starved server's replies would all come too late.
import { batchPieces, decodeBatch, encodeMessage } from "../codec/raft-message.ts";
import type { Message } from "../raft/types.ts";
import { OperationalError } from "../types/error.ts";
import type { PeerClient } from "./peer-calls.ts";

/** The path for Raft messages. The request and the reply each hold one batch. */
export const MESSAGE_PATH = "/raft/1/message";

export interface MessageSenderOptions {
  readonly client: Pick<PeerClient, "call">;
  /** Returns a server's address, or null if it is unknown. */
  address(id: string): string | null;
  /** Called when messages to this server were lost. */
  unreachable(id: string): void;
  /** Called with the error of a call. */
  failed?(id: string, error: unknown): void;
  /** Called with the messages in a reply. */
  received(from: string, messages: readonly Message[]): void;
  /** Called when a server has replied to entries, or to a heartbeat if there are none. */
  replicated?(id: string, entries: number, tookMs: number): void;
  /** Monotonic milliseconds. */
  now(): number;
  /** Returns the limits of both lanes to a server. */
  limits(id: string): { readonly small: LaneLimits; readonly entries: LaneLimits };
}

/** The timeout of a call, and the time after which it counts as hanging. */
export interface LaneLimits {
  readonly timeoutMs: number;
  readonly hangsMs: number;
}

/** The maximum number of calls in flight per lane. All but the newest are hanging. */
const CALLS_MAX = 4;
/** The limits of a lane double with each timeout, up to this many milliseconds for a call. */
const STRETCHED_MAX_MS = 1000;

/** The size limit of a batch. A larger message is sent alone. */
const CALL_BYTES_MAX = 4 * 1024 * 1024;
/** Queue limits per lane. Further messages are dropped, which Raft tolerates. */
const LANE_BYTES_MAX = 64 * 1024 * 1024;
const LANE_MESSAGES_MAX = 4096;

/** Queues and sends messages to all other servers. */
export class MessageSender {
  readonly #options: MessageSenderOptions;
  readonly #peers = new Map<string, PeerQueue>();

  constructor(options: MessageSenderOptions) {
    this.#options = options;
  }

  send(to: string, message: Message): void {
    let peer = this.#peers.get(to);
    if (peer === undefined) this.#peers.set(to, (peer = new PeerQueue(this.#options, to)));
    peer.push(message);
  }

  /** Drops the queues of servers that are not in `ids`. */
  keep(ids: readonly string[]): void {
    for (const id of this.#peers.keys()) if (!ids.includes(id)) this.#peers.delete(id);
  }

  /** Discards all queued messages. */
  stop(): void {
    for (const peer of this.#peers.values()) peer.stop();
    this.#peers.clear();
  }
}

class PeerQueue {
  readonly #small: Lane;
  readonly #entries: Lane;

  constructor(options: MessageSenderOptions, id: string) {
    const { small, entries } = options.limits(id);
    this.#small = new Lane(options, id, small);
    this.#entries = new Lane(options, id, entries);
  }

  push(message: Message): void {
    if (message.type !== "append-entries") this.#small.push(message);
    else if (message.entries.length > 0) this.#entries.push(message);
    // This heartbeat refers to entries still in flight. It would be rejected if it overtook them.
    else if (message.prevIndex > this.#entries.startsAt) this.#entries.push(message);
    else this.#small.heartbeat(message);
  }

  stop(): void {
    this.#small.stop();
    this.#entries.stop();
  }
}

const startOf = (message: Message): number =>
  message.type === "append-entries" ? message.prevIndex : Number.POSITIVE_INFINITY;

interface Batch {
  readonly batch: readonly Uint8Array[];
  readonly bytes: number;
  /** The number of log entries in it. Null if it has neither entries nor a heartbeat. */
  readonly entries: number | null;
}

class Lane {
  readonly #options: MessageSenderOptions;
  readonly #id: string;
  readonly #limits: LaneLimits;
  #queue: Message[] = [];
  #bytes = 0;
  /** The number of calls in flight, and when the newest started. */
  #calls = 0;
  #startedMs = 0;
  /** The newest call holds one oversized message, such as a restored state, and is expected to be slow. */
  #isLarge = false;
  /** The factor by which the limits have grown. */
  #stretch = 1;
  #stopped = false;
  /** The lowest `prevIndex` that is queued or in flight, or Infinity if there is none. */
  startsAt: number = Number.POSITIVE_INFINITY;

  constructor(options: MessageSenderOptions, id: string, limits: LaneLimits) {
    this.#options = options;
    this.#id = id;
    this.#limits = limits;
  }

  push(message: Message): void {
    if (this.#stopped) return;
    if (this.#queue.length >= LANE_MESSAGES_MAX || this.#bytes >= LANE_BYTES_MAX) {
      this.#options.unreachable(this.#id);
      return;
    }
    if (message.type === "append-entries") {
      this.startsAt = Math.min(this.startsAt, message.prevIndex);
      for (const { data } of message.entries) this.#bytes += data.length;
    }
    this.#queue.push(message);
    if (this.#calls === 0 || this.#isHanging) void this.#run();
  }

  get #isHanging(): boolean {
    if (this.#isLarge || this.#calls >= CALLS_MAX) return false;
    return this.#options.now() - this.#startedMs >= this.#limits.hangsMs * this.#stretch;
  }

  /** Queues a heartbeat, replacing a queued one with the same term and `prevIndex`. */
  heartbeat(message: Extract<Message, { type: "append-entries" }>): void {
    const at = this.#queue.findIndex(
      (older) =>
        older.type === "append-entries" && older.term === message.term && older.prevIndex === message.prevIndex,
    );
    if (at === -1) this.push(message);
    else {
      this.#queue[at] = message;
      if (this.#isHanging) void this.#run();
    }
  }

  stop(): void {
    this.#stopped = true;
    this.#queue = [];
  }

  async #run(): Promise<void> {
    this.#calls += 1;
    this.#startedMs = this.#options.now();
    // Yield, so that messages sent in this turn share a batch.
    await Promise.resolve();
    while (this.#queue.length > 0) {
      this.#startedMs = this.#options.now();
      // Earlier batches have arrived. A heartbeat that refers only to them need not wait for this batch.
      if (this.#calls === 1) this.startsAt = Math.min(...this.#queue.map(startOf));
      await this.#call(this.#take());
      this.#isLarge = false;
    }
    this.#calls -= 1;
    if (this.#calls === 0) this.startsAt = Number.POSITIVE_INFINITY;
  }

  #take(): Batch {
    const parts: Uint8Array[] = [];
    let bytes = 0;
    for (const message of this.#queue) {
      const encoded = encodeMessage(message);
      if (parts.length > 0 && bytes + encoded.length > CALL_BYTES_MAX) break;
      parts.push(encoded);
      bytes += encoded.length;
    }
    let entries: number | null = null;
    for (const message of this.#queue.splice(0, parts.length))
      if (message.type === "append-entries") entries = (entries ?? 0) + message.entries.length;
    this.#isLarge = bytes > CALL_BYTES_MAX;
    this.#bytes = Math.max(0, this.#bytes - bytes);
    if (this.#queue.length === 0) this.#bytes = 0;
    return { batch: batchPieces(parts), bytes, entries };
  }

  async #call({ batch, bytes, entries }: Batch): Promise<void> {
    const startedMs = this.#startedMs;
    const { client, address, unreachable, received } = this.#options;
    const id = this.#id;
    const at = address(id);
    const timeoutMs = this.#limits.timeoutMs * Math.max(this.#stretch, bytes / CALL_BYTES_MAX);
    let messages: readonly Message[] | null = null;
    if (at !== null) {
      try {
        messages = decodeBatch(await client.call({ id, address: at }, MESSAGE_PATH, batch, timeoutMs));
        const tookMs = this.#options.now() - startedMs;
        if (tookMs < this.#limits.hangsMs) this.#stretch = Math.max(1, this.#stretch / 2);
        if (entries !== null) this.#options.replicated?.(id, entries, tookMs);
      } catch (error) {
        const isTimeout = error instanceof OperationalError && error.code === "timeout";
        if (isTimeout && 2 * this.#stretch * this.#limits.timeoutMs <= STRETCHED_MAX_MS) this.#stretch *= 2;
        // After any error, treat the messages as lost.
        if (!this.#stopped) this.#options.failed?.(id, error);
      }
    }
    if (this.#stopped) return;
    if (messages === null) {
      // The queued messages are about as old and would fail too.
      this.#queue = [];
      this.#bytes = 0;
      unreachable(id);
    } else if (messages.length > 0) received(id, messages);
  }
}
