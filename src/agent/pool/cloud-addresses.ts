// Replaces cloud auto-join entries with the addresses that the cloud lists.
import { type CloudQuery, hideJoinSecrets, isCloudEntry, parseCloudEntry } from "../../config/cloud-join.ts";
import type { RetryJoin } from "../../config/config-types.ts";
import type { JoinFailure } from "../../gossip/types.ts";
import type { Platform } from "../../platform.ts";
import { backoffMs } from "../../util/backoff.ts";
import type { Logger } from "../telemetry/logger.ts";

/** The parts of the platform that lookups use. */
export type CloudPlatform = Pick<Platform, "now" | "discover">;
/** Where lookups report their results. */
export type CloudLog = Pick<Logger, "info" | "warn">;

/**
 * After this many lookups that fail or bring the same addresses, each further one doubles the wait, up to
 * `INTERVALS_MAX` retry intervals.
 */
const STEADY_LOOKUPS = 3;
const INTERVALS_MAX = 16;

interface Lookup {
  readonly query: CloudQuery;
  /** The last list that the cloud returned. It stays in use while the cloud's API is down. */
  addresses: readonly string[];
  /** Why there are no addresses. */
  reason: string;
  startedAt: number;
  /** How many lookups in a row have failed or brought the same addresses. */
  repeats: number;
  pending: Promise<void> | null;
}

/**
 * Looks up each entry at most once per retry interval, because clouds limit the request rate. In an outage all agents
 * ask, and would use up the allowance that new servers need, so they back off.
 *
 * Only configured entries are looked up. An entry can name a URL to send credentials to, or a kubeconfig that runs a
 * program, so one that arrives through the API or gossip must have no effect.
 */
export class CloudAddresses {
  readonly #platform: CloudPlatform;
  readonly #intervalMs: number;
  readonly #log: CloudLog;
  readonly #lookups = new Map<string, Lookup>();

  constructor(configured: RetryJoin, platform: CloudPlatform, log: CloudLog) {
    this.#platform = platform;
    this.#intervalMs = configured.intervalMs;
    this.#log = log;
    for (const entry of configured.addresses.filter(isCloudEntry)) {
      const query = parseCloudEntry(entry);
      if (typeof query !== "string")
        this.#lookups.set(entry, {
          query,
          addresses: [],
          reason: "no reply yet",
          startedAt: -Infinity,
          repeats: 0,
          pending: null,
        });
    }
  }

  /** Runs the lookups that are due. Never rejects. */
  async refresh(entries: readonly string[]): Promise<void> {
    await Promise.all(
      entries.map(async (entry) => {
        const lookup = this.#lookups.get(entry);
        if (lookup !== undefined && this.#platform.now() >= lookup.startedAt + this.#waitMs(lookup))
          lookup.pending ??= this.#ask(lookup).finally(() => (lookup.pending = null));
        await lookup?.pending;
      }),
    );
  }

  /** Substitutes the results of the last lookups. Other addresses pass through. */
  expand(entries: readonly string[]): { addresses: string[]; failures: JoinFailure[] } {
    const failures: JoinFailure[] = [];
    const addresses = entries.flatMap((entry) => {
      if (!isCloudEntry(entry)) return [entry];
      const lookup = this.#lookups.get(entry);
      if (lookup !== undefined && lookup.addresses.length > 0) return lookup.addresses;
      const text = lookup?.reason ?? "cloud auto-join works only in retry_join and retry_join_wan";
      failures.push({ address: hideJoinSecrets(entry), reason: "unreachable", text });
      return [];
    });
    return { addresses, failures };
  }

  #waitMs({ repeats }: Lookup): number {
    return this.#intervalMs * backoffMs(Math.max(0, repeats - STEADY_LOOKUPS), 1, INTERVALS_MAX);
  }

  async #ask(lookup: Lookup): Promise<void> {
    const { provider } = lookup.query;
    lookup.startedAt = this.#platform.now();
    try {
      const found = (await this.#platform.discover?.(lookup.query))?.toSorted() ?? [];
      const servers = found.join(" ");
      const isNews = servers !== lookup.addresses.join(" ");
      // An empty list means that the servers are still being started.
      lookup.repeats = isNews || found.length === 0 ? 0 : lookup.repeats + 1;
      if (isNews) this.#log.info("Discovered servers", { provider, servers });
      lookup.addresses = found;
      lookup.reason = "no running machine matches";
    } catch (error) {
      lookup.repeats += 1;
      lookup.reason = (error as Error).message;
      this.#log.warn("Cannot discover address", { provider, error: lookup.reason });
    }
  }
}
