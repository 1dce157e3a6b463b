// Rights that a server resolves from its own store. When a token or one of its roles or policies changes, its cached
// rights are invalidated in the same turn of the event loop.
import { ANONYMOUS_ACCESSOR_ID } from "../../acl/builtin.ts";
import { ChangeSignal } from "../../rpc/servers/change-signal.ts";
import type { Server } from "../../server/server.ts";
import type { StoreRead } from "../../state/reads/results.ts";
import type { StateStore } from "../../state/store.ts";
import { aclTokenTopic } from "../../state/tables/acl-tokens.ts";
import { FEDERATION_TOPIC } from "../../state/tables/federation.ts";
import type { AclGrants, AclLink, StoredToken } from "../../types/acl.ts";
import { OperationalError } from "../../types/error.ts";
import { SecretCache } from "./secret-cache.ts";
import { type ResolvedToken, TOKEN_BYTES, type TokenRights } from "./token-rights.ts";

const TOKENS_MAX = 16_384;
/** How long a request with an unknown token waits for a lagging follower. */
const CATCH_UP_MS = 2000;
/** How long requests wait for a new leader to create the built-in tokens. */
const INITIALIZE_MS = 5000;

/** The dependencies of `StoreRights`. */
export interface StoreRightsHost {
  readonly server: Server;
  readonly replicatesTokens: boolean;
  readonly seed: number;
  readonly bytesMax: number;
  compile(token: ResolvedToken): TokenRights;
  /** `isInitialized` or `primary` has changed. */
  sourceChanged(): void;
}

/** The cache of one server. */
export class StoreRights {
  readonly #host: StoreRightsHost;
  readonly #cache: SecretCache<TokenRights>;
  readonly #changes: ChangeSignal;
  #isInitialized = false;
  #primary: string | null = null;
  #initializeByMs: number | null = null;
  /**
   * Whether the log that this server started with may take rights away. If so, no token in the store is trusted until
   * the server has caught up. Null until that is needed.
   */
  #mayRevoke: boolean | null = null;

  constructor(host: StoreRightsHost) {
    this.#host = host;
    this.#cache = new SecretCache(Math.min(TOKENS_MAX, host.bytesMax / TOKEN_BYTES), host.seed);
    this.#changes = new ChangeSignal(host.server.timers);
    this.#findSource();
    host.server.watches.onTouch([FEDERATION_TOPIC, aclTokenTopic(ANONYMOUS_ACCESSOR_ID)], () => this.#checkSource());
  }

  /** True once the store has the built-in tokens. */
  get isInitialized(): boolean {
    return this.#isInitialized;
  }

  /** False while the store may lack changes from before this server's start. */
  get isCaughtUp(): boolean {
    return this.#host.server.reads.catchUp.isDone;
  }

  /** True in a primary datacenter that has not been bootstrapped. */
  get awaitsBootstrap(): boolean {
    const { state, federation } = this.#host.server;
    return federation.elsewhere === null && state.aclResetIndex() === 0;
  }

  /** The datacenter to ask for global tokens, or null if this store has them. */
  get primary(): string | null {
    return this.#primary;
  }

  /** The cached rights if they are current. */
  peek(secret: string): TokenRights | null {
    const rights = this.#cache.get(secret);
    return rights?.isCurrent === true ? rights : null;
  }

  /**
   * Reads a token's rights from the store and caches them. Null if the token is unknown or expired, or if this store
   * cannot be sure that it is still valid.
   */
  resolve(secret: string): TokenRights | null {
    const { state, watches } = this.#host.server;
    const token = state.aclTokenBySecret(secret).value;
    // Without replication, a global token in this store is a leftover that the primary may have deleted.
    if (token === null || (this.#primary !== null && !token.Local)) return null;
    if (!this.isCaughtUp && (this.#mayRevoke ??= this.#host.server.mayRevoke())) return null;
    const topics = [aclTokenTopic(token.AccessorID)];
    const rights = this.#host.compile(resolvedToken(state, token, topics));
    if (rights.isExpired) return null;
    const handle = watches.onTouch(topics, () => rights.end());
    rights.onEnd = () => {
      handle.cancel();
      // A deleted token is never asked for again.
      this.#cache.delete(token.SecretID);
    };
    this.#cache.set(secret, rights);
    return rights;
  }

  /** The records of a token that has roles. Null for any other. */
  withRoles(secret: string): ResolvedToken | null {
    const { state } = this.#host.server;
    const token = state.aclTokenBySecret(secret).value;
    return token?.Roles?.length ? resolvedToken(state, token) : null;
  }

  /** Waits a while for the server to catch up. Null if it has, or if there is no leader to catch up with. */
  untilCaughtUp(): Promise<void> | null {
    const { leader, alone, reads } = this.#host.server;
    return this.isCaughtUp || (leader === null && !alone) ? null : reads.catchUp.until(CATCH_UP_MS);
  }

  /** Waits for the built-in tokens. Null if they are overdue, or if there is no leader to create them. */
  untilInitialized(): Promise<void> | null {
    const { timers, leader } = this.#host.server;
    if (leader === null) return null;
    const leftMs = (this.#initializeByMs ??= timers.now + INITIALIZE_MS) - timers.now;
    return leftMs > 0 ? this.#changes.untilChange(leftMs) : null;
  }

  /**
   * Waits until the store has every token that the leader has acknowledged. Does not wait if there is no leader.
   * @throws OperationalError `unreachable` if this server stays behind. A client agent then asks another one.
   */
  untilCurrent(): Promise<void> | null {
    const { server } = this.#host;
    return server.sure || server.leader === null ? null : this.#catchUp();
  }

  storeReplaced(): void {
    this.#cache.clear();
    this.#checkSource();
  }

  async #catchUp(): Promise<void> {
    const { server } = this.#host;
    const isCurrent = (await server.reads.isCurrent("default")) || (await server.reads.untilCurrent(CATCH_UP_MS));
    if (!isCurrent && server.leader !== null)
      throw new OperationalError("unreachable", "This server is behind its leader and cannot check the ACL token");
  }

  #findSource(): void {
    const { server, replicatesTokens } = this.#host;
    this.#isInitialized = server.state.aclToken(ANONYMOUS_ACCESSOR_ID).value !== null;
    this.#primary = replicatesTokens && this.#isInitialized ? null : (server.federation.elsewhere?.datacenter ?? null);
  }

  #checkSource(): void {
    const wasInitialized = this.#isInitialized;
    const primary = this.#primary;
    this.#findSource();
    if (wasInitialized === this.#isInitialized && primary === this.#primary) return;
    this.#initializeByMs = null;
    this.#cache.clear();
    this.#host.sourceChanged();
    this.#changes.tell();
  }
}

/**
 * Collects what decides a token's rights, and nothing else.
 * @param topics receives the topics of all linked records. Missing ones count too, as replication may still bring them.
 */
export function resolvedToken(state: StateStore, token: StoredToken, topics: string[] = []): ResolvedToken {
  const linked = <T>(links: readonly AclLink[], find: (id: string) => StoreRead<T | null>): T[] =>
    [...new Set(links.map(({ ID }) => ID))].flatMap((id) => {
      const read = find(id);
      topics.push(...read.topics);
      return read.value === null ? [] : [read.value];
    });
  const { Roles = [] } = token;
  const roles = linked(Roles, (id) => state.aclRole(id));
  const policyLinks = [token, ...roles].flatMap(({ Policies = [] }) => Policies);
  const policies = linked(policyLinks, (id) => state.aclPolicy(id));
  return {
    accessorId: token.AccessorID,
    isLocal: token.Local,
    expiresAtMs: token.ExpirationTime ?? null,
    records: {
      token: { ...grantsOf(token), Roles },
      roles: roles.map((role) => ({ ...grantsOf(role), ID: role.ID, Name: role.Name })),
      policies: policies.map(({ ID, Name, Rules, Datacenters = [] }) => ({ ID, Name, Rules, Datacenters })),
    },
  };
}

function grantsOf(grants: AclGrants): AclGrants {
  const { Policies = [], ServiceIdentities = [], NodeIdentities = [], TemplatedPolicies = [] } = grants;
  return { Policies, ServiceIdentities, NodeIdentities, TemplatedPolicies };
}
