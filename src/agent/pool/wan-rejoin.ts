// Keeps rejoining missing datacenters. It retries each `retry_join_wan` address, and each saved member not seen in this
// run, until a server of that datacenter is alive in the pool. This finds a datacenter even if the server that we
// joined through had already reaped it. It also reconnects two datacenters that reaped each other. An address is logged
// once when it fails and once when it is back.
import { isCloudEntry } from "../../config/cloud-join.ts";
import type { MemberView } from "../../gossip/types.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { OperationalError } from "../../types/error.ts";
import type { Logger } from "../telemetry/logger.ts";
import { joinError, type JoinResult } from "./retry-join.ts";
import type { PoolMemory } from "./saved-members.ts";

/** Dependencies of `WanRejoin`. */
export interface PoolKeeperOptions {
  readonly timers: Timers;
  readonly log: Logger;
  /** The unresolved `retry_join_wan` entries. */
  readonly written: readonly string[];
  readonly intervalMs: number;
  /** This agent's own address. */
  readonly own: string;
  /** Resolves an entry to its current addresses. */
  resolve(written: string): Promise<readonly string[]>;
  members(): readonly MemberView[];
  /** Members saved by an earlier run that are unknown in this one. */
  remembered(): PoolMemory["members"];
  /** True while a pool's state is crossing a slow link, which another join would only share. */
  isBusy(): boolean;
  /** @throws OperationalError if the pool has stopped. */
  join(address: string): Promise<JoinResult>;
}

/** Attempts to one address may overlap, since a dead link is detected only by a timeout. */
const ATTEMPTS_AT_ONCE = 3;

/** Retries missing WAN addresses from `start` to `stop`. */
export class WanRejoin {
  readonly #options: PoolKeeperOptions;
  /** The last resolved addresses of each entry. */
  readonly #addresses = new Map<string, readonly string[]>();
  /** Member names by join address, which can differ from the advertised address. */
  readonly #names = new Map<string, string>();
  readonly #attempts = new Map<string, number>();
  readonly #missing = new Set<string>();
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(options: PoolKeeperOptions) {
    this.#options = options;
  }

  /** Starts no timer if there are no addresses. */
  start(): void {
    const { written, remembered } = this.#options;
    if (this.#isStopped || this.#timer !== null || (written.length === 0 && remembered().length === 0)) return;
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#options.timers.cancel(this.#timer);
  }

  #schedule(): void {
    const { timers, intervalMs } = this.#options;
    if (!this.#isStopped) this.#timer = timers.after(intervalMs, () => void this.#checkAll());
  }

  async #checkAll(): Promise<void> {
    const { written, remembered } = this.#options;
    // Schedule the next round first, so that slow replies do not delay it.
    this.#schedule();
    for (const { address } of remembered()) this.#joinIfMissing(address);
    for (const each of written) for (const address of await this.#resolved(each)) this.#joinIfMissing(address);
  }

  /** Returns an entry's addresses, resolving it again if any of them is missing from the pool. */
  async #resolved(written: string): Promise<readonly string[]> {
    const before = this.#addresses.get(written) ?? [];
    // A cloud lists only this datacenter's servers until another datacenter has started.
    const expectsMore = isCloudEntry(written) && new Set(this.#options.members().map(({ tags }) => tags.dc)).size < 2;
    if (!expectsMore && before.length > 0 && before.every((address) => this.#isSeen(address))) return before;
    const found = await this.#options.resolve(written);
    if (found.length > 0) this.#addresses.set(written, found);
    return found.length > 0 ? found : before;
  }

  #joinIfMissing(address: string): void {
    if (this.#isStopped) return;
    if (!this.#isSeen(address)) void this.#attempt(address);
    else if (this.#missing.delete(address))
      this.#options.log.info("(WAN) an address that could not be joined is in the pool now", { address });
  }

  #isSeen(address: string): boolean {
    const { own, members, remembered } = this.#options;
    if (address === own) return true;
    const all = members();
    const isThere = ({ status }: MemberView): boolean => status === "alive" || status === "leaving";
    const known = all.filter((member) => member.address === address);
    if (known.some(isThere)) return true;
    const name =
      known[0]?.name ?? this.#names.get(address) ?? remembered().find((member) => member.address === address)?.name;
    if (name === undefined) return false;
    const member = all.find((each) => each.name === name);
    if (member !== undefined && isThere(member)) return true;
    // Any live server of the same datacenter will gossip about this member.
    const datacenter = member?.tags.dc ?? name.slice(name.lastIndexOf(".") + 1);
    return all.some((each) => isThere(each) && each.tags.dc === datacenter);
  }

  async #attempt(address: string): Promise<void> {
    const { join, log, isBusy } = this.#options;
    const under = this.#attempts.get(address) ?? 0;
    if (under >= ATTEMPTS_AT_ONCE || isBusy()) return;
    this.#attempts.set(address, under + 1);
    try {
      const { names, failures } = await join(address);
      const name = names.get(address);
      if (name !== undefined) this.#names.set(address, name);
      if (this.#isStopped || failures.length === 0 || this.#missing.has(address) || this.#isSeen(address)) return;
      this.#missing.add(address);
      log.warn("(WAN) an address cannot be joined, will keep trying", { address, error: joinError(failures) });
    } catch (error) {
      // The pool has stopped.
      if (!(error instanceof OperationalError)) throw error;
      this.stop();
    } finally {
      this.#attempts.set(address, (this.#attempts.get(address) ?? 1) - 1);
    }
  }
}
