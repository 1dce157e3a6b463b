// Runs a witness (raft/witness.ts) on a host that can receive calls but not make them. It stores votes, the log and the
// newest snapshot as opaque bytes, and has no store. Outgoing messages wait until their recipient calls. While the
// witness is leader, servers poll it (witness-link.ts).
//
// The log's `append` counts as durable on return, so the host must hold replies until it is, as a Durable Object does.
import { decodeBatch, encodeBatch, encodeMessage } from "../../codec/raft-message.ts";
import { decode, encode } from "../../codec/value.ts";
import type { Timers } from "../../host/timers.ts";
import type { LogLevel, Platform } from "../../platform.ts";
import { isVoter } from "../../raft/configuration.ts";
import { reconcileLog } from "../../raft/options.ts";
import type { Message, RequestVote, SnapshotPoint, VoteResponse } from "../../raft/types.ts";
import { MESSAGE_PATH } from "../../rpc/wire/raft-message-sender.ts";
import { type Peer, PeerDispatcher } from "../../rpc/wire/peer-calls.ts";
import { BILLED, PING_PATH, pingReply } from "../../rpc/servers/ping.ts";
import { type ClusterIdentity, CLUSTER_PATH } from "../../rpc/servers/which-cluster.ts";
import { wrongServer } from "../../rpc/errors.ts";
import { OperationalError } from "../../types/error.ts";
import { uuid } from "../../util/bytes.ts";
import { crc32c } from "../../util/crc32c.ts";
import { seedOf } from "../../util/random.ts";
import { FORMAT_VERSIONS } from "../../version.ts";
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
} from "../snapshots/snapshot-file-names.ts";
import { type SnapshotChunk, readParts, SNAPSHOT_PATH, SnapshotReceiver } from "../snapshots/snapshot-transfer.ts";
import { type WitnessAnswer, type WitnessOrder, WITNESS_PATH } from "./witness-orders.ts";

/** Options of `Witness`. */
export interface WitnessOptions {
  readonly platform: Pick<Platform, "now" | "log" | "blobs" | "random">;
  readonly timers: Timers;
  readonly datacenter: string;
  /** Entries retained below a snapshot, so that a slightly lagging server can catch up from the log. */
  readonly trailingEntries: number;
  /** Deletes all stored data and ends this run. The next run has a new id. */
  forget(): Promise<void>;
  log(level: LogLevel, message: string, fields?: Record<string, unknown>): void;
  /** Called on a fatal error. The witness must be restarted. */
  failed(error: unknown): void;
}

/** The witness's id and cluster, stored for as long as its log. */
interface Identity {
  id: string;
  /** "" until a leader has enlisted it. */
  cluster: string;
}

const BLOB = "witness";
const NOTHING = encode(true);
/**
 * The election timeout is the shortest that servers use (consensus/election-timeout.ts). A leader with longer timings
 * announces them through its lease.
 */
const TIMINGS = { heartbeatMs: 100, electionTimeoutMs: 500, leaseMs: 0, commitNotifyMs: 0 };
/** A request for a vote that is unanswered after this time was lost. */
const ROUND_TRIP_MS_MAX = 3000;
/** A lost packet makes the next call open a connection, which adds the handshakes of TCP and TLS. */
const ROUND_TRIPS_A_CALL = 3;
/** The host has little memory. */
const LIMITS = { maxInflight: 4, maxInflightBytes: 4 * 1024 * 1024, trailingBytes: 4 * 1024 * 1024 };

/** One run of a witness. */
export class Witness {
  readonly #options: WitnessOptions;
  readonly #identity: Identity;
  readonly #dispatcher: PeerDispatcher;
  readonly #consensus: Consensus;
  readonly #letters: WitnessOutbox;
  readonly #receiver: SnapshotReceiver<null>;
  /** The latest received snapshot, for the machine to accept or refuse. */
  #received: SnapshotPoint | null = null;
  /** The servers that need the snapshot. */
  readonly #wanting = new Set<string>();
  /** The servers that were given its last part, and its index. Their next request shows that the part has arrived. */
  readonly #finishing = new Map<string, number>();
  /** The newest request for each server's vote, and when that server was first given it. */
  readonly #requests = new Map<string, { readonly request: RequestVote; readonly atMs: number }>();
  /** The snapshot that a server is reading, and the next offset. */
  #reading: { name: string; offset: number; parts: AsyncGenerator<{ data: Uint8Array; isLast: boolean }> } | null =
    null;

  /** Starts from the stored data. @throws OperationalError if it is damaged. */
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
    this.#dispatcher = new PeerDispatcher({ id: identity.id, datacenter, address: "" }, failed);
    this.#receiver = new SnapshotReceiver({
      blobs: platform.blobs,
      isEmpty: () => !this.#consensus.hasRaftState,
      decoder: () => new PointDecoder(),
      received: (from, term, point) => {
        this.#received = point;
        this.#consensus.snapshotReceived(from, term, point);
      },
    });
    this.#consensus = consensusOf({
      platform,
      timers,
      apply: () => {},
      roleChanged: (role, term, leader) => {
        log("info", `entering ${role} state`, { term, leader });
        if (role === "leader") return;
        this.#wanting.clear();
        this.#finishing.clear();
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

  /** Handles a call from a server. Never rejects. */
  handle(path: string, bytes: Uint8Array, from: string): Promise<Uint8Array> {
    return this.#dispatcher.handle(path, bytes, from);
  }

  /** Stops the witness. */
  stop(): void {
    this.#consensus.stop();
  }

  /** Read-only access to the Raft machine. */
  get raft(): Consensus["raft"] {
    return this.#consensus.raft;
  }

  get id(): string {
    return this.#identity.id;
  }

  #serve(): void {
    const dispatcher = this.#dispatcher;
    dispatcher.admitRaft = (_from, named) => this.#requireCluster(named);
    dispatcher.serve(MESSAGE_PATH, async (from, body) => {
      const messages = decodeBatch(body);
      if (messages === null) throw new OperationalError("invalid-request", "a batch of Raft messages is malformed");
      this.#requireEnlisted();
      for (const message of messages) if (message.type === "vote-response") this.#measure(from.id, message);
      const answers: readonly Message[] = await this.#consensus.received(from.id, messages);
      const letters = [...this.#letters.take(from.id), ...answers];
      for (const letter of letters) if (letter.type === "request-vote") this.#asked(from.id, letter);
      return encodeBatch(letters.map(encodeMessage));
    });
    dispatcher.serve(SNAPSHOT_PATH, (from, body) => {
      this.#requireEnlisted();
      return this.#receiver.handle(from.id, body);
    });
    dispatcher.serve(RECOVERY_PATH, async ({ id }, body) => {
      const { type } = orderOf(body);
      const isPeer = this.raft.configuration.servers.some((server) => server.id === id);
      if (type !== "dropped" || !isPeer)
        throw new OperationalError("unsupported", "a witness takes no part in recoveries");
      // The group dropped this witness. It can rejoin only with a new id.
      await this.#options.forget();
      return NOTHING;
    });
    // A server that has lost its file `cluster-id` may have nobody else to ask.
    dispatcher.serve(CLUSTER_PATH, () => {
      const { servers, cluster: inLog } = this.raft.configuration;
      const own: ClusterIdentity = {
        ...this.#identity,
        address: "",
        name: "witness",
        servers,
        isInLog: inLog !== undefined,
      };
      return encode(own);
    });
    dispatcher.serve(PING_PATH, () => pingReply(BILLED));
    dispatcher.serve(WITNESS_PATH, async (from, body) => encode(await this.#obey(from, orderOf(body) as WitnessOrder)));
  }

  #asked(id: string, request: RequestVote): void {
    if (this.#msSinceAsked(id, request) > ROUND_TRIP_MS_MAX)
      this.#requests.set(id, { request, atMs: this.#options.platform.now() });
  }

  /** Infinity unless this is the newest vote or pre-vote, because a late answer to an older one would seem quick. */
  #msSinceAsked(id: string, { term, preVote }: RequestVote | VoteResponse): number {
    const asked = this.#requests.get(id);
    const isSame = asked?.request.term === term && asked.request.preVote === preVote;
    return isSame ? this.#options.platform.now() - asked.atMs : Infinity;
  }

  /** A witness makes no calls, so a vote is its measure of distance. Without it, a far leader steps down too soon. */
  #measure(id: string, response: VoteResponse): void {
    const roundTripMs = this.#msSinceAsked(id, response);
    if (roundTripMs <= ROUND_TRIP_MS_MAX) this.#consensus.distance(id, ROUND_TRIPS_A_CALL * roundTripMs);
  }

  /** A cluster must enlist the witness first, because another cluster may use the same datacenter name. */
  #requireEnlisted(): void {
    if (this.#identity.cluster === "") throw new OperationalError("refused", "this witness is not enlisted yet");
  }

  async #obey(from: Peer, order: WitnessOrder): Promise<WitnessAnswer> {
    switch (order.type) {
      case "enlist":
        return { id: await this.#enlist(order.cluster), level: FORMAT_VERSIONS.max };
      case "wanted":
        this.#finish(from.id);
        return { snapshot: this.#wanting.has(from.id) ? await newestSnapshot(this.#options.platform.blobs) : null };
      case "read":
        return { part: await this.#read(from, order.name, order.offset) };
      default:
        throw new OperationalError("unsupported", "this witness's version does not support this request");
    }
  }

  #requireCluster(named: string): void {
    const { cluster: id } = this.#identity;
    if (id === "" || named === id) return;
    throw wrongServer(
      `this witness belongs to another cluster (${id}) with a datacenter of the same name: reset it first with a DELETE request to its address`,
    );
  }

  async #enlist(cluster: string): Promise<string> {
    const { id, cluster: own } = this.#identity;
    if (typeof cluster !== "string" || cluster === "")
      throw new OperationalError("invalid-request", "enlisting a witness requires a cluster id");
    this.#requireCluster(cluster);
    if (own !== cluster) {
      await this.#options.platform.blobs.write(BLOB, encode({ id, cluster } satisfies Identity));
      this.#identity.cluster = cluster;
    }
    return id;
  }

  /** Reads a snapshot part for a follower. The reader stays open, since most reads are sequential. */
  async #read({ id }: Peer, name: string, offset: number): Promise<SnapshotChunk> {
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
      this.#finishing.set(id, this.raft.snapshotIndex);
    }
    const { term, configuration } = this.raft;
    return { name, term, toVoter: isVoter(configuration, id), offset, checksum: crc32c(value.data), ...value };
  }

  /**
   * Reports a snapshot as sent, once the server's next request shows that the last part has arrived. If the machine
   * heard of the end any sooner, it would find the snapshot missing there, and offer it again.
   */
  #finish(id: string): void {
    const index = this.#finishing.get(id);
    this.#finishing.delete(id);
    if (index !== undefined) this.#consensus.snapshotSent(id, index, true);
  }

  /** Compacts the log with a received snapshot that covers a prefix of it (Raft paper §7). */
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

/** Decodes an untrusted request. */
function orderOf(body: Uint8Array): { type?: unknown } {
  const order = decode(body);
  return typeof order === "object" && order !== null ? order : {};
}
