// A witness of a datacenter's servers (raft/witness.ts), as a place runs it that can be called and can call nobody: votes, log and
// the newest snapshot as opaque bytes, and no state. What it has to say to a server that is not the one who asks waits until
// that one calls; a server whose leader it is calls all the time (witness-link.ts).
//
// The place must keep what is written before it lets an answer out, as a Durable Object does: the log's `append` is done when it returns.
import { decodeBatch, encodeBatch, encodeMessage } from "../../codec/raft-message.ts";
import { decode, encode } from "../../codec/value.ts";
import type { Timers } from "../../host/timers.ts";
import type { LogLevel, Platform } from "../../platform.ts";
import { isVoter } from "../../raft/configuration.ts";
import { reconcileLog } from "../../raft/options.ts";
import type { Message, SnapshotPoint } from "../../raft/types.ts";
import { MESSAGE_PATH } from "../../rpc/message-sender.ts";
import { type Peer, PeerDoor } from "../../rpc/peer-door.ts";
import { OperationalError } from "../../types/error.ts";
import { uuid } from "../../util/bytes.ts";
import { crc32c } from "../../util/crc32c.ts";
import { seedOf } from "../../util/random.ts";
import { Consensus } from "../consensus/consensus.ts";
import { WitnessOutbox } from "./witness-outbox.ts";
import { RECOVERY_PATH } from "../group/quorum-recovery.ts";
import {
  deleteSnapshot,
  loadPoint,
  newestSnapshot,
  placeOf,
  PointDecoder,
  pruneSnapshots,
} from "../snapshots/snapshot-store.ts";
import { type Part, readParts, SNAPSHOT_PATH, SnapshotReceiver } from "../snapshots/snapshot-transfer.ts";
import { type WitnessAnswer, type WitnessOrder, WITNESS_PATH } from "./witness-orders.ts";

/** What it works with. */
export interface WitnessOptions {
  readonly platform: Pick<Platform, "now" | "log" | "blobs" | "random">;
  readonly timers: Timers;
  readonly datacenter: string;
  /** Entries kept below a snapshot, so that a server slightly behind needs none. */
  readonly trailingEntries: number;
  /** Deletes all that is kept, and ends this life: the next one is another witness. */
  forget(): Promise<void>;
  log(level: LogLevel, message: string, fields?: Record<string, unknown>): void;
  /** It cannot go on, and must be started anew. */
  failed(error: unknown): void;
}

/** Who it is, and whose: kept as long as its log. */
interface Identity {
  id: string;
  /** "" until a leader has enlisted it. */
  cluster: string;
}

const BLOB = "witness";
const NOTHING = encode(true);
/** The shortest that servers have (agent/serving/server-role.ts): where theirs are longer, a leader's lease says so. */
const TIMINGS = { heartbeatMs: 100, electionTimeoutMs: 500, leaseMs: 0, commitNotifyMs: 0 };
/** The memory of the place is small. */
const LIMITS = { maxInflight: 4, maxInflightBytes: 4 * 1024 * 1024, trailingBytes: 4 * 1024 * 1024 };

/** One life of it. */
export class Witness {
  readonly #options: WitnessOptions;
  readonly #identity: Identity;
  readonly #door: PeerDoor;
  readonly #consensus: Consensus;
  readonly #letters: WitnessOutbox;
  readonly #receiver: SnapshotReceiver<null>;
  /** The newest snapshot that came, until the machine has decided about it. */
  #received: SnapshotPoint | null = null;
  /** The servers that need the snapshot. */
  readonly #wanting = new Set<string>();
  /** The snapshot that is being read by a server, and from where on. */
  #reading: { name: string; offset: number; parts: AsyncGenerator<{ data: Uint8Array; isLast: boolean }> } | null =
    null;

  /** Reads what is kept. @throws OperationalError when it is damaged. */
  static async start(options: WitnessOptions): Promise<Witness> {
    const { log, blobs, random } = options.platform;
    const kept = await blobs.read(BLOB);
    const identity = kept === null ? { id: uuid(random(16)), cluster: "" } : (decode(kept) as Identity);
    const snapshot = await loadPoint(blobs);
    const stored = await log.load();
    const { base, entries, reset } = reconcileLog(stored, snapshot);
    if (reset) await log.reset(base.index, base.term);
    const loaded = { hardState: stored.hardState, base, entries: [...entries] };
    return new Witness(options, identity, (host) => {
      const given = { id: identity.id, witness: true, seed: seedOf(random(4)), loaded, snapshot, timings: TIMINGS };
      return new Consensus(host, { ...given, limits: { ...LIMITS, trailingEntries: options.trailingEntries } });
    });
  }

  private constructor(
    options: WitnessOptions,
    identity: Identity,
    consensusOf: (host: ConstructorParameters<typeof Consensus>[0]) => Consensus,
  ) {
    const { platform, timers, datacenter, log, failed } = options;
    this.#options = options;
    this.#identity = identity;
    this.#letters = new WitnessOutbox(() => platform.now());
    this.#door = new PeerDoor({ id: identity.id, datacenter, address: "" }, failed);
    this.#receiver = new SnapshotReceiver({
      blobs: platform.blobs,
      isEmpty: () => this.#consensus.isVirgin,
      decoder: () => new PointDecoder(),
      received: (from, term, point) => {
        this.#received = point;
        this.#consensus.snapshotReceived(from, term, point);
      },
    });
    this.#consensus = consensusOf({
      platform,
      timers,
      dispatchLog: { add: () => {} },
      apply: () => {},
      roleChanged: (role, term, leader) => {
        log("info", `entering ${role} state`, { term, leader });
        if (role !== "leader") this.#wanting.clear();
      },
      configurationChanged: () => {},
      send: (to, message) => this.#letters.add(to, message),
      sendSnapshot: (to) => void this.#wanting.add(to),
      install: () => this.#tidy(() => pruneSnapshots(platform.blobs)),
      snapshotRefused: (index) => this.#compact(index),
      spaceChanged: (error) => {
        if (error !== null) log("error", "there is no space for the log", { error });
      },
      peerLostData: (id) => log("error", "a server has lost its data", { id }),
      failed,
    });
    this.#serve();
    this.#consensus.start(null);
  }

  /** Answers a call of a server. Never rejects. */
  handle(path: string, bytes: Uint8Array, from: string): Promise<Uint8Array> {
    return this.#door.handle(path, bytes, from);
  }

  /** Ends this life. */
  stop(): void {
    this.#consensus.stop();
  }

  /** The machine's getters. */
  get raft(): Consensus["raft"] {
    return this.#consensus.raft;
  }

  get id(): string {
    return this.#identity.id;
  }

  #serve(): void {
    const door = this.#door;
    door.serve(MESSAGE_PATH, async (from, body) => {
      const messages = decodeBatch(body);
      if (messages === null) throw new OperationalError("invalid-request", "a batch of Raft messages is malformed");
      this.#requireEnlisted();
      const answers: readonly Message[] = await this.#consensus.received(from.id, messages);
      return encodeBatch([...this.#letters.take(from.id), ...answers].map(encodeMessage));
    });
    door.serve(SNAPSHOT_PATH, (from, body) => {
      this.#requireEnlisted();
      return this.#receiver.handle(from.id, body);
    });
    door.serve(RECOVERY_PATH, async ({ id }, body) => {
      const { type } = orderOf(body);
      const isFellow = this.raft.configuration.servers.some((server) => server.id === id);
      if (type !== "dropped" || !isFellow)
        throw new OperationalError("unsupported", "a witness takes no part in recoveries");
      // The group goes on without it. It may come in again, but as another one.
      await this.#options.forget();
      return NOTHING;
    });
    door.serve(WITNESS_PATH, async (from, body) => encode(await this.#obey(from, orderOf(body) as WitnessOrder)));
  }

  /** Nobody has a vote here who was not told the id by this very witness; another cluster may have the datacenter's name. */
  #requireEnlisted(): void {
    if (this.#identity.cluster === "") throw new OperationalError("refused", "this witness is not enlisted yet");
  }

  async #obey(from: Peer, order: WitnessOrder): Promise<WitnessAnswer> {
    switch (order.type) {
      case "enlist":
        return { id: await this.#enlist(from, order.cluster) };
      case "wanted":
        return { snapshot: this.#wanting.has(from.id) ? await newestSnapshot(this.#options.platform.blobs) : null };
      case "read":
        return { part: await this.#read(from, order.name, order.offset) };
      default:
        throw new OperationalError("unsupported", "a witness of this version knows no such order");
    }
  }

  async #enlist(from: Peer, cluster: string): Promise<string> {
    const { id, cluster: own } = this.#identity;
    const isFellow = this.raft.configuration.servers.some((server) => server.id === from.id);
    if (typeof cluster !== "string" || cluster === "")
      throw new OperationalError("invalid-request", "a witness is enlisted for a cluster");
    if (own !== "" && own !== cluster && !isFellow)
      throw new OperationalError(
        "refused",
        `this witness is that of another cluster (${own}) with a datacenter of the same name: have it forget that one first, with a DELETE request to its address`,
      );
    if (own !== cluster) {
      await this.#options.platform.blobs.write(BLOB, encode({ id, cluster } satisfies Identity));
      this.#identity.cluster = cluster;
    }
    return id;
  }

  /** A part of a snapshot, for a server that this witness leads; most ask for the next one. */
  async #read({ id }: Peer, name: string, offset: number): Promise<Part> {
    placeOf(name);
    if (!Number.isSafeInteger(offset) || offset < 0)
      throw new OperationalError("invalid-request", "a snapshot has no such part");
    if (this.#reading?.name !== name || this.#reading.offset !== offset)
      this.#reading = { name, offset, parts: readParts(this.#options.platform.blobs, name, offset) };
    const { parts } = this.#reading;
    const { value } = await parts.next();
    if (value === undefined) throw new OperationalError("not-found", `snapshot ${name} has no part at ${offset}`);
    this.#reading = value.isLast ? null : { name, offset: offset + value.data.length, parts };
    if (value.isLast) {
      this.#wanting.delete(id);
      this.#consensus.snapshotSent(id, this.raft.snapshotIndex, true);
    }
    const { term, configuration } = this.raft;
    return { name, term, toVoter: isVoter(configuration, id), offset, checksum: crc32c(value.data), ...value };
  }

  /** The log leads up to a snapshot that came: what the snapshot covers may go from the log (Raft paper §7). */
  #compact(index: number): void {
    const { raft } = this.#consensus;
    const point = this.#received;
    const isNews = point !== null && point.index === index && index > raft.snapshotIndex;
    if (isNews && index <= raft.commitIndex && raft.termAt(index) === point.term) {
      this.#consensus.snapshotTaken(point);
      this.#tidy(() => pruneSnapshots(this.#options.platform.blobs));
    } else if (index !== raft.snapshotIndex) this.#tidy(() => deleteSnapshot(this.#options.platform.blobs, index));
  }

  #tidy(tidy: () => Promise<void>): void {
    tidy().catch((error: unknown) => this.#options.log("warn", "failed to delete old snapshots", { error }));
  }
}

/** What a caller sent, which may be anything. */
function orderOf(body: Uint8Array): { type?: unknown } {
  const order = decode(body);
  return typeof order === "object" && order !== null ? order : {};
}
