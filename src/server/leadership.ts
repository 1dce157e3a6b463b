// Tracks which server leads. A newly elected server counts as leading only after it has applied an entry of its own
// term, because then it has applied all earlier entries too.
import type { Raft } from "../raft/raft.ts";
import type { Role } from "../raft/types.ts";
import { ChangeSignal } from "../rpc/change-signal.ts";
import type { ServerPart } from "./server-part.ts";
import type { ServerInstruments } from "./server-metrics.ts";
import type { ServerOptions } from "./server-options.ts";

/** The server whose leadership is tracked. */
export interface LeadershipHost extends Pick<ServerOptions, "timers" | "log"> {
  readonly server: {
    readonly raft: Omit<Raft, "step">;
    readonly appliedIndex: number;
    readonly reads: { readonly catchUp: { check(): void } };
    readonly writes: { readonly isReadOnly: boolean };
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

  constructor(host: LeadershipHost) {
    this.#host = host;
    this.changes = new ChangeSignal(host.timers);
  }

  get isLeading(): boolean {
    return this.#isLeading;
  }

  /** The leader's id, or null if none is known. */
  get leader(): string | null {
    return this.#leader;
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
    if (this.#role !== "leader" || this.#isLeading) return;
    const { raft, appliedIndex, reads, writes } = this.#host.server;
    if (raft.commitIndex > appliedIndex || raft.termAt(appliedIndex) !== raft.term) return;
    this.#isLeading = true;
    this.#host.instruments.established();
    reads.catchUp.check();
    if (!writes.isReadOnly) for (const part of this.#host.parts) part.led?.();
    this.changes.tell();
  }

  /** Stops leading. */
  end(): void {
    if (!this.#isLeading) return;
    this.#isLeading = false;
    for (const part of this.#host.parts) part.lost?.();
    this.changes.tell();
  }
}
