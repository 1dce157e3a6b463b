// Keeps the Worker's secret (PROCONSUL_TOKEN) in the store as a management token. Its accessor is fixed instead of
// random, so the token with the previous secret can be found after a rotation, or after a restore has brought that
// token back. Services and checks that were registered with an earlier secret are switched to the current one.
import { anonymousToken, builtinPolicies } from "../../../src/acl/builtin-records.ts";
import { ANONYMOUS_ACCESSOR_ID } from "../../../src/acl/builtin.ts";
import type { Agent } from "../../../src/agent/agent.ts";
import { hashedToken, managementToken } from "../../../src/acl/new-token.ts";
import type { StoredTable } from "../../../src/platform.ts";
import type { Server } from "../../../src/server/server.ts";
import type { AclChanges } from "../../../src/state/acl/ranges.ts";
import type { Command } from "../../../src/state/command.ts";
import type { StoredToken } from "../../../src/types/acl.ts";
import { OperationalError } from "../../../src/types/error.ts";
import type { Unindexed } from "../../../src/types/records.ts";
import { text, utf8 } from "../../../src/util/bytes.ts";
import { invitationOf } from "../own-invitation.ts";
import { datacentersOf, type Environment } from "../worker-variables.ts";

/** In the reserved range, so that no client can create a token with it. */
const ACCESSOR_ID = "00000000-0000-0000-0000-0000000000cf";

/** The management token of one datacenter object. */
export class ManagementToken {
  readonly #agent: Agent;
  readonly #server: Server;
  /**
   * One row: the secrets that registrations may have been made with. The store cannot tell, because a secondary may
   * have no copy of the token, and a restore brings back a secret that must gain nothing.
   */
  readonly #secrets: StoredTable;
  /** Whether, since this start, the registrations have been switched from earlier secrets to the current one. */
  #hasFollowed = false;
  readonly #secret: string;
  readonly #datacenters: readonly string[];
  /**
   * The Worker has joined datacenters on machines by an invitation. The token is then local, so replication does not
   * remove it, and it works while the machines cannot be reached.
   */
  readonly #isInvited: boolean;
  #writing: Promise<void> | null = null;

  constructor(agent: Agent, environment: Environment) {
    this.#agent = agent;
    this.#server = agent.server;
    this.#secrets = agent.platform.tables!.table("worker-secrets");
    this.#secret = environment.PROCONSUL_TOKEN ?? "";
    this.#datacenters = datacentersOf(environment);
    this.#isInvited = invitationOf(environment, true) !== null;
  }

  /**
   * Updates the stored token, or returns null if it is current. Await the result before serving a request.
   * @throws OperationalError
   */
  update(): Promise<void> | null {
    if (this.#writing === null && !(this.#hasFollowed && this.#isCurrent))
      this.#writing = this.#write().finally(() => (this.#writing = null));
    return this.#writing;
  }

  get #isCurrent(): boolean {
    const { state, federation } = this.#server;
    const { SecretID: stored = "", Local = this.#isInvited } = state.aclToken(ACCESSOR_ID).value ?? {};
    if (stored === this.#secret && Local === this.#isInvited) return true;
    // If the secret is already another token of the datacenters that invited this Worker, that token is left alone.
    if (this.#isInvited) return stored === "" && state.aclTokenBySecret(this.#secret).value !== null;
    // The invitation was removed after the primary had moved. An earlier secret must still be revoked.
    if (Local) return !federation.isPrimary && stored === this.#secret;
    // A secondary updates its copy of the token only if it has one and the primary is in this Worker.
    return !federation.isPrimary && (stored === "" || !this.#datacenters.includes(federation.primary.Datacenter));
  }

  async #write(): Promise<void> {
    const server = this.#server;
    if (!this.#isCurrent) await server.aclDuties?.settingUp;
    const old = this.#hasFollowed ? [] : this.#noteSecret();
    if (!this.#isCurrent) await this.#replace();
    if (!this.#isCurrent) throw new OperationalError("refused", "The ACL system is not set up yet: try again");
    if (old.length > 0) {
      await this.#agent.local.replaceTokens(old, this.#secret);
      this.#keep([this.#secret]);
    }
    this.#hasFollowed = true;
  }

  /**
   * Returns the earlier secrets that registrations may still have. They stay on record until those registrations have
   * been switched to the current secret.
   */
  #noteSecret(): string[] {
    const { state, federation } = this.#server;
    // The secret is no token under a primary outside this Worker.
    if (
      this.#secret === "" ||
      !(this.#isInvited || federation.isPrimary || this.#datacenters.includes(federation.primary.Datacenter))
    )
      return [];
    const row = this.#secrets.get("");
    // Earlier versions keep no row.
    const known = row ? (JSON.parse(text(row)) as string[]) : [state.aclToken(ACCESSOR_ID).value?.SecretID ?? ""];
    const old = known.filter((secret) => secret !== "" && secret !== this.#secret);
    if (row === undefined || !known.includes(this.#secret)) this.#keep([...old, this.#secret]);
    return old;
  }

  #keep(secrets: readonly string[]): void {
    this.#secrets.set("", utf8(JSON.stringify(secrets)), 0);
  }

  async #replace(): Promise<void> {
    const server = this.#server;
    const { state, federation } = server;
    const SecretID = this.#secret;
    const CreateTime = Date.now();
    const fields = { AccessorID: ACCESSOR_ID, SecretID, Description: "Initial Management Token", CreateTime };
    const management = SecretID === "" ? null : managementToken(fields);
    if (this.#isInvited || (!federation.isPrimary && state.aclToken(ACCESSOR_ID).value?.Local))
      return this.#replaceLocal(management);
    if (!federation.isPrimary) {
      // Write the copy directly, because replication between objects would take minutes.
      const changes = { table: "aclTokens" as const, deleted: [ACCESSOR_ID], rows: management ? [management] : [] };
      await server.write({ type: "acl.replicate", epoch: federation.primary.Epoch, changes });
      return;
    }
    // Also delete any other token with this secret, or the secret would stay valid after the next rotation.
    const writes: Promise<unknown>[] = [];
    const old = state.aclToken(ACCESSOR_ID).value;
    for (const id of new Set([old?.AccessorID, state.aclTokenBySecret(SecretID).value?.AccessorID]))
      if (id !== undefined) writes.push(server.write({ type: "acl.token-delete", id }));
    const anonymous = anonymousToken(CreateTime);
    // A Worker that has left the datacenters that invited it still has a copy of their anonymous token. Reset that, or
    // anyone on the internet would have its rights.
    if (old?.Local && federation.primary.Epoch === 0)
      writes.push(
        server.write({
          type: "acl.replicate",
          epoch: 0,
          changes: { table: "aclTokens", rows: [anonymous], deleted: [] },
        }),
      );
    writes.push(server.write({ type: "acl.initialize", policies: builtinPolicies(), anonymous, management }));
    // All writes start in one turn of the event loop, so that no request finds the token missing.
    await Promise.all(writes);
  }

  async #replaceLocal(management: Unindexed<StoredToken> | null): Promise<void> {
    const server = this.#server;
    const { state, federation } = server;
    const copy = (changes: AclChanges): Command => ({
      type: "acl.replicate",
      epoch: federation.primary.Epoch,
      changes,
    });
    const commands: Command[] = [];
    // Until replication from the primary first brings these, the token would have no rights.
    if (state.aclToken(ANONYMOUS_ACCESSOR_ID).value === null)
      commands.push(
        copy({ table: "aclPolicies", rows: builtinPolicies(), deleted: [] }),
        copy({ table: "aclTokens", rows: [anonymousToken(Date.now())], deleted: [] }),
      );
    const old = state.aclToken(ACCESSOR_ID).value;
    if (old !== null)
      commands.push(
        old.Local || federation.isPrimary
          ? { type: "acl.token-delete", id: ACCESSOR_ID }
          : copy({ table: "aclTokens", rows: [], deleted: [ACCESSOR_ID] }),
      );
    const holder = state.aclTokenBySecret(this.#secret).value?.AccessorID ?? ACCESSOR_ID;
    if (management !== null && holder === ACCESSOR_ID)
      commands.push({ type: "acl.token-set", token: hashedToken({ ...management, Local: true }), isNew: true });
    await Promise.all(commands.map((command) => server.write(command)));
  }
}
