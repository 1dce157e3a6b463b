// A piece of the leader's work in a migration from Consul. Once its signal aborts, it can write neither to the log nor
// to Consul.
//
// The "record" is the migration's state in the store. Its "epoch" rises with each change of phase, and a write names
// it, so that one from an earlier phase is refused.
import type { Agent } from "../../../agent/agent.ts";
import { encode } from "../../../codec/value.ts";
import type { Command } from "../../../state/command.ts";
import { type CopiedRow, isFrozen } from "../../../state/commands/source-of-truth-fence.ts";
import { OperationalError } from "../../../types/error.ts";
import type { Migration } from "../../../types/migration.ts";
import { ConsulAdmin, type ConsulLink } from "./consul-api.ts";
import { pauseWork } from "./waiting.ts";

/** The record before any migration. */
export const NO_MIGRATION: Migration = {
  Phase: "none",
  Epoch: 0,
  SinceMs: 0,
  CopiedAtMs: 0,
  ConsulIndex: 0,
  ReturnIndex: 0,
  Restorer: "",
  Locks: [],
};

/**
 * At the switch, the store's index jumps this far above Consul's. Stale reads can show clients an index that Consul
 * reached after its last snapshot, and an index must not go back.
 */
const INDEX_MARGIN = 1_000_000;
/** About how many bytes of copied rows go into one entry of the Raft log. */
const ENTRY_BYTES = 256 * 1024;

/** The migration's record on a server. */
export const recordOf = ({ server }: Agent): Migration => server.state.migration ?? NO_MIGRATION;

/** What the leader's work can do. */
export class Task {
  readonly agent: Agent;
  readonly signal: AbortSignal;
  readonly consul: ConsulAdmin;
  readonly #link: ConsulLink;
  /** Lets heartbeats and requests pass during long work. */
  readonly pause = (): Promise<void> => pauseWork(this.agent.timers);

  constructor(agent: Agent, link: ConsulLink, signal: AbortSignal) {
    this.agent = agent;
    this.signal = signal;
    this.consul = new ConsulAdmin(agent, link, signal);
    this.#link = link;
  }

  get record(): Migration {
    return recordOf(this.agent);
  }

  until(signal: AbortSignal): Task {
    return new Task(this.agent, this.#link, signal);
  }

  sleep(ms: number): Promise<void> {
    return this.agent.timers.sleep(ms, this.signal);
  }

  /** Changes the record. A new phase starts a new epoch. */
  async set(fields: Partial<Migration>): Promise<void> {
    const before = this.record;
    const record = { ...before, ...fields };
    if (record.Phase !== before.Phase)
      Object.assign(record, { Epoch: before.Epoch + 1, SinceMs: this.agent.platform.wall() });
    const takesOver = isFrozen(before) && before.Phase !== "returning" && !isFrozen(record);
    const minIndex = takesOver ? record.ConsulIndex + INDEX_MARGIN : 0;
    await this.write({ type: "migration.set", epoch: before.Epoch, record, minIndex, raisesIndexes: takesOver });
  }

  /** Writes rows of Consul's snapshot at `minIndex` to the store, in order. */
  async copy(all: readonly CopiedRow[], minIndex: number): Promise<void> {
    const epoch = this.record.Epoch;
    for (let from = 0, to = 0; from < all.length; from = to) {
      for (let bytes = 0; to < all.length && bytes < ENTRY_BYTES; to++) bytes += encode(all[to]).length;
      await this.write({ type: "migration.copy", epoch, rows: all.slice(from, to), minIndex });
    }
  }

  /** Commits a command whose result is a boolean. @throws OperationalError `conflict` if that is false. */
  async write(command: Command): Promise<void> {
    this.signal.throwIfAborted();
    if ((await this.agent.server.write(command, "migration from Consul")) !== true)
      throw new OperationalError("conflict", "the phase changed meanwhile");
  }
}
