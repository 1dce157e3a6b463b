// Checks the TLS settings against each other, and says whether any is in use.
import type { AgentConfig, TlsListener } from "./config-types.ts";
import { serverNameRules } from "./server-names.ts";

/**
 * The error for a server from `init` that may also bootstrap. If it were empty, it could start a second Raft group,
 * which would have the real one's keys, and give anybody its first token.
 */
export const NO_BOOTSTRAP: string =
  'bootstrap and bootstrap_expect could start a second Raft group beside the one that "proconsul init" creates: remove them. ' +
  "Only servers with PROCONSUL_SECRET take bootstrap_expect";

/** True if an empty server with this configuration may start a group. */
export const mayBootstrap = (config: AgentConfig): boolean => config.bootstrap || config.bootstrapExpect > 0;

const hasAuthority = ({ caFile, caPath }: TlsListener): boolean => caFile !== "" || caPath !== "";

/** True if calls between agents can use TLS. */
export const usesTlsBetweenAgents = ({ tls: { internalRpc, enrols } }: AgentConfig): boolean =>
  enrols || hasAuthority(internalRpc) || internalRpc.certFile !== "";

/** Names a setting that needs TLS from the platform. Null if there is none. */
export function tlsSettingInUse({ ports, tls, hubUrl }: AgentConfig): string | null {
  if (ports.https > 0) return "ports.https";
  if (ports.dnsTls > 0) return "ports.dns_tls";
  for (const block of [tls.internalRpc, tls.https]) {
    if (block.verifyIncoming) return "tls.verify_incoming";
    if (block.verifyOutgoing && !hubUrl.startsWith("https:"))
      return block.verifyServerHostname ? "tls.verify_server_hostname" : "tls.verify_outgoing";
    if (block.certFile !== "") return "tls.cert_file";
    if (hasAuthority(block)) return block.caFile === "" ? "tls.ca_path" : "tls.ca_file";
  }
  if (tls.isManaged) return "tls.managed";
  if (tls.forChecks) return "enable_agent_tls_for_checks";
  return tls.enrols ? "auto_encrypt.tls or auto_config.enabled" : null;
}

/** Checks that each TLS setting comes with the settings that it requires. The runtime validates the files. */
export function tlsRules(config: AgentConfig, errors: string[], warnings: string[]): void {
  const { tls, ports, hubUrl } = config;
  const { internalRpc: rpc, https } = tls;
  const hasCertificate = (block: TlsListener): boolean => block.certFile !== "" || tls.enrols || tls.isManaged;
  const verifying = (setting: string, block: TlsListener, needsCertificate: boolean): void => {
    if (!hasAuthority(block)) errors.push(`${setting} needs a CA: set ca_file or ca_path`);
    if (needsCertificate && !hasCertificate(block))
      errors.push(`${setting} needs a certificate: set cert_file and key_file`);
  };
  for (const [name, block] of [
    ["internal_rpc", rpc],
    ["https", https],
  ] as const) {
    if ((block.certFile === "") !== (block.keyFile === ""))
      errors.push(`tls.${name}: set both cert_file and key_file, or neither`);
    if (block.verifyIncoming) verifying(`tls.${name}.verify_incoming`, block, true);
  }
  if (tls.isManaged && (rpc.caFile === "" || !rpc.verifyServerHostname || !config.acl.enabled || config.dev))
    errors.push(
      'tls.managed needs ca_file, verify_server_hostname, ACLs and a data directory: keep the file of "init", and leave these on with a secret',
    );
  if (tls.isManaged && mayBootstrap(config) && config.secretDigest === "") errors.push(NO_BOOTSTRAP);
  if (tls.isManaged && tls.enrols)
    errors.push("tls.managed cannot be used with auto_encrypt.tls or auto_config.enabled");
  serverNameRules(config, errors, warnings);
  if (tls.verifyGossip) verifying("tls.internal_rpc.verify_gossip", rpc, true);
  // An HTTPS hub is verified against the system's CAs.
  if (rpc.verifyOutgoing && !hubUrl.startsWith("https:")) {
    const setting = `tls.internal_rpc.${rpc.verifyServerHostname ? "verify_server_hostname" : "verify_outgoing"}`;
    verifying(setting, rpc, false);
    for (const url of [hubUrl, config.witness?.address, ...config.remoteDatacenters.map(({ address }) => address)])
      if (url?.startsWith("http:")) errors.push(`${setting} forbids calls without TLS: use https instead of ${url}`);
  }
  if (ports.dnsTls > 0 && !hasCertificate(https))
    errors.push("ports.dns_tls needs a certificate: set cert_file and key_file in tls.defaults or tls.https");
  // Consul starts in this case, and its test helpers rely on that.
  if (ports.https > 0 && !hasCertificate(https))
    warnings.push("ports.https has no certificate, so every handshake will fail: set cert_file and key_file");
  if (config.server && rpc.verifyIncoming && !rpc.verifyServerHostname)
    warnings.push("any certificate from the CA can act as a server: set tls.internal_rpc.verify_server_hostname");
  if (config.server && rpc.verifyIncoming && !tls.verifyGossip && config.encrypt === "")
    warnings.push("verify_incoming does not protect gossip: set encrypt or tls.internal_rpc.verify_gossip");
}
