// The configuration of the agent in a datacenter's object, by the Worker's variables.
import { buildConfig } from "../../../src/config/agent-config.ts";
import type { AgentConfig } from "../../../src/config/config-types.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { quote } from "../../../src/util/quote.ts";
import { objectAddress } from "./peers.ts";
import { fetchRefusal } from "../reach.ts";
import { datacentersOf, type Environment, WAIT_MAX_MS } from "../settings.ts";

/** A value stands in one row together with what describes it. */
const VALUE_BYTES_MAX = 1_000_000;
/** What Cloudflare takes as one variable or secret. `wrangler dev` takes more, and a deployment fails then. */
const VARIABLE_BYTES_MAX = 5 * 1024;

/** The configuration of a datacenter's agent. @throws OperationalError that says what is wrong with CONFIG. */
export function configOf(environment: Environment, datacenter: string): AgentConfig {
  const { CONFIG = "", CORS_ORIGIN: origin } = environment;
  const own = {
    datacenter,
    node_name: `${datacenter}-object`,
    server: true,
    bootstrap: true,
    // Where is for the platform to say; that there is one means that what is registered here is remembered.
    data_dir: "/sqlite",
    bind_addr: "127.0.0.1",
    client_addr: "127.0.0.1",
    ports: { dns: -1, http: -1, https: -1, grpc: -1, grpc_tls: -1, serf_wan: -1 },
    disable_coordinates: true,
    remote_datacenters: datacentersOf(environment)
      .filter((name) => name !== datacenter)
      .map((name) => ({ name, address: objectAddress(name) })),
    // The log is not needed once it is applied. What is kept of it is in memory, of which there are 128 MB, and read at each waking:
    // were it as much as that, the object could not start any more. An entry may be a megabyte.
    raft_snapshot_threshold: 32,
    raft_trailing_logs: 1,
    log_level: "warn",
    max_query_time: `${WAIT_MAX_MS}ms`,
    default_query_time: `${WAIT_MAX_MS}ms`,
    http_config: { response_headers: origin === undefined ? {} : { "Access-Control-Allow-Origin": origin } },
  };
  // The name of the object is the name of its datacenter, and the Worker lets in who knows the secret.
  const fixed = { datacenter, server: true, bootstrap: true, gateway_token: "" };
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

/** What is right elsewhere and cannot work here. */
function unusable({ kvMaxValueBytes, remoteDatacenters, watches }: AgentConfig): string[] {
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
  return errors;
}

/** Why CONFIG cannot be deployed as it is, or may have been cut when it was; "" when it is short enough. */
export function sizeNote({ CONFIG = "" }: Pick<Environment, "CONFIG">): string {
  const bytes = utf8(CONFIG).length;
  if (bytes < VARIABLE_BYTES_MAX) return "";
  return `CONFIG has ${bytes} bytes, and Cloudflare takes variables of at most ${VARIABLE_BYTES_MAX}`;
}
