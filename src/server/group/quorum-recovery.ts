// Recovery from a permanent loss of quorum, by `operator raft recover` or peers.json (see raft/DESIGN.md). Any survivor
// can collect the others' status and make the plan. The one with the newest log switches to a single-server
// configuration and becomes leader. It tells each other survivor to refuse the dropped servers, then adds it back. A
// dropped server that returns is notified and stops permanently. Progress is stored on disk and survives a restart.
import { decode, encode } from "../../codec/value.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Blobs, Platform } from "../../platform.ts";
import type { Raft } from "../../raft/raft.ts";
import type { ConfigurationChange, GroupServer } from "../../raft/types.ts";
import type { Peer, PeerClient, PeerDispatcher } from "../../rpc/wire/peer-calls.ts";
import { OperationalError } from "../../types/error.ts";
import { JOIN_AS_NEW } from "../../types/join-as-new.ts";
import { utf8 } from "../../util/bytes.ts";
import { formerSelf, changedNodeIdAdvice } from "../consensus/changed-node-id.ts";
import type { Consensus } from "../consensus/consensus.ts";
import type { ServerOptions } from "../server-options.ts";
import { parsePeers, PEERS_FILE, PEERS_INFO, PEERS_INFO_FILE } from "./peers-file.ts";
import { newestOf, planRecovery, type RecoveryPlan, type RecoveryStatus } from "./recovery-plan.ts";

/** The path for recovery calls. */
export const RECOVERY_PATH = "/raft/1/recovery";
const BLOB = "recovery";
const TIMEOUT_MS = 2000;
/** How often to check for unfinished steps. */
const POLL_MS = 1000;
/** The delay before reporting that this server is missing from its own log, since a leader may still add it. */
const UNLISTED_MS = 10_000;
/** The minimum interval between notifications to a dropped server. */
const TELL_MS = 1000;

/** The persistent recovery state. */
interface Record {
  /** When (RFC 3339) and by which server this one was dropped. "" if it was not. */
  droppedAt: string;
  droppedBy: string;
  /** Dropped servers, whose calls are refused. */
  dropped: readonly GroupServer[];
  /** Survivors that still have to be added back. */
  readmit: readonly GroupServer[];
  /** Where this server's log ended when it took over. */
  end?: Pick<RecoveryStatus, "lastIndex" | "lastTerm">;
}

const NOTHING: Record = { droppedAt: "", droppedBy: "", dropped: [], readmit: [] };

type Order =
  | { type: "status" }
  /** Become the only server and leader, then add `followers` back. */
  | {
      type: "lead";
      lastIndex: number;
      term: number;
      followers: readonly GroupServer[];
      dropped: readonly GroupServer[];
    }
  /** Refuse calls from the dropped servers. */
  | { type: "follow"; dropped: readonly GroupServer[] }
  /** The receiver was dropped. */
  | { type: "dropped"; at: string };

/** What `QuorumRecovery` needs from the server. */
export interface RecoveryHost extends Pick<ServerOptions, "others" | "whyLeaderless"> {
  readonly platform: Pick<Platform, "blobs" | "raftFiles" | "now" | "wall" | "alarmAt">;
  readonly timers: Timers;
  readonly client: PeerClient;
  readonly id: string;
  readonly address: string;
  readonly server: { readonly raft: Omit<Raft, "step">; readonly leading: boolean; readonly appliedIndex: number };
  consensus(): Consensus;
  nameOf(id: string): string;
  addressOf(id: string): string | null;
  change(change: ConfigurationChange): Promise<void>;
  log(level: "info" | "warn" | "error", message: string, fields?: { [name: string]: unknown }): void;
  /** Stops this server. */
  failed(error: OperationalError): void;
}

/** This server's part in a quorum recovery. */
export class QuorumRecovery {
  readonly #host: RecoveryHost;
  readonly #told = new Map<string, number>();
  /** Dropped servers that have been notified. */
  readonly #aware = new Set<string>();
  /** Survivors that have confirmed they refuse the dropped servers. */
  readonly #guarded = new Set<string>();
  #record: Record = NOTHING;
  /** The servers in peers.json, until recovery is complete. */
  #peers: readonly GroupServer[] | null = null;
  #timer: Timer | null = null;
  #busy = false;
  #stopped = false;
  #waitsFor = "";

  constructor(host: RecoveryHost) {
    this.#host = host;
  }

  get #blobs(): Blobs {
    return this.#host.platform.blobs;
  }

  /** Call before reading the log. @throws OperationalError if this server was dropped or peers.json is invalid. */
  async load(): Promise<void> {
    const { platform, id } = this.#host;
    const kept = await this.#blobs.read(BLOB);
    this.#record = kept === null ? NOTHING : (decode(kept) as Record);
    if (this.#record.droppedAt !== "") throw leftOut(this.#record);
    const files = platform.raftFiles;
    if (files === undefined) return;
    const found = await files.read(PEERS_FILE);
    if (found !== null) this.#peers = parsePeers(found, id);
    // The file is only documentation, so a full disk must not prevent startup.
    await files.write(PEERS_INFO_FILE, utf8(PEERS_INFO)).catch((error: unknown) => {
      if (!(error instanceof OperationalError) || error.code !== "disk-full") throw error;
    });
  }

  /** Call once consensus has started. Acts on peers.json, or resumes an unfinished recovery. */
  start(): void {
    const peers = this.#peers;
    const { id } = this.#host;
    const { raft } = this.#host.server;
    if (peers !== null) {
      this.#host.log("warn", "found raft/peers.json, recovering the Raft configuration", {
        peers: peers.map(({ address }) => address).join(),
      });
      if (raft.lastIndex === 0)
        throw new OperationalError(
          "invalid-request",
          `raft/${PEERS_FILE}: this server holds no log, so it cannot recover the group. Delete the file, and recover on a server that has its data. This one then joins as a new server`,
        );
      const voters = peers.filter(({ voter }) => voter);
      if (voters.length === 1 && voters[0]!.id === id) void this.#try(() => this.#leadBy(peers, raft.term));
    } else this.#recogniseSelf();
    this.#later();
  }

  /** The node id may have changed while the log was kept. */
  #recogniseSelf(): void {
    const { id, address, server, log, timers } = this.#host;
    const former = formerSelf(server.raft, id, address);
    if (former !== null) {
      log("warn", "the node id has changed: continuing as the only server in the group", {
        id,
        former: former.id,
      });
      this.#host.consensus().recover({ servers: [{ id, address, voter: true }] }, server.raft.term);
    } else if (this.#idAdvice !== "")
      timers.after(UNLISTED_MS, () => {
        if (!this.#stopped && this.#idAdvice !== "") log("error", this.#idAdvice);
      });
  }

  /** Why no leader can be elected and how to fix it. "" if there is a leader or the cause is unknown. */
  get advice(): string {
    return this.#idAdvice || (this.#host.whyLeaderless?.() ?? "");
  }

  get #idAdvice(): string {
    const { id, server } = this.#host;
    return server.raft.leader === null ? changedNodeIdAdvice(server.raft, id) : "";
  }

  stop(): void {
    this.#stopped = true;
    this.#host.timers.cancel(this.#timer);
  }

  serve(dispatcher: PeerDispatcher): void {
    dispatcher.serve(RECOVERY_PATH, async (from, body) => encode(await this.#obey(from, decode(body) as Order)));
  }

  /** True if a recovery dropped this server, so no Raft messages are exchanged with it. */
  isDropped(id: string): boolean {
    return this.#record.dropped.some((server) => server.id === id);
  }

  /** Notifies and refuses a caller that was dropped. @throws OperationalError `refused`. */
  guard({ id, address }: Peer): void {
    if (!this.isDropped(id)) return;
    this.#tell({ id, address });
    throw new OperationalError("refused", "this server was left out of the group by a recovery");
  }

  /** Plans a recovery without changing anything. */
  async plan(): Promise<RecoveryPlan> {
    const known = new Map<string, RecoveryStatus>();
    const asked = new Set<string>();
    const own = this.#status();
    known.set(own.id, own);
    // A server without a log knows only the pool. A reply may list servers that this one does not know.
    const first = own.lastIndex === 0 ? (this.#host.others?.() ?? []) : own.servers;
    for (let servers: readonly Peer[] = first; servers.length > 0;) {
      const more = servers.filter(({ id }) => !known.has(id) && !asked.has(id) && !this.isDropped(id));
      for (const { id } of more) asked.add(id);
      const found = await this.#ask(more);
      for (const status of found) known.set(status.id, status);
      servers = found.flatMap((status) => status.servers);
    }
    return planRecovery([...known.values()]);
  }

  /**
   * Runs the recovery, provided that the leader and last index still match the plan that the operator saw. Resolves
   * once the new leader has taken over.
   * @throws OperationalError if the recovery is refused.
   */
  async recover(lead: string, lastIndex: number): Promise<RecoveryPlan> {
    const plan = await this.plan();
    if (plan.refusal !== "") throw new OperationalError("refused", plan.refusal);
    if (plan.lead === null || plan.lead.id !== lead || plan.lead.lastIndex !== lastIndex)
      throw new OperationalError("conflict", "the servers have changed since the plan was made: review the new plan");
    const order: Order = {
      type: "lead",
      lastIndex,
      term: Math.max(...plan.servers.map(({ status }) => status?.term ?? 0)),
      followers: plan.followers.map(plain),
      dropped: plan.dropped.map(plain),
    };
    const { id, address } = plan.lead;
    if (id === this.#host.id) await this.#obey({ id, address }, order);
    else await this.#send({ id, address }, order);
    return plan;
  }

  // Orders

  async #obey(from: Peer, order: Order): Promise<unknown> {
    switch (order.type) {
      case "status":
        return this.#status();
      case "lead":
        await this.#lead(order);
        return true;
      case "follow":
        await this.#keep({ ...this.#record, dropped: merged(this.#record.dropped, order.dropped), readmit: [] });
        await this.#peersDone();
        return true;
      case "dropped":
        await this.#leave(from, order.at);
        return true;
      default:
        throw new OperationalError("unsupported", "this server's version does not support this recovery step");
    }
  }

  async #lead({ lastIndex, term, followers, dropped }: Extract<Order, { type: "lead" }>): Promise<void> {
    const { id, address, server, log } = this.#host;
    const { raft } = server;
    if (raft.leader !== null && raft.leader !== id)
      throw new OperationalError("refused", "the group has a leader: nothing was changed");
    if (raft.lastIndex !== lastIndex)
      throw new OperationalError("conflict", "the log has grown since the plan was made: review the new plan");
    // Stop refusing any server that is being added back.
    const kept = this.#record.dropped.filter((gone) => !followers.some((other) => other.id === gone.id));
    const end = { lastIndex, lastTerm: raft.lastTerm };
    await this.#keep({ ...this.#record, dropped: merged(kept, dropped), readmit: followers, end });
    log("warn", "recovering the group: this server continues alone and will add the other survivors back", {
      lastIndex,
      survivors: followers.map((follower) => follower.address).join(),
      leftOut: dropped.map((gone) => gone.address).join(),
    });
    this.#host.consensus().recover({ servers: [{ id, address, voter: true }] }, term);
    this.#later();
  }

  /** Stops this server permanently, even across restarts, because it was dropped. */
  async #leave(from: Peer, at: string): Promise<void> {
    // Accept this only from a server in our own group.
    const { id } = this.#host;
    const { raft } = this.#host.server;
    const isPeer = raft.configuration.servers.some((server) => server.id === from.id) && from.id !== id;
    if (!isPeer || this.isDropped(from.id) || typeof at !== "string")
      throw new OperationalError("refused", "not a server of this group");
    await this.#keep({ ...this.#record, droppedAt: at, droppedBy: from.address });
    this.#host.failed(leftOut(this.#record));
  }

  // Unfinished steps

  #later(): void {
    if (this.#stopped || this.#timer?.pending === true) return;
    const { dropped, readmit } = this.#record;
    if (this.#peers === null && readmit.length === 0 && dropped.every(({ id }) => this.#aware.has(id))) return;
    this.#timer = this.#host.timers.after(POLL_MS, () => {
      void this.#try(() => this.#proceed()).then(() => this.#later());
    });
  }

  async #try(work: () => Promise<void>): Promise<void> {
    if (this.#busy) return;
    this.#busy = true;
    try {
      await work();
    } catch (error) {
      this.#host.log("warn", "a recovery step failed and will be retried", { error });
    } finally {
      this.#busy = false;
    }
  }

  async #proceed(): Promise<void> {
    if (this.#peers !== null) await this.#byPeersFile(this.#peers);
    for (const { id, address } of this.#record.dropped) this.#tell({ id, address });
    if (this.#host.server.leading) await this.#readmit();
  }

  /** True while survivors still have to be added back. */
  get isReadmitting(): boolean {
    return this.#record.readmit.length > 0;
  }

  /** True for a non-voter whose log has not been compared yet. Nothing else may add it to the group. */
  isUnchecked(id: string): boolean {
    return this.#record.readmit.some((server) => server.id === id && !server.voter);
  }

  /** Tells each survivor to refuse the dropped servers, then adds it back. Autopilot promotes it later. */
  async #readmit(): Promise<void> {
    const { raft } = this.#host.server;
    for (const server of this.#record.readmit) {
      const { id } = server;
      const address = (server.voter ? null : this.#host.addressOf(id)) ?? server.address;
      const known = raft.configuration.servers.find((other) => other.id === id);
      if (!this.#guarded.has(id)) {
        try {
          if (known === undefined && (await this.#dropIfAhead({ ...server, address }))) continue;
          await this.#send({ id, address }, { type: "follow", dropped: this.#record.dropped });
        } catch {
          continue;
        }
        this.#guarded.add(id);
      }
      if (known === undefined) await this.#host.change({ kind: "add", id, address });
      await this.#keep({ ...this.#record, readmit: this.#record.readmit.filter((other) => other.id !== id) });
    }
  }

  /**
   * The only voter in peers.json leads without asking the non-voters. A read replica among them may have applied
   * entries that this log lacks, and cannot take them back. @throws OperationalError if it does not answer.
   */
  async #dropIfAhead(server: GroupServer): Promise<boolean> {
    const { end } = this.#record;
    if (server.voter || end === undefined) return false;
    const { id, address } = server;
    const { lastTerm, knownCommit } = (await this.#send({ id, address }, { type: "status" })) as RecoveryStatus;
    if (lastTerm <= end.lastTerm && knownCommit <= end.lastIndex) return false;
    this.#host.log("warn", "a non-voter has a newer log than the recovered one, so it is left out", { id, address });
    const readmit = this.#record.readmit.filter((other) => other.id !== id);
    await this.#keep({ ...this.#record, dropped: merged(this.#record.dropped, [server]), readmit });
    return true;
  }

  #tell(peer: Peer): void {
    const now = this.#host.platform.now();
    if (this.#aware.has(peer.id) || now - (this.#told.get(peer.id) ?? Number.NEGATIVE_INFINITY) < TELL_MS) return;
    this.#told.set(peer.id, now);
    const at = new Date(this.#host.platform.wall()).toISOString();
    this.#send(peer, { type: "dropped", at }).then(
      () => {
        this.#aware.add(peer.id);
        this.#host.log("info", "notified a server that it was left out of the group", {
          id: peer.id,
          address: peer.address,
        });
      },
      (error: unknown) => {
        // A notified witness takes a new id, so it refuses calls to the old one.
        const isGone = error instanceof OperationalError && error.isAnswer && error.code === "unreachable";
        if (isGone && peer.address.startsWith("http")) this.#aware.add(peer.id);
      },
    );
  }

  // peers.json

  async #byPeersFile(peers: readonly GroupServer[]): Promise<void> {
    const { id, server: self, log } = this.#host;
    const { raft, leading } = self;
    const isDone = raft.configuration.servers.every((server) =>
      peers.some((peer) => peer.id === server.id && peer.address === server.address),
    );
    if (leading && isDone) {
      await this.#peersDone();
      return;
    }
    const hasLeader = (): void =>
      this.#waiting("the group has a leader: delete raft/peers.json, which has no effect", "error");
    if (raft.leader !== null) return hasLeader();
    const found = await this.#ask(peers.filter((peer) => peer.id !== id));
    const listed = JSON.stringify(peers);
    const ready = found.filter((status) => JSON.stringify(status.peers) === listed);
    if (ready.length < peers.length - 1) {
      const missing = peers.filter((peer) => peer.id !== id && !ready.some((status) => status.id === peer.id));
      this.#waiting(
        `waiting for the servers of raft/peers.json to be started with the same file: ${missing.map(({ address }) => address).join()}`,
        "warn",
      );
      return;
    }
    const lead = newestOf([this.#status(), ...ready]);
    if (lead?.id !== id) return;
    // This server may only be partitioned from a leader that still has a quorum.
    if (ready.some(({ leader }) => leader !== null)) return hasLeader();
    log("info", "all servers in raft/peers.json are up, and this one has the newest log");
    await this.#leadBy(peers, Math.max(raft.term, ...ready.map(({ term }) => term)));
  }

  async #leadBy(peers: readonly GroupServer[], term: number): Promise<void> {
    const { id } = this.#host;
    const { raft } = this.#host.server;
    const followers = peers.filter((peer) => peer.id !== id);
    const dropped = raft.configuration.servers.filter((server) => !peers.some((peer) => peer.id === server.id));
    await this.#lead({ type: "lead", lastIndex: raft.lastIndex, term, followers, dropped });
  }

  #waiting(what: string, level: "warn" | "error"): void {
    if (this.#waitsFor === what) return;
    this.#waitsFor = what;
    this.#host.log(level, what);
  }

  async #peersDone(): Promise<void> {
    if (this.#peers === null) return;
    await this.#host.platform.raftFiles?.delete(PEERS_FILE);
    this.#peers = null;
    this.#host.log("info", "deleted raft/peers.json after successful recovery");
  }

  // Calls

  #status(): RecoveryStatus {
    const { id, address } = this.#host;
    const { raft } = this.#host.server;
    return {
      id,
      name: this.#host.nameOf(id),
      address,
      role: raft.role,
      leader: raft.leader,
      term: raft.term,
      lastIndex: raft.lastIndex,
      lastTerm: raft.lastTerm,
      knownCommit: raft.knownCommit,
      servers: raft.configuration.servers,
      peers: this.#peers,
    };
  }

  async #ask(servers: readonly Peer[]): Promise<RecoveryStatus[]> {
    const asked = servers.map(async ({ id, address }) => {
      const at = this.#peers === null ? (this.#host.addressOf(id) ?? address) : address;
      const answer = await this.#send({ id, address: at }, { type: "status" }).catch(() => null);
      return answer as RecoveryStatus | null;
    });
    return (await Promise.all(asked)).filter((status) => status !== null);
  }

  async #send(peer: Peer, order: Order): Promise<unknown> {
    return decode(await this.#host.client.call(peer, RECOVERY_PATH, encode(order), TIMEOUT_MS));
  }

  async #keep(record: Record): Promise<void> {
    await this.#blobs.write(BLOB, encode(record));
    this.#record = record;
  }
}

const plain = ({ id, address, voter }: GroupServer): GroupServer => ({ id, address, voter });

function merged(a: readonly GroupServer[], b: readonly GroupServer[]): readonly GroupServer[] {
  return [...a.filter(({ id }) => !b.some((server) => server.id === id)), ...b];
}

const leftOut = ({ droppedAt, droppedBy }: Record): OperationalError =>
  new OperationalError(
    "refused",
    `This server was left out of its group: the quorum was lost, and the group was recovered without it (reported by ${droppedBy} at ${droppedAt}). ` +
      "Its data may be stale or uncommitted, so it can no longer take part. " +
      `To let it join as a new server, ${JOIN_AS_NEW}`,
  );
