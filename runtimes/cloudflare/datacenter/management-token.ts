// Keeps the Worker's secret in the store as a management token. Its accessor is fixed instead of random, so the token
// with the previous secret can be found after a rotation, or after a restore has brought that token back.
import { anonymousToken, builtinPolicies } from "../../../src/acl/builtin.ts";
import { ACL_LEVEL } from "../../../src/acl/rights.ts";
import { managementToken } from "../../../src/endpoint/acl/token-writes-and-bootstrap.ts";
import type { Server } from "../../../src/server/server.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { datacentersOf, type Environment } from "../worker-variables.ts";

/** In the reserved range, so that no client can create a token with it. */
const ACCESSOR_ID = "00000000-0000-0000-0000-0000000000cf";

/** The management token of one datacenter object. */
export class ManagementToken {
  readonly #server: Server;
  readonly #secret: string;
  readonly #datacenters: readonly string[];
  #writing: Promise<void> | null = null;

  constructor(server: Server, environment: Environment) {
    this.#server = server;
    this.#secret = environment.PROCONSUL_TOKEN ?? "";
    this.#datacenters = datacentersOf(environment);
  }

  /**
   * Updates the stored token, or returns null if it is current. Await the result before serving a request.
   * @throws OperationalError
   */
  update(): Promise<void> | null {
    if (this.#writing === null && !this.#isCurrent) this.#writing = this.#write().finally(() => (this.#writing = null));
    return this.#writing;
  }

  get #isCurrent(): boolean {
    const { state, federation } = this.#server;
    if (state.level < ACL_LEVEL) return false;
    const stored = state.aclToken(ACCESSOR_ID).value?.SecretID ?? "";
    if (stored === this.#secret) return true;
    // A secondary updates its copy of the token only if it has one and the primary is in this Worker.
    return !federation.isPrimary && (stored === "" || !this.#datacenters.includes(federation.primary.Datacenter));
  }

  async #write(): Promise<void> {
    const server = this.#server;
    await server.aclDuties?.settingUp;
    if (server.state.level >= ACL_LEVEL && !this.#isCurrent) await this.#replace();
    if (!this.#isCurrent) throw new OperationalError("refused", "The ACL system is not set up yet: try again");
  }

  async #replace(): Promise<void> {
    const server = this.#server;
    const { state, federation } = server;
    const SecretID = this.#secret;
    const CreateTime = Date.now();
    const fields = { AccessorID: ACCESSOR_ID, SecretID, Description: "Initial Management Token", CreateTime };
    const management = SecretID === "" ? null : managementToken(fields);
    if (!federation.isPrimary) {
      // Write the copy directly, because replication between objects would take minutes.
      const changes = { table: "aclTokens" as const, deleted: [ACCESSOR_ID], rows: management ? [management] : [] };
      await server.write({ type: "acl.replicate", epoch: federation.primary.Epoch, changes });
      return;
    }
    // Also delete any other token with this secret, or the secret would stay valid after the next rotation.
    const writes: Promise<unknown>[] = [];
    for (const { value: token } of [state.aclToken(ACCESSOR_ID), state.aclTokenBySecret(SecretID)])
      if (token !== null) writes.push(server.write({ type: "acl.token-delete", id: token.AccessorID }));
    const anonymous = anonymousToken(CreateTime);
    writes.push(server.write({ type: "acl.initialize", policies: builtinPolicies(), anonymous, management }));
    // All writes start in one turn of the event loop, so that no request finds the token missing.
    await Promise.all(writes);
  }
}
