// The operator's view of the Raft group: its servers, their health and membership changes.
import type { GroupHealth, ServerGroup } from "../../endpoint/server-group.ts";
import { traitsOf } from "../../host/traits.ts";
import type { ConfigurationChange, GroupServer as RaftServer } from "../../raft/types.ts";
import { isVoter, isWitness } from "../../raft/configuration.ts";
import { HealthMonitor, WITNESS_NAME } from "./server-health.ts";
import type { PeerDispatcher } from "../../rpc/wire/peer-calls.ts";
import type { StateStore } from "../../state/store.ts";
import { LOST_ENTRIES } from "../../types/health-reasons.ts";
import type { ServerPart } from "../server-part.ts";
import type { ServerOptions } from "../server-options.ts";
import { membershipSettings, healthThresholds } from "./autopilot-settings.ts";
import { nextChange } from "./autopilot.ts";
import { QuorumRecovery, type RecoveryHost } from "./quorum-recovery.ts";
import { StateCheck } from "../consensus/state-hash-check.ts";

/** Tells a server, in one byte, whether the leader has found that it lost log entries. */
export const LOST_PATH = "/raft/1/lost";

/** What `RaftMembers` needs from the server and its options. */
export interface GroupHost
  extends
    Omit<RecoveryHost, "nameOf" | "change" | "address">,
    Pick<ServerOptions, "ownAddress" | "member" | "healthThresholds" | "care" | "timings" | "isStray"> {
  readonly server: RecoveryHost["server"] & {
    readonly state: StateStore;
    readonly fence?: Error | null;
    readonly writes: { changeGroup(change: ConfigurationChange): unknown };
  };
}

/** The part that looks after the group. */
export class RaftMembers implements ServerGroup, ServerPart {
  readonly #host: GroupHost;
  readonly #autopilot: HealthMonitor;
  readonly recovery: QuorumRecovery;
  readonly stateCheck: StateCheck;
  /** An autopilot change is in progress. */
  #caring = false;
  readonly #changes = new Set<Promise<unknown>>();

  constructor(host: GroupHost) {
    this.#host = host;
    this.#autopilot = new HealthMonitor({
      timers: host.timers,
      get raft() {
        return host.consensus().raft;
      },
      now: () => host.platform.now(),
      wall: () => host.platform.wall(),
      thresholds: () =>
        healthThresholds(
          host.server.state,
          host.healthThresholds,
          host.timings.relaxedHeartbeatMs ?? host.timings.heartbeatMs,
        ),
      member: (id) => host.member(id),
      diverged: (id) => this.stateCheck.diverged.has(id),
      diskFull: () => this.isDiskFull,
      sleeps: () => traitsOf(host.platform).sleeps,
      looked: (health) => void this.#care(health),
    });
    const withState = (): readonly RaftServer[] => this.servers.filter(({ witness }) => witness !== true);
    this.stateCheck = new StateCheck({ ...host, servers: withState, isReadReplica: (id) => this.isReadReplica(id) });
    this.recovery = new QuorumRecovery({
      ...host,
      address: host.ownAddress,
      nameOf: (id) => this.nameOf(id),
      change: (change) => this.change(change),
    });
  }

  get cluster(): string | undefined {
    return this.#host.consensus().raft.configuration.cluster;
  }

  /** On the leader, makes the next autopilot change. A failure is retried after the next health check. */
  async #care(health: GroupHealth): Promise<void> {
    const { server: self, care, isStray, log } = this.#host;
    if (this.#caring || !self.leading) return;
    const change = nextChange(health, { ...membershipSettings(self.state, care), isStray });
    if (change === null) return;
    const server = health.servers.find(({ id }) => id === change.id);
    const fields = { id: change.id, name: server?.name ?? "", address: server?.address ?? "" };
    this.#caring = true;
    try {
      log(
        "info",
        change.kind === "promote"
          ? "autopilot: promoting server"
          : change.kind === "demote"
            ? "autopilot: demoting a server that runs as a read replica"
            : server?.witness === true
              ? "autopilot: removing the witness, which only a group of two servers needs"
              : "autopilot: removing dead server",
        fields,
      );
      await this.change(change);
    } catch (error) {
      log("warn", "autopilot: failed to change the group", { ...fields, error });
    } finally {
      this.#caring = false;
    }
  }

  serve(dispatcher: PeerDispatcher): void {
    this.recovery.serve(dispatcher);
    this.stateCheck.serve(dispatcher);
    dispatcher.serve(LOST_PATH, (from) =>
      Uint8Array.of(Number(this.health.servers.some(({ id, fault }) => id === from.id && fault === LOST_ENTRIES))),
    );
  }

  started(): void {
    this.groupChanged();
    this.recovery.start();
  }

  applied(logIndex: number): void {
    this.stateCheck.note(logIndex, this.#host.server.state.hash());
  }

  lost(): void {
    this.stateCheck.stop();
  }

  stop(): void {
    this.recovery.stop();
    this.stateCheck.stop();
    this.#autopilot.stop();
  }

  groupChanged(): void {
    this.#autopilot.changed();
  }

  /** Checks immediately when a server leaves. In a group of two it can be removed only while it still responds. */
  left(): void {
    this.#autopilot.look();
  }

  led(): void {
    this.#autopilot.led();
    this.stateCheck.start();
  }

  get servers(): readonly RaftServer[] {
    return this.#host.consensus().raft.configuration.servers;
  }

  get leader(): string | null {
    return this.#host.server.fence ? null : this.#host.consensus().raft.leader;
  }

  /** True from a log write that failed on a full disk until the next successful one. */
  get isDiskFull(): boolean {
    return this.#host.consensus().isDiskFull;
  }

  get health(): GroupHealth {
    return this.#autopilot.health;
  }

  /** True if this server is leader and the voter `id` has lost its log. */
  isLost(id: string): boolean {
    return this.#host.consensus().raft.progress.some((peer) => peer.id === id && peer.state === "lost");
  }

  /** True for a server that runs as a read replica and has no vote. */
  isReadReplica(id: string): boolean {
    return !isVoter(this.#host.consensus().raft.configuration, id) && this.#host.member(id)?.readReplica === true;
  }

  /** False also if the pool does not tell. */
  get leaderHasAcls(): boolean {
    return this.leader !== null && this.#host.member(this.leader)?.hasAcls === true;
  }

  nameOf(id: string): string {
    return isWitness(this.#host.consensus().raft.configuration, id)
      ? WITNESS_NAME
      : (this.#host.member(id)?.name ?? "");
  }

  async change(change: ConfigurationChange): Promise<void> {
    const pending = (async () => this.#host.server.writes.changeGroup(change))();
    this.#changes.add(pending);
    try {
      await pending;
    } finally {
      this.#changes.delete(pending);
    }
  }

  async remove(id: string): Promise<void> {
    while (this.#changes.size > 0) await Promise.allSettled(this.#changes);
    await this.change({ kind: "remove", id });
  }

  /** On the leader, gives a server the vote and leaves the group. */
  async replaceSelf(id: string): Promise<void> {
    while (this.#changes.size > 0) await Promise.allSettled(this.#changes);
    if (!isVoter({ servers: this.servers }, id)) await this.change({ kind: "promote", id });
    await this.change({ kind: "remove", id: this.#host.consensus().raft.id });
  }

  transfer(to: string | null): Promise<void> {
    return this.#host.consensus().transfer(to);
  }
}
