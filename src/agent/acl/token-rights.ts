// The rights of one token: its compiled rules, and how long they are valid.
import { sha256 } from "@noble/hashes/sha2.js";
import { permissionDenied } from "../../acl/permission-denied.ts";
import type { Access, Need, Resource, Rights } from "../../acl/rights.ts";
import type { RuleSet } from "../../acl/rule-set.ts";
import { type TokenRecords, withoutIdentities } from "../../acl/rule-sources.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { OperationalError } from "../../types/error.ts";
import { utf8 } from "../../util/bytes.ts";

/** The shortest pause between two refreshes of watched rights. */
const REFRESH_MIN_MS = 1000;
/** The memory of one cached token, without its policies. */
export const TOKEN_BYTES = 2048;

/** What decides a token's rights. It is plain data without the secret, and is sent to other agents. */
export interface ResolvedToken {
  readonly accessorId: string;
  readonly isLocal: boolean;
  /** Epoch milliseconds. */
  readonly expiresAtMs: number | null;
  readonly records: TokenRecords;
}

/** The clocks used to expire rights. */
export interface RightsClock {
  readonly timers: Timers;
  readonly platform: Pick<Platform, "wall">;
}

/** The fields that affect decisions. Listing them fixes their order, so that all servers compute the same digest. */
const DECIDING_FIELDS = (
  "token roles policies Policies Roles ServiceIdentities NodeIdentities TemplatedPolicies ID Rules Datacenters " +
  "Datacenter ServiceName NodeName TemplateName TemplateVariables name"
).split(" ");

/** Rights that stay valid until their source revokes them or the token expires. */
export class TokenRights implements Rights {
  readonly accessorId: string;
  /** Null if the rights come from a setting: `agent_recovery`, `down_policy` or `default_policy`. */
  readonly token: ResolvedToken | null;
  /** Monotonic milliseconds after which rights from another agent must be fetched again. */
  staleAtMs: number = Infinity;
  /** Requests a refresh. Called when the rights are stale and have a watcher. */
  onStale: (() => void) | null = null;
  onEnd: (() => void) | null = null;
  readonly #clock: RightsClock;
  readonly #rules: RuleSet;
  readonly #expiresAtMs: number;
  readonly #watchers = new Set<() => void>();
  #timer: Timer | null = null;
  #hasEnded = false;
  #fingerprint = "";

  /** @param holder the token, or the accessor to report if the rights come from a setting. */
  constructor(clock: RightsClock, rules: RuleSet, holder: ResolvedToken | string) {
    this.#clock = clock;
    this.#rules = rules;
    this.token = typeof holder === "string" ? null : holder;
    this.accessorId = typeof holder === "string" ? holder : holder.accessorId;
    this.#expiresAtMs = this.token?.expiresAtMs ?? Infinity;
  }

  get isExpired(): boolean {
    return this.#expiresAtMs !== Infinity && this.#clock.platform.wall() >= this.#expiresAtMs;
  }

  get isCurrent(): boolean {
    if (this.#hasEnded || this.isExpired) return false;
    return this.staleAtMs === Infinity || this.#clock.timers.now < this.staleAtMs;
  }

  /** Identifies these rights. It includes the rules for other datacenters, since this agent may cache their answers. */
  get fingerprint(): string {
    if (this.#fingerprint === "") {
      const all = this.token?.records ?? null;
      const records = JSON.stringify(
        all && this.#rules.coversIdentities ? withoutIdentities(all) : all,
        DECIDING_FIELDS,
      );
      this.#fingerprint = sha256(utf8(this.#rules.fingerprint + records))
        .subarray(0, 12)
        .toHex();
    }
    return this.#fingerprint;
  }

  get keyRules(): RuleSet["keyRules"] {
    return this.#rules.keyRules;
  }

  /** True while somebody watches these rights, so that a cache does not evict them. */
  get isPinned(): boolean {
    return this.#watchers.size > 0;
  }

  allows(resource: Resource, name: string, access: Access): boolean {
    return this.#rules.allows(resource, name, access);
  }

  meets(need: Need): boolean {
    return this.#rules.meets(need);
  }

  refusal(need: Need): OperationalError {
    return permissionDenied(this.accessorId, need, this.#rules.againstOtherCase(need));
  }

  /** Calls `ended` once, soon after the rights have ended. Returns a function that cancels this. */
  watch(ended: () => void): () => void {
    this.#watchers.add(ended);
    if (this.#hasEnded) this.#notify();
    else if (this.#timer?.pending !== true) this.#arm();
    return () => {
      this.#watchers.delete(ended);
      if (this.#watchers.size === 0) this.#clock.timers.cancel(this.#timer);
    };
  }

  end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#clock.timers.cancel(this.#timer);
    this.onEnd?.();
    if (this.#watchers.size > 0) this.#notify();
  }

  /** Deferred, so that no watcher reads while the same change is still invalidating other caches. */
  #notify(): void {
    void Promise.resolve().then(() => {
      for (const ended of Array.from(this.#watchers)) if (this.#watchers.delete(ended)) ended();
    });
  }

  #arm(): void {
    const { timers, platform } = this.#clock;
    const refreshInMs = Math.max(REFRESH_MIN_MS, this.staleAtMs - timers.now);
    const delayMs = Math.min(refreshInMs, this.#expiresAtMs - platform.wall());
    if (delayMs === Infinity) return;
    this.#timer = timers.after(delayMs, () => {
      if (this.isExpired) return this.end();
      this.#arm();
      if (!this.isCurrent) this.onStale?.();
    });
  }
}
