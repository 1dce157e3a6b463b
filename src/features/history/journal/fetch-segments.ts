// Fetches the journal's older segments from other servers. A server needs that after it received a snapshot, or lost a
// file. It works backwards from the start of its own journal, so that each file is usable as soon as it arrives.
import { decode, encode } from "../../../codec/value.ts";
import type { Timer } from "../../../host/timers.ts";
import { malformedCall } from "../../../rpc/errors.ts";
import type { Peer, PeerClient, PeerDispatcher } from "../../../rpc/wire/peer-calls.ts";
import { OperationalError } from "../../../types/error.ts";
import { backoffMs } from "../../../util/backoff.ts";
import { concat } from "../../../util/bytes.ts";
import { messageOf } from "../../../util/error-reason.ts";
import type { JournalHost } from "./host.ts";
import type { FetchFailure, GapFiller, Journal } from "./journal.ts";
import { type Boundary, decodeSegment, parseSegmentName, type Segment } from "./segment.ts";

const PATH = "/raft/1/journal";
const PART_BYTES = 4 * 1024 * 1024;
const PART_CALL = { kind: "bulk", workMs: 10_000 } as const;
const RETRY_MIN_MS = 500;
const RETRY_MAX_MS = 30_000;
/** The first failures are normal, because the others may not have written their files yet. */
const FAILING_MS = 30_000;
const COMPLAINT_MS = 600_000;

/** Part of the file that covers an index. Null if the server has none. */
type Part = { readonly name: string; readonly size: number; readonly bytes: Uint8Array } | null;

/** What `JournalTransfer` needs from the server. */
export interface TransferHost extends JournalHost {
  readonly client: PeerClient;
  /** The other servers of the group, the leader first. */
  peers(): readonly Peer[];
  /** The store's index. */
  index(): number;
}

/** Both ends of the transfer. */
export class JournalTransfer implements GapFiller {
  isSearching = false;
  failure: FetchFailure | null = null;
  readonly #host: TransferHost;
  readonly #journal: Journal;
  #timer: Timer | null = null;
  #isRunning = false;
  #failures = 0;
  /** When the first attempt began that has failed since the last progress. */
  #failingSinceMs: number | null = null;
  #complainedMs = -Infinity;
  /** Segments behind a gap that are known to be of this history. No other server may have their rows. */
  #aside: readonly Segment[] = [];

  constructor(host: TransferHost, journal: Journal) {
    this.#host = host;
    this.#journal = journal;
  }

  serve(dispatcher: PeerDispatcher): void {
    dispatcher.serve(PATH, async (from, body) => {
      const { index, offset } = (decode(body) ?? {}) as { index: number; offset: number };
      if (!Number.isSafeInteger(index) || !Number.isSafeInteger(offset) || offset < 0) throw malformedCall();
      if (!this.#host.peers().some(({ id }) => id === from.id))
        throw new OperationalError("refused", "only the servers of this group may fetch its journal");
      return encode(await this.#part(index, offset));
    });
  }

  async #part(index: number, offset: number): Promise<Part> {
    const journal = this.#journal;
    if (index > this.#host.index()) throw notYet();
    if (index > journal.mark.from.index) journal.cut();
    await journal.files.save();
    const segment = [...journal.files.chain(journal.mark.from, index - 1).slice(-1), ...this.#aside].find(
      (each) => each.from.index < index && index <= each.to.index && journal.files.has(each),
    );
    if (segment === undefined) return null;
    const name = segment.source;
    if (typeof name !== "string") throw notYet();
    // Reading it finds damage here, so that the caller does not get the same bad file again and again.
    if (offset === 0) await journal.files.read(segment);
    const file = await this.#host.platform.blobs.read(name);
    // Null would tell the caller that this server lacks those rows.
    if (segment.replacedBy !== undefined) throw notYet();
    return file && { name, size: file.length, bytes: file.subarray(offset, offset + PART_BYTES) };
  }

  setAside(chain: readonly Segment[]): void {
    this.#aside = [...chain, ...this.#aside.filter((segment) => this.#journal.files.has(segment))];
  }

  search(): void {
    if (this.#journal.mark.from.index === 0) return;
    this.isSearching = true;
    this.#failures = 0;
    if (!this.#isRunning) this.#schedule();
  }

  stop(): void {
    this.#host.timers.cancel(this.#timer);
  }

  #schedule(): void {
    this.stop();
    const delayMs = backoffMs(this.#failures, RETRY_MIN_MS, RETRY_MAX_MS);
    if (!this.#journal.files.isStopped) this.#timer = this.#host.timers.after(delayMs, () => void this.#run());
  }

  async #run(): Promise<void> {
    const { files } = this.#journal;
    let startedMs = this.#host.timers.now;
    this.#isRunning = true;
    try {
      await files.load();
      // The start can also move while a call is under way, for example when another snapshot arrives.
      for (let tried = -1, start = this.#start; start.index !== tried && !files.isStopped; start = this.#start) {
        tried = start.index;
        if (start.index > 0) await this.#extend(start);
        startedMs = this.#host.timers.now;
        this.#progressed();
      }
      this.isSearching = false;
    } catch (error) {
      this.#failed(error, startedMs);
      this.#schedule();
    }
    this.#isRunning = false;
    void this.#journal.maintain();
  }

  #progressed(): void {
    if (this.failure !== null) this.#host.log("info", "fetching the journal from other servers works again", {});
    this.failure = null;
    this.#failingSinceMs = null;
    this.#complainedMs = -Infinity;
  }

  #failed(error: unknown, startedMs: number): void {
    const { now } = this.#host.timers;
    this.#failures += 1;
    this.#failingSinceMs ??= startedMs;
    const keepsFailing = this.#failures > 1 && now - this.#failingSinceMs >= FAILING_MS;
    if (keepsFailing) this.failure = { index: this.#start.index, why: messageOf(error) };
    const isDue = this.failure !== null && now - this.#complainedMs >= COMPLAINT_MS;
    if (isDue) this.#complainedMs = now;
    const fields = { missingBefore: this.#start.index, error };
    this.#host.log(isDue ? "warn" : "debug", "failed to fetch the journal from other servers; will retry", fields);
  }

  get #start(): Boundary {
    const { files, mark } = this.#journal;
    return (files.chain(mark.from).at(-1) ?? mark).from;
  }

  /** Fetches the segment before `start`, if there is one. @throws if a server that may have it did not answer. */
  async #extend(start: Boundary): Promise<void> {
    let failure: unknown = null;
    // Last comes this server, which may have those rows behind the gap.
    for (const peer of [...this.#host.peers(), null]) {
      try {
        if (await this.#fetch(peer, start)) return;
      } catch (error) {
        failure = error;
      }
    }
    if (failure !== null) throw failure;
  }

  /** Returns false if the peer has no such segment. */
  async #fetch(peer: Peer | null, start: Boundary): Promise<boolean> {
    const { client, platform } = this.#host;
    const { files, scrubber } = this.#journal;
    const parts: Uint8Array[] = [];
    let part: Part;
    let offset = 0;
    do {
      part =
        peer === null
          ? await this.#part(start.index, offset)
          : (decode(await client.call(peer, PATH, encode({ index: start.index, offset }), PART_CALL)) as Part);
      if (part === null) return false;
      parts.push(part.bytes);
      offset += part.bytes.length;
    } while (offset < part.size && part.bytes.length > 0);
    const file = concat(parts);
    const content = decodeSegment(file, platform.compression);
    const theirs = parseSegmentName(part.name)?.segment;
    if (content === null || theirs === undefined || theirs.from.index >= start.index)
      throw new OperationalError("refused", "a file of the journal arrived damaged");
    if (files.withinBounds([...files.chain(this.#journal.mark.from), theirs]).at(-1) !== theirs) return true;
    const to = { ...start, atMs: theirs.to.atMs };
    await files.inTurn(() =>
      files.write({ ...theirs, to, forgets: content.forgets, source: Promise.resolve(content) }, file),
    );
    await scrubber.invalidate();
    return true;
  }
}

const notYet = (): OperationalError =>
  new OperationalError("refused", "this server has not written that part of the journal yet");
