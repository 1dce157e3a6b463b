// Raft's network transport: sends and receives messages and snapshots.
import { decodeBatch, encodeBatch, encodeMessage } from "../../codec/raft-message.ts";
import type { Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import { findServer, isVoter, NO_SERVERS } from "../../raft/configuration.ts";
import type { Message, SnapshotPoint } from "../../raft/types.ts";
import { MESSAGE_PATH, MessageSender, type PeerPace } from "../../rpc/wire/raft-message-sender.ts";
import type { Peer, PeerClient, PeerDispatcher } from "../../rpc/wire/peer-calls.ts";
import type { StateStore } from "../../state/store.ts";
import { OperationalError } from "../../types/error.ts";
import { andThen } from "../../util/and-then.ts";
import { deleteSnapshot, pruneSnapshots } from "../snapshots/snapshot-file-names.ts";
import { SnapshotDecoder } from "../snapshots/snapshot-store.ts";
import type { SnapshotTaker } from "../snapshots/snapshot-taker.ts";
import { SNAPSHOT_PATH, SnapshotReceiver, SnapshotSender } from "../snapshots/snapshot-transfer.ts";
import { WitnessLink } from "../witness/witness-link.ts";
import type { Consensus } from "./consensus.ts";
import type { RaftMetrics } from "./raft-metrics.ts";

export interface RaftTransportOptions {
  readonly platform: Pick<Platform, "blobs" | "now">;
  readonly timers: Timers;
  readonly client: PeerClient;
  readonly metrics?: RaftMetrics;
  readonly electionTimeoutMs: number;
  /** Null until the server has started. */
  consensus(): Consensus | null;
  address(id: string): string | null;
  /** @throws OperationalError if calls from this server must be refused. */
  guard(from: Peer): void;
  readonly snapshots?: Pick<SnapshotTaker, "refresh" | "paced">;
  /** A leader has reported its commit index. */
  committed(logIndex: number): void;
  log(level: "info" | "warn" | "error", message: string, fields: Record<string, unknown>): void;
}

/**
 * The least time that a server may be silent on a call with heartbeats or votes, and on one with entries. So a server
 * that has only stalled is not given up at once.
 */
const CONTROL_MS_MIN = 1000;
const ENTRIES_MS_MIN = 2000;
/** A witness may have to be woken. Writes may depend on it, so they do not wait that long behind a lost call. */
const WITNESS_PACE: PeerPace = { controlMs: 2000, entriesMs: 10_000, hangsMs: 200, entriesHangMs: 2000 };
/** The machine hears of round trips in these steps, so that it hears nothing on a local network. */
const DISTANCE_STEP_MS = 25;
/** The usual timings allow for a witness whose round trip is at most this share of the election timeout. */
const FAR_WITNESS_SHARE = 1 / 2;
const CALLERS_MAX = 256;
/** How often the same failure of a witness is logged. */
const COMPLAINT_MS = 60_000;

/** This server's connections to its Raft peers. */
export class RaftTransport {
  readonly #options: RaftTransportOptions;
  readonly #sender: MessageSender;
  readonly #snapshotSender: SnapshotSender;
  readonly #snapshotReceiver: SnapshotReceiver<StateStore>;
  readonly #witnessLink: WitnessLink;
  readonly #callers = new Map<string, string>();
  /** The round trips that the machine knows, in steps. */
  readonly #distances = new Map<string, number>();
  /** Decoded snapshots that the machine has not yet accepted or refused, by index. */
  readonly #stores = new Map<number, StateStore>();
  /** When each kind of failure of a witness was last logged. */
  readonly #complaints = new Map<string, number>();

  constructor(options: RaftTransportOptions) {
    const { platform, timers, client, electionTimeoutMs, address, log, metrics } = options;
    this.#options = options;
    const pace: PeerPace = {
      controlMs: Math.max(CONTROL_MS_MIN, electionTimeoutMs / 2),
      entriesMs: Math.max(ENTRIES_MS_MIN, electionTimeoutMs),
      hangsMs: electionTimeoutMs / 8,
      entriesHangMs: Infinity,
    };
    // These messages arrived in a reply, so responses to them need a new call.
    const received = (from: string, messages: readonly Message[]): void => {
      void Promise.resolve(this.#received(from, messages)).then((answers) => {
        for (const message of answers)
          if (!this.#witnessLink.carries(from, message)) this.#sender.send(from, message, false);
      });
    };
    this.#sender = new MessageSender({
      client,
      address,
      unreachable: (id) => options.consensus()?.unreachable(id),
      failed: (id, error) => this.#failed(id, error),
      received: (from, messages) => {
        this.#measured(from);
        if (messages.length > 0) received(from, messages);
      },
      replicated: (id, entries, tookMs) => metrics?.replicated(id, entries, tookMs),
      now: () => platform.now(),
      pace: (id) => (this.witnessOf(id) === null ? pace : WITNESS_PACE),
    });
    this.#witnessLink = new WitnessLink({
      client,
      timers,
      received,
      lastIndex: () => options.consensus()?.raft.lastIndex ?? 0,
      taken: (from, part) => this.#snapshotReceiver.handle(from, part),
      log,
    });
    this.#snapshotSender = new SnapshotSender({
      client,
      blobs: platform.blobs,
      timers,
      address,
      isVoter: (id) => isVoter(options.consensus()?.raft.configuration ?? NO_SERVERS, id),
      refresh: () => options.snapshots?.refresh(),
      sent: (to, index, ok) => options.consensus()?.snapshotSent(to, index, ok),
      log,
    });
    let receivingSinceMs = 0;
    this.#snapshotReceiver = new SnapshotReceiver({
      blobs: platform.blobs,
      timers,
      isEmpty: () => options.consensus()?.hasRaftState !== true,
      decoder: () => {
        receivingSinceMs = platform.now();
        return new SnapshotDecoder();
      },
      received: (from, term, point, store) => {
        this.#stores.set(point.index, store);
        options.consensus()?.snapshotReceived(from, term, point);
        metrics?.installed(platform.now() - receivingSinceMs);
      },
    });
  }

  /** Registers the handlers for incoming calls. */
  serve(dispatcher: PeerDispatcher): void {
    dispatcher.serve(MESSAGE_PATH, (from, body) => {
      const messages = decodeBatch(body);
      if (messages === null)
        throw new OperationalError(
          "invalid-request",
          "a batch of Raft messages is malformed, or a newer version sent it: upgrade the older server",
        );
      this.#options.guard(from);
      this.#heard(from);
      const { platform, metrics, snapshots } = this.#options;
      const startedMs = platform.now();
      const answers = this.#received(from.id, messages);
      return andThen(snapshots?.paced(body.length, answers) ?? answers, (ready) => {
        if (messages[0]?.type === "append-entries") metrics?.appendReceived.add(platform.now() - startedMs);
        return encodeBatch(ready.map(encodeMessage));
      });
    });
    dispatcher.serve(SNAPSHOT_PATH, (from, body) => {
      this.#options.guard(from);
      this.#heard(from);
      return this.#snapshotReceiver.handle(from.id, body);
    });
  }

  /** The address that a server gave when it called. A new server has no other source for its peers' addresses. */
  callerAddress(id: string): string | null {
    return this.#callers.get(id) ?? null;
  }

  /** Gossip tells of a server that fails, but only these calls can tell what is wrong with a witness. */
  #failed(id: string, error: unknown): void {
    if (this.witnessOf(id) === null) return;
    const { platform, log } = this.#options;
    const kind = error instanceof OperationalError ? error.code : "";
    if (platform.now() - (this.#complaints.get(kind) ?? -Infinity) < COMPLAINT_MS) return;
    this.#complaints.set(kind, platform.now());
    log("warn", "a call to the witness failed", { error });
  }

  /** Tells the machine when a server's round trip has changed. A witness counts only if it is very far. */
  #measured(id: string): void {
    const { client, address, consensus, electionTimeoutMs } = this.#options;
    const roundTripMs = client.linkTo({ address: address(id) ?? "" }).roundTripMs ?? 0;
    const isIgnored = roundTripMs < electionTimeoutMs * FAR_WITNESS_SHARE && this.witnessOf(id) !== null;
    const steps = isIgnored ? 0 : Math.floor(roundTripMs / DISTANCE_STEP_MS);
    if (steps === (this.#distances.get(id) ?? 0)) return;
    this.#distances.set(id, steps);
    consensus()?.distance(id, steps * DISTANCE_STEP_MS);
  }

  #heard({ id, address }: Peer): void {
    if (this.#callers.get(id) === address) return;
    if (this.#callers.size >= CALLERS_MAX) this.#callers.clear();
    this.#callers.set(id, address);
  }

  send(to: string, message: Message): void {
    if (this.#witnessLink.carries(to, message)) return;
    this.#sender.send(to, message, this.#options.consensus()?.raft.isInOrder(to, message) === true);
  }

  /** Sends the newest snapshot. */
  sendSnapshot(to: string, term: number): void {
    this.#snapshotSender.send(to, term);
  }

  /** Returns the peer with this id if it is a witness, and otherwise null. */
  witnessOf(id: string | null): Peer | null {
    const { raft } = this.#options.consensus() ?? {};
    const server = id === null || raft === undefined ? undefined : findServer(raft.configuration, id);
    return server?.witness === true ? { id: server.id, address: server.address } : null;
  }

  /** Records the current leader. Returns its id, or null for a witness, which cannot serve clients. */
  ledBy(id: string | null): string | null {
    const witness = this.witnessOf(id);
    this.#witnessLink.follow(witness);
    return witness === null ? id : null;
  }

  /** Reports a local snapshot. The leader also sends it to the witness, which needs it to compact its log. */
  snapshotTaken(point: SnapshotPoint): void {
    const consensus = this.#options.consensus();
    consensus?.snapshotTaken(point);
    const { raft } = consensus ?? {};
    if (raft?.role !== "leader") return;
    for (const { id, witness } of raft.configuration.servers)
      if (witness === true) this.#snapshotSender.send(id, raft.term);
  }

  /** Removes and returns the store of a received snapshot for installation. Null if it was already taken. */
  take(index: number): StateStore | null {
    const store = this.#stores.get(index) ?? null;
    // Older snapshots are now obsolete.
    for (const each of this.#stores.keys()) if (each <= index) this.#stores.delete(each);
    void this.#tidy(() => pruneSnapshots(this.#options.platform.blobs));
    return store;
  }

  /** Discards a received snapshot that the machine refused. */
  refused(index: number): void {
    this.#stores.delete(index);
    const { blobs } = this.#options.platform;
    // If the index is already committed here, only prune. A local snapshot may have the same name, and compaction may
    // be about to rely on it.
    const isBehind = index <= (this.#options.consensus()?.raft.commitIndex ?? 0);
    void this.#tidy(() => (isBehind ? pruneSnapshots(blobs) : deleteSnapshot(blobs, index)));
  }

  groupChanged(): void {
    const servers = this.#options.consensus()?.raft.configuration.servers ?? [];
    const ids = servers.map(({ id }) => id);
    this.#sender.keep(ids);
    for (const id of this.#distances.keys()) if (!ids.includes(id)) this.#distances.delete(id);
  }

  stop(): void {
    this.#witnessLink.stop();
    this.#sender.stop();
    this.#snapshotSender.stop();
    void this.#snapshotReceiver.stop();
  }

  #received(from: string, messages: readonly Message[]): readonly Message[] | Promise<readonly Message[]> {
    const consensus = this.#options.consensus();
    if (consensus === null) throw new OperationalError("unreachable", "this server has not started yet");
    for (const message of messages) if (message.type === "append-entries") this.#options.committed(message.commit);
    return consensus.received(from, messages);
  }

  async #tidy(tidy: () => Promise<void>): Promise<void> {
    try {
      await tidy();
    } catch (error) {
      this.#options.log("warn", "failed to delete old snapshots", { error });
    }
  }
}
