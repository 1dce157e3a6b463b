// The leader keeps the catalog in line with the LAN pool, and removes nodes that have been gone for too long.
// `member-to-catalog.ts` decides what to write for one member.
import type { AgentConfig } from "../../config/config-types.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { Command } from "../../state/command.ts";
import type { Sample } from "../../util/metric-instruments.ts";
import type { ServerPart } from "../server-part.ts";
import type { ServerOptions } from "../server-options.ts";
import type { Server } from "../server.ts";
import { absentMembers, type PoolMember, reconcileMember } from "./member-to-catalog.ts";

/** How often a leader compares all members with the catalog (Consul's `ReconcileInterval`). */
const RECONCILE_MS = 60_000;
/** The most commands that `reconcileMember` needs for one member. */
const STEPS_MAX = 3;

/** The dependencies of `MemberReconciler`. */
export interface MemberReconcilerOptions extends Pick<ServerOptions, "meter" | "log"> {
  readonly server: Pick<Server, "state" | "leading" | "write">;
  readonly config: Pick<AgentConfig, "datacenter" | "gossipLan">;
  readonly platform: Pick<Platform, "now">;
  readonly timers: Timers;
  members(): readonly PoolMember[];
  /** True if a recovery of the quorum has left this server out. */
  isLeftOut(id: string): boolean;
  /** A pass over all members has ended. */
  passed(): void;
}

/** Reconciles members while this server leads. */
export class MemberReconciler implements ServerPart {
  readonly #options: MemberReconcilerOptions;
  readonly #server: MemberReconcilerOptions["server"];
  /** The latest state of each member for which a write is in progress, by name. */
  readonly #writing = new Map<string, PoolMember>();
  /** When this leader first noticed that each catalog node was missing from the pool. */
  #absentSinceMs = new Map<string, number>();
  #timer: Timer | null = null;
  readonly #passTime: Sample;
  readonly #memberTime: Sample;

  constructor(options: MemberReconcilerOptions) {
    this.#options = options;
    this.#server = options.server;
    const { meter } = options;
    this.#passTime = meter.sample("leader.reconcile", "Time spent updating the catalog from the members");
    this.#memberTime = meter.sample("leader.reconcileMember", "Time spent updating the catalog for one member");
  }

  led(): void {
    this.#absentSinceMs.clear();
    this.#reconcileAll();
  }

  /** The snapshot may come from another cluster, so this cluster registers its members again. */
  restoreDone(): void {
    if (this.#server.leading) this.#reconcileAll();
  }

  lost(): void {
    this.#options.timers.cancel(this.#timer);
  }

  /** Reconciles all members, now and then periodically, because clients can remove any node from the catalog. */
  #reconcileAll(): void {
    const { members, platform, timers, passed } = this.#options;
    const startedMs = platform.now();
    const all = members();
    for (const member of all) this.reconcile(member);
    this.#reconcileAbsent(all);
    this.#passTime.add(platform.now() - startedMs);
    passed();
    timers.cancel(this.#timer);
    this.#timer = timers.after(RECONCILE_MS, () => this.#reconcileAll());
  }

  /**
   * Handles catalog nodes that the pool does not know. They get a grace period, because all agents may be starting.
   * Then they count as failed. After `reconnect_timeout` (72 hours by default) they are removed.
   */
  #reconcileAbsent(members: readonly PoolMember[]): void {
    const { platform, config } = this.#options;
    const now = platform.now();
    const { state } = this.#server;
    const absent = absentMembers(members, config.datacenter, state);
    const known = this.#absentSinceMs;
    this.#absentSinceMs = new Map(absent.map(({ name }) => [name, known.get(name) ?? now]));
    for (const member of absent) {
      const absentMs = now - (this.#absentSinceMs.get(member.name) as number);
      if (absentMs >= config.gossipLan.reconnectTimeoutMs) this.reconcile({ ...member, status: "left" });
      else if (absentMs >= RECONCILE_MS || this.#isGone(member)) this.reconcile(member);
    }
  }

  /** A server that a recovery has left out can never return, so nobody waits for it. */
  #isGone({ status, id, name }: PoolMember): boolean {
    return status === "failed" && this.#options.isLeftOut(id) && this.#server.state.instance(name, "consul") !== null;
  }

  reconcile(member: PoolMember): void {
    if (this.#server.state.isFrozen) return;
    if (this.#isGone(member)) return this.reconcile({ ...member, status: "left" });
    // A write in progress is not in the catalog yet, so the member is compared again after it.
    if (this.#writing.has(member.name)) return void this.#writing.set(member.name, member);
    const { platform } = this.#options;
    const startedMs = platform.now();
    const done = (): void => this.#memberTime.add(platform.now() - startedMs);
    const command = reconcileMember(member, this.#server.state);
    if (command === null) done();
    else void this.#write(member, command).then(done);
  }

  async #write(member: PoolMember, command: Command): Promise<void> {
    this.#writing.set(member.name, member);
    try {
      let next: Command | null = command;
      for (let step = 0; next !== null && step < STEPS_MAX; step++) {
        await this.#server.write(next, `node ${member.status}`);
        next = this.#server.leading && member.status === "alive" ? reconcileMember(member, this.#server.state) : null;
      }
    } catch (error) {
      // If leadership was lost, the next leader reconciles the member.
      if (this.#server.leading)
        this.#options.log("error", "failed to reconcile member", { member: member.name, error });
    } finally {
      const latest = this.#writing.get(member.name) as PoolMember;
      this.#writing.delete(member.name);
      if (latest !== member && this.#server.leading) this.reconcile(latest);
    }
  }
}
