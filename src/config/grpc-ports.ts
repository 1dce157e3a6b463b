// Decides whether a gRPC port may open. It hands out the private keys of services, as the HTTP API does. So a port that
// is on only by default never lets in a client that the HTTP API keeps out. The agent is of use without the port, so
// nothing here is an error.
import { isLoopback } from "../util/ip-address.ts";
import type { AgentConfig, ListenAddress } from "./config-types.ts";

/** The two gRPC ports, by their fields in `ports` and `addresses`. */
export type GrpcPort = "grpc" | "grpcTls";

/** What to do with one address. */
export interface GrpcVerdict {
  readonly opens: boolean;
  readonly warning: string | null;
}

/** The HTTP route that hands out a service's certificate and private key. */
const LEAF_PATH = "/v1/agent/connect/ca/leaf/";
const DEV_PORT = 8502;

/** The port's key in a configuration file. */
export const grpcSetting = (port: GrpcPort): string => (port === "grpc" ? "ports.grpc" : "ports.grpc_tls");

/** True if nobody has asked for this port: it is a server's 8503, or the 8502 of `-dev`. */
export const isDefaultGrpcPort = ({ dev, ports, settings }: AgentConfig, port: GrpcPort): boolean =>
  port === "grpc" ? dev && ports.grpc === DEV_PORT : !settings.has("ports.grpc_tls");

/**
 * Decides whether the port opens at this address, and what to warn of.
 * @param reloaded the newest configuration, because a reload changes what TLS verifies
 */
export function grpcVerdict(
  config: AgentConfig,
  port: GrpcPort,
  at: ListenAddress,
  { tls }: AgentConfig = config,
): GrpcVerdict {
  const setting = grpcSetting(port);
  const isDefault = isDefaultGrpcPort(config, port);
  const closed = (why: string): GrpcVerdict => ({
    opens: false,
    warning: isDefault ? null : `${setting} stays closed, because ${why}`,
  });
  const { certFile, useAutoCert, verifyIncoming, caFile, caPath } = tls.grpc;
  if (port === "grpcTls" && certFile === "" && !(useAutoCert && (tls.enrols || tls.isManaged)))
    return closed(
      tls.enrols || tls.isManaged
        ? "it has no certificate: set tls.grpc.use_auto_cert, or cert_file and key_file"
        : "it has no certificate: set cert_file and key_file in tls.defaults or tls.grpc",
    );
  const verifies = port === "grpcTls" && verifyIncoming;
  if (verifies && caFile === "" && caPath === "") return closed("tls.grpc.verify_incoming needs ca_file or ca_path");
  // A socket file has its own permissions.
  if (at.type === "unix" || servesLeaves(config, at.host, verifies || !tls.https.verifyIncoming))
    return { opens: true, warning: null };
  if (isDefault) return { opens: false, warning: null };
  if (verifies || (config.acl.enabled && config.acl.defaultPolicy === "deny")) return { opens: true, warning: null };
  const warning =
    `${setting} on ${at.host} is less protected than the HTTP API, and ACLs do not deny by default: whoever reaches it ` +
    "can get any service's private key. Set it to -1, use only ports.grpc_tls with tls.grpc.verify_incoming, " +
    'or set acl { enabled = true, default_policy = "deny" }';
  return { opens: true, warning };
}

/**
 * True if a client at this address can already ask the HTTP API for a service's private key.
 * @param passesHttps whether the HTTPS port counts too. It does not if it demands a client certificate and the gRPC
 * port does not.
 */
function servesLeaves({ addresses, httpConfig }: AgentConfig, host: string, passesHttps: boolean): boolean {
  if (httpConfig.blockEndpoints.some((prefix) => LEAF_PATH.startsWith(prefix) || prefix.startsWith(LEAF_PATH)))
    return false;
  return [...addresses.http, ...(passesHttps ? addresses.https : [])].some(
    (api) =>
      api.type === "tcp" &&
      (api.host === host || api.host === "::" || api.host === "0.0.0.0" || (isLoopback(api.host) && isLoopback(host))),
  );
}
