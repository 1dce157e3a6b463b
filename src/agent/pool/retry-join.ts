// Joins a pool with retries, through `retry_join` or the members saved before a restart (Serf's rejoin). A join
// succeeds once any address replies. If that agent knows no server either, rejoin-without-server.ts keeps looking.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/join
import { hideJoinSecrets } from "../../config/cloud-join.ts";
import type { RetryJoin } from "../../config/config-types.ts";
import { faultList } from "../../config/definitions/definition-decoder.ts";
import type { Gossip } from "../../gossip/gossip.ts";
import { LARGE_POOL } from "../../gossip/scaling.ts";
import type { FailureReason, JoinFailure, RefusalReason } from "../../gossip/types.ts";
import type { Timers } from "../../host/timers.ts";
import { OperationalError } from "../../types/error.ts";
import { formatDuration, nsPerMs } from "../../util/duration.ts";
import type { Random } from "../../util/random.ts";
import { shuffled } from "../../util/shuffle.ts";
import type { Logger } from "../telemetry/logger.ts";
import type { PoolKind } from "./datacenter-label.ts";
import type { JoinAddresses } from "./join-addresses.ts";
import { SERVER_TAG } from "./join-refusals.ts";
import type { PoolMemory } from "./saved-members.ts";
import type { StateExchanges } from "./state-exchanges.ts";

/** The result of a join. */
export interface JoinResult {
  /** The number of addresses that replied. 0 with no failures means that all were this agent's own. */
  readonly contacted: number;
  readonly failures: readonly JoinFailure[];
  /** Names of the members that replied, by address. */
  readonly names: ReadonlyMap<string, string>;
}

/** How many saved members are contacted at a time. */
const REJOIN_BATCH = 3;
/** In a large pool, how long the rejoin through saved members waits for the first attempt of `retry_join`. */
const HEAD_START_MS = 3000;
/** How long the other addresses of `retry_join` wait for the first, when the agent returns to a large pool. */
const FIRST_ADDRESS_MS = 2000;

const WHY: Record<FailureReason | RefusalReason, string> = {
  refused: "connection refused",
  timeout: "i/o timeout",
  unreachable: "unreachable",
  untrusted: "it has other keys",
  malformed: "its answer cannot be read",
  "wrong-target": "another agent is there",
  vetoed: "it refuses this agent as a member",
  protocol: "it speaks another version of the protocol",
  address: "it does not take calls from this agent's address",
  left: "the agent there is leaving",
};

/** The reason of a failure that has no text, in words. */
export const whyFailed = (reason: JoinFailure["reason"]): string => WHY[reason];

/** Builds the error for a failed join: one line per address, in Go's multierror format as in Consul. */
export function joinError(failures: readonly JoinFailure[]): OperationalError {
  const faults = failures.map(({ address, reason, text }) => {
    const why = text === "" ? WHY[reason] : text;
    return `Failed to join ${address}: ${why.startsWith(`${address}: `) ? why.slice(address.length + 2) : why}`;
  });
  return new OperationalError("refused", faultList(faults));
}

/** What a `RetryJoiner` reads of a gossip pool. */
export interface JoinedPool {
  readonly addresses: Pick<JoinAddresses, "resolve">;
  readonly status: Pick<Gossip, "tagged">;
  readonly exchanges: Pick<StateExchanges, "isBusy">;
}

/** Dependencies of `RetryJoiner`. */
export interface JoinerOptions {
  readonly kind: PoolKind;
  readonly timers: Timers;
  readonly random: Random;
  /** The agent's own log, and the pool's. */
  readonly agentLog: Logger;
  readonly log: Logger;
  /** A spoke has none. */
  readonly pool?: JoinedPool;
  /** @throws OperationalError if the pool has stopped. */
  join(addresses: readonly string[]): Promise<JoinResult>;
  /** Reports whether the pool has this many other live members. The default is one. */
  isInCompany(others?: number): boolean;
}

/** Retries joins until they succeed or `stop` is called. */
export class RetryJoiner {
  readonly #options: JoinerOptions;
  readonly #stop = new AbortController();
  #attempting: Promise<unknown> | null = null;
  /** The pool was large before the restart. */
  #wasLarge = false;

  constructor(options: JoinerOptions) {
    this.#options = options;
  }

  /** Joins through the addresses of `retry_join`; `exhausted` is called when the attempts are used up. */
  async retryJoin({ addresses, intervalMs, attemptsMax }: RetryJoin, exhausted: () => void): Promise<void> {
    if (addresses.length === 0) return;
    const { kind, agentLog } = this.#options;
    const cluster = kind.toUpperCase();
    agentLog.info("Joining cluster...", { cluster });
    for (let failed = 1; !this.#stop.signal.aborted; failed += 1) {
      agentLog.info(`(${cluster}) joining`, { [`${kind}_addresses`]: addresses.map(hideJoinSecrets) });
      const error = await (this.#attempting = this.#attempt(addresses, cluster));
      if (error === null || this.#stop.signal.aborted) return;
      if (attemptsMax > 0 && failed > attemptsMax) {
        agentLog.error("Retry join failed", { error: "agent: max join retry exhausted, exiting" });
        return exhausted();
      }
      const retry_interval = formatDuration(Math.round(intervalMs * nsPerMs));
      agentLog.warn("Join cluster failed, will retry", { cluster, retry_interval, error });
      await this.#options.timers.sleep(intervalMs, this.#stop.signal);
    }
  }

  /**
   * Joins through the saved members, starting with those that were alive. Retries until another member is found.
   * Call it before `retryJoin`.
   */
  async rejoin(members: PoolMemory["members"], intervalMs: number): Promise<void> {
    const { random, log, isInCompany } = this.#options;
    this.#wasLarge = members.length > LARGE_POOL;
    // Each join brings the whole state, so a large pool is not fetched again if `retry_join` has found it.
    if (this.#wasLarge) await this.#headStart();
    // `retry_join` may have found only other restarted servers, who know nobody yet. So the first batch is skipped only
    // if the pool is large again.
    let others = this.#wasLarge ? LARGE_POOL : 1;
    const isWanted = (): boolean => !this.#stop.signal.aborted && !isInCompany(others);
    while (members.length > 0 && isWanted()) {
      const alive = members.filter(({ isAlive }) => isAlive);
      const failed = members.filter(({ isAlive }) => !isAlive);
      const order = [...shuffled(alive, random), ...shuffled(failed, random)];
      for (let at = 0; at < order.length && isWanted(); at += REJOIN_BATCH) {
        const batch = order.slice(at, at + REJOIN_BATCH);
        const nodes = batch.map(({ name, address }) => `${name}: ${address}`).join(", ");
        log.info(`serf: Attempting re-join to previously known node: ${nodes}`);
        const { contacted } = await this.#join(batch.map(({ address }) => address));
        others = 1;
        if (contacted > 0) return log.info(`serf: Re-joined to previously known node: ${nodes}`);
      }
      if (!isWanted()) return;
      log.warn("serf: Failed to re-join any previously known node");
      await this.#options.timers.sleep(intervalMs, this.#stop.signal);
    }
  }

  async #headStart(): Promise<void> {
    const { timers } = this.#options;
    await timers.sleep(0, this.#stop.signal);
    await this.#waitFor(this.#attempting, HEAD_START_MS);
  }

  /** Waits until a join has ended, for at most `ms`, and for longer while its reply is arriving. */
  async #waitFor(joining: Promise<unknown> | null, ms: number): Promise<void> {
    const { timers, pool } = this.#options;
    const { signal } = this.#stop;
    const ended = Promise.resolve(joining).then(() => true);
    while ((await Promise.race([ended, timers.sleep(ms, signal)])) !== true)
      if (signal.aborted || pool?.exchanges.isBusy !== true) return;
  }

  /** Cancels all retries. */
  stop(): void {
    this.#stop.abort();
  }

  /** Tries to join once. Returns null on success. */
  async #attempt(addresses: readonly string[], cluster: string): Promise<OperationalError | null> {
    const { agentLog, pool } = this.#options;
    const joining = this.#wasLarge && pool !== undefined ? this.#joinOneFirst(addresses, pool) : this.#join(addresses);
    const { contacted, failures } = await joining;
    if (this.#stop.signal.aborted) return null;
    if (contacted === 0 && failures.length > 0) {
      const error = joinError(failures);
      agentLog.warn(`(${cluster}) couldn't join`, { number_of_nodes: 0, error });
      return error;
    }
    // An agent that only reached itself counts as having joined one node.
    const num_agents = Math.max(1, contacted);
    agentLog.info(`(${cluster}) joined`, { number_of_nodes: num_agents });
    agentLog.info("Join cluster completed. Synced with initial agents", { cluster, num_agents });
    return null;
  }

  /** Fetches the pool from one address, and then skips the live servers in it, which would send the same. */
  async #joinOneFirst(
    written: readonly string[],
    { addresses, status }: JoinedPool,
  ): Promise<Omit<JoinResult, "names">> {
    const { random } = this.#options;
    const { found, failures } = await addresses.resolve(written);
    const order = shuffled(found, random);
    const first = this.#join(order.splice(0, 1));
    await this.#waitFor(first, FIRST_ADDRESS_MS);
    const live = status.tagged(SERVER_TAG.tag, SERVER_TAG.value).filter((server) => server.status === "alive");
    const others = order.filter((one) => !live.some(({ address }) => address === one));
    const [one, rest] = await Promise.all([first, this.#join(others)]);
    // A live server counts, since a saved member or gossip may have led to it while the first address failed.
    const contacted = one.contacted + rest.contacted + order.length - others.length;
    return { contacted, failures: [...failures, ...one.failures, ...rest.failures] };
  }

  async #join(addresses: readonly string[]): Promise<JoinResult> {
    try {
      return await this.#options.join(addresses);
    } catch (error) {
      // The pool has stopped.
      if (!(error instanceof OperationalError)) throw error;
      this.stop();
      return { contacted: 0, failures: [], names: new Map() };
    }
  }
}
