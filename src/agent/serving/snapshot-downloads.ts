// Serves `snapshot save`. A server stages a snapshot of its store. If the request came from another agent, that agent
// gets a random id and pulls the snapshot in parts. Only an authorized request learns the id.
import { decode, encode } from "../../codec/value.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { traitsOf } from "../../host/traits.ts";
import type { Platform } from "../../platform.ts";
import type { Callee } from "../../rpc/action.ts";
import { SNAPSHOT_PART_PATH } from "../../rpc/forward/forward-request.ts";
import { noLeader } from "../../rpc/errors.ts";
import { UNSEEN_BYTES_PER_MS } from "../../rpc/link/link.ts";
import type { CallTerms } from "../../rpc/link/liveness.ts";
import { nextPartBytes, PART_BYTES_MAX, PART_BYTES_MIN } from "../../rpc/link/part-size.ts";
import type { PeerDispatcher } from "../../rpc/wire/peer-calls.ts";
import { checkFence } from "../../server/source-of-truth-fence.ts";
import type { Server } from "../../server/server.ts";
import { gzipChunks } from "../../server/snapshots/gzip-chunks.ts";
import { type StagedSnapshot, stageSnapshot } from "../../server/snapshots/staged-snapshot.ts";
import { OperationalError } from "../../types/error.ts";
import { concat, uuid } from "../../util/bytes.ts";
import { slicesOf } from "../../util/chunks.ts";

/** A snapshot that is ready to be read. */
export interface SnapshotDownload {
  readonly index: number;
  readonly knownLeader: boolean;
  readonly lastContactMs: number;
  /** Compressed with gzip. It can be read once. */
  tar(): AsyncGenerator<Uint8Array>;
  /** Deletes the staged data. Always call it, even if reading fails. */
  discard(): Promise<void>;
}

/** A snapshot that waits on a server to be pulled. */
export interface DownloadOffer extends Omit<SnapshotDownload, "tar" | "discard"> {
  readonly id: string;
}

/** A snapshot is discarded if it is not pulled for this long, or for as long as its last part may be on its way. */
const IDLE_MS = 60_000;
const PART_CALL: CallTerms = { kind: "bulk", workMs: 60_000, isOpenEnded: true };
/** How many snapshots can be pulled at the same time. */
const PULLED_MAX = 8;

/** The dependencies of `SnapshotDownloads`. */
export interface SnapshotDownloadsOptions {
  readonly server: Server;
  readonly platform: Platform;
  readonly timers: Timers;
  /** How long to wait for a leader. */
  readonly holdMs: number;
  failed(error: unknown): void;
}

interface Pulled {
  readonly slices: AsyncGenerator<Uint8Array>;
  end(): void;
  timer: Timer;
  /** When it was last asked for. */
  askedMs: number;
}

/** Asks for about `bytes` more of a snapshot, or discards it with 0. */
interface PartRequest {
  readonly id: string;
  readonly bytes: number;
}

/** The snapshot downloads of one server. */
export class SnapshotDownloads {
  readonly #options: SnapshotDownloadsOptions;
  readonly #pulled = new Map<string, Pulled>();

  constructor(options: SnapshotDownloadsOptions) {
    this.#options = options;
  }

  /** Registers the handler through which other agents pull a snapshot. */
  serve(dispatcher: PeerDispatcher): void {
    dispatcher.serve(SNAPSHOT_PART_PATH, (_from, body) => this.#part(decode(body) as PartRequest));
  }

  /** Stages a snapshot. @throws OperationalError `no-leader` if it must be current and that cannot be confirmed. */
  async open(stale: boolean): Promise<SnapshotDownload> {
    const { server, platform, holdMs } = this.#options;
    if (!stale && (server.fence || !(await server.reads.untilCurrent(holdMs)))) throw server.fence ?? noLeader();
    // While Proconsul stands in front of a Consul cluster, its store is an old copy, which must not pass for a
    // snapshot.
    checkFence(server.state, {}, false);
    const { state } = server;
    const { point, chunks } = server.snapshot();
    const staged: StagedSnapshot = await stageSnapshot({
      blobs: traitsOf(platform).storesRows ? platform.blobs : null,
      id: uuid(platform.random(16)),
      wallMs: platform.wall(),
      point,
      chunks,
    });
    // A view of stored tables does not survive a restore.
    if (traitsOf(platform).storesRows && server.state !== state) {
      await staged.discard();
      throw new OperationalError("refused", "a restore replaced the state while it was being saved: try again");
    }
    return {
      index: point.index,
      knownLeader: server.leader !== null,
      lastContactMs: server.leading ? 0 : server.raft.lastContact(platform.now()),
      tar: () => platform.gzipStreams?.compress(staged.tar()) ?? gzipChunks(staged.tar()),
      discard: () => staged.discard(),
    };
  }

  /** Keeps a snapshot for another agent to pull. @throws OperationalError `rate-limited` if too many are kept. */
  offer({ tar, discard, ...head }: SnapshotDownload): DownloadOffer {
    const { platform, timers, failed } = this.#options;
    for (const { askedMs, end } of this.#pulled.values())
      if (this.#pulled.size >= PULLED_MAX && timers.now - askedMs > IDLE_MS) end();
    if (this.#pulled.size >= PULLED_MAX) {
      discard().catch(failed);
      throw new OperationalError("rate-limited", `${PULLED_MAX} snapshots are being saved here, try again later`);
    }
    const id = uuid(platform.random(16));
    this.#keep(id, tar(), discard);
    return { id, ...head };
  }

  #keep(id: string, tar: AsyncGenerator<Uint8Array>, discard: () => Promise<void>): void {
    const { timers, failed } = this.#options;
    const slices = slicesOf(tar, PART_BYTES_MIN);
    const end = (): void => {
      const pulled = this.#pulled.get(id);
      if (pulled === undefined) return;
      this.#pulled.delete(id);
      timers.cancel(pulled.timer);
      // A half-read tar would keep its file open, and its disk space in use, until the agent stops.
      Promise.all([slices.return(undefined), discard()]).catch(failed);
    };
    this.#pulled.set(id, { slices, end, timer: timers.after(IDLE_MS, end), askedMs: timers.now });
  }

  /** The next part. It is empty at the end. */
  async #part({ id, bytes: wanted }: PartRequest): Promise<Uint8Array> {
    const pulled = this.#pulled.get(id);
    if (pulled === undefined)
      throw new OperationalError("not-found", "the snapshot was discarded because it was not fetched for a minute");
    const { timers } = this.#options;
    timers.cancel(pulled.timer);
    pulled.askedMs = timers.now;
    const pieces: Uint8Array[] = [];
    let bytes = 0;
    try {
      while (bytes < Math.min(wanted, PART_BYTES_MAX)) {
        const next = await pulled.slices.next();
        if (next.done === true) break;
        pieces.push(next.value);
        bytes += next.value.length;
      }
    } catch (error) {
      pulled.end();
      throw error;
    }
    // An empty part would pass for the end, although the snapshot was discarded meanwhile.
    if (!this.#pulled.has(id)) return this.#part({ id, bytes });
    if (bytes === 0) pulled.end();
    else pulled.timer = timers.after(Math.max(IDLE_MS, bytes / UNSEEN_BYTES_PER_MS), pulled.end);
    return concat(pieces);
  }
}

/** Reads a snapshot that another server has offered. That server also discards it when it is no longer pulled. */
export function pulledSnapshot(offer: DownloadOffer, from: Callee): SnapshotDownload {
  const { id: _id, ...head } = offer;
  return { ...head, tar: () => pull(from, offer), discard: () => Promise.resolve() };
}

async function* pull({ client, peer }: Callee, { id }: DownloadOffer): AsyncGenerator<Uint8Array> {
  const ask = (bytes: number): Promise<Uint8Array> =>
    client.call(peer, SNAPSHOT_PART_PATH, encode({ id, bytes } satisfies PartRequest), PART_CALL);
  let isUnread = false;
  try {
    for (let bytes = PART_BYTES_MIN; ;) {
      const startedMs = client.now;
      const part = await ask(bytes);
      if (part.length === 0) return;
      isUnread = true;
      yield part;
      isUnread = false;
      bytes = nextPartBytes(bytes, client.now - startedMs, client.linkTo(peer).roundTripMs ?? 0);
    }
  } finally {
    // The reader has left.
    if (isUnread) ask(0).catch(() => {});
  }
}
