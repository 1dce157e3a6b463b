// Turns what a user asks to join (addresses, host names and cloud auto-join entries) into IP addresses with ports.
import { isCloudEntry } from "../../config/cloud-join.ts";
import type { RetryJoin } from "../../config/config-types.ts";
import type { JoinFailure } from "../../gossip/types.ts";
import type { Platform } from "../../platform.ts";
import { parseIp } from "../../util/ip-address.ts";
import { CloudAddresses, type CloudLog } from "./cloud-addresses.ts";
import { splitHostPort, withPort } from "./member-address.ts";

/** The settings and dependencies of `JoinAddresses`. */
export interface JoinAddressesOptions {
  readonly platform: Pick<Platform, "now" | "resolve" | "discover">;
  readonly retryJoin: RetryJoin;
  readonly defaultPort: number;
}

/** Addresses without duplicates, and a failure for each entry that has none. */
export interface ResolvedAddresses {
  readonly found: string[];
  readonly failures: JoinFailure[];
}

/** Resolves the join addresses of one pool. Host names stay as they are if the platform has no resolver. */
export class JoinAddresses {
  readonly #options: JoinAddressesOptions;
  readonly #cloud: CloudAddresses;

  constructor(options: JoinAddressesOptions, log: CloudLog) {
    this.#options = options;
    this.#cloud = new CloudAddresses(options.retryJoin, options.platform, log);
  }

  /** Waits for the cloud lookups that are due. */
  resolve(entries: readonly string[]): Promise<ResolvedAddresses> {
    if (!entries.some(isCloudEntry)) return this.#lookUpNames(entries);
    return this.#cloud.refresh(entries).then(() => this.#lookUpNames(entries));
  }

  /** Asks the cloud in the background, so that a slow API does not delay the addresses that are already known. */
  resolveKnown(entries: readonly string[]): Promise<ResolvedAddresses> {
    void this.#cloud.refresh(entries);
    return this.#lookUpNames(entries);
  }

  async #lookUpNames(entries: readonly string[]): Promise<ResolvedAddresses> {
    const { platform, defaultPort } = this.#options;
    const { addresses, failures } = this.#cloud.expand(entries);
    const found = await Promise.all(
      addresses.map(async (written) => {
        const address = withPort(written, defaultPort);
        const { host, port } = splitHostPort(address);
        if (parseIp(host) !== null || platform.resolve === undefined) return [address];
        try {
          return (await platform.resolve(host)).map((ip) => withPort(ip, port));
        } catch (error) {
          failures.push({ address: written, reason: "unreachable", text: (error as Error).message });
          return [];
        }
      }),
    );
    return { found: [...new Set(found.flat())], failures };
  }
}
