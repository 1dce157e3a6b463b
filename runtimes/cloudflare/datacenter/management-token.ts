// Keeps the Worker's secret in the store as a management token, under a fixed accessor instead of a random one.
// That identifies the previous secret after a rotation, and also after a restore has brought it back.
import { anonymousToken, builtinPolicies } from "../../../src/acl/builtin.ts";
import { managementToken } from "../../../src/endpoint/acl/token-writes.ts";
import { ACL_LEVEL } from "../../../src/server/acl/acl-duties.ts";
import type { Server } from "../../../src/server/server.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { datacentersOf, type Environment } from "../settings.ts";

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

  /** Must settle before a request is served. Null if the token is current. @throws OperationalError */
  update(): Promise<void> | null {
    if (this.#writing === null && !this.#isCurrent) this.#writing = this.#write().finally(() => (this.#writing = null));
    return this.#writing;
  }

  get #isCurrent(): boolean {
    const { state, federation } = this.#server;
    if (state.level < ACL_LEVEL) return false;
    const stored = state.aclToken(ACCESSOR_ID).value?.SecretID ?? "";
    if (stored === this.#secret) return true;
    // A secondary corrects only a copy that came from this Worker.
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
      // Replication between objects would take minutes.
      const changes = { table: "aclTokens" as const, deleted: [ACCESSOR_ID], rows: management ? [management] : [] };
      await server.write({ type: "acl.replicate", epoch: federation.primary.Epoch, changes });
      return;
    }
    // Another token with this secret would survive the next rotation.
    const writes: Promise<unknown>[] = [];
    for (const { value: token } of [state.aclToken(ACCESSOR_ID), state.aclTokenBySecret(SecretID)])
      if (token !== null) writes.push(server.write({ type: "acl.token-delete", id: token.AccessorID }));
    const anonymous = anonymousToken(CreateTime);
    writes.push(server.write({ type: "acl.initialize", policies: builtinPolicies(), anonymous, management }));
    // All are written in one turn, so that no request finds the token missing.
    await Promise.all(writes);
  }
}
