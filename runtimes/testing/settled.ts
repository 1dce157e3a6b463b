// Waits until a test's changes have reached the application: through the agent's checks and its sync with the catalog,
// and then through the replicas of every client that has read from this agent.
import { pendingKeys } from "../../src/agent/local/catalog-diff.ts";
import type { Agent } from "../../src/agent/agent.ts";
import { systemClock, TimeoutError, within } from "../../src/client/clock.ts";
import { RELOAD } from "../../src/client/exchange.ts";
import { urlCheckers } from "../../src/features/urls/index.ts";

/** Options for `settled`. */
export interface SettledOptions {
  /** Default: 15 s, which is longer than a check's default timeout. */
  timeoutMs?: number;
}

/** Makes a replica read again. */
type Reload = () => Promise<unknown>;

const POLL_MS = 1;
/** An error names at most this many things that it has waited for. */
const NAMED_MAX = 5;

/** Learns of replicas from their requests, and brings them up to date. */
export class Settler {
  readonly #agent: Agent;
  readonly #reloads = new Set<Reload>();
  /** Set when the agent closes. */
  isClosed = false;

  constructor(agent: Agent) {
    this.#agent = agent;
  }

  /** Sees the options of each request to the agent. */
  note(init: RequestInit | undefined): void {
    const reload = (init as { [RELOAD]?: Reload | Reload[] } | undefined)?.[RELOAD];
    for (const each of [reload ?? []].flat()) this.#reloads.add(each);
  }

  /** @throws TimeoutError that says what is unfinished, or TypeError if the agent is closed */
  async settled({ timeoutMs = 15_000 }: SettledOptions = {}): Promise<void> {
    let unfinished: string[] = [];
    const settle = async (signal: AbortSignal): Promise<void> => {
      // A reloaded route may open more replicas, so go on until no new one has come.
      for (const done = new Set<Reload>(); !signal.aborted;) {
        await systemClock.sleep(POLL_MS);
        if (this.isClosed) throw new TypeError("the agent is closed");
        unfinished = this.#agentsWork();
        if (unfinished.length > 0) continue;
        const reloads = [...this.#reloads].filter((reload) => !done.has(reload));
        if (reloads.length === 0) return;
        for (const reload of reloads) done.add(reload);
        unfinished = ["a client's replica has not read the change"];
        await Promise.all(reloads.map((reload) => reload()));
      }
    };
    try {
      await within(systemClock.sleep, timeoutMs, null, settle);
    } catch (error) {
      if (!(error instanceof TimeoutError)) throw error;
      throw new TimeoutError(
        `the agent has not settled: ${unfinished.slice(0, NAMED_MAX).join("; ") || error.message}`,
      );
    }
  }

  #agentsWork(): string[] {
    const { state, checks } = this.#agent.local;
    const unsynced = pendingKeys(state, true).flatMap((key) => {
      if (key.kind === "node") return [];
      const record = (key.kind === "service" ? state.services : state.checks).get(key.id);
      const refusal = record && this.#agent.local.refusalOf(record);
      return `the catalog lags behind ${key.kind} "${key.id}"${refusal ? ` (${refusal})` : ""}`;
    });
    const unrun = [...checks.runNewChecks(), ...(urlCheckers.get(this.#agent)?.unsettled ?? [])];
    return [...unrun.map((id) => `the first run of check "${id}" has not ended`), ...unsynced];
  }
}
