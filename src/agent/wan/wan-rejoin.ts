// Sees to it that no datacenter stays unknown that this server was told of: each address of `retry_join_wan`, and each member of a
// former life that nobody has spoken of since, is joined again and again until the pool sees it alive, or another server of its
// datacenter. One that joined through a datacenter that had given a third one up finds that one so, and so do two that gave each other
// up for longer than a pool remembers. The log says when an address stays away, and when it is there; nothing in between.
import type { MemberView } from "../../gossip/types.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { OperationalError } from "../../types/error.ts";
import type { Logger } from "../telemetry/logs.ts";
import { joinError, type JoinResult } from "../pool/retry-join.ts";
import type { PoolMemory } from "../pool/saved-members.ts";

/** What it works with. */
export interface PoolKeeperOptions {
  readonly timers: Timers;
  readonly log: Logger;
  /** `retry_join_wan`, as it is written. */
  readonly written: readonly string[];
  readonly intervalMs: number;
  /** This agent's own address. */
  readonly own: string;
  /** The addresses that a written one stands for now. */
  resolve(written: string): Promise<readonly string[]>;
  members(): readonly MemberView[];
  /** Members of a former life that are not known in this one. */
  remembered(): PoolMemory["members"];
  /** @throws OperationalError when the pool has ended. */
  join(address: string): Promise<JoinResult>;
}

/** An address that gives no answer may be asked again before it is given up: a lost link is noticed only by the time that passes. */
const ATTEMPTS_AT_ONCE = 3;

/** From `start` to `stop`. */
export class WanRejoin {
  readonly #options: PoolKeeperOptions;
  /** What the written addresses stood for when they were looked up last. */
  readonly #addresses = new Map<string, readonly string[]>();
  /** Who has answered at an address that is not the one it goes by in the pool. */
  readonly #names = new Map<string, string>();
  readonly #attempts = new Map<string, number>();
  readonly #missing = new Set<string>();
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(options: PoolKeeperOptions) {
    this.#options = options;
  }

  /** Without an address there is nothing to do, and no timer. */
  start(): void {
    const { written, remembered } = this.#options;
    if (this.#isStopped || this.#timer !== null || (written.length === 0 && remembered().length === 0)) return;
    this.#later();
  }

  stop(): void {
    this.#isStopped = true;
    this.#options.timers.cancel(this.#timer);
  }

  #later(): void {
    const { timers, intervalMs } = this.#options;
    if (!this.#isStopped) this.#timer = timers.after(intervalMs, () => void this.#look());
  }

  async #look(): Promise<void> {
    const { written, remembered } = this.#options;
    // Nobody waits for an answer here: the next look is due all the same.
    this.#later();
    for (const { address } of remembered()) this.#keep(address);
    for (const each of written) for (const address of await this.#resolved(each)) this.#keep(address);
  }

  /** Names are looked up again as long as somebody is missing. */
  async #resolved(written: string): Promise<readonly string[]> {
    const before = this.#addresses.get(written) ?? [];
    if (before.length > 0 && before.every((address) => this.#isSeen(address))) return before;
    const found = await this.#options.resolve(written);
    if (found.length > 0) this.#addresses.set(written, found);
    return found.length > 0 ? found : before;
  }

  #keep(address: string): void {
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
    // Its own pool brings the news of it, as long as somebody of its datacenter is heard.
    const datacenter = member?.tags.dc ?? name.slice(name.lastIndexOf(".") + 1);
    return all.some((each) => isThere(each) && each.tags.dc === datacenter);
  }

  async #attempt(address: string): Promise<void> {
    const { join, log } = this.#options;
    const under = this.#attempts.get(address) ?? 0;
    if (under >= ATTEMPTS_AT_ONCE) return;
    this.#attempts.set(address, under + 1);
    try {
      const { names, failures } = await join(address);
      const name = names.get(address);
      if (name !== undefined) this.#names.set(address, name);
      if (this.#isStopped || failures.length === 0 || this.#missing.has(address) || this.#isSeen(address)) return;
      this.#missing.add(address);
      log.warn("(WAN) an address cannot be joined, will keep trying", { address, error: joinError(failures) });
    } catch (error) {
      // The pool has ended.
      if (!(error instanceof OperationalError)) throw error;
      this.stop();
    } finally {
      this.#attempts.set(address, (this.#attempts.get(address) ?? 1) - 1);
    }
  }
}
