// The rows of TLS. Each listener's settings fall back to `tls.defaults`.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/tls
import type { SettingReader } from "../setting-reader.ts";
import {
  block,
  bool,
  computed,
  protects,
  reload,
  type RowContext,
  type RowGroup,
  type SettingRow,
  shown,
  string,
  strings,
} from "./row.ts";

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

/** `tls.internal_rpc`, `tls.https` or `tls.grpc`, with `tls.defaults` applied. */
export interface TlsListener {
  caFile: string;
  caPath: string;
  certFile: string;
  keyFile: string;
  minVersion: string;
  cipherSuites: string[];
  ecdhCurves: string[];
  verifyIncoming: boolean;
  verifyOutgoing: boolean;
  verifyServerHostname: boolean;
  useAutoCert: boolean;
}

/** TLS. */
export class TlsRows {
  tls: RowGroup<TlsBlockRows> = block(new TlsBlockRows());
  // ---- Encryption and TLS
  /** The name that checks expect in certificates, with `enable_agent_tls_for_checks`. */
  serverName: SettingRow<string> = string("server_name", { protects, shown });
}

class TlsBlockRows {
  internalRpc: SettingRow<TlsListener> = computed(internalRpc, [
    /** A PEM file of trusted CAs. */
    string("tls.{defaults,internal_rpc,https}.ca_file", { reload }),
    /** A directory of trusted CAs. */
    string("tls.{defaults,internal_rpc,https}.ca_path", { reload }),
    /** The agent's certificate, in PEM. */
    string("tls.{defaults,internal_rpc,https}.cert_file", { reload }),
    /** The certificate's private key, in PEM. */
    string("tls.{defaults,internal_rpc,https}.key_file", { reload }),
    /** The oldest TLS version allowed. */
    string("tls.defaults.tls_min_version", { default: "TLSv1_2", reload }),
    /** The oldest TLS version allowed. */
    string("tls.{internal_rpc,https}.tls_min_version", { reload }),
    /** The cipher suites allowed up to TLS 1.2, separated by commas. */
    string("tls.{defaults,internal_rpc,https}.tls_cipher_suites", { reload }),
    /** The curves allowed for key exchange, such as `X25519` and `P-384`. */
    strings("tls.{defaults,internal_rpc,https}.tls_ecdh_curves", { reload }),
    /** Requires a trusted certificate from callers. */
    bool("tls.{defaults,internal_rpc,https}.verify_incoming", { reload }),
    /** Never calls a server or gateway without TLS. */
    bool("tls.{defaults,internal_rpc}.verify_outgoing", { reload }),
    /** No effect on calls to other agents. Set it in `tls.defaults` or `tls.internal_rpc`. */
    bool("tls.https.verify_outgoing", { reload }),
    /** Requires servers to have a certificate for `server.<datacenter>.<domain>`. */
    bool("tls.{defaults,internal_rpc}.verify_server_hostname", { reload }),
    /** Refused. Set it in `tls.defaults` or `tls.internal_rpc`. */
    bool("tls.https.verify_server_hostname", { reload }),
    /** Refused. It applies only to gRPC, so set it in `tls.grpc`. */
    bool("tls.{defaults,internal_rpc,https}.use_auto_cert"),
  ]);
  grpc: SettingRow<TlsListener> = computed(grpc, [
    /** Overrides `tls.defaults` for `ports.grpc_tls`. */
    string("tls.grpc.{ca_file,ca_path,cert_file,key_file,tls_cipher_suites,tls_min_version}", { reload }),
    /** Overrides `tls.defaults` for `ports.grpc_tls`. */
    strings("tls.grpc.tls_ecdh_curves", { reload }),
    /** Requires a trusted certificate from callers. */
    bool("tls.grpc.verify_incoming", { reload }),
    /** Refused. Set it in `tls.defaults` or `tls.internal_rpc`. */
    bool("tls.grpc.verify_{outgoing,server_hostname}", { reload }),
    /** Without `cert_file`, uses the certificate from `init`, `auto_encrypt` or `auto_config`. */
    bool("tls.grpc.use_auto_cert", { reload }),
  ]);
  https: SettingRow<TlsListener> = computed(({ reader }) => listener(reader, "https"));
  // Not in Consul, whose gossip never uses TLS.
  /** Requires TLS and a certificate for gossip, in both directions. */
  verifyGossip: SettingRow<boolean> = bool("tls.internal_rpc.verify_gossip", { reload });
  /** Uses the keys that [`init`](../operating/init.md) created, and renews the agent's certificate. */
  isManaged: SettingRow<boolean> = bool("tls.managed", { protects });
  /** [More DNS names](../operating/init.md#your-own-dns-names) for the certificate of a server from `init`. */
  serverDnsNames: SettingRow<string[]> = strings("tls.server_dns_names", {
    protects,
    map: (names) => names.map((name) => name.toLowerCase().replace(/\.$/, "")),
  });
  // ---- Services, checks and watches
  /** Uses the agent's certificate and CA for checks. */
  forChecks: SettingRow<boolean> = bool("enable_agent_tls_for_checks", {
    protects,
    default: false,
    shown: "EnableAgentTLSForChecks",
  });
  /** This client agent gets its certificate from the servers. */
  enrols: SettingRow<boolean> = computed(
    ({ reader }) => reader.bool("auto_encrypt.tls") || reader.bool("auto_config.enabled"),
  );
  /** This server gives certificates to client agents. */
  allowsEnrolment: SettingRow<boolean> = computed(allowsEnrolment);
}

/** True if this server gives certificates to client agents. */
export function allowsEnrolment({ reader }: RowContext): boolean {
  return reader.bool("auto_encrypt.allow_tls") || reader.bool("auto_config.authorization.enabled");
}

/** As the first listener, it also checks the keys that all share. */
function internalRpc({ reader }: RowContext): TlsListener {
  if (reader.has("tls.grpc.verify_outgoing")) reader.errors.push("verify_outgoing is not valid in the tls.grpc stanza");
  if (reader.has("tls.grpc.verify_server_hostname") || reader.has("tls.https.verify_server_hostname")) {
    reader.errors.push("verify_server_hostname is only valid in the tls.defaults and tls.internal_rpc stanzas");
  }
  if (["defaults", "https", "internal_rpc"].some((name) => reader.has(`tls.${name}.use_auto_cert`))) {
    reader.errors.push("use_auto_cert is only valid in the tls.grpc stanza");
  }
  checkVersion(reader, "defaults");
  checkSuites(reader, "defaults", version(reader, "defaults"));
  const settings = listener(reader, "internal_rpc");
  // Host name verification is meaningless without TLS (CVE-2018-19653).
  settings.verifyOutgoing ||= settings.verifyServerHostname;
  return settings;
}

const grpc = ({ reader }: RowContext): TlsListener => ({ ...listener(reader, "grpc"), verifyOutgoing: false });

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
