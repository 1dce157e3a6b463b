// The leader's ACL work: it creates the built-in records and the initial management token, and deletes expired tokens.
//
// From format 6, it also notes the hash of that token's configured secret in the store. If an operator deletes the
// token, a later leader then knows not to create it again.
import type { AclPolicy, StoredToken } from "../../types/acl.ts";
import type { Unindexed } from "../../types/records.ts";
import { anonymousToken, builtinPolicies } from "../../acl/builtin-records.ts";
import { ANONYMOUS_SECRET_ID, GLOBAL_MANAGEMENT_ID } from "../../acl/builtin.ts";
import { secretHash } from "../../acl/hash.ts";
import { managementToken } from "../../acl/new-token.ts";
import type { Timer } from "../../host/timers.ts";
import { traitsOf } from "../../host/traits.ts";
import type { Change } from "../../state/change.ts";
import type { Command } from "../../state/command.ts";
import type { StateStore } from "../../state/store.ts";
import { initialTokens } from "../../state/tables/initial-tokens.ts";
import { uuid } from "../../util/bytes.ts";
import type { ServerPart } from "../server-part.ts";
import type { ServerOptions } from "../server-options.ts";

/** The longest that a new leader holds requests while it sets up ACLs. Reached only if a server is outdated or down. */
const HOLD_MS = 3000;
const RETRY_MS = 1000;
const REAPED_AT_ONCE = 256;
/** Expiry follows the wall clock, which can jump, so a long wait is checked again after this time. */
const WAIT_MAX_MS = 3_600_000;

interface AclDutiesHost extends Pick<ServerOptions, "acl" | "platform" | "timers" | "log"> {
  readonly server: {
    readonly state: StateStore;
    readonly leading: boolean;
    readonly federation: { readonly isPrimary: boolean };
    write(command: Command, reason?: string): Promise<unknown>;
  };
}

/** Runs while this server leads with ACLs on. */
export class AclDuties implements ServerPart {
  /** More tokens that must exist before a new leader answers requests. */
  firstTokens: readonly Unindexed<StoredToken>[] = [];
  /** The policies of those tokens. */
  firstPolicies: readonly Unindexed<AclPolicy>[] = [];
  /** The initial management token is created only with the built-in records, so that a deletion is for good. */
  createsManagementOnce = false;
  /**
   * The secret of a management token that is created with the built-in records. It does not come from the
   * configuration.
   */
  bootstrapManagement = "";
  readonly #host: AclDutiesHost;
  #isActive = false;
  #isSetUpDue = false;
  #isWriting = false;
  /** The initial management token cannot be noted until the format version has risen. */
  #awaitsFormat = false;
  #timer: Timer | null = null;
  #hold: { done: Promise<void>; release(): void; timer: Timer } | null = null;

  constructor(host: AclDutiesHost) {
    this.#host = host;
  }

  /** Requests wait for this, so that the initial management token is valid from the start. Usually null. */
  get settingUp(): Promise<void> | null {
    return this.#hold?.done ?? null;
  }

  led(): void {
    const { acl, timers, server, log } = this.#host;
    if (!acl.enabled || server.state.isFrozen) return;
    if (this.#isInitialDeleted && server.state.aclTokenBySecret(acl.tokens.initialManagement).value === null)
      log(
        "warn",
        "the token in acl.tokens.initial_management has been deleted: remove the setting, or set a new secret",
      );
    this.#isActive = true;
    this.#isSetUpDue = !this.isSetUp;
    if (this.#isSetUpDue && this.#hold === null) {
      const { promise: done, resolve: release } = Promise.withResolvers<void>();
      this.#hold = { done, release, timer: timers.after(HOLD_MS, () => this.#release()) };
    }
    this.#next();
  }

  restored(): void {
    if (this.#host.server.leading) this.led();
  }

  fenceMoved(hasFrozenOrThawed: boolean): void {
    if (!hasFrozenOrThawed || !this.#host.server.leading) return;
    this.lost();
    this.led();
  }

  lost(): void {
    this.#isActive = false;
    this.#awaitsFormat = false;
    this.#host.timers.cancel(this.#timer);
    this.#release();
  }

  commandDone(): void {
    if (this.#awaitsFormat && this.#host.server.state.formatVersion >= initialTokens.formatVersion) this.#next();
  }

  changed(changes: readonly Change[]): void {
    if (!changes.some(({ table }) => table === "aclTokens")) return;
    if (this.#isActive) this.#next();
    const { server, log, platform } = this.#host;
    // A hosted agent takes that token from the platform's secret, and deletes it itself when the secret changes.
    if (traitsOf(platform).isHosted) return;
    const secret = this.#managementSecret;
    const isIt = (change: Change): boolean =>
      change.table === "aclTokens" && change.after === null && change.before?.SecretID === secret;
    // Only below format 6 is the secret still wanted after its deletion.
    if (this.#isActive && server.federation.isPrimary && secret !== "" && changes.some(isIt))
      log(
        "warn",
        "the initial management token was deleted, but returns with the next election or restore: remove acl.tokens.initial_management from every server, restart them, and delete it again",
      );
  }

  /** True if the store has every record that a leader creates. */
  get isSetUp(): boolean {
    const { state, federation } = this.#host.server;
    if (this.#missingToken !== undefined) return false;
    if (!federation.isPrimary) return true;
    // Data from a Consul without ACLs can have the anonymous token, and no policy.
    if (state.aclPolicy(GLOBAL_MANAGEMENT_ID).value === null) return false;
    const secrets = [ANONYMOUS_SECRET_ID, this.#managementSecret];
    return secrets.every((secret) => secret === "" || state.aclTokenBySecret(secret).value !== null);
  }

  /** The built-in records come last, so a missing first token has been deleted. A secondary copies them at any time. */
  get #isBootstrapped(): boolean {
    const { state, federation } = this.#host.server;
    if (!federation.isPrimary || state.aclPolicy(GLOBAL_MANAGEMENT_ID).value === null) return false;
    return state.aclTokenBySecret(ANONYMOUS_SECRET_ID).value !== null;
  }

  get #managementSecret(): string {
    if (this.bootstrapManagement !== "" && !this.#isBootstrapped) return this.bootstrapManagement;
    if (this.#isInitialDeleted) return "";
    return this.createsManagementOnce && this.#isBootstrapped ? "" : this.#host.acl.tokens.initialManagement;
  }

  /** "" if there is nothing to remember. A Worker keeps its secret's token itself. */
  get #initialHash(): string {
    const { acl, platform } = this.#host;
    const secret = acl.tokens.initialManagement;
    return secret === "" || this.createsManagementOnce || traitsOf(platform).isHosted ? "" : secretHash(secret);
  }

  get #isInitialDeleted(): boolean {
    const hash = this.#initialHash;
    return hash !== "" && this.#host.server.state.initialToken(hash)?.IsDeleted === true;
  }

  /** The secret's hash, if its token exists and is not noted yet. A secondary notes it too, as it may take over. */
  get #unnotedHash(): string {
    const { acl, server } = this.#host;
    if (server.state.aclTokenBySecret(acl.tokens.initialManagement).value === null) return "";
    const hash = this.#initialHash;
    return hash !== "" && server.state.initialToken(hash) === null ? hash : "";
  }

  get #missingToken(): Unindexed<StoredToken> | undefined {
    if (this.#isBootstrapped) return undefined;
    return this.firstTokens.find(({ SecretID }) => this.#host.server.state.aclTokenBySecret(SecretID).value === null);
  }

  #release(): void {
    this.#host.timers.cancel(this.#hold?.timer ?? null);
    this.#hold?.release();
    this.#hold = null;
  }

  /** Starts the write that is due, or sets the timer for the next one. */
  #next(): void {
    const { server, timers, platform } = this.#host;
    if (!this.#isActive || this.#isWriting) return;
    timers.cancel(this.#timer);
    const nowMs = platform.wall();
    this.#isSetUpDue &&= !this.isSetUp;
    if (!this.#isSetUpDue) this.#release();
    const waitMs = (server.state.aclNextExpiry() ?? Infinity) - nowMs;
    const hash = this.#unnotedHash;
    this.#awaitsFormat = hash !== "" && server.state.formatVersion < initialTokens.formatVersion;
    if (waitMs <= 0) void this.#write({ type: "acl.token-reap", nowMs, limit: REAPED_AT_ONCE });
    else if (this.#isSetUpDue) void this.#write(this.#initialize(nowMs));
    else if (hash !== "" && !this.#awaitsFormat) void this.#write({ type: "acl.note-initial-token", hash });
    // The timer wakes a sleeping server, whose `led` then finds the expired tokens.
    else if (waitMs < Infinity) this.#timer = timers.after(Math.min(waitMs, WAIT_MAX_MS), () => this.#next(), true);
  }

  async #write(command: Command): Promise<void> {
    const { server, timers, log } = this.#host;
    this.#isWriting = true;
    try {
      // Yield first, because the caller may be in the middle of applying an entry.
      await Promise.resolve();
      await server.write(command, command.type === "acl.token-reap" ? "token expired" : "ACLs set up");
    } catch (error) {
      if (this.#isActive) {
        log("error", "failed to write ACL records, will try again", { command: command.type, error });
        await new Promise<void>((resolve) => void timers.after(RETRY_MS, resolve, true));
      }
    }
    this.#isWriting = false;
    this.#next();
  }

  #initialize(CreateTime: number): Command {
    const { platform, server } = this.#host;
    const token = this.#missingToken;
    const policy = token && this.firstPolicies.find(({ ID }) => server.state.aclPolicy(ID).value === null);
    if (policy !== undefined) return { type: "acl.policy-set", policy, isNew: true };
    if (token !== undefined) return { type: "acl.token-set", token, isNew: true };
    const SecretID = this.#managementSecret;
    const fields = {
      AccessorID: uuid(platform.random(16)),
      SecretID,
      Description: "Initial Management Token",
      CreateTime,
    };
    const management = SecretID === "" ? null : managementToken(fields);
    return { type: "acl.initialize", policies: builtinPolicies(), anonymous: anonymousToken(CreateTime), management };
  }
}
