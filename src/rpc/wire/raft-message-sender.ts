// Sends Raft messages to other servers in batches. Each peer has two lanes. One carries entries, in order. The other
// carries heartbeats, votes and responses, so they never wait behind entries. The peer's immediate responses come back
// in the reply. A lane makes its next call as soon as the last one has left. If the transport cannot tell when that is,
// the lane waits for the reply. Lost entries are reported to the Raft machine, which resends what it still needs.
import { batchPieces, decodeBatch, messagePieces } from "../../codec/raft-message.ts";
import type { AppendEntries, Message } from "../../raft/types.ts";
import { lengthOf } from "../../util/bytes.ts";
import { listOf, type Pieces } from "../../util/pieces.ts";
import { LARGE_BYTES } from "../link/liveness.ts";
import type { PeerClient } from "./peer-calls.ts";

/** The path for Raft messages. The request and the reply each hold one batch. */
export const MESSAGE_PATH = "/raft/1/message";

export interface MessageSenderOptions {
  readonly client: Pick<PeerClient, "call">;
  /** Returns a server's address, or null if it is unknown. */
  address(id: string): string | null;
  /** Called when entries for this server were lost. */
  unreachable(id: string): void;
  /** Called with the error of a call. */
  failed?(id: string, error: unknown): void;
  /** Called with the messages in a reply, of which there may be none. */
  received(from: string, messages: readonly Message[]): void;
  /** Called when a server has replied to entries, or to a heartbeat if there are none. */
  replicated?(id: string, entries: number, tookMs: number): void;
  /** Monotonic milliseconds. */
  now(): number;
  pace(id: string): PeerPace;
}

/** What to expect of a server. */
export interface PeerPace {
  /** How long it may work on a call of each lane. */
  readonly controlMs: number;
  readonly entriesMs: number;
  /** After this time without a reply, a control call no longer holds up the next one. */
  readonly hangsMs: number;
  /** The least such time for a small call with entries. A large one may be on its way, and would be sent twice. */
  readonly entriesHangMs: number;
}

/** The limits on a lane's calls in flight: of those that have left, and of those that hang. */
const CALLS_MAX = 256;
const HANGING_MAX = 4;
/**
 * The size limit of a batch. A larger message is sent alone. It fits one frame of a stream, because a
 * second connection for large batches would keep going back to TCP's slow start.
 */
const CALL_BYTES_MAX = 1_000_000;
/** Queue limits per lane. Further messages are dropped, which Raft tolerates. */
const LANE_BYTES_MAX = 64 * 1024 * 1024;
const LANE_MESSAGES_MAX = 4096;

/** Queues and sends messages to all other servers. */
export class MessageSender {
  readonly #options: MessageSenderOptions;
  readonly #peers = new Map<string, { readonly control: Lane; readonly entries: Lane }>();

  constructor(options: MessageSenderOptions) {
    this.#options = options;
  }

  /** @param isInOrder it has entries, or would be refused if it overtook them (`Raft.isInOrder`). */
  send(to: string, message: Message, isInOrder: boolean): void {
    let lanes = this.#peers.get(to);
    if (lanes === undefined) {
      lanes = { control: new Lane(this.#options, to, "control"), entries: new Lane(this.#options, to, "bulk") };
      this.#peers.set(to, lanes);
    }
    if (message.type !== "append-entries") lanes.control.push(message);
    else if (isInOrder) lanes.entries.append(message);
    else lanes.control.heartbeat(message);
  }

  /** Forgets the servers that are not in `ids`. A busy lane stays, or a server that is added again would have two. */
  keep(ids: readonly string[]): void {
    for (const [id, { control, entries }] of this.#peers)
      if (!ids.includes(id) && control.isIdle && entries.isIdle) this.#peers.delete(id);
  }

  /** Discards all queued messages. */
  stop(): void {
    for (const { control, entries } of this.#peers.values()) {
      control.stop();
      entries.stop();
    }
    this.#peers.clear();
  }
}

interface Batch {
  readonly batch: readonly Uint8Array[];
  /** The number of log entries in it. Null if it has neither entries nor a heartbeat. */
  readonly entries: number | null;
}

interface Call {
  readonly startedMs: number;
  readonly bytes: number;
}

class Lane {
  readonly #options: MessageSenderOptions;
  readonly #id: string;
  readonly #kind: "control" | "bulk";
  readonly #pace: PeerPace;
  #queue: Message[] = [];
  #bytes = 0;
  #calls = 0;
  /** The newest call, until it has left or ended. */
  #newest: Call | null = null;
  /**
   * A call that hung, so that the next one was sent without waiting for it. The peer may be busy with it, until it ends
   * or other entries are answered.
   */
  #passed: Call | null = null;
  /** How long the peer last took to answer entries. */
  #lastEntriesMs = 0;
  #isDue = false;
  /** The term and index at which the entries so far end. */
  #end = { term: 0, index: 0 };
  /** Counts how often the leader has started over. What becomes of earlier calls no longer matters then. */
  #attempt = 0;
  #stopped = false;

  constructor(options: MessageSenderOptions, id: string, kind: "control" | "bulk") {
    this.#options = options;
    this.#id = id;
    this.#kind = kind;
    this.#pace = options.pace(id);
  }

  get isIdle(): boolean {
    return this.#calls === 0 && this.#queue.length === 0;
  }

  push(message: Message): void {
    if (this.#stopped) return;
    if (this.#queue.length >= LANE_MESSAGES_MAX || this.#bytes >= LANE_BYTES_MAX) {
      if (this.#kind === "bulk") this.#options.unreachable(this.#id);
      return;
    }
    if (message.type === "append-entries") for (const { data } of message.entries) this.#bytes += data.length;
    this.#queue.push(message);
    this.#proceed();
  }

  /** Queues entries, or a probe for their loss. Any later message shows a loss as well as a queued probe would. */
  append(message: AppendEntries): void {
    const { term, prevIndex, entries } = message;
    if (term !== this.#end.term || prevIndex < this.#end.index) this.#startOver();
    this.#end = { term, index: prevIndex + entries.length };
    if ((this.#queue.at(-1) as AppendEntries | undefined)?.entries.length === 0) this.#queue.pop();
    this.push(message);
  }

  /** Queues a heartbeat, replacing a queued one with the same term and `prevIndex`. */
  heartbeat(message: AppendEntries): void {
    const at = this.#queue.findIndex(
      (older) =>
        older.type === "append-entries" && older.term === message.term && older.prevIndex === message.prevIndex,
    );
    if (at === -1) return this.push(message);
    this.#queue[at] = message;
    this.#proceed();
  }

  stop(): void {
    this.#stopped = true;
    this.#startOver();
  }

  #startOver(): void {
    this.#attempt += 1;
    this.#queue = [];
    this.#bytes = 0;
  }

  get #mayCall(): boolean {
    if (this.#queue.length === 0) return false;
    if (this.#newest === null) return this.#calls < CALLS_MAX;
    return this.#isHanging(this.#newest) && this.#calls < HANGING_MAX;
  }

  #isHanging({ startedMs, bytes }: Call): boolean {
    const waitedMs = this.#options.now() - startedMs;
    if (this.#kind === "control") return waitedMs >= this.#pace.hangsMs;
    // More calls would make a slow peer slower. So one call at most is passed, and only if it is slow for this peer.
    if (bytes > LARGE_BYTES || this.#passed !== null) return false;
    return waitedMs >= Math.max(this.#pace.entriesHangMs, 2 * this.#lastEntriesMs);
  }

  get #workMs(): number {
    if (this.#kind === "control") return this.#pace.controlMs;
    return this.#passed === null ? this.#pace.entriesMs : 2 * this.#pace.entriesMs;
  }

  /** Yields first, so that the messages of this turn share a batch. */
  #proceed(): void {
    if (this.#isDue || !this.#mayCall) return;
    this.#isDue = true;
    void Promise.resolve().then(() => {
      this.#isDue = false;
      if (this.#mayCall) void this.#call(this.#take());
    });
  }

  #take(): Batch {
    const parts: Pieces[] = [];
    let bytes = 0;
    for (const message of this.#queue) {
      const encoded = messagePieces(message);
      const length = lengthOf(listOf(encoded));
      if (parts.length > 0 && bytes + length > CALL_BYTES_MAX) break;
      parts.push(encoded);
      bytes += length;
    }
    let entries: number | null = null;
    for (const message of this.#queue.splice(0, parts.length))
      if (message.type === "append-entries") entries = (entries ?? 0) + message.entries.length;
    this.#bytes = this.#queue.length === 0 ? 0 : Math.max(0, this.#bytes - bytes);
    return { batch: batchPieces(parts), entries };
  }

  async #call({ batch, entries }: Batch): Promise<void> {
    const { client, address, unreachable, received, now } = this.#options;
    const id = this.#id;
    const kind = this.#kind;
    const attempt = this.#attempt;
    if (kind === "bulk") this.#passed ??= this.#newest;
    const call = (this.#newest = { startedMs: now(), bytes: lengthOf(batch) });
    const release = (): void => {
      if (this.#newest === call) this.#newest = null;
      this.#proceed();
    };
    const at = address(id);
    let messages: readonly Message[] | null = null;
    this.#calls += 1;
    try {
      const terms = { kind, workMs: this.#workMs, sent: release, isCopied: true };
      if (at !== null) messages = decodeBatch(await client.call({ id, address: at }, MESSAGE_PATH, batch, terms));
    } catch (error) {
      if (!this.#stopped) this.#options.failed?.(id, error);
    }
    this.#calls -= 1;
    const tookMs = now() - call.startedMs;
    const hasAnsweredEntries = messages !== null && (entries ?? 0) > 0;
    if (hasAnsweredEntries) this.#lastEntriesMs = tookMs;
    if (hasAnsweredEntries || this.#passed === call) this.#passed = null;
    release();
    if (this.#stopped) return;
    if (messages !== null) {
      if (entries !== null) this.#options.replicated?.(id, entries, tookMs);
      received(id, messages);
    } else if (attempt === this.#attempt) {
      // Queued entries would be refused, and other messages are about as old and would fail too.
      this.#startOver();
      if (kind === "bulk") unreachable(id);
    }
  }
}
