// The rows of the CA, enrolment, intentions, and the data that the agent writes to the store.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/service-mesh
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/auto-config
import type { KVRuleSetting, UserMap } from "../../types/records.ts";
import { kvReplicationOf } from "../kv-replication.ts";
import { plainObject, type RawObject } from "../syntax/raw-value.ts";
import { datacenterOf } from "./node-and-ports.ts";
import type { RowGroup, SettingRow, RowContext } from "./row.ts";
import {
  block,
  bool,
  computed,
  duration,
  object,
  objects,
  oneOf,
  protects,
  reload,
  secret,
  shown,
  string,
  stringMap,
  strings,
} from "./row.ts";
import { allowsEnrolment } from "./tls.ts";

/** How a server checks intro tokens. `method` is the `Config` of a JWT auth method. */
interface Authorization {
  method: UserMap<unknown>;
  assertions: string[];
}

/** The CA, intentions, config entries and replicated keys. */
export class MeshRows {
  connect: RowGroup<ConnectRows> = block(new ConnectRows(), "Connect");
  // ---- Certificate authority and intentions
  /** The result if no [intention](../intentions.md) matches. Default: `acl.default_policy`. */
  defaultIntentionPolicy: SettingRow<string> = string("default_intention_policy", {
    protects,
    shown,
    map: oneOf(["", "allow", "deny"], 'default_intention_policy must be "allow" or "deny", not'),
  });
  /** Applies [central defaults](../intentions.md#central-defaults) when a proxy reads its registration. */
  enableCentralServiceConfig: SettingRow<boolean> = bool("enable_central_service_config", { default: true, shown });
  enrolment: RowGroup<EnrolmentRows> = block(new EnrolmentRows());
  // ---- Servers
  // Plain data, which the config entry endpoint interprets.
  /** Config entries that the primary creates if they are missing. */
  configEntries: SettingRow<RawObject[]> = objects("config_entries.bootstrap", {
    protects,
    shown: "ConfigEntryBootstrap",
  });
  // ---- Other datacenters
  // Not in Consul.
  /** [Key prefixes to replicate](../operating/replication.md#kv-replication) from other datacenters. */
  kvReplication: SettingRow<KVRuleSetting[]> = objects("kv_replication", {
    reload,
    map: (rules, context) => kvReplicationOf(rules, datacenterOf(context), context.reader.errors),
  });
}

class ConnectRows {
  // ---- Certificate authority and intentions
  /** Enables the service CA and intentions. */
  enabled: SettingRow<boolean> = bool("connect.enabled", {
    protects,
    dev: true,
    shown,
    map: (isOn, context) => isOn || allowsEnrolment(context),
  });
  // The two ranges are read only when the first address is assigned.
  /** The range of [virtual IPs](../intentions.md#virtual-ips). Default: `240.0.0.0/4`. */
  virtualIpCidrV4: SettingRow<string> = string("connect.virtual_ip_cidr_v4", {
    shown: "ConnectVirtualIPCIDRv4",
    map: (range) => range || "240.0.0.0/4",
  });
  /** The range if the leader advertises an IPv6 address. Default: `2000::/3`. */
  virtualIpCidrV6: SettingRow<string> = string("connect.virtual_ip_cidr_v6", {
    shown: "ConnectVirtualIPCIDRv6",
    map: (range) => range || "2000::/3",
  });
  // This and `caConfig` apply only when the CA is created. Later changes go through the API.
  /** The CA provider. Only `consul` is supported. */
  caProvider: SettingRow<string> = string("connect.ca_provider", { map: (name) => name || "consul" });
  /** The CA's initial configuration. */
  caConfig: SettingRow<RawObject> = object("connect.ca_config", {
    shown: "ConnectCAConfig",
    map: (all) => plainObject(all),
  });
  // Not in Consul, which stores the key in the clear. The first secret encrypts. Without any, the servers make one.
  /** Secrets that encrypt the CA's private key in the store. */
  caSecrets: SettingRow<string[]> = strings("connect.ca_secrets", { protects });
}

/** `auto_encrypt` and `auto_config`, by which client agents get certificates and settings from the servers. */
class EnrolmentRows {
  /** How this client agent gets its first certificate. Null if it asks for none. */
  mode: SettingRow<"auto_encrypt" | "auto_config" | null> = computed(mode, [
    /** Gets this client agent's [certificate](../operating/certificates.md) from the servers. */
    bool("auto_encrypt.tls", { protects, shown: "AutoEncryptTLS" }),
    /** Gets this client agent's certificate, token and settings from the servers. */
    bool("auto_config.enabled", { protects, shown: "AutoConfig.Enabled" }),
  ]);
  /** Lets this server issue certificates to client agents. */
  allowsAutoEncrypt: SettingRow<boolean> = bool("auto_encrypt.allow_tls", { protects, shown: "AutoEncryptAllowTLS" });
  dnsNames: SettingRow<string[]> = computed(moreNames("dns"), [
    /** More names or addresses for the certificate. */
    strings("auto_encrypt.dns_san", { shown: "AutoEncryptDNSSAN" }),
    /** More names or addresses for the certificate. */
    strings("auto_config.dns_sans"),
  ]);
  ipAddresses: SettingRow<string[]> = computed(moreNames("ip"), [
    /** More names or addresses for the certificate. */
    strings("auto_encrypt.ip_san", { shown: "AutoEncryptIPSAN" }),
    /** More names or addresses for the certificate. */
    strings("auto_config.ip_sans"),
  ]);
  /** The JWT that identifies this agent. */
  introToken: SettingRow<string> = secret("auto_config.intro_token", { shown: "AutoConfig.IntroToken" });
  /** A file with that JWT. */
  introTokenFile: SettingRow<string> = string("auto_config.intro_token_file");
  /** The servers to ask. */
  serverAddresses: SettingRow<string[]> = strings("auto_config.server_addresses");
  /** Null if this server accepts no intro tokens. */
  authorization: SettingRow<Authorization | null> = computed(authorization, [
    /** Lets this server answer `auto_config` requests. */
    bool("auto_config.authorization.enabled", { protects }),
    /** Where to find the keys that sign JWTs. */
    string("auto_config.authorization.static.{oidc_discovery,jwks}_url", { protects }),
    /** The CA certificate for that URL, in PEM. */
    string("auto_config.authorization.static.{oidc_discovery,jwks}_ca_cert", { protects }),
    /** The public keys that sign JWTs, in PEM. */
    strings("auto_config.authorization.static.jwt_validation_pub_keys", { protects }),
    /** The signature algorithms allowed. */
    strings("auto_config.authorization.static.jwt_supported_algs", { protects }),
    /** The required `iss` claim. */
    string("auto_config.authorization.static.bound_issuer", { protects }),
    /** The accepted `aud` claims. */
    strings("auto_config.authorization.static.bound_audiences", { protects }),
    /** Names the claims that assertions can use. */
    stringMap("auto_config.authorization.static.{,list_}claim_mappings", { protects }),
    /** Filter expressions that the claims must satisfy. */
    strings("auto_config.authorization.static.claim_assertions", { protects }),
    /** A tolerance for checking the JWT's times. */
    duration("auto_config.authorization.static.{expiration,not_before,clock_skew}_leeway", { protects }),
  ]);
}

function mode({ reader }: RowContext): "auto_encrypt" | "auto_config" | null {
  return reader.bool("auto_config.enabled") ? "auto_config" : reader.bool("auto_encrypt.tls") ? "auto_encrypt" : null;
}

function moreNames(kind: "dns" | "ip"): (context: RowContext) => string[] {
  return ({ reader }) =>
    reader.strings(reader.bool("auto_config.enabled") ? `auto_config.${kind}_sans` : `auto_encrypt.${kind}_san`);
}

function authorization({ reader }: RowContext): Authorization | null {
  if (!reader.bool("auto_config.authorization.enabled")) return null;
  const get = (name: string): unknown => reader.settings.get(`auto_config.authorization.static.${name}`);
  return {
    method: {
      JWTValidationPubKeys: get("jwt_validation_pub_keys"),
      JWKSURL: get("jwks_url"),
      JWKSCACert: get("jwks_ca_cert"),
      OIDCDiscoveryURL: get("oidc_discovery_url"),
      OIDCDiscoveryCACert: get("oidc_discovery_ca_cert"),
      JWTSupportedAlgs: get("jwt_supported_algs"),
      BoundIssuer: get("bound_issuer"),
      BoundAudiences: get("bound_audiences"),
      ExpirationLeeway: get("expiration_leeway"),
      NotBeforeLeeway: get("not_before_leeway"),
      ClockSkewLeeway: get("clock_skew_leeway"),
      ClaimMappings: get("claim_mappings"),
      ListClaimMappings: get("list_claim_mappings"),
    },
    assertions: reader.strings("auto_config.authorization.static.claim_assertions"),
  };
}
