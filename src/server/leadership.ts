// Tracks which server leads. A newly elected server counts as leading only after it has applied an entry of its own
// term, because then it has applied all earlier entries too. If its group's format version is too low, it first raises
// that, so no request ever waits for a format version.
import type { Timer } from "../host/timers.ts";
import type { Raft } from "../raft/raft.ts";
import type { Role } from "../raft/types.ts";
import { ChangeSignal } from "../rpc/servers/change-signal.ts";
import type { Command } from "../state/command.ts";
import type { OperationalError } from "../types/error.ts";
import { CLUSTER_ID_FORMAT, FLOOR_FORMAT } from "../version.ts";
import type { ServerPart } from "./server-part.ts";
import type { ServerInstruments } from "./server-metrics.ts";
import type { ServerOptions } from "./server-options.ts";

const RAISE_AGAIN_MS = 1000;

/** The server whose leadership is tracked. */
export interface LeadershipHost extends Pick<ServerOptions, "timers" | "log"> {
  readonly server: {
    readonly raft: Omit<Raft, "step">;
    readonly appliedIndex: number;
    readonly reads: { readonly catchUp: { check(): void; aim(logIndex: number): void } };
    readonly writes: { readonly isReadOnly: boolean };
    readonly state: { readonly formatVersion: number };
    write(command: Command): Promise<unknown>;
  };
  readonly parts: readonly ServerPart[];
  readonly instruments: ServerInstruments;
}

/** The leadership as one server sees it. */
export class ServerLeadership {
  /** Fires whenever the leader may have changed. */
  readonly changes: ChangeSignal;
  readonly #host: LeadershipHost;
  #role: Role = "follower";
  #leader: string | null = null;
  #term = 0;
  #isLeading = false;
  /** The last term in which this server began to raise the format version. */
  #raisedTerm = 0;
  #isRaising = false;
  #isStopped = false;
  #timer: Timer | null = null;
  #fence: OperationalError | null = null;

  constructor(host: LeadershipHost) {
    this.#host = host;
    this.changes = new ChangeSignal(host.timers);
  }

  get isLeading(): boolean {
    return this.#isLeading;
  }

  /** The leader's id, or null if none is known. */
  get leader(): string | null {
    return this.#fence === null ? this.#leader : null;
  }

  get fence(): OperationalError | null {
    return this.#fence;
  }

  /** While it is set, this server acts as if its group had no leader. */
  setFence(why: OperationalError | null): void {
    this.#fence = why;
    if (why === null) this.establish();
    else this.end();
    for (const part of this.#host.parts) part.leaderChanged?.(this.leader !== null);
  }

  /** Takes a report from the Raft machine. */
  roleChanged(role: Role, term: number, leader: string | null): void {
    const host = this.#host;
    if (role !== this.#role || term !== this.#term) host.log("info", `entering ${role} state`, { term, leader });
    const hasChanged = role !== this.#role || leader !== this.#leader || term !== this.#term;
    if (role !== this.#role) host.instruments.entered(role, this.#role);
    this.#role = role;
    this.#term = term;
    this.#leader = leader;
    if (role === "leader") this.establish();
    else this.end();
    if (!hasChanged) return;
    for (const part of host.parts) part.leaderChanged?.(leader !== null);
    this.changes.tell();
  }

  /** Starts to lead if this server is elected and has caught up. */
  establish(): void {
    if (this.#role !== "leader" || this.#isLeading || this.#isRaising) return;
    const { raft, appliedIndex, reads, writes } = this.#host.server;
    if (raft.commitIndex > appliedIndex || raft.termAt(appliedIndex) !== raft.term) return;
    if (this.#fence !== null) return reads.catchUp.aim(appliedIndex);
    if (this.#isFormatLow && !writes.isReadOnly && this.#raisedTerm !== raft.term) return void this.#raise();
    this.#isLeading = true;
    this.#host.instruments.established();
    reads.catchUp.check();
    if (!writes.isReadOnly) for (const part of this.#host.parts) part.led?.();
    this.changes.tell();
  }

  get #leastFormat(): number {
    return this.#host.server.raft.configuration.cluster === undefined ? FLOOR_FORMAT : CLUSTER_ID_FORMAT;
  }

  get #isFormatLow(): boolean {
    return this.#host.server.state.formatVersion < this.#leastFormat;
  }

  /** A leader that cannot write, as on a full disk, still answers reads. It tries again meanwhile. */
  async #raise(): Promise<void> {
    const { server, timers } = this.#host;
    this.#raisedTerm = this.#term;
    this.#isRaising = true;
    await server.write({ type: "level.set", level: this.#leastFormat }).catch(() => {});
    this.#isRaising = false;
    if (this.#isStopped) return;
    this.establish();
    if (!this.#isFormatLow) return;
    this.#timer = timers.after(RAISE_AGAIN_MS, () => void (this.#isLeading && this.#raise()));
  }

  stop(): void {
    this.#isStopped = true;
    this.#host.timers.cancel(this.#timer);
    this.end();
  }

  /** Stops leading. */
  end(): void {
    if (!this.#isLeading) return;
    this.#isLeading = false;
    for (const part of this.#host.parts) part.lost?.();
    this.changes.tell();
  }
}
