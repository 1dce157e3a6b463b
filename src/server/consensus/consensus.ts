// Connects the Raft machine to the disk and the network. It performs the machine's effects in order (see the host's
// duties in raft/DESIGN.md) and matches commits to pending proposals. It handles bytes and indexes, not commands.
import { MachineHost } from "../../host/machine-host.ts";
import type { Timer } from "../../host/timers.ts";
import type { LoadedLog, LogStore } from "../../platform.ts";
import { RAFT_DEFAULTS } from "../../raft/options.ts";
import { Raft } from "../../raft/raft.ts";
import type {
  Configuration,
  ConfigurationChange,
  Entry,
  Message,
  OutgoingMessage,
  RaftEffect,
  RaftInput,
  RaftLimits,
  RaftOptions,
  Role,
  SnapshotPoint,
} from "../../raft/types.ts";
import { noLeader } from "../../rpc/errors.ts";
import { isOverQuota, OperationalError } from "../../types/error.ts";
import { assert, unreachable } from "../../util/assert.ts";
import { InFlight } from "../../util/in-flight.ts";
import type { ConsensusHost, PendingProposal } from "./consensus-host.ts";
import { GroupCommit } from "./group-commit.ts";
import { LogCompactor } from "./log-compactor.ts";
import { MessageReply } from "./message-reply.ts";
import { diskFull, outcomeUnknown, rejection, shuttingDown } from "./proposal-errors.ts";
import { readForPeer } from "./read-back.ts";

export interface ConsensusOptions extends Pick<RaftOptions, "id" | "seed" | "snapshot" | "timings" | "witness"> {
  loaded: LoadedLog;
  limits: Partial<RaftLimits>;
}

/** How long a proposal waits for its outcome after leadership is lost. */
const FATE_MS = 2000;

/** One server's Raft instance. */
export class Consensus {
  readonly #host: ConsensusHost;
  readonly #log: LogStore;
  readonly #machine: Raft;
  readonly #driver: MachineHost<RaftInput, RaftEffect>;
  readonly #waiting = new InFlight<number, PendingProposal>();
  readonly #accepted = new InFlight<number, { proposal: PendingProposal; term: number }>();
  readonly #reads = new Map<number, { ready(index: number): void; failed(error: OperationalError): void }>();
  /** Confirmed reads whose index is not applied yet, oldest first. */
  readonly #earlyReads: { refs: readonly number[]; index: number }[] = [];
  readonly #transfers = new Map<number, { done(): void; failed(error: OperationalError): void }>();
  /** The reply to the messages that are being handled. */
  #answers: MessageReply | null = null;
  /** The reply to entries that are being written. */
  #heldReply: MessageReply | null = null;
  readonly #commits: GroupCommit;
  readonly #compactor: LogCompactor;
  #fateTimer: Timer | null = null;
  /** True if the last write failed because the disk was full. */
  isDiskFull = false;
  /** Set if a write was refused because of a quota. The machine takes that for a full disk. */
  #overQuota: OperationalError | null = null;
  #ref = 0;

  constructor(host: ConsensusHost, options: ConsensusOptions) {
    this.#host = host;
    this.#log = host.platform.log;
    this.#machine = new Raft({
      id: options.id,
      seed: options.seed,
      hardState: options.loaded.hardState,
      base: options.loaded.base,
      entries: options.loaded.entries,
      snapshot: options.snapshot,
      applied: options.snapshot?.index ?? 0,
      timings: options.timings,
      limits: { ...RAFT_DEFAULTS.limits, ...options.limits },
      witness: options.witness === true,
    });
    this.#driver = new MachineHost({
      machine: this.#machine,
      platform: host.platform,
      timers: host.timers,
      timeout: { type: "timeout" },
      perform: (effect) => this.#carryOut(effect),
      failed: (error) => this.#stopped(error),
    });
    this.#compactor = new LogCompactor(host, {
      write: (write, done, refused) => this.#write(write, done, refused),
      isStopped: () => this.#driver.stopped,
    });
    this.#commits = new GroupCommit({
      timers: host.timers,
      now: () => host.platform.now(),
      isAlone: () => this.#machine.configuration.servers.length === 1,
      propose: (entries) => this.#driver.dispatch({ type: "propose", entries }),
    });
  }

  /** Read-only access to the machine. Only this class calls `step`. */
  get raft(): Omit<Raft, "step"> {
    return this.#machine;
  }

  /** Starts from the stored state, or bootstraps with `configuration` if there is none. */
  start(configuration: Configuration | null, resumes = false): void {
    this.#driver.dispatch({ type: "start", resumes });
    if (configuration !== null && this.#machine.lastIndex === 0 && this.#machine.term === 0)
      this.#driver.dispatch({ type: "bootstrap", configuration });
  }

  /** False while the log is empty, so the group can still be bootstrapped. */
  get hasRaftState(): boolean {
    return this.#machine.lastIndex !== 0;
  }

  /** Sets a new group's first configuration, which must be the same on all servers. Ignored if the log has entries. */
  bootstrap(configuration: Configuration): void {
    if (!this.hasRaftState) this.#driver.dispatch({ type: "bootstrap", configuration });
  }

  /** The term and configuration for a snapshot at `index`, which must be applied. */
  pointAt(index: number): SnapshotPoint {
    const { configuration, index: configurationIndex } = this.#machine.configurationAt(index);
    const term = this.#machine.termAt(index);
    assert(term !== null, `the term of applied entry ${index} is not known`);
    return { index, term, configuration, configurationIndex };
  }

  /** Forces a single-server `configuration` after the quorum is permanently lost (raft/DESIGN.md). */
  recover(configuration: Configuration, term: number): void {
    this.#driver.dispatch({ type: "recover", configuration, term });
  }

  /**
   * Handles messages from a peer and returns the responses. If they carry entries, the result waits for the disk, so
   * that the acknowledgement needs no separate call.
   */
  received(from: string, messages: readonly Message[]): readonly Message[] | Promise<readonly Message[]> {
    const reply = new MessageReply(from, this.#host.timers);
    this.#answers = reply;
    try {
      for (const message of messages) this.#driver.dispatch({ type: "message", from, message });
    } finally {
      this.#answers = null;
    }
    if (reply.messages.length > 0 || !messages.some(hasEntries) || this.#driver.stopped) return reply.messages;
    this.#heldReply?.end();
    this.#heldReply = reply;
    return reply.hold();
  }

  /** Reports that messages to this peer were lost. */
  unreachable(peer: string): void {
    this.#driver.dispatch({ type: "unreachable", peer });
  }

  /** Reports the round trip to a peer. */
  distance(peer: string, roundTripMs: number): void {
    this.#driver.dispatch({ type: "distance", peer, roundTripMs });
  }

  /** Reports a snapshot from a peer that is durable and ready for `install`. */
  snapshotReceived(from: string, term: number, snapshot: SnapshotPoint): void {
    this.#driver.dispatch({ type: "snapshot-received", from, term, snapshot });
  }

  /** Reports the end of a snapshot transfer. */
  snapshotSent(peer: string, index: number, ok: boolean): void {
    this.#driver.dispatch({ type: "snapshot-sent", peer, index, ok });
  }

  /** Stops and fails all uncommitted proposals. Their outcome is unknown. */
  stop(): void {
    this.#driver.stop();
    this.#host.timers.cancel(this.#fateTimer);
    this.#compactor.stop();
    this.#failAll(shuttingDown());
  }

  /** May settle the proposal synchronously, if the log is in memory and this is the only voter. */
  propose(proposal: PendingProposal): void {
    const ref = this.#await(proposal);
    if (ref !== 0) this.#commits.add(ref, proposal.data);
  }

  /** Sends the commit index to followers now, because a reader is waiting for it. */
  notice(): void {
    this.#driver.dispatch({ type: "notice" });
  }

  /** Proposes a membership change. `apply` receives its entry with `proposal`, whose `data` is ignored. */
  change(change: ConfigurationChange, proposal: PendingProposal): void {
    const ref = this.#await(proposal);
    if (ref !== 0) this.#driver.dispatch({ type: "change", ref, change });
  }

  /** Registers a proposal and returns its ref. If the machine has stopped, fails it and returns 0. */
  #await(proposal: PendingProposal): number {
    if (this.#driver.stopped) {
      proposal.failed(shuttingDown());
      return 0;
    }
    this.#waiting.set(++this.#ref, proposal);
    return this.#ref;
  }

  /** Transfers leadership to `to`, or to the best voter if null. @throws OperationalError if that fails. */
  transfer(to: string | null): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#driver.stopped) {
        reject(shuttingDown());
        return;
      }
      const ref = ++this.#ref;
      this.#transfers.set(ref, { done: resolve, failed: reject });
      this.#driver.dispatch({ type: "transfer", ref, to });
    });
  }

  /**
   * Returns a quorum-confirmed index, once it is applied here. A read is then linearizable (thesis §6.4).
   * @throws OperationalError `no-leader`.
   */
  readIndex(): Promise<number> {
    return new Promise((resolve, reject) => {
      if (this.#driver.stopped) {
        reject(shuttingDown());
        return;
      }
      const ref = ++this.#ref;
      const { platform, metrics } = this.#host;
      const startedMs = platform.now();
      const ready = (index: number): void => {
        metrics?.verified(platform.now() - startedMs);
        resolve(index);
      };
      this.#reads.set(ref, { ready, failed: reject });
      this.#driver.dispatch({ type: "read-index", ref });
    });
  }

  /** Reports a durable snapshot, so that the log up to its index can be compacted. */
  snapshotTaken(snapshot: SnapshotPoint): void {
    this.#driver.dispatch({ type: "snapshot-taken", snapshot });
  }

  /** Any failed effect is fatal: a server that could not apply an entry must not apply the next. */
  #carryOut(effect: RaftEffect): void {
    try {
      this.#perform(effect);
    } catch (error) {
      this.#stopped(error);
    }
  }

  #perform(effect: RaftEffect): void {
    switch (effect.type) {
      case "persist":
        this.#persist(effect);
        return;
      case "accepted":
        for (const [at, ref] of effect.refs.entries()) {
          const proposal = this.#waiting.get(ref);
          this.#waiting.delete(ref);
          if (proposal !== undefined) this.#accepted.set(effect.index + at, { proposal, term: effect.term });
        }
        return;
      case "commit":
        for (const entry of effect.entries) this.#commit(entry);
        this.#commits.committed();
        this.#releaseReads();
        if (this.#host.metrics !== undefined) this.#host.metrics.lastCommitted = effect.entries.length;
        return;
      case "rejected":
        for (const ref of effect.refs) {
          const proposal = this.#waiting.get(ref) ?? this.#transfers.get(ref);
          this.#waiting.delete(ref);
          this.#transfers.delete(ref);
          proposal?.failed((effect.reason === "disk-full" && this.#overQuota) || rejection(effect.reason));
        }
        return;
      case "transfer-done":
        this.#transfers.get(effect.ref)?.done();
        this.#transfers.delete(effect.ref);
        return;
      case "transfer-failed":
        this.#transfers
          .get(effect.ref)
          ?.failed(new OperationalError("refused", "leadership transfer did not complete in time"));
        this.#transfers.delete(effect.ref);
        return;
      case "truncated":
        for (const [index, { proposal }] of this.#accepted.entries()) {
          if (index < effect.fromIndex) continue;
          this.#accepted.delete(index);
          proposal.failed(effect.lost ? (this.#overQuota ?? diskFull()) : outcomeUnknown());
        }
        return;
      case "read-ready":
        this.#earlyReads.push(effect);
        this.#releaseReads();
        return;
      case "read-failed":
        for (const ref of effect.refs) this.#takeRead(ref)?.failed(noLeader());
        return;
      case "role":
        for (const { refs } of this.#earlyReads.splice(0))
          for (const ref of refs) this.#takeRead(ref)?.failed(noLeader());
        this.#awaitFate(effect.role);
        this.#commits.release();
        this.#host.roleChanged(effect.role, effect.term, effect.leader);
        return;
      case "configuration":
        this.#host.configurationChanged(effect.configuration);
        return;
      case "compact":
        this.#compactor.compact(effect.index, effect.term);
        return;
      case "send":
        this.#send(effect.to, effect.message);
        return;
      case "probe":
        this.#host.probe?.(effect.peer, effect.holdMs, (isOpen) =>
          this.#driver.dispatch({ type: "probed", peer: effect.peer, isOpen }),
        );
        return;
      case "read-entries":
        void readForPeer(this.#host, effect, (index) => index > this.#machine.baseIndex && !this.#driver.stopped).then(
          (input) => this.#driver.dispatch(input),
        );
        return;
      case "send-snapshot":
        this.#host.sendSnapshot(effect.to, effect.term);
        return;
      case "install-snapshot":
        this.#install(effect);
        return;
      case "snapshot-refused":
        this.#host.snapshotRefused(effect.index);
        return;
      case "peer-lost-data":
        this.#host.peerLostData(effect.peer);
        return;
      default:
        unreachable(effect);
    }
  }

  #send(to: string, message: Message): void {
    const held = this.#heldReply;
    // Entries never travel in a call's reply, where they would overtake earlier ones and hold up heartbeats.
    if (this.#machine.isInOrder(to, message)) this.#host.send(to, message);
    else if (this.#answers?.to === to) this.#answers.say(message);
    else if (held?.to === to && held.isHeld) held.say(message);
    else this.#host.send(to, message);
  }

  #sendAll(messages: readonly OutgoingMessage[]): void {
    if (this.#driver.stopped) return;
    for (const { to, message } of messages) this.#send(to, message);
  }

  #install(effect: Extract<RaftEffect, { type: "install-snapshot" }>): void {
    const { token, snapshot, then } = effect;
    this.#host.install(snapshot);
    // We cannot tell whether the snapshot includes these proposals.
    for (const [index, { proposal }] of this.#accepted.entries()) {
      if (index > snapshot.index) continue;
      this.#accepted.delete(index);
      proposal.failed(outcomeUnknown());
    }
    this.#write(
      () => this.#log.reset(snapshot.index, snapshot.term),
      () => {
        this.#driver.dispatch({ type: "persisted", token });
        this.#sendAll(then);
      },
      () => this.#driver.dispatch({ type: "persist-refused", token }),
    );
  }

  /** The next leader may still commit a former leader's proposals, so wait a while before failing them. */
  #awaitFate(role: Role): void {
    const { timers } = this.#host;
    if (role === "leader") {
      timers.cancel(this.#fateTimer);
      this.#fateTimer = null;
      return;
    }
    if (this.#accepted.size === 0 || this.#fateTimer?.pending === true) return;
    this.#fateTimer = timers.after(FATE_MS, () => {
      const unknown = [...this.#accepted.values()];
      this.#accepted.clear();
      for (const { proposal } of unknown) proposal.failed(outcomeUnknown());
    });
  }

  /** A confirmed read waits until its index is applied here, as a follower may have shown those entries already. */
  #releaseReads(): void {
    while (this.#earlyReads.length > 0 && this.#earlyReads[0]!.index <= this.#machine.deliveredIndex) {
      const { refs, index } = this.#earlyReads.shift()!;
      for (const ref of refs) this.#takeRead(ref)?.ready(index);
    }
  }

  #takeRead(ref: number): { ready(index: number): void; failed(error: OperationalError): void } | undefined {
    const read = this.#reads.get(ref);
    this.#reads.delete(ref);
    return read;
  }

  #commit(entry: Entry): void {
    const accepted = this.#accepted.get(entry.index);
    const isOwn = accepted?.term === entry.term;
    // Another leader's entry took this index, so the proposal was definitely not applied.
    if (!isOwn) accepted?.proposal.failed(rejection("not-leader"));
    this.#host.apply(entry, isOwn ? accepted.proposal : null);
    // Delete only now, so that the proposal is failed if `apply` throws.
    if (accepted !== undefined) this.#accepted.delete(entry.index);
  }

  #persist(effect: Extract<RaftEffect, { type: "persist" }>): void {
    const { token } = effect;
    const { platform, metrics } = this.#host;
    const startedMs = platform.now();
    const isLeader = this.#machine.role === "leader";
    if (isLeader && effect.entries.length > 0) this.#commits.writing();
    metrics?.disk.began(startedMs);
    this.#write(
      () => this.#log.append(effect, this.#machine.configuration.servers.length > 1),
      () => {
        const now = platform.now();
        metrics?.disk.ended(now, now - startedMs);
        if (isLeader) metrics?.dispatched(effect.entries.length, now - startedMs);
        if (this.isDiskFull && effect.entries.length > 0) this.#spaceChanged(null);
        this.#driver.dispatch({ type: "persisted", token });
        if (effect.then.length > 0) this.#sendAll(effect.then);
      },
      () => {
        metrics?.disk.ended(platform.now(), 0);
        this.#driver.dispatch({ type: "persist-refused", token });
        this.#commits.release();
      },
    );
  }

  /** Calls `done` once the write is durable, or `refused` if the disk is full. Other errors stop the server. */
  #write(write: () => void | Promise<void>, done: () => void, refused?: () => void): void {
    try {
      const written = write();
      if (written === undefined) {
        done();
        return;
      }
      written.then(done, (error: unknown) => this.#writeFailed(error, refused));
    } catch (error) {
      this.#writeFailed(error, refused);
    }
  }

  #writeFailed(error: unknown, refused: (() => void) | undefined): void {
    if (refused !== undefined && error instanceof OperationalError && error.code === "disk-full") {
      this.#spaceChanged(error);
      this.#host.spaceWanted?.();
      refused();
    } else if (refused !== undefined && isOverQuota(error)) {
      this.#overQuota = error;
      refused();
    } else this.#stopped(error);
  }

  #spaceChanged(error: OperationalError | null): void {
    if (this.isDiskFull === (error !== null)) return;
    this.isDiskFull = error !== null;
    this.#host.spaceChanged(error);
  }

  #stopped(error: unknown): void {
    if (this.#driver.stopped && this.#waiting.size + this.#accepted.size === 0) return;
    this.#driver.stop();
    this.#failAll(new OperationalError("storage-failed", "The server has stopped: its log says why"));
    this.#host.failed(error);
  }

  #failAll(error: OperationalError): void {
    const proposals = [...this.#waiting.values(), ...this.#accepted.values().map(({ proposal }) => proposal)];
    this.#waiting.clear();
    this.#accepted.clear();
    this.#heldReply?.end();
    for (const proposal of proposals) proposal.failed(error);
    const others = [...this.#reads.values(), ...this.#transfers.values()];
    this.#reads.clear();
    this.#transfers.clear();
    for (const other of others) other.failed(error);
  }
}

const hasEntries = (message: Message): boolean => message.type === "append-entries" && message.entries.length > 0;
