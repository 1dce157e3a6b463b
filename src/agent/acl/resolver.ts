// Turns tokens into rights for the `Gate`, which checks the permissions of requests. It picks the source: the
// `agent_recovery` token, the server's own store, or another agent. See DESIGN.md.
import { agentRecoveryAccessor, ANONYMOUS_ACCESSOR_ID, ANONYMOUS_SECRET_ID } from "../../acl/builtin.ts";
import { secretHash } from "../../acl/hash.ts";
import { aclNotBootstrapped, aclNotFound } from "../../acl/permission-denied.ts";
import type { TokenSecret, Rights } from "../../acl/rights.ts";
import { RuleCache } from "../../acl/rule-cache.ts";
import { agentRecoveryRules, defaultRules } from "../../acl/rule-set.ts";
import type { AgentConfig } from "../../config/config-types.ts";
import { turnsOf } from "../../host/long-work-turns.ts";
import type { Platform } from "../../platform.ts";
import { noLeader } from "../../rpc/errors.ts";
import type { RightsResolver, RightsUse } from "../../rpc/acl-gate.ts";
import type { Server } from "../../server/server.ts";
import type { StateStore } from "../../state/store.ts";
import { OperationalError } from "../../types/error.ts";
import type { Counter, Meter, Sample } from "../../util/metric-instruments.ts";
import { seedOf } from "../../util/random.ts";
import type { Logs } from "../telemetry/logger.ts";
import type { AgentTokens } from "../agent-tokens.ts";
import { INACTIVE_ACCESSOR, RemoteRights } from "./remote-rights-and-down-policy.ts";
import { isSameSecret } from "./secret-cache.ts";
import { StoreRights } from "./store-rights.ts";
import { type ResolvedToken, type RightsClock, TokenRights } from "./token-rights.ts";
import { UnloadedRights } from "./rights-before-catch-up.ts";
import { AclWarnings } from "./warnings.ts";
import { cacheShare } from "../../util/memory-budget.ts";

/** Consul's names for its built-in rule sets. They are never tokens. */
const ROOT_NAMES: readonly string[] = ["allow", "deny", "manage"];
/** The minimum time to live for cached reads. Without it, `role_ttl = 0` would make every such read cost a call. */
const CACHED_TTL_MIN_MS = 1000;
/** The bytes that one entry of the rule cache is assumed to take. */
const RULES_BYTES = 8192;
/** The most entries that the rule cache has. */
const RULES_MAX = 4096;
const OPERATOR_RULE = 'operator = "write"';
/** What it takes to see why a server has no leader: its members, metrics and log. */
const INSPECTION_RULE = 'agent_prefix "" { policy = "read" } node_prefix "" { policy = "read" }';

/** What the resolver needs from its agent. */
export interface ResolverAgent extends RightsClock {
  readonly config: AgentConfig;
  readonly platform: Pick<Platform, "wall" | "random" | "memory" | "cacheBytes">;
  readonly tokens: AgentTokens;
  readonly logs: Logs;
  readonly metrics: Meter;
}

/** Asks a server of a datacenter, "" for this one. Resolves to null if ACLs are not active there. */
export type FetchToken = (secret: string, datacenter: string) => Promise<ResolvedToken | null>;

/** The resolver of an agent with ACLs on. */
export class TokenResolver implements RightsResolver {
  readonly rules: RuleCache;
  readonly warnings: AclWarnings;
  readonly #agent: ResolverAgent;
  /** The memory for each cache of tokens. */
  readonly #bytesMax: number;
  readonly #seed: number;
  readonly #remote: RemoteRights;
  readonly #hits: Counter;
  readonly #misses: Counter;
  readonly #times: Sample;
  #server: Server | null = null;
  #store: StoreRights | null = null;
  #recovery: TokenRights | null = null;
  /** Everybody's rights while the store has no tokens. */
  #uninitialized: TokenRights | null = null;
  /**
   * The rights of `initial_management` while the store has no tokens. The operator needs them to remove an old server
   * that keeps the group's format version from rising.
   */
  #operator: TokenRights | null = null;
  /** The rights of `initial_management` before the server has caught up, for a recovery. */
  #rescuer: TokenRights | null = null;
  /** The rights of tokens that cannot be checked before the server has caught up. Null until one is asked about. */
  #unloaded: TokenRights | null = null;

  constructor(agent: ResolverAgent, fetch: FetchToken) {
    const { config, platform, timers, metrics, tokens, logs } = agent;
    const { acl } = config;
    this.#agent = agent;
    this.rules = new RuleCache(Math.min(RULES_MAX, Math.ceil(cacheShare(platform, "rules") / RULES_BYTES)));
    this.#bytesMax = cacheShare(platform, "tokens");
    this.#seed = seedOf(platform.random(4));
    this.warnings = new AclWarnings(acl, timers, logs.logger("agent.acl"));
    this.#hits = metrics.counter("acl.token.cache_hit", "Counts tokens whose rights were cached");
    this.#misses = metrics.counter("acl.token.cache_miss", "Counts tokens whose rights had to be resolved");
    this.#times = metrics.sample("acl.ResolveToken", "Time it takes to resolve a token that is not cached");
    this.#remote = new RemoteRights({
      bytesMax: this.#bytesMax,
      platform,
      timers,
      // If `role_ttl` is 0, a server uses `token_ttl`. Otherwise a token with a role would cost a WAN call per request.
      acl: config.server ? { ...acl, roleTtlMs: acl.roleTtlMs || acl.tokenTtlMs } : acl,
      seed: this.#seed,
      fetch: (secret) => this.#fetch(fetch, secret),
      compile: (token) => this.#compile(token),
      down: (error) => this.warnings.down(error),
    });
    tokens.onChange((kind) => {
      if (kind !== "agent_recovery") return;
      this.#recovery?.end();
      this.#recovery = null;
    });
  }

  /** Resolves from this server's store from now on. @param changed called when refused tokens may have become valid. */
  useServer(server: Server, changed: () => void): void {
    const endInterim = (): void => {
      for (const rights of [this.#uninitialized, this.#operator, this.#rescuer, this.#unloaded]) rights?.end();
      this.#uninitialized = this.#operator = this.#rescuer = this.#unloaded = null;
      changed();
    };
    this.#server = server;
    this.#store = new StoreRights({
      bytesMax: this.#bytesMax,
      server,
      replicatesTokens: this.#agent.config.acl.enableTokenReplication,
      seed: this.#seed,
      compile: (token) => this.#compile(token),
      sourceChanged: () => {
        this.#remote.clear();
        endInterim();
      },
    });
    server.reads.catchUp.onDone(() => {
      if (this.#unloaded !== null) endInterim();
    });
  }

  /** The datacenter that this server asks for global tokens, or null. */
  get primary(): string | null {
    return this.#store?.primary ?? null;
  }

  get storeWithoutAcls(): StateStore | null {
    const server = this.#server;
    return server === null || this.#store!.isInitialized || server.group.leaderHasAcls ? null : server.state;
  }

  peek(token: TokenSecret): TokenRights | null {
    const rights = this.#cached(token || ANONYMOUS_SECRET_ID);
    if (rights !== null) this.#hits.add(1);
    return rights;
  }

  load(token: TokenSecret, use: RightsUse): Promise<void> | null {
    if (this.peek(token) !== null || ROOT_NAMES.includes(token)) return null;
    this.#misses.add(1);
    const secret = token || ANONYMOUS_SECRET_ID;
    // One record has a limited size, but a token can have any number of roles.
    const preparing = this.#prepare(this.#store?.withRoles(secret) ?? null, secret);
    return preparing?.then(() => this.#load(token, use) ?? undefined) ?? this.#load(token, use);
  }

  /** Collects very many identities in turns. Null if there is nothing to wait for. */
  #prepare(resolved: ResolvedToken | null, token: TokenSecret): Promise<void> | null {
    const work = resolved && this.rules.prepare(resolved.records, this.#agent.config.datacenter);
    return work && turnsOf(this.#agent.timers).run(work, { token, name: "acl.resolve" });
  }

  #load(token: TokenSecret, use: RightsUse): Promise<void> | null {
    const secret = token || ANONYMOUS_SECRET_ID;
    const store = this.#store;
    if (this.#fromStore(secret) !== null) return null;
    if (store === null || store.primary !== null)
      return this.#remote.load(secret, use === "cached" ? CACHED_TTL_MIN_MS : 0);
    if (!store.isCaughtUp && !(use === "linearizable" && store.isInitialized))
      return store.untilCaughtUp()?.then(() => (store.isCaughtUp && this.load(token, use)) || undefined) ?? null;
    const initializing = store.isInitialized ? null : store.untilInitialized();
    if (initializing !== null) return initializing.then(() => this.load(token, use) ?? undefined);
    this.#server?.federation.tokenMissed();
    return use === "linearizable" && store.isInitialized ? null : store.untilCurrent();
  }

  rightsOf(token: TokenSecret): TokenRights {
    const secret = token || ANONYMOUS_SECRET_ID;
    const rights = this.#cached(secret) ?? this.#fromStore(secret);
    if (rights !== null) return rights;
    if (ROOT_NAMES.includes(secret)) throw new OperationalError("refused", "Cannot resolve root ACL");
    const store = this.#store;
    if (store === null || store.primary !== null) return this.#remote.rightsOf(secret);
    if (!store.isCaughtUp) return this.#beforeCatchUp(secret, store);
    if (store.isInitialized) throw store.awaitsBootstrap ? aclNotBootstrapped() : aclNotFound();
    if (this.#server?.leader) this.warnings.uninitialized();
    const agent = this.#agent;
    const { acl } = agent.config;
    if (isSameSecret(secret, acl.tokens.initialManagement))
      return (this.#operator ??= new TokenRights(
        agent,
        this.rules.compile([OPERATOR_RULE], acl),
        "initial-management",
      ));
    return (this.#uninitialized ??= new TokenRights(agent, defaultRules(acl), ANONYMOUS_ACCESSOR_ID));
  }

  /**
   * Returns a loaded token, to send to another agent. Null if ACLs are not active yet. Rights that come from
   * this agent's settings are never passed on.
   * @throws OperationalError `permission-denied`, or an error that makes the caller apply its own `down_policy`.
   */
  tokenOf(token: TokenSecret): ResolvedToken | null {
    const rights = this.rightsOf(token);
    if (rights.token !== null) return rights.token;
    if (rights === this.#recovery) throw aclNotFound();
    if (rights !== this.#uninitialized && rights !== this.#operator) {
      if (rights.accessorId === INACTIVE_ACCESSOR) return null;
      throw new OperationalError("datacenter-unreachable", "The primary datacenter cannot be asked for the ACL token");
    }
    // Without a leader, nobody knows whether the tokens are about to be created.
    if (this.#server?.leader === null) throw noLeader();
    return null;
  }

  isLocal(token: TokenSecret): boolean {
    return this.#server?.state.aclTokenBySecret(token).value?.Local === true;
  }

  isKnown(rights: Rights): boolean {
    return !(rights instanceof UnloadedRights);
  }

  watch(rights: Rights, changed: () => void): () => void {
    return (rights as TokenRights).watch(changed);
  }

  storeReplaced(): void {
    this.#store?.storeReplaced();
  }

  /** The rights for this agent's own routes. Whatever reads the store waits until the server has caught up. */
  #beforeCatchUp(secret: string, store: StoreRights): TokenRights {
    const agent = this.#agent;
    const { acl } = agent.config;
    this.#unloaded ??= new UnloadedRights(agent);
    const rescuer = this.#rescuerOf(secret);
    if (rescuer !== null) return rescuer;
    if (store.isInitialized || acl.defaultPolicy !== "allow") return this.#unloaded;
    return (this.#uninitialized ??= new TokenRights(agent, defaultRules(acl), ANONYMOUS_ACCESSOR_ID));
  }

  /** The rights to inspect and repair a server without a leader, for a management token that it was started with. */
  #rescuerOf(secret: string): TokenRights | null {
    const agent = this.#agent;
    const { acl, secretTokenHash } = agent.config;
    if (!isSameSecret(secret, acl.tokens.initialManagement) && secretHash(secret) !== secretTokenHash) return null;
    const rules = [OPERATOR_RULE, INSPECTION_RULE];
    return (this.#rescuer ??= new TokenRights(agent, this.rules.compile(rules, acl), "initial-management"));
  }

  #cached(secret: string): TokenRights | null {
    const agent = this.#agent;
    const store = this.#store;
    if (!isSameSecret(secret, agent.tokens.recovery))
      return store?.peek(secret) ?? (store?.primary === null ? null : this.#remote.peek(secret));
    const { nodeName } = agent.config;
    return (this.#recovery ??= new TokenRights(agent, agentRecoveryRules(nodeName), agentRecoveryAccessor(nodeName)));
  }

  #fromStore(secret: string): TokenRights | null {
    const { timers } = this.#agent;
    const startedMs = timers.now;
    const rights = this.#store?.resolve(secret) ?? null;
    if (rights !== null) this.#times.add(timers.now - startedMs);
    // A server is fenced when another cluster still counts it as a member. It then creates no tokens, so its store may
    // have none with which an operator could end the fence.
    return rights ?? (this.#server?.fence ? this.#rescuerOf(secret) : null);
  }

  async #fetch(fetch: FetchToken, secret: string): Promise<ResolvedToken | null> {
    const { timers } = this.#agent;
    const startedMs = timers.now;
    const datacenter = this.#store?.primary ?? "";
    const token = await fetch(secret, datacenter);
    this.#times.add(timers.now - startedMs);
    if (token === null) this.warnings.inactive(datacenter);
    const preparing = this.#prepare(token, secret);
    if (preparing !== null) await preparing;
    return token;
  }

  #compile(token: ResolvedToken): TokenRights {
    const { datacenter, acl } = this.#agent.config;
    return new TokenRights(this.#agent, this.rules.forToken(token.records, datacenter, acl), token);
  }
}
