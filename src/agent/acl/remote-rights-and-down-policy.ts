// Caches rights that another agent resolves. A client agent asks a server, and a secondary datacenter asks the primary.
// Rights are cached for their time to live. If no server answers, `down_policy` decides.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/acl
import { aclNotFound, UNRESOLVED_ACCESSOR } from "../../acl/permission-denied.ts";
import { ALLOW_ALL, defaultRules, DENY_ALL, type RuleSet } from "../../acl/rule-set.ts";
import type { AclConfig } from "../../config/config-types.ts";
import { isSilence } from "../../rpc/reads/answer-cache-entry.ts";
import { OperationalError } from "../../types/error.ts";
import { type Cached, SecretCache } from "./secret-cache.ts";
import { type ResolvedToken, type RightsClock, TOKEN_BYTES, TokenRights } from "./token-rights.ts";

const TOKENS_MAX = 8192;
const UNRESOLVED_MAX = 1024;
/** Longer secrets are refused without a call, so that cached refusals stay small. */
const SECRET_CHARS_MAX = 8192;
/** How long a refusal or a fallback is cached. It is short because the token may be about to be created. */
const UNRESOLVED_TTL_MS = 1000;
/** How long `extend-cache` waits for a refresh before it uses the cached rights. DNS clients give up after 5 s. */
const WAIT_MS_MAX = 2000;
/** The accessor of every token while ACLs are not active on the server that resolves them. */
export const INACTIVE_ACCESSOR = "acls-not-active";

/** The dependencies of `RemoteRights`. */
export interface RemoteRightsHost extends RightsClock {
  readonly acl: AclConfig;
  readonly seed: number;
  readonly bytesMax: number;
  /** Resolves to null if ACLs are not active on the other agent. @throws OperationalError */
  fetch(secret: string): Promise<ResolvedToken | null>;
  compile(token: ResolvedToken): TokenRights;
  /** Reports that `down_policy` applies. */
  down(error: unknown): void;
}

class RightsEntry implements Cached {
  readonly outcome: TokenRights | OperationalError;
  fetchedAtMs = 0;
  staleAtMs = 0;

  constructor(outcome: TokenRights | OperationalError) {
    this.outcome = outcome;
  }

  get rights(): TokenRights | null {
    return this.outcome instanceof TokenRights ? this.outcome : null;
  }

  get isPinned(): boolean {
    return this.rights?.isPinned === true;
  }

  end(): void {
    this.rights?.end();
  }
}

interface Fetch extends Cached {
  /** Resolves when requests can continue. Never rejects. */
  readonly ready: Promise<void>;
}

/** The cache of one agent. */
export class RemoteRights {
  readonly #host: RemoteRightsHost;
  readonly #tokens: SecretCache<RightsEntry>;
  /** A separate cache, so that made-up secrets cannot evict the valid tokens that are needed during an outage. */
  readonly #unresolved: SecretCache<RightsEntry>;
  readonly #fetches: SecretCache<Fetch>;
  readonly #defaultRules: RuleSet;

  constructor(host: RemoteRightsHost) {
    this.#host = host;
    this.#tokens = new SecretCache(host.bytesMax, host.seed, ({ rights }) => {
      // Each entry has its own copy of its policies.
      const chars = (rights?.token?.records.policies ?? []).reduce((sum, { Rules }) => sum + Rules.length, 0);
      return Math.max(TOKEN_BYTES + chars, Math.ceil(host.bytesMax / TOKENS_MAX));
    });
    this.#unresolved = new SecretCache(UNRESOLVED_MAX, host.seed);
    this.#fetches = new SecretCache(Infinity, host.seed);
    this.#defaultRules = defaultRules(host.acl);
  }

  /** The cached rights if they are current. */
  peek(secret: string): TokenRights | null {
    const rights = this.#tokens.get(secret)?.rights;
    return rights?.isCurrent === true ? rights : null;
  }

  /**
   * Refreshes a stale entry. Null if there is nothing to wait for.
   * @param ttlMinMs overrides a shorter time to live.
   */
  load(secret: string, ttlMinMs: number): Promise<void> | null {
    if (secret.length > SECRET_CHARS_MAX) return null;
    const { timers, acl } = this.#host;
    const entry = this.#entry(secret);
    if (entry !== undefined && timers.now < Math.max(entry.staleAtMs, entry.fetchedAtMs + ttlMinMs)) return null;
    const ready = this.#refresh(secret);
    return acl.downPolicy === "async-cache" && entry?.rights?.token ? null : ready;
  }

  /** The outcome of the last `load`. @throws OperationalError */
  rightsOf(secret: string): TokenRights {
    if (secret.length > SECRET_CHARS_MAX) throw aclNotFound();
    const outcome = this.#entry(secret)?.outcome;
    // The route retries after this error, and loads the token again.
    if (outcome === undefined) throw new OperationalError("no-leader", "The ACL token is not resolved yet: try again");
    if (outcome instanceof OperationalError) throw outcome;
    if (outcome.isExpired) throw aclNotFound();
    return outcome;
  }

  clear(): void {
    this.#tokens.clear();
    this.#unresolved.clear();
  }

  #entry(secret: string): RightsEntry | undefined {
    return this.#tokens.get(secret) ?? this.#unresolved.get(secret);
  }

  #refresh(secret: string): Promise<void> {
    const running = this.#fetches.get(secret);
    if (running !== undefined) return running.ready;
    const { timers, acl } = this.#host;
    const canExtend = acl.downPolicy === "extend-cache" && this.#tokens.get(secret) !== undefined;
    const ready = new Promise<void>((resolve) => {
      const timer = canExtend ? timers.after(WAIT_MS_MAX, resolve) : null;
      void this.#fetch(secret).then(() => {
        this.#fetches.delete(secret);
        timers.cancel(timer);
        resolve();
      });
    });
    this.#fetches.set(secret, { ready, isPinned: true, end: () => {} });
    return ready;
  }

  async #fetch(secret: string): Promise<void> {
    const host = this.#host;
    const askedAtMs = host.timers.now;
    try {
      const token = await host.fetch(secret);
      if (token === null) this.#store(secret, new TokenRights(host, this.#defaultRules, INACTIVE_ACCESSOR));
      else this.#store(secret, host.compile(token), askedAtMs + this.#ttlMs(token));
    } catch (error) {
      if (isSilence(error)) {
        host.down(error);
        this.#applyDownPolicy(secret, host.timers.now - askedAtMs);
      } else if (error instanceof OperationalError) this.#store(secret, error);
      else
        this.#store(secret, new OperationalError("refused", "A server sent an unreadable ACL token", { cause: error }));
    }
  }

  #applyDownPolicy(secret: string, waitedMs: number): void {
    const { downPolicy } = this.#host.acl;
    const known = this.#entry(secret)?.outcome;
    // A token that is known to be invalid stays invalid during an outage.
    if (known instanceof OperationalError) return this.#store(secret, known);
    if (known?.isExpired === true) return this.#store(secret, aclNotFound());
    const fixed = downPolicy === "allow" ? ALLOW_ALL : downPolicy === "deny" ? DENY_ALL : null;
    if (fixed === null && known?.token)
      return this.#store(secret, known, this.#host.timers.now + Math.max(UNRESOLVED_TTL_MS, this.#ttlMs(known.token)));
    const accessorId = known?.accessorId ?? UNRESOLVED_ACCESSOR;
    // Cache the fallback for no longer than the failed call took. A call that fails quickly is cheap to repeat, and the
    // fallback should end as soon as a server answers.
    const staleAtMs = this.#host.timers.now + Math.min(waitedMs, UNRESOLVED_TTL_MS);
    this.#store(secret, new TokenRights(this.#host, fixed ?? this.#defaultRules, accessorId), staleAtMs);
  }

  /** One call fetches a token with its roles and policies, so the shortest time to live among them applies. */
  #ttlMs({ records: { policies, roles } }: ResolvedToken): number {
    const { tokenTtlMs, policyTtlMs, roleTtlMs } = this.#host.acl;
    return Math.min(tokenTtlMs, policies.length > 0 ? policyTtlMs : Infinity, roles.length > 0 ? roleTtlMs : Infinity);
  }

  #store(secret: string, outcome: RightsEntry["outcome"], staleAtMs = this.#host.timers.now + UNRESOLVED_TTL_MS): void {
    let entry = this.#entry(secret);
    // Reuse the object if the rights are unchanged, so that cached answers and blocking queries stay valid.
    if (entry === undefined || !isUnchanged(entry.rights, outcome)) {
      entry = new RightsEntry(outcome);
      this.#tokens.delete(secret);
      this.#unresolved.delete(secret);
      (entry.rights?.token ? this.#tokens : this.#unresolved).set(secret, entry);
    }
    entry.fetchedAtMs = this.#host.timers.now;
    entry.staleAtMs = staleAtMs;
    if (entry.rights === null) return;
    entry.rights.staleAtMs = staleAtMs;
    entry.rights.onStale = () => void this.#refresh(secret);
  }
}

const isUnchanged = (before: TokenRights | null, after: RightsEntry["outcome"]): boolean =>
  after instanceof TokenRights &&
  before?.accessorId === after.accessorId &&
  before.fingerprint === after.fingerprint &&
  before.token?.expiresAtMs === after.token?.expiresAtMs;
