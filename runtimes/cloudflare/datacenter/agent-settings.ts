// Builds the configuration of a datacenter object's agent from the Worker's variables.
import { buildConfig } from "../../../src/config/agent-config.ts";
import type { AgentConfig } from "../../../src/config/config-types.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { quote } from "../../../src/util/quote.ts";
import { invitationOf } from "../own-invitation.ts";
import { WAIT_MAX_MS } from "../wait-limit.ts";
import { objectAddress } from "./datacenter-calls.ts";
import { fetchRefusal } from "../unreachable-addresses.ts";
import { datacentersOf, type Environment } from "../worker-variables.ts";
import { ANONYMOUS_SECRET_ID, HIDDEN_SECRET } from "../../../src/acl/builtin.ts";

/** A value and its metadata must fit in one row. */
const VALUE_BYTES_MAX = 1_000_000;
/** Cloudflare's size limit for a variable or secret. `wrangler dev` accepts more, but deployment then fails. */
const VARIABLE_BYTES_MAX = 5 * 1024;

/** Returns the configuration of a datacenter's agent. @throws OperationalError if CONFIG is invalid. */
export function configOf(environment: Environment, datacenter: string): AgentConfig {
  const config = build(environment, datacenter, {});
  if (!config.acl.enabled) return config;
  const { PROCONSUL_TOKEN: secret = "" } = environment;
  if (secret === ANONYMOUS_SECRET_ID || secret === HIDDEN_SECRET)
    throw new OperationalError("invalid-request", "PROCONSUL_TOKEN is a word that ACLs reserve: set another secret");
  // Deny by default, because a Worker is public. Persist tokens, because an object loses its memory when it sleeps.
  const acl = { default_policy: "deny", enable_token_persistence: true };
  const invitation = invitationOf(environment, true);
  if (invitation !== null) {
    // In a Worker that has joined by an invitation, PROCONSUL_TOKEN is a local token, so it never leaves the Worker.
    const agent = secret || invitation.token;
    const defaults = { acl: { ...acl, tokens: { agent, config_file_service_registration: agent } } };
    return build(environment, datacenter, defaults, {
      primary_datacenter: invitation.primary,
      acl: { enable_token_replication: true, tokens: { replication: invitation.token } },
    });
  }
  // The agent uses the secret for its own work, but must not send it to a datacenter outside the Worker.
  const own = datacentersOf(environment).includes(config.primaryDatacenter || datacenter) ? secret : "";
  const replication = hasExternalDatacenters(config) ? "" : own;
  const tokens = { initial_management: own, agent: own, config_file_service_registration: own, replication };
  return build(environment, datacenter, { acl: { ...acl, tokens } });
}

/** True if the agent can forward requests to a datacenter outside this Worker. */
export const hasExternalDatacenters = ({ remoteDatacenters }: AgentConfig): boolean =>
  remoteDatacenters.some(({ name, address }) => address !== objectAddress(name));

function build(environment: Environment, datacenter: string, defaults: object, invited: object = {}): AgentConfig {
  const { CONFIG = "", CORS_ORIGIN: origin } = environment;
  const own = {
    ...defaults,
    datacenter,
    node_name: `${datacenter}-object`,
    server: true,
    bootstrap: true,
    // The path is unused. Setting one makes the agent persist its local registrations.
    data_dir: "/sqlite",
    bind_addr: "127.0.0.1",
    client_addr: "127.0.0.1",
    ports: { dns: -1, http: -1, https: -1, grpc: -1, grpc_tls: -1, serf_wan: -1 },
    disable_coordinates: true,
    ui_config: { enabled: true },
    // Mesh routes need `connect`. It stores nothing until somebody asks for a certificate or a virtual IP.
    connect: { enabled: true },
    remote_datacenters: datacentersOf(environment)
      .filter((name) => name !== datacenter)
      .map((name) => ({ name, address: objectAddress(name) })),
    // Applied entries are not needed. The retained log is loaded on every wake-up, and an entry can be a megabyte. If
    // the log filled the 128 MB of memory, the object could never start again.
    raft_snapshot_threshold: 32,
    raft_trailing_logs: 1,
    // The object also ships its log before it sleeps.
    backup: { every: "1m" },
    log_level: "warn",
    max_query_time: `${WAIT_MAX_MS}ms`,
    default_query_time: `${WAIT_MAX_MS}ms`,
    http_config: { response_headers: origin === undefined ? {} : { "Access-Control-Allow-Origin": origin } },
  };
  // CONFIG cannot override these: the object is named after its datacenter, and the Worker checks the secret.
  const fixed = { ...invited, datacenter, server: true, bootstrap: true, gateway_token: "" };
  const result = buildConfig({
    sources: [
      { name: "the Worker", format: "json", text: JSON.stringify(own) },
      { name: "CONFIG", format: CONFIG.trimStart().startsWith("{") ? "json" : "hcl", text: CONFIG },
      { name: "the Worker", format: "json", text: JSON.stringify(fixed) },
    ],
    flags: null,
    hostname: own.node_name,
    interfaces: null,
  });
  const errors = "errors" in result ? result.errors : unusable(result.config);
  if (errors.length > 0) {
    const note = sizeNote(environment);
    throw new OperationalError("invalid-request", `CONFIG: ${errors.join("; ")}${note && ` (${note})`}`);
  }
  return (result as { config: AgentConfig }).config;
}

/** Returns errors for settings that are valid elsewhere but cannot work on Cloudflare. */
function unusable({ alerts, kvMaxValueBytes, remoteDatacenters, watches }: AgentConfig): string[] {
  const errors: string[] = [];
  if (kvMaxValueBytes > VALUE_BYTES_MAX) errors.push(`limits.kv_max_value_size is at most ${VALUE_BYTES_MAX} here`);
  for (const { name, address } of remoteDatacenters) {
    const refusal = fetchRefusal(address);
    if (refusal !== null) errors.push(`remote_datacenters: ${quote(name)}: ${refusal}`);
  }
  for (const [at, { handler }] of watches.entries()) {
    const refusal = handler?.type === "http" ? fetchRefusal(handler.path) : null;
    if (refusal !== null) errors.push(`watches[${at}]: ${refusal}`);
  }
  for (const { key, value } of alerts === null ? [] : [alerts.heartbeatUrl, ...alerts.receivers.map(({ url }) => url)])
    // The refusal itself would show a part of the secret URL.
    if (value !== "" && fetchRefusal(value) !== null) errors.push(`${key}: a Worker cannot reach this address`);
  return errors;
}

/** Returns a warning if CONFIG is too large to deploy or may have been truncated, otherwise "". */
export function sizeNote({ CONFIG = "" }: Pick<Environment, "CONFIG">): string {
  const bytes = utf8(CONFIG).length;
  if (bytes < VARIABLE_BYTES_MAX) return "";
  return `CONFIG has ${bytes} bytes, and Cloudflare takes variables of at most ${VARIABLE_BYTES_MAX}`;
}
