// Serves `snapshot save`. A server stages a snapshot of its store. If the request came from another agent, that agent
// gets a random id and pulls the snapshot in parts. Only an authorized request learns the id.
import { decode, encode } from "../../codec/value.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { Callee } from "../../rpc/action.ts";
import { SNAPSHOT_PART_PATH } from "../../rpc/forward-request.ts";
import { noLeader } from "../../rpc/errors.ts";
import type { Peer, PeerClient, PeerDispatcher } from "../../rpc/peer-calls.ts";
import { checkFence } from "../../server/source-of-truth-fence.ts";
import type { Server } from "../../server/server.ts";
import { type StagedSnapshot, stageSnapshot } from "../../server/snapshots/staged-snapshot.ts";
import { OperationalError } from "../../types/error.ts";
import { concat, uuid } from "../../util/bytes.ts";

/** A snapshot that is ready to be read. */
export interface SnapshotDownload {
  readonly index: number;
  readonly knownLeader: boolean;
  readonly lastContactMs: number;
  /** The uncompressed tar. It can be read once. */
  tar(): AsyncGenerator<Uint8Array>;
  /** Deletes the staged data. Always call it, even if reading fails. */
  discard(): Promise<void>;
}

/** A snapshot that waits on a server to be pulled. */
export interface DownloadOffer extends Omit<SnapshotDownload, "tar" | "discard"> {
  readonly id: string;
}

/** How long staging a snapshot, or pulling one part, may take. */
export const DOWNLOAD_TIMEOUT_MS: number = 5 * 60_000;
/** A snapshot that is not pulled for this long is discarded. */
const IDLE_MS = 60_000;
const PART_BYTES = 4 * 1024 * 1024;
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

/** The snapshot downloads of one server. */
export class SnapshotDownloads {
  readonly #options: SnapshotDownloadsOptions;
  readonly #pulled = new Map<string, { tar: AsyncGenerator<Uint8Array>; end(): void; timer: Timer }>();

  constructor(options: SnapshotDownloadsOptions) {
    this.#options = options;
  }

  /** Registers the handler through which other agents pull a snapshot. */
  serve(dispatcher: PeerDispatcher): void {
    dispatcher.serve(SNAPSHOT_PART_PATH, (_from, body) => this.#part((decode(body) as { id: string }).id));
  }

  /** Stages a snapshot. @throws OperationalError `no-leader` if it must be current and that cannot be confirmed. */
  async open(stale: boolean): Promise<SnapshotDownload> {
    const { server, platform, holdMs } = this.#options;
    if (!stale && !(await server.reads.untilCurrent(holdMs))) throw noLeader();
    // In front of Consul the store is an old copy, which must not pass for a snapshot.
    checkFence(server.state, {}, false);
    const { state } = server;
    const { point, chunks } = server.snapshot();
    const staged: StagedSnapshot = await stageSnapshot({
      blobs: platform.tables === undefined ? null : platform.blobs,
      id: uuid(platform.random(16)),
      wallMs: platform.wall(),
      point,
      chunks,
    });
    // A view of stored tables does not survive a restore.
    if (platform.tables !== undefined && server.state !== state) {
      await staged.discard();
      throw new OperationalError("refused", "a restore replaced the state while it was being saved: try again");
    }
    return {
      index: point.index,
      knownLeader: server.leader !== null,
      lastContactMs: server.leading ? 0 : server.raft.lastContact(platform.now()),
      tar: () => staged.tar(),
      discard: () => staged.discard(),
    };
  }

  /** Keeps a snapshot for another agent to pull. @throws OperationalError `rate-limited` if too many are kept. */
  offer({ tar, discard, ...head }: SnapshotDownload): DownloadOffer {
    const { platform, failed } = this.#options;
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
    const end = (): void => {
      const pulled = this.#pulled.get(id);
      if (pulled === undefined) return;
      this.#pulled.delete(id);
      timers.cancel(pulled.timer);
      // A half-read tar would keep its file open, and its disk space in use, until the agent stops.
      Promise.all([tar.return(undefined), discard()]).catch(failed);
    };
    this.#pulled.set(id, { tar, end, timer: timers.after(IDLE_MS, end) });
  }

  /** The next part. It is empty at the end. */
  async #part(id: string): Promise<Uint8Array> {
    const pulled = this.#pulled.get(id);
    if (pulled === undefined)
      throw new OperationalError("not-found", "the snapshot was discarded because it was not fetched for a minute");
    const { timers } = this.#options;
    timers.cancel(pulled.timer);
    const pieces: Uint8Array[] = [];
    try {
      for (let bytes = 0; bytes < PART_BYTES;) {
        const next = await pulled.tar.next();
        if (next.done === true) break;
        pieces.push(next.value);
        bytes += next.value.length;
      }
    } catch (error) {
      pulled.end();
      throw error;
    }
    if (pieces.length === 0) pulled.end();
    else pulled.timer = timers.after(IDLE_MS, pulled.end);
    return concat(pieces);
  }
}

/** Reads a snapshot that another server has offered. That server discards it when it is no longer pulled. */
export function pulledSnapshot({ id, ...head }: DownloadOffer, { client, peer }: Callee): SnapshotDownload {
  return { ...head, tar: () => pull(client, peer, id), discard: () => Promise.resolve() };
}

async function* pull(client: PeerClient, peer: Peer, id: string): AsyncGenerator<Uint8Array> {
  for (;;) {
    const part = await client.call(peer, SNAPSHOT_PART_PATH, encode({ id }), {
      kind: "bulk",
      workMs: DOWNLOAD_TIMEOUT_MS,
    });
    if (part.length === 0) return;
    yield part;
  }
}
