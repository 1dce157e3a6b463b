// Transfers the leader's newest snapshot to a server that is too far behind to catch up from the log (thesis §5). The
// blob is sent in a series of parts, each with an offset and a checksum. The SHA-256 of codec/snapshot-frame.ts covers
// the whole file. The receiver replies with the next offset that it wants, so an interrupted transfer can resume.
import { decode, encode } from "../../codec/value.ts";
import { pacer, pushInTurns } from "../../host/async-turns.ts";
import type { Timers } from "../../host/timers.ts";
import type { BlobWriter, Blobs } from "../../platform.ts";
import type { SnapshotPoint } from "../../raft/types.ts";
import type { CallTerms } from "../../rpc/link/liveness.ts";
import type { Peer, PeerClient } from "../../rpc/wire/peer-calls.ts";
import { OperationalError } from "../../types/error.ts";
import { type Parts, partsOf } from "../../util/chunks.ts";
import { crc32c } from "../../util/crc32c.ts";
import { memoryShare } from "../../util/memory-budget.ts";
import { newestSnapshot, placeOf } from "./snapshot-file-names.ts";
import { blobPath } from "../../host/blob-path.ts";

/** The path for snapshot parts. */
export const SNAPSHOT_PATH = "/raft/1/snapshot";

const PART_BYTES = 1024 * 1024;
/** How many parts may await their reply. The receiver holds them in memory until its disk has taken them. */
const PARTS_AHEAD = 4;
/** A lost part is resent quickly, because the quorum may depend on the receiver. Its disk may take longer. */
const PART_CALL: CallTerms = { kind: "bulk", workMs: 2000, isOpenEnded: true, isRepeatable: true };
/** Attempts per part. The last part makes the receiver commit the whole file, which may stall it. */
const FAILURES_MAX = 10;
const RETRY_MS = 200;

/** A piece of a snapshot. */
export interface SnapshotChunk {
  /** The blob's name, which contains the index and term. */
  name: string;
  /** The sender's term, as given by the Raft machine. */
  term: number;
  /** The receiver is a voter, so an empty log there means that it has lost its data. */
  toVoter: boolean;
  offset: number;
  isLast: boolean;
  checksum: number;
  data: Uint8Array;
}

/** The next offset that the receiver wants. */
interface PartReply {
  offset: number;
}

/** A part that is not confirmed yet, and the offset that the receiver will reply with. */
interface SentPart {
  readonly part: SnapshotChunk;
  readonly wanted: Promise<number>;
  /** Its call had ended before the transport reported that it left. */
  readonly hasEnded: boolean;
}

export interface SnapshotSenderOptions {
  readonly client: PeerClient;
  readonly blobs: Blobs;
  readonly timers: Timers;
  /** Returns a server's address, or null if it is unknown. */
  address(id: string): string | null;
  isVoter(id: string): boolean;
  /** Called before each transfer. It may take a newer snapshot. */
  refresh?(): Promise<void> | undefined;
  /** Called once at the end of each transfer; `index` is the snapshot's. */
  sent(to: string, index: number, ok: boolean): void;
  log(level: "info" | "warn", message: string, fields: Record<string, unknown>): void;
}

/** The leader's side. */
export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  /** Servers with a transfer in progress. */
  readonly #receivers = new Set<string>();
  #stopped = false;

  constructor(options: SnapshotSenderOptions) {
    this.#options = options;
  }

  /**
   * Sends the newest snapshot to a server in `term`. Does nothing if a transfer to it is in progress, because
   * interleaved parts would keep restarting the receiver.
   */
  send(to: string, term: number): void {
    if (this.#receivers.has(to)) return;
    this.#receivers.add(to);
    void this.#send(to, term);
  }

  stop(): void {
    this.#stopped = true;
  }

  async #send(to: string, term: number): Promise<void> {
    const { blobs, log, sent } = this.#options;
    let index = 0;
    try {
      await this.#options.refresh?.();
      const name = await newestSnapshot(blobs);
      if (name === null) throw new OperationalError("not-found", "there is no snapshot to send");
      ({ index } = placeOf(name));
      log("info", "sending snapshot", { peer: to, index });
      await this.#transfer(to, term, name);
      log("info", "snapshot sent", { peer: to, index });
      this.#receivers.delete(to);
      if (!this.#stopped) sent(to, index, true);
    } catch (error) {
      this.#receivers.delete(to);
      if (this.#stopped) return;
      log("warn", "failed to send snapshot", { peer: to, index, error });
      sent(to, index, false);
    }
  }

  async #transfer(to: string, term: number, name: string): Promise<void> {
    let offset: number | null = 0;
    let furthest = 0;
    for (let failures = 0; failures < FAILURES_MAX; failures += 1) {
      offset = await this.#sendFrom(to, term, name, offset);
      if (offset === null) return;
      if (offset > furthest) [furthest, failures] = [offset, 0];
    }
    throw new OperationalError("refused", "the receiver does not take the snapshot's parts in order");
  }

  /** Returns null once the receiver has all parts, or the other offset that it wants. */
  async #sendFrom(to: string, term: number, name: string, offset: number): Promise<number | null> {
    const ahead: SentPart[] = [];
    /** Waits until at most `count` parts are unconfirmed, unless the receiver wants another offset. */
    const confirm = async (count: number): Promise<number | null> => {
      while (ahead.length > count) {
        const wanted = await this.#replyToOldest(to, ahead);
        const { part } = ahead.shift()!;
        // After a lost reply, the receiver may have later parts too.
        if (wanted < part.offset + part.data.length || wanted > offset) return wanted;
      }
      return null;
    };
    const partBytes = Math.ceil(memoryShare(this.#options.timers, "snapshots") / PARTS_AHEAD);
    for await (const { data, isLast } of readParts(this.#options.blobs, name, offset, partBytes)) {
      // Once it has the last part, the receiver would take an earlier one that is resent for a new transfer.
      // If the previous call has ended, it is confirmed now, so that no part follows a lost one.
      const wanted = await confirm(isLast || ahead.at(-1)?.hasEnded === true ? 0 : PARTS_AHEAD - 1);
      if (wanted !== null) return wanted;
      if (this.#stopped) throw new OperationalError("shutting-down", "The agent is shutting down");
      const toVoter = this.#options.isVoter(to);
      ahead.push(await this.#start(to, { name, term, toVoter, offset, isLast, checksum: crc32c(data), data }));
      offset += data.length;
    }
    return await confirm(0);
  }

  /** Resolves when the part has left, or its call has ended. */
  #start(to: string, part: SnapshotChunk): Promise<SentPart> {
    return new Promise((resolve) => {
      const ended = (): void => resolve({ part, wanted, hasEnded: true });
      // A transport may report that before `wanted` is set.
      const sent = (): void => void Promise.resolve().then(() => resolve({ part, wanted, hasEnded: false }));
      const wanted: Promise<number> = this.#call(to, part, sent);
      wanted.then(ended, ended);
    });
  }

  /** After a failure it sends all unconfirmed parts again, since the receiver takes them only in order. */
  async #replyToOldest(to: string, ahead: SentPart[]): Promise<number> {
    for (let failures = 1; ; failures += 1) {
      try {
        return await ahead[0]!.wanted;
      } catch (error) {
        if (failures >= FAILURES_MAX || this.#stopped) throw error;
      }
      await this.#options.timers.sleep(RETRY_MS);
      for (const [at, { part }] of ahead.entries()) ahead[at] = await this.#start(to, part);
    }
  }

  async #call(to: string, part: SnapshotChunk, sent: () => void): Promise<number> {
    const { client, address } = this.#options;
    const at = address(to);
    if (at === null) throw new OperationalError("unreachable", `the address of ${to} is unknown`);
    const peer: Peer = { id: to, address: at };
    const { offset } = decode(
      await client.call(peer, SNAPSHOT_PATH, encode(part), { ...PART_CALL, sent }),
    ) as PartReply;
    if (!Number.isSafeInteger(offset) || offset < 0)
      throw new OperationalError("invalid-request", "a snapshot's receiver returned an invalid offset");
    return offset;
  }
}

/** The bytes of a blob from `offset` on, in parts. */
export async function* readParts(blobs: Blobs, name: string, offset: number, partBytes: number = PART_BYTES): Parts {
  const chunks = await blobs.open(name);
  if (chunks === null) throw new OperationalError("not-found", `snapshot ${blobPath(blobs, name)} is gone`);
  yield* partsOf(chunks, partBytes, offset);
}

/** Decodes and verifies a snapshot incrementally. Its methods throw OperationalError. */
interface Decoder<Store> {
  push(chunk: Uint8Array): void;
  finish(): { point: SnapshotPoint; store: Store };
}

export interface SnapshotReceiverOptions<Store> {
  readonly blobs: Blobs;
  /** Without them, each part is decoded in one go. */
  readonly timers?: Timers;
  /** True if the log is empty. */
  isEmpty(): boolean;
  decoder(): Decoder<Store>;
  /** Called once a snapshot is complete, verified and durable. `term` is the sender's. */
  received(from: string, term: number, point: SnapshotPoint, store: Store): void;
}

interface Transfer<Store> {
  readonly name: string;
  readonly writer: BlobWriter;
  readonly decoder: Decoder<Store>;
  /** Bytes received so far. */
  offset: number;
}

/** The maximum number of concurrent senders. There is normally one, and more only after leader changes. */
const TRANSFERS_MAX = 8;
const ENDED_MAX = 64;

/** @throws OperationalError if the part is malformed. */
function readPart(bytes: Uint8Array): SnapshotChunk {
  const value = decode(bytes, { views: true });
  const part = (typeof value === "object" && value !== null ? value : {}) as Partial<SnapshotChunk>;
  const { name, term, toVoter, offset, isLast, data } = part;
  const isPart =
    typeof name === "string" &&
    Number.isSafeInteger(term) &&
    Number.isSafeInteger(offset) &&
    typeof toVoter === "boolean" &&
    typeof isLast === "boolean" &&
    data instanceof Uint8Array;
  if (!isPart) throw new OperationalError("invalid-request", "a part of a snapshot is malformed");
  return part as SnapshotChunk;
}

/** The follower's side. */
export class SnapshotReceiver<Store> {
  readonly #options: SnapshotReceiverOptions<Store>;
  /** At most one from each sender. */
  readonly #transfers = new Map<string, Transfer<Store>>();
  /** Each sender's last completed transfer, in case its final part is resent. */
  readonly #ended = new Map<string, { name: string; offset: number }>();
  #turn: Promise<unknown> = Promise.resolve();

  constructor(options: SnapshotReceiverOptions<Store>) {
    this.#options = options;
  }

  /** Accepts a part and returns the next offset. @throws OperationalError if the part or snapshot is damaged. */
  handle(from: string, bytes: Uint8Array): Promise<Uint8Array> {
    const turn = this.#turn.then(async () => encode({ offset: await this.#take(from, bytes) }));
    this.#turn = turn.catch(() => {});
    return turn;
  }

  async stop(): Promise<void> {
    await this.#turn;
    for (const from of this.#transfers.keys()) await this.#drop(from);
  }

  async #take(from: string, bytes: Uint8Array): Promise<number> {
    const { name, term, toVoter, offset, isLast, checksum, data } = readPart(bytes);
    // The disk was lost during the transfer. Accepting would let this server vote with no record of its past votes.
    if (toVoter && this.#options.isEmpty())
      throw new OperationalError(
        "refused",
        "this server is a voter and has lost its data: remove it from the group first",
      );
    const { index } = placeOf(name);
    if (crc32c(data) !== checksum)
      throw new OperationalError("invalid-request", `a part of snapshot ${index} is damaged`);
    let transfer = this.#transfers.get(from);
    if (transfer?.name !== name) {
      const ended = this.#ended.get(from);
      if (ended?.name === name && offset > 0 && offset + data.length === ended.offset) return ended.offset;
      await this.#drop(from);
      if (offset !== 0) return 0;
      // Evict the oldest transfer. Its sender will restart it if it is still alive.
      for (const oldest of this.#transfers.keys()) if (this.#transfers.size >= TRANSFERS_MAX) await this.#drop(oldest);
      const { blobs, decoder } = this.#options;
      transfer = { name, writer: await blobs.create(name), decoder: decoder(), offset: 0 };
      this.#transfers.set(from, transfer);
    }
    if (offset !== transfer.offset) return transfer.offset;
    try {
      // Copy, because the decoder keeps views into incomplete frames.
      const own = data.slice();
      const { timers } = this.#options;
      const pace = timers === undefined ? () => {} : pacer(timers);
      await Promise.all([transfer.writer.write(own), pushInTurns(transfer.decoder, own, pace)]);
      transfer.offset += data.length;
      if (isLast) await this.#end(from, term, transfer);
    } catch (error) {
      await this.#drop(from);
      throw error;
    }
    return transfer.offset;
  }

  async #end(from: string, term: number, { name, writer, decoder, offset }: Transfer<Store>): Promise<void> {
    const { point, store } = decoder.finish();
    const place = placeOf(name);
    if (point.index !== place.index || point.term !== place.term)
      throw new OperationalError("invalid-request", "a snapshot's index or term does not match its name");
    await writer.commit();
    this.#transfers.delete(from);
    if (this.#ended.size >= ENDED_MAX) this.#ended.clear();
    this.#ended.set(from, { name, offset });
    // Drop obsolete transfers. If their sender is gone, the partial state and file would leak.
    for (const [other, transfer] of this.#transfers)
      if (placeOf(transfer.name).index <= place.index) await this.#drop(other);
    this.#options.received(from, term, point, store);
  }

  async #drop(from: string): Promise<void> {
    const transfer = this.#transfers.get(from);
    this.#transfers.delete(from);
    await transfer?.writer.abort();
  }
}
