// Tracks pending writes and the messages that depend on them (thesis §3.8; etcd's asynchronous storage writes).
//
// A step marks its changes, and `flush` then combines them into one `persist`. Writes become durable in token order. A
// message that depends on a write goes into that write's `then`. If the write is already in flight, the message is held
// until `persisted` confirms it.
import { assert } from "../util/assert.ts";
import type { Log } from "./log.ts";
import type { Entry, HardState, Message, OutgoingMessage, RaftEffect, SnapshotPoint } from "./types.ts";

/** A write that the host has not confirmed yet. */
interface Write {
  readonly token: number;
  /** The index of its first entry, or 0 if it has none. */
  readonly firstIndex: number;
  /** The stable index once this write is durable. Lowered if entries are truncated in the meantime. */
  lastIndex: number;
  readonly hasHardState: boolean;
  readonly snapshot: SnapshotPoint | null;
  /** Messages from later steps that depend on this write. */
  held: OutgoingMessage[] | null;
}

const NOTHING: readonly never[] = [];

export class Persistence {
  /** The in-memory log is durable up to this index. */
  stableIndex: number;
  /** After a full disk, no write is emitted before this time. */
  blockedUntilMs: number = -Infinity;

  #lastToken = 0;
  readonly #writes: Write[] = [];
  /** The first entry that is not yet part of a write, or 0. */
  #dirtyFrom = 0;
  #isHardStateDirty = false;
  #snapshot: SnapshotPoint | null = null;
  /** This step's messages that must wait until all changes so far are durable. */
  #then: OutgoingMessage[] = [];

  constructor(stableIndex: number) {
    this.stableIndex = stableIndex;
  }

  /** Marks the entries from `index` onward as dirty. */
  markEntries(index: number): void {
    if (this.#dirtyFrom === 0 || index < this.#dirtyFrom) this.#dirtyFrom = index;
  }

  markHardState(): void {
    this.#isHardStateDirty = true;
  }

  /** Records a truncation from `index` onward. Replacement entries must be marked separately. */
  truncate(index: number): void {
    this.stableIndex = Math.min(this.stableIndex, index - 1);
    for (const write of this.#writes) write.lastIndex = Math.min(write.lastIndex, index - 1);
  }

  /** Records that a snapshot replaces the whole log. Nothing is stable until the install is durable. */
  markInstall(snapshot: SnapshotPoint): void {
    this.truncate(1);
    this.#dirtyFrom = 0;
    this.#snapshot = snapshot;
  }

  /** Sends the message once all changes up to the end of this step are durable. */
  sendAfter(to: string, message: Message): void {
    this.#then.push({ to, message });
  }

  /** True if the current term and vote would survive a crash. */
  get isHardStateDurable(): boolean {
    return !this.#isHardStateDirty && !this.#writes.some((write) => write.hasHardState);
  }

  /** True if changes are still waiting to be written. */
  get hasBacklog(): boolean {
    return this.#dirtyFrom !== 0 || this.#isHardStateDirty || this.#snapshot !== null;
  }

  isBlocked(now: number): boolean {
    return now < this.blockedUntilMs;
  }

  /** Ends a step: emits its writes, and any messages that need not wait for one. */
  flush(now: number, log: Log, hardState: HardState, effects: RaftEffect[]): void {
    if (this.isBlocked(now)) {
      // Drop messages whose write cannot happen. Peers see this as message loss.
      this.#then.length = 0;
      return;
    }
    if (this.#snapshot !== null) this.#flushInstall(this.#snapshot, log, hardState, effects);
    if (this.#dirtyFrom !== 0 || this.#isHardStateDirty) {
      const from = this.#dirtyFrom === 0 ? 0 : Math.max(this.#dirtyFrom, log.baseIndex + 1);
      const hasEntries = from !== 0 && from <= log.lastIndex;
      if (hasEntries || this.#isHardStateDirty) {
        const entries: readonly Entry[] = hasEntries ? log.slice(from, log.lastIndex) : NOTHING;
        this.#emitPersist(entries, hardState, this.#takeThen(), effects);
      }
      this.#dirtyFrom = 0;
      this.#isHardStateDirty = false;
    }
    if (this.#then.length > 0) this.#holdOrSend(effects);
  }

  #flushInstall(snapshot: SnapshotPoint, log: Log, hardState: HardState, effects: RaftEffect[]): void {
    if (this.#isHardStateDirty) {
      this.#emitPersist(NOTHING, hardState, NOTHING, effects);
      this.#isHardStateDirty = false;
    }
    const hasMore = this.#dirtyFrom !== 0 && log.lastIndex > snapshot.index;
    const write = this.#begin(0, snapshot.index, false, snapshot);
    effects.push({
      type: "install-snapshot",
      token: write.token,
      snapshot,
      // oxlint-disable-next-line unicorn/no-thenable -- `then` is a list, and effects are never awaited
      then: hasMore ? NOTHING : this.#takeThen(),
    });
    this.#snapshot = null;
  }

  #emitPersist(
    entries: readonly Entry[],
    hardState: HardState,
    then: readonly OutgoingMessage[],
    effects: RaftEffect[],
  ): void {
    const first = entries.length === 0 ? 0 : entries[0]!.index;
    const last = entries.length === 0 ? 0 : entries[entries.length - 1]!.index;
    const write = this.#begin(first, last, this.#isHardStateDirty, null);
    effects.push({
      type: "persist",
      token: write.token,
      entries,
      hardState: this.#isHardStateDirty ? hardState : null,
      // oxlint-disable-next-line unicorn/no-thenable -- as above
      then,
    });
  }

  #begin(firstIndex: number, lastIndex: number, hasHardState: boolean, snapshot: SnapshotPoint | null): Write {
    this.#lastToken += 1;
    const write: Write = { token: this.#lastToken, firstIndex, lastIndex, hasHardState, snapshot, held: null };
    this.#writes.push(write);
    return write;
  }

  #takeThen(): readonly OutgoingMessage[] {
    if (this.#then.length === 0) return NOTHING;
    const then = this.#then;
    this.#then = [];
    return then;
  }

  #holdOrSend(effects: RaftEffect[]): void {
    const last = this.#writes[this.#writes.length - 1];
    if (last === undefined) {
      for (const { to, message } of this.#then) effects.push({ type: "send", to, message });
    } else {
      last.held ??= [];
      last.held.push(...this.#then);
    }
    this.#then.length = 0;
  }

  /** Marks all writes up to `token` as durable. Returns false if no such write is in flight. */
  confirm(token: number, effects: RaftEffect[]): boolean {
    if (this.#writes.length === 0 || token < this.#writes[0]!.token || token > this.#lastToken) return false;
    while (this.#writes.length > 0 && this.#writes[0]!.token <= token) {
      const write = this.#writes.shift()!;
      if (write.lastIndex > this.stableIndex) this.stableIndex = write.lastIndex;
      if (write.held === null) continue;
      for (const { to, message } of write.held) effects.push({ type: "send", to, message });
    }
    return true;
  }

  /**
   * Records that write `token` and all later ones were refused. They are retried together at `untilMs`, and their
   * messages are dropped. Returns false if no such write is in flight.
   */
  refuse(token: number, untilMs: number): boolean {
    const at = this.#writes.findIndex((write) => write.token === token);
    if (at < 0) return false;
    for (const write of this.#writes.splice(at)) {
      if (write.snapshot !== null) {
        this.#snapshot = write.snapshot;
        this.#dirtyFrom = 0;
      }
      if (write.hasHardState) this.#isHardStateDirty = true;
      if (write.firstIndex !== 0) this.markEntries(write.firstIndex);
    }
    this.blockedUntilMs = untilMs;
    return true;
  }

  /** Removes truncated entries, from `index` onward, from the backlog. They must not be part of any write. */
  forgetBacklog(index: number): void {
    assert(this.stableIndex < index, "cannot drop durable entries from the backlog");
    if (this.#dirtyFrom >= index) this.#dirtyFrom = 0;
  }
}
