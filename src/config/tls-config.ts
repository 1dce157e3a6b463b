// The `tls` block: each listener's settings, falling back to `tls.defaults`.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/tls
import type { AgentConfig, TlsListener } from "./config-types.ts";
import type { SettingReader } from "./setting-reader.ts";

const versions = ["TLS_AUTO", "TLSv1_0", "TLSv1_1", "TLSv1_2", "TLSv1_3"];
const cipherSuites = new Set([
  "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
  "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
  "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
  "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
  "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
  "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
  "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
  "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
  "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
  "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
]);

/** Builds the settings of the three listeners, adding any errors to the reader. */
export function tlsConfig(reader: SettingReader): AgentConfig["tls"] {
  if (reader.has("tls.grpc.verify_outgoing")) reader.errors.push("verify_outgoing is not valid in the tls.grpc stanza");
  if (reader.has("tls.grpc.verify_server_hostname") || reader.has("tls.https.verify_server_hostname")) {
    reader.errors.push("verify_server_hostname is only valid in the tls.defaults and tls.internal_rpc stanzas");
  }
  if (["defaults", "https", "internal_rpc"].some((name) => reader.has(`tls.${name}.use_auto_cert`))) {
    reader.errors.push("use_auto_cert is only valid in the tls.grpc stanza");
  }
  checkVersion(reader, "defaults");
  checkSuites(reader, "defaults", version(reader, "defaults"));
  const internalRpc = listener(reader, "internal_rpc");
  // Host name verification is meaningless without TLS (CVE-2018-19653).
  internalRpc.verifyOutgoing ||= internalRpc.verifyServerHostname;
  const grpc = listener(reader, "grpc");
  grpc.verifyOutgoing = false;
  return {
    internalRpc,
    https: listener(reader, "https"),
    grpc,
    verifyGossip: reader.bool("tls.internal_rpc.verify_gossip"),
    forChecks: reader.bool("enable_agent_tls_for_checks"),
    enrols: reader.bool("auto_encrypt.tls") || reader.bool("auto_config.enabled"),
    allowsEnrolment: reader.bool("auto_encrypt.allow_tls") || reader.bool("auto_config.authorization.enabled"),
  };
}

const hasAuthority = ({ caFile, caPath }: TlsListener): boolean => caFile !== "" || caPath !== "";

/** True if calls between agents can use TLS. */
export const usesTlsBetweenAgents = ({ tls: { internalRpc, enrols } }: AgentConfig): boolean =>
  enrols || hasAuthority(internalRpc) || internalRpc.certFile !== "";

/** Names a setting that needs TLS from the platform. Null if there is none. */
export function tlsSettingInUse({ ports, tls, anchor }: AgentConfig): string | null {
  if (ports.https > 0) return "ports.https";
  if (ports.dnsTls > 0) return "ports.dns_tls";
  for (const block of [tls.internalRpc, tls.https]) {
    if (block.verifyIncoming) return "tls.verify_incoming";
    if (block.verifyOutgoing && !anchor.startsWith("https:"))
      return block.verifyServerHostname ? "tls.verify_server_hostname" : "tls.verify_outgoing";
    if (block.certFile !== "") return "tls.cert_file";
    if (hasAuthority(block)) return block.caFile === "" ? "tls.ca_path" : "tls.ca_file";
  }
  if (tls.forChecks) return "enable_agent_tls_for_checks";
  return tls.enrols ? "auto_encrypt.tls or auto_config.enabled" : null;
}

/** Checks that each TLS setting comes with the settings that it requires. The runtime validates the files. */
export function tlsRules(config: AgentConfig, errors: string[], warnings: string[]): void {
  const { tls, ports, anchor } = config;
  const { internalRpc: rpc, https } = tls;
  const hasCertificate = (block: TlsListener): boolean => block.certFile !== "" || tls.enrols;
  const verifying = (setting: string, block: TlsListener, needsCertificate: boolean): void => {
    if (!hasAuthority(block)) errors.push(`${setting} needs an authority: set ca_file or ca_path`);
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
  if (tls.verifyGossip) verifying("tls.internal_rpc.verify_gossip", rpc, true);
  // An HTTPS anchor is verified against the system's authorities.
  if (rpc.verifyOutgoing && !anchor.startsWith("https:")) {
    const setting = `tls.internal_rpc.${rpc.verifyServerHostname ? "verify_server_hostname" : "verify_outgoing"}`;
    verifying(setting, rpc, false);
    for (const url of [anchor, config.witness?.address, ...config.remoteDatacenters.map(({ address }) => address)])
      if (url?.startsWith("http:")) errors.push(`${setting} forbids calls without TLS: use https instead of ${url}`);
  }
  if (ports.dnsTls > 0 && !hasCertificate(https))
    errors.push("ports.dns_tls needs a certificate: set cert_file and key_file in tls.defaults or tls.https");
  // Consul starts in this case, and its test helpers rely on that.
  if (ports.https > 0 && !hasCertificate(https))
    warnings.push("ports.https has no certificate, so every handshake will fail: set cert_file and key_file");
  if (config.server && rpc.verifyIncoming && !rpc.verifyServerHostname)
    warnings.push("any certificate of the authority can act as a server: set tls.internal_rpc.verify_server_hostname");
  if (config.server && rpc.verifyIncoming && !tls.verifyGossip && config.encrypt === "")
    warnings.push("verify_incoming does not protect gossip: set encrypt or tls.internal_rpc.verify_gossip");
}

function listener(reader: SettingReader, name: "internal_rpc" | "https" | "grpc"): TlsListener {
  const from = (key: string): string => `tls.${reader.has(`tls.${name}.${key}`) ? name : "defaults"}.${key}`;
  const text = (key: string): string => reader.string(from(key));
  const bool = (key: string): boolean => reader.bool(from(key));
  checkVersion(reader, name);
  const minVersion = reader.has(`tls.${name}.tls_min_version`) ? version(reader, name) : version(reader, "defaults");
  if (reader.has(`tls.${name}.tls_cipher_suites`)) checkSuites(reader, name, minVersion);
  return {
    caFile: text("ca_file"),
    caPath: text("ca_path"),
    certFile: text("cert_file"),
    keyFile: text("key_file"),
    minVersion,
    // Inherited suites that do not apply to this version are silently dropped.
    cipherSuites: minVersion === "TLSv1_3" ? [] : suites(text("tls_cipher_suites")),
    ecdhCurves: [...reader.strings(from("tls_ecdh_curves"))],
    verifyIncoming: bool("verify_incoming"),
    verifyOutgoing: bool("verify_outgoing"),
    verifyServerHostname: name === "internal_rpc" && bool("verify_server_hostname"),
    useAutoCert: name === "grpc" && reader.bool("tls.grpc.use_auto_cert"),
  };
}

function version(reader: SettingReader, name: string): string {
  return reader.string(`tls.${name}.tls_min_version`) || "TLS_AUTO";
}

function checkVersion(reader: SettingReader, name: string): void {
  const given = version(reader, name);
  if (versions.includes(given)) return;
  reader.errors.push(
    `tls.${name}.tls_min_version: invalid TLS version: no matching TLS version found for ${given}, ` +
      `please specify one of [${versions.join(", ")}]`,
  );
}

function suites(text: string): string[] {
  return text.trim() === "" ? [] : text.trim().split(",");
}

function checkSuites(reader: SettingReader, name: string, minVersion: string): void {
  const key = `tls.${name}.tls_cipher_suites`;
  const given = suites(reader.string(key));
  const unknown = given.filter((suite) => !cipherSuites.has(suite));
  if (reader.has(key) && minVersion === "TLSv1_3") {
    reader.errors.push(`${key}: TLS 1.3 cipher suites are not configurable`);
  } else if (unknown.length > 0) {
    reader.errors.push(
      `${key}: invalid TLS cipher suites: no matching Consul Agent TLS cipher suite found for ${unknown.join(",")}`,
    );
  }
}
