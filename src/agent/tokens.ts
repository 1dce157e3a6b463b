// The tokens that an agent uses for its own requests: `acl.tokens` of the configuration.
import type { Asker } from "../acl/rights.ts";
import type { AclTokens } from "../config/config-types.ts";

/** The tokens of one agent. An empty token is the anonymous one. */
export class AgentTokens {
  #tokens: AclTokens;

  constructor(tokens: AclTokens) {
    this.#tokens = tokens;
  }

  reload(tokens: AclTokens): void {
    this.#tokens = tokens;
  }

  /** For requests that bring no token. */
  get default(): Asker {
    return this.#tokens.default;
  }

  /** For the agent's node and its coordinate. */
  get agent(): Asker {
    return this.#tokens.agent || this.default;
  }

  get dns(): Asker {
    return this.#tokens.dns || this.default;
  }

  /** For reading from other datacenters. */
  get replication(): Asker {
    return this.#tokens.replication;
  }
}
