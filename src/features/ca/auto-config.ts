// A client agent's first start under auto_config. It runs before the agent is created, because the settings that it
// fetches, such as the gossip key, are part of the agent's configuration.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/auto-config
import type { AgentConfig } from "../../config/config-types.ts";
import type { ConfigSource } from "../../config/merge.ts";
import type { Blobs, Peers } from "../../platform.ts";
import { text, utf8 } from "../../util/bytes.ts";
import { agentSigningRequest, askInTurn, introduce } from "./enrolment-call.ts";
import { saveCertificate } from "./saved-certificate.ts";

const BLOB = "auto-config.json";

/** The keys that servers may set, at any depth. Others, such as script checks, are dropped. */
const KEYS = [
  "primary_datacenter retry_join encrypt encrypt_verify_incoming encrypt_verify_outgoing",
  "acl enabled default_policy down_policy enable_key_list_policy policy_ttl role_ttl token_ttl tokens agent",
  "tls defaults internal_rpc verify_server_hostname tls_min_version verify_gossip",
].flatMap((line) => line.split(" "));

/** What the runtime provides. */
export interface AutoConfigHost {
  readonly blobs: Blobs;
  /** Must use TLS and verify the servers. */
  readonly peers: Peers;
  /** Lists the addresses to ask. */
  servers(): Promise<string[]>;
  /** @throws OperationalError if there is no intro token. */
  introToken(): string;
  /** Reports a failed attempt, and waits before the next one. */
  retry(error: unknown, failures: number): Promise<void>;
}

/** Returns the saved settings, or keeps asking the servers for them. The agent's own files override these settings. */
export async function autoConfigSource(config: AgentConfig, host: AutoConfigHost): Promise<ConfigSource> {
  const saved = await host.blobs.read(BLOB);
  return { name: BLOB, format: "json", text: saved === null ? await fetchSettings(config, host) : text(saved) };
}

async function fetchSettings(
  config: AgentConfig,
  { blobs, peers, servers, introToken, retry }: AutoConfigHost,
): Promise<string> {
  const { key, request } = await agentSigningRequest(config);
  for (let failures = 1; ; failures++) {
    const introduction = { jwt: introToken(), node: request.name, csr: request.csr, wantsSettings: true };
    const welcome = await askInTurn(await servers(), (address) => introduce(peers, address, introduction)).catch(
      (error: unknown) => retry(error, failures),
    );
    if (!welcome) continue;
    // Servers may name addresses, but no cloud auto-join (`provider=…`), which would use this agent's credentials.
    const retry_join = [welcome.settings?.["retry_join"] ?? []].flat().filter((entry) => !/[={]/.test(String(entry)));
    const settings = `${JSON.stringify({ ...welcome.settings, retry_join }, KEYS, 2)}\n`;
    await saveCertificate(blobs, config, { ...welcome.issued, key });
    await blobs.write(BLOB, utf8(settings));
    return settings;
  }
}
