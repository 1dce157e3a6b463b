// Loads a server's stored data, and connects a Raft machine to its store, its transport and its leadership.
import type { SnapshotPoint } from "../raft/types.ts";
import { assert } from "../util/assert.ts";
import { seedOf } from "../util/random.ts";
import type { AppliedStore, OwnWrite } from "./applied-store.ts";
import { Consensus } from "./consensus/consensus.ts";
import { operatorLog } from "./consensus/operator-warnings.ts";
import type { RaftMetrics } from "./consensus/raft-metrics.ts";
import type { RaftTransport } from "./consensus/raft-transport.ts";
import type { RaftMembers } from "./group/operator-raft.ts";
import type { ServerLeadership } from "./leadership.ts";
import { logBytesMax, memoryShare } from "../util/memory-budget.ts";
import type { ServerPart } from "./server-part.ts";
import type { ServerOptions } from "./server-options.ts";
import type { SnapshotTaker } from "./snapshots/snapshot-taker.ts";

/** What the log is connected to. */
export interface LogHost extends Pick<
  ServerOptions,
  "id" | "platform" | "timers" | "timings" | "trailingEntries" | "log" | "slowLink" | "isStray" | "failed"
> {
  readonly server: {
    readonly store: AppliedStore;
    readonly group: RaftMembers;
    readonly parts: readonly ServerPart[];
    addressOf(id: string): string | null;
  };
  readonly metrics: RaftMetrics;
  readonly snapshots: Pick<SnapshotTaker, "cover">;
  readonly transport: RaftTransport;
  readonly leadership: ServerLeadership;
}

/** The result has not started yet. @throws OperationalError if the stored data is damaged. */
export async function openLog(host: LogHost): Promise<Consensus> {
  const { id, platform, timers, timings, trailingEntries, server, metrics, transport, leadership } = host;
  const { store, parts } = server;
  const reports = operatorLog(host, server.group, (other) => server.addressOf(other));
  const startedMs = platform.now();
  const { loaded, snapshot } = await store.load(reports.snapshotDamaged);
  metrics.lastRestoreMs = platform.now() - startedMs;
  return new Consensus(
    {
      platform,
      timers,
      metrics,
      apply: (entry, proposal) => store.apply(entry, proposal as OwnWrite | null),
      roleChanged: (role, term, leader) => leadership.roleChanged(role, term, transport.ledBy(leader)),
      configurationChanged: () => {
        for (const part of parts) part.groupChanged?.();
      },
      send: (to, message) => transport.send(to, message),
      probe: (other, holdMs, told) => {
        const address = server.addressOf(other);
        if (address === null) return;
        platform.knock?.(address, holdMs, (isAccepted) => {
          // A server of another cluster at that address accepts connections too, but it is no stalled member.
          const isOpen = isAccepted && !host.isStray(address);
          if (isOpen) reports.peerStalled(other);
          told(isOpen);
        });
      },
      sendSnapshot: (to, term) => transport.sendSnapshot(to, term),
      install: (point) => install(host, point),
      snapshotRefused: (index) => transport.refused(index),
      ...reports,
      unreadable: (index, error) => {
        reports.entriesUnreadable(index, error);
        host.snapshots.cover(index);
      },
      spaceWanted: () => store.recorder?.giveWay(),
      failed: host.failed,
    },
    {
      id,
      seed: seedOf(platform.random(4)),
      loaded,
      snapshot,
      timings,
      limits: {
        trailingEntries,
        trailingBytes: logBytesMax(platform),
        maxInflightBytes: memoryShare(platform, "raft"),
        maxUncommittedBytes: memoryShare(platform, "uncommitted"),
        sparedBytes: memoryShare(platform, "catchUp"),
        releasedBytesMin: platform.log.large?.bytesMin ?? Infinity,
      },
    },
  );
}

function install({ server: { store }, transport, log }: LogHost, point: SnapshotPoint): void {
  const received = transport.take(point.index);
  if (point.index <= store.appliedIndex) return;
  assert(received !== null, `the snapshot of ${point.index} was not received`);
  store.install(received, point);
  log("info", "installed snapshot", { index: point.index });
}
