// The tokens that an agent uses for its own requests. They come from `acl.tokens` or from the API:
// https://developer.hashicorp.com/consul/api-docs/agent#update-acl-tokens
import type { TokenSecret } from "../acl/rights.ts";
import type { AclConfig, AclTokens } from "../config/config-types.ts";
import type { WatchDefinition } from "../config/definitions/watch-definition.ts";
import type { Blobs } from "../platform.ts";
import { OperationalError } from "../types/error.ts";
import { text, utf8 } from "../util/bytes.ts";
import { decode, map, string } from "../util/decode-json.ts";
import type { Logger } from "./telemetry/logger.ts";

const BLOB = "acl-tokens.json";

/** A token's name in the configuration, in the API and in the persisted file. */
export type TokenKind =
  | "default"
  | "agent"
  | "agent_recovery"
  | "replication"
  | "config_file_service_registration"
  | "dns";

const FIELDS: Readonly<Record<TokenKind, keyof AclTokens>> = {
  default: "default",
  agent: "agent",
  agent_recovery: "agentRecovery",
  replication: "replication",
  config_file_service_registration: "configFileServiceRegistration",
  dns: "dns",
};
const KINDS = Object.keys(FIELDS) as TokenKind[];
const OLD_NAMES = new Map<string, TokenKind>([
  ["acl_token", "default"],
  ["acl_agent_token", "agent"],
  ["agent_master", "agent_recovery"],
  ["acl_agent_master_token", "agent_recovery"],
  ["acl_replication_token", "replication"],
  ["dns_token", "dns"],
]);

/** Returns the kind of token for a name, which may be a legacy name. */
export const tokenKind = (name: string): TokenKind | undefined =>
  KINDS.find((kind) => kind === name) ?? OLD_NAMES.get(name);

/** The tokens of one agent. An empty token is the anonymous one. */
export class AgentTokens {
  /** A feature may set this, to give a token to a configured watch that names none. "" leaves it the default token. */
  forWatch?: (watch: WatchDefinition) => TokenSecret;
  readonly #tokens: AclTokens;
  /** Null without `enable_token_persistence`. */
  readonly #blobs: Blobs | null;
  readonly #log: Logger;
  readonly #listeners: ((kind: TokenKind) => void)[] = [];
  #persisted = new Map<TokenKind, string>();
  #writing: Promise<unknown> = Promise.resolve();

  constructor(acl: AclConfig, blobs: Blobs, log: Logger) {
    this.#tokens = { ...acl.tokens };
    this.#blobs = acl.enableTokenPersistence ? blobs : null;
    this.#log = log;
  }

  /** Loads the persisted tokens. @throws OperationalError if their file is damaged. */
  async start(): Promise<void> {
    const bytes = await this.#blobs?.read(BLOB);
    if (!bytes) return;
    for (const [name, token] of Object.entries(parseTokens(bytes))) {
      const kind = tokenKind(name);
      if (kind !== undefined && token !== "") this.#persisted.set(kind, token);
    }
    this.reload({ ...this.#tokens });
  }

  /** Applies the configured tokens. As in Consul, they replace tokens set through the API, except persisted ones. */
  reload(configured: AclTokens): void {
    for (const kind of KINDS) {
      const persisted = this.#persisted.get(kind);
      const token = configured[FIELDS[kind]];
      if (persisted !== undefined && token !== "")
        this.#log.warn(`The ${kind} token is both configured and persisted in ${BLOB}: using the persisted one`);
      this.#use(kind, persisted ?? token);
    }
  }

  /** Sets a token. @throws OperationalError if it cannot be persisted, without changing anything. */
  set(kind: TokenKind, token: string): Promise<void> {
    const done = this.#writing.then(async () => {
      await this.#persist(kind, token);
      this.#use(kind, token);
      this.#log.info("Updated agent's ACL token", { token: kind });
    });
    this.#writing = done.catch(() => {});
    return done;
  }

  /** Calls `listener` after a token has changed. */
  onChange(listener: (kind: TokenKind) => void): void {
    this.#listeners.push(listener);
  }

  /** For requests that bring no token. */
  get default(): TokenSecret {
    return this.#tokens.default;
  }

  /** For the agent's node and its coordinate, and the first choice for deregistrations. */
  get agent(): TokenSecret {
    return this.#tokens.agent || this.default;
  }

  get dns(): TokenSecret {
    return this.#tokens.dns || this.default;
  }

  /** For reading from other datacenters. */
  get replication(): TokenSecret {
    return this.#tokens.replication;
  }

  /** For services and checks from configuration files. */
  get configFile(): TokenSecret {
    return this.#tokens.configFileServiceRegistration;
  }

  /** The secret that this agent accepts without asking a server, or "". */
  get recovery(): string {
    return this.#tokens.agentRecovery;
  }

  async #persist(kind: TokenKind, token: string): Promise<void> {
    if (this.#blobs === null) return;
    const persisted = new Map(this.#persisted);
    if (token === "") persisted.delete(kind);
    else persisted.set(kind, token);
    await this.#blobs.write(BLOB, utf8(JSON.stringify(Object.fromEntries(persisted))));
    this.#persisted = persisted;
  }

  #use(kind: TokenKind, token: string): void {
    if (this.#tokens[FIELDS[kind]] === token) return;
    this.#tokens[FIELDS[kind]] = token;
    for (const listener of this.#listeners) listener(kind);
  }
}

function parseTokens(bytes: Uint8Array): Record<string, string> {
  try {
    return decode(map(string), JSON.parse(text(bytes)));
  } catch {
    // Leave out the parser's message, because it would quote the secrets.
    throw new OperationalError(
      "storage-failed",
      `${BLOB} in the data directory is not a JSON object of strings: repair it, or delete it and set the tokens again`,
    );
  }
}
