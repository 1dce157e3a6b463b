// Settings for datacenters reached through a gateway instead of gossip (`remote_datacenters`), and for this
// datacenter's own gateway (`ports.gateway`, `gateway_token`). Not in Consul.
import { quote } from "../util/quote.ts";
import type { AgentConfig, RemoteDatacenter } from "./config-types.ts";
import type { RawObject } from "./syntax/raw-value.ts";
import type { SettingReader } from "./setting-reader.ts";

const KEYS: ReadonlySet<string> = new Set(["name", "address", "token", "sleeps"]);
/** A token must be valid in a header and too long to guess. */
const TOKEN = /^[\x21-\x7e]+$/;
const TOKEN_LENGTH_MIN = 16;

/** Parses `remote_datacenters`, adding any errors to the reader. */
export function remoteDatacenters(reader: SettingReader): RemoteDatacenter[] {
  return reader.objects("remote_datacenters").map((raw, at) => {
    const { name, address, token, sleeps, faults } = fields(raw);
    const where = `remote_datacenters[${at}]`;
    if (!/^[a-z0-9_-]+$/.test(name)) faults.push(`name ${quote(name)} is not a valid datacenter name`);
    const origin = originOf(address);
    if (origin === null) faults.push(`address ${quote(address)} must be https://host[:port] or http://host[:port]`);
    if (token !== "") faults.push(...tokenFaults("token", token));
    reader.errors.push(...faults.map((fault) => `${where}: ${fault}`));
    return { name, address: origin ?? address, token, ...(sleeps ? { sleeps } : {}) };
  });
}

/** Validates the remote datacenters and the gateway against the other settings. */
export function gatewayRules(config: AgentConfig, faults: string[], warnings: string[]): void {
  const { datacenter, server, ports, remoteDatacenters: remote, gatewayToken } = config;
  const seen = new Set<string>();
  for (const { name } of remote) {
    if (name === datacenter) faults.push(`remote_datacenters: ${quote(name)} is this agent's own datacenter`);
    if (seen.has(name)) faults.push(`remote_datacenters: ${quote(name)} appears twice`);
    seen.add(name);
  }
  for (const { name, address } of remote)
    if (config.encrypt !== "" && address.startsWith("http:"))
      warnings.push(
        `remote_datacenters: traffic to ${quote(name)} goes in the clear, because the encrypt key does not apply to gateways: use https://`,
      );
  if (remote.length > 0 && !server)
    warnings.push(
      "remote_datacenters has no effect on a client: its requests for other datacenters go through its servers",
    );
  if (ports.gateway > 0 && !server) faults.push("ports.gateway is for servers: they answer for their datacenter");
  if (ports.gateway > 0 && gatewayToken === "")
    faults.push("ports.gateway needs gateway_token: anyone who can reach that port could read and write everything");
  if (gatewayToken !== "") faults.push(...tokenFaults("gateway_token", gatewayToken));
}

function fields(raw: RawObject): RemoteDatacenter & { sleeps: boolean; faults: string[] } {
  const found = { name: "", address: "", token: "", sleeps: false, faults: [] as string[] };
  for (const [key, value] of Object.entries(raw)) {
    const field = key.toLowerCase();
    if (!KEYS.has(field)) found.faults.push(`unknown key ${quote(key)}`);
    else if (field === "sleeps") {
      if (typeof value === "boolean") found.sleeps = value;
      else found.faults.push("sleeps must be true or false");
    } else if (typeof value !== "string") found.faults.push(`${field} must be a string`);
    else found[field as "name" | "address" | "token"] = value.trim();
  }
  found.name = found.name.toLowerCase();
  return found;
}

/** Normalises an address to `http(s)://host[:port]`. Returns null if it has any other form. */
function originOf(address: string): string | null {
  const parts = /^(https?):\/\/([^/?#@\s]+)\/?$/i.exec(address);
  return parts === null ? null : `${(parts[1] as string).toLowerCase()}://${(parts[2] as string).toLowerCase()}`;
}

function tokenFaults(key: string, token: string): string[] {
  if (!TOKEN.test(token)) return [`${key} must be printable ASCII without spaces`];
  return token.length < TOKEN_LENGTH_MIN ? [`${key} must have ${TOKEN_LENGTH_MIN} characters or more`] : [];
}
