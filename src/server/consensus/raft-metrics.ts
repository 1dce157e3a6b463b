// Raft's metrics, under the names of Consul's Raft library. The machine's hosts report events, and the rest is read
// from its getters.
import { findServer } from "../../raft/configuration.ts";
import type { Raft } from "../../raft/raft.ts";
import type { Counter, GaugeSource, Labels, Meter, Sample } from "../../util/metric-instruments.ts";
import { DiskWrites } from "./disk-writes.ts";

type RaftStatus = Omit<Raft, "step">;

/** Server ids change when servers are replaced. Later ones share a series. */
const PEERS_MAX = 64;

interface PeerInstruments {
  readonly heartbeat: Sample;
  readonly append: Sample;
  readonly entries: Counter;
}

/** The Raft metrics of one server. */
export class RaftMetrics {
  readonly compaction: Sample;
  readonly appendReceived: Sample;
  readonly disk: DiskWrites = new DiskWrites();
  /** The number of entries in the latest commit. */
  lastCommitted = 0;
  /** How long it last took to load the store, at startup or from the leader. */
  lastRestoreMs = 0;
  readonly #meter: Meter;
  readonly #now: () => number;
  readonly #install: Sample;
  readonly #dispatch: Sample;
  readonly #verifications: Counter;
  readonly #verification: Sample;
  readonly #lastContact: Sample;
  readonly #peers = new Map<string, PeerInstruments>();
  readonly #otherPeers: PeerInstruments;
  #lastDispatched = 0;
  /** When the log was first seen to reach each index, oldest first. Raft entries have no timestamps. */
  #marks: { index: number; atMs: number }[] = [];

  /** @param status returns null until the server has started. */
  constructor(meter: Meter, now: () => number, status: () => RaftStatus | null) {
    this.#meter = meter;
    this.#now = now;
    this.compaction = meter.sample("raft.compactLogs", "Time it takes to discard old log entries");
    this.appendReceived = meter.sample(
      "raft.rpc.appendEntries",
      "Time it takes a follower to handle entries or a heartbeat",
    );
    this.#install = meter.sample("raft.rpc.installSnapshot", "Time it takes to receive and install a snapshot");
    this.#dispatch = meter.sample("raft.leader.dispatchLog", "Time it takes the leader to write log entries to disk");
    this.#verifications = meter.counter("raft.verify_leader", "Counts how often a quorum confirmed this leader");
    this.#verification = meter.sample("rpc.consistentRead", "Time it takes a quorum to confirm this leader");
    this.#lastContact = meter.sample("raft.leader.lastContact", "Time since each follower last replied to the leader");
    this.#otherPeers = this.#peerInstruments("_other");
    meter.poll(() => this.#poll(status()));
    meter.gauges((gauge) => this.#gauges(status(), gauge));
  }

  /** The leader has written entries to its disk. */
  dispatched(entries: number, tookMs: number): void {
    this.#dispatch.add(tookMs);
    if (entries > 0) this.#lastDispatched = entries;
  }

  /** A snapshot from the leader has arrived. */
  installed(tookMs: number): void {
    this.#install.add(tookMs);
    this.lastRestoreMs = tookMs;
  }

  /** A quorum has confirmed the leader. */
  verified(tookMs: number): void {
    this.#verifications.add(1);
    this.#verification.add(tookMs);
  }

  /** A follower has replied to entries, or to a heartbeat if there are none. */
  replicated(id: string, entries: number, tookMs: number): void {
    if (!this.#peers.has(id) && this.#peers.size < PEERS_MAX) this.#peers.set(id, this.#peerInstruments(id));
    const peer = this.#peers.get(id) ?? this.#otherPeers;
    if (entries === 0) return peer.heartbeat.add(tookMs);
    peer.append.add(tookMs);
    peer.entries.add(entries);
  }

  #peerInstruments(id: string): PeerInstruments {
    const meter = this.#meter;
    const labels: Labels = [["peer_id", id]];
    return {
      heartbeat: meter.sample("raft.replication.heartbeat", "Round-trip time of a heartbeat", labels),
      append: meter.sample("raft.replication.appendEntries.rpc", "Round-trip time of a batch of entries", labels),
      entries: meter.counter("raft.replication.appendEntries.logs", "Counts entries sent to a follower", labels),
    };
  }

  #poll(raft: RaftStatus | null): void {
    if (raft === null) return;
    const nowMs = this.#now();
    if (raft.lastIndex !== this.#marks.at(-1)?.index) this.#marks.push({ index: raft.lastIndex, atMs: nowMs });
    this.#marks = this.#marks.filter(({ index }) => index > raft.baseIndex && index <= raft.lastIndex);
    // A witness is far away by design.
    for (const { id, voter, lastContactMs } of raft.progress)
      if (voter && id !== raft.id && findServer(raft.configuration, id)?.witness !== true)
        this.#lastContact.add(nowMs - lastContactMs);
  }

  #gauges(raft: RaftStatus | null, gauge: Parameters<GaugeSource>[0]): void {
    gauge("raft.fsm.lastRestoreDuration", this.lastRestoreMs, "Milliseconds that it last took to load the store");
    if (raft?.role !== "leader") return;
    const oldest = this.#marks[0];
    const ageMs = oldest === undefined ? 0 : this.#now() - oldest.atMs;
    gauge("raft.leader.oldestLogAge", ageMs, "Age of the oldest log entry in milliseconds, at most the uptime");
    gauge("raft.leader.dispatchNumLogs", this.#lastDispatched, "Entries in the leader's latest write to disk");
    gauge("raft.commitNumLogs", this.lastCommitted, "Entries in the leader's latest commit");
  }
}
