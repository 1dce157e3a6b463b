// Backups for operators. A server stages a backup of its store. If the request came from another agent, that agent gets
// a random id and pulls the backup in parts. Only an authorized request learns the id.
import { decode, encode } from "../../codec/value.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { Callee } from "../../rpc/action.ts";
import { BACKUP_PART_PATH } from "../../rpc/call.ts";
import { noLeader } from "../../rpc/errors.ts";
import type { Peer, PeerClient, PeerDoor } from "../../rpc/peer-door.ts";
import { checkFence } from "../../server/fence.ts";
import type { Server } from "../../server/server.ts";
import { type Backup, stageBackup } from "../../server/snapshots/staged-snapshot.ts";
import { OperationalError } from "../../types/error.ts";
import { concat, uuid } from "../../util/bytes.ts";

/** A backup that is ready to be read. */
export interface OpenBackup {
  readonly index: number;
  readonly knownLeader: boolean;
  readonly lastContactMs: number;
  /** The uncompressed archive. It can be read once. */
  archive(): AsyncGenerator<Uint8Array>;
  /** Deletes the staged data. Always call it, even if reading fails. */
  discard(): Promise<void>;
}

/** A backup that waits on a server to be pulled. */
export interface BackupOffer extends Omit<OpenBackup, "archive" | "discard"> {
  readonly id: string;
}

/** How long staging a backup, or pulling one part, may take. */
export const BACKUP_TIMEOUT_MS: number = 5 * 60_000;
/** A backup that is not pulled for this long is discarded. */
const IDLE_MS = 60_000;
const PART_BYTES = 4 * 1024 * 1024;
/** How many backups can be pulled at the same time. */
const PULLED_MAX = 8;

/** The dependencies of `Backups`. */
export interface BackupsOptions {
  readonly server: Server;
  readonly platform: Platform;
  readonly timers: Timers;
  /** How long to wait for a leader. */
  readonly holdMs: number;
  failed(error: unknown): void;
}

/** The backups of one server. */
export class Backups {
  readonly #options: BackupsOptions;
  readonly #pulled = new Map<string, { archive: AsyncGenerator<Uint8Array>; end(): void; timer: Timer }>();

  constructor(options: BackupsOptions) {
    this.#options = options;
  }

  /** Registers the handler through which other agents pull a backup. */
  serve(door: PeerDoor): void {
    door.serve(BACKUP_PART_PATH, (_from, body) => this.#part((decode(body) as { id: string }).id));
  }

  /** Stages a backup. @throws OperationalError `no-leader` if it must be current and that cannot be confirmed. */
  async open(stale: boolean): Promise<OpenBackup> {
    const { server, platform, holdMs } = this.#options;
    if (!stale && !(await server.reads.untilCurrent(holdMs))) throw noLeader();
    // In front of Consul the store is an old copy, which must not pass for a backup.
    checkFence(server.state, {}, false);
    const { state } = server;
    const { point, chunks } = server.snapshot();
    const staged: Backup = await stageBackup({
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
      archive: () => staged.archive(),
      discard: () => staged.discard(),
    };
  }

  /** Keeps a backup for another agent to pull. @throws OperationalError `rate-limited` if too many are kept. */
  offer({ archive, discard, ...head }: OpenBackup): BackupOffer {
    const { platform, failed } = this.#options;
    if (this.#pulled.size >= PULLED_MAX) {
      discard().catch(failed);
      throw new OperationalError("rate-limited", `${PULLED_MAX} snapshots are being saved here, try again later`);
    }
    const id = uuid(platform.random(16));
    this.#keep(id, archive(), discard);
    return { id, ...head };
  }

  #keep(id: string, archive: AsyncGenerator<Uint8Array>, discard: () => Promise<void>): void {
    const { timers, failed } = this.#options;
    const end = (): void => {
      const pulled = this.#pulled.get(id);
      if (pulled === undefined) return;
      this.#pulled.delete(id);
      timers.cancel(pulled.timer);
      // A half-read archive would keep its file open, and its disk space in use, until the agent stops.
      Promise.all([archive.return(undefined), discard()]).catch(failed);
    };
    this.#pulled.set(id, { archive, end, timer: timers.after(IDLE_MS, end) });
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
        const next = await pulled.archive.next();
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

/** Reads a backup that another server has offered. That server discards it when it is no longer pulled. */
export function pulledBackup({ id, ...head }: BackupOffer, { client, peer }: Callee): OpenBackup {
  return { ...head, archive: () => pull(client, peer, id), discard: () => Promise.resolve() };
}

async function* pull(client: PeerClient, peer: Peer, id: string): AsyncGenerator<Uint8Array> {
  for (;;) {
    const part = await client.call(peer, BACKUP_PART_PATH, encode({ id }), BACKUP_TIMEOUT_MS);
    if (part.length === 0) return;
    yield part;
  }
}
