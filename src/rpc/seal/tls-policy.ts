// Decides what another agent may do, given what it proved in the TLS handshake. The runtime checks this policy for
// every call, including each call on a stream.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/tls
import type { AgentConfig } from "../../config/config-types.ts";

/** Where a client agent asks for its certificate. Only this call needs no certificate, but it always needs TLS. */
export const ENROLL_PATH = "/rpc/1/enroll";

/** The HTTP status of a call that this policy refuses. The body says why. nginx uses the same status. */
export const CERTIFICATE_REQUIRED = 496;

const GOSSIP_PREFIX = "/gossip/";
const WAN_PATH = "/gossip/1/wan";
/** Calls that only the servers of one datacenter make to each other. */
const SERVERS_ONLY = /^\/raft\/|^\/rpc\/1\/(?:hello|backup-proof|read-index|call|restore)$/;
/** Captures the path of a SPIFFE ID in the trust domain of the servers' own CA. */
const ISSUED_ID = /^spiffe:\/\/[^/]+\.consul(\/.*)$/i;

/**
 * Starts the URI in a client agent's certificate that says how many lock-outs came before it was issued. A lock-out
 * revokes a compromised node.
 */
export const GENERATION_URI = "urn:proconsul:generation:";

/** What the other end of a connection has proved. */
export type PeerCredential =
  | { readonly kind: "plain" | "anonymous"; readonly why: string }
  | {
      readonly kind: "verified";
      /** In lower case. */
      readonly dnsNames: readonly string[];
      readonly uris: readonly string[];
      /** The certificate was signed by a root that was added at run time. */
      readonly isIssued: boolean;
    };

/** The credential of a connection without TLS. */
export const PLAIN: PeerCredential = { kind: "plain", why: "it did not use TLS" };

/** Returns why an incoming call is refused, or null. */
export function callerRefusal(config: AgentConfig, caller: PeerCredential, path: string): string | null {
  if (path.startsWith(GOSSIP_PREFIX)) return gossipRefusal(config, caller, path);
  if (path === ENROLL_PATH) {
    if (caller.kind === "plain") return "enrolment requires TLS";
    if (config.tls.allowsEnrolment || config.tls.isManaged) return null;
  }
  if (!config.tls.internalRpc.verifyIncoming) return null;
  const needsServer = SERVERS_ONLY.test(path);
  const why = needsServer ? whyNotServer(config, caller, config.datacenter) : whyNotAgent(caller);
  return why === null ? null : `verify_incoming refuses the caller: ${why}`;
}

/** Returns why a peer that this agent dialled is not accepted as a server of `datacenter`, or null. */
export function serverRefusal(config: AgentConfig, peer: PeerCredential, datacenter: string): string | null {
  return whyNotServer(config, peer, datacenter);
}

/** Returns why this agent does not gossip with a peer, in either direction, or null. */
export function gossipRefusal(config: AgentConfig, peer: PeerCredential, path: string): string | null {
  if (!config.tls.verifyGossip) return null;
  const needsServer = path === WAN_PATH;
  const why = needsServer ? whyNotServer(config, peer, null) : whyNotAgent(peer);
  return why === null ? null : `verify_gossip refuses the member: ${why}`;
}

/** The name in the certificates of a datacenter's servers. */
export const serverName = ({ domain }: AgentConfig, datacenter: string): string =>
  `server.${datacenter}.${domain.replace(/\.$/, "")}`.toLowerCase();

const isIssued = (peer: PeerCredential & { kind: "verified" }): boolean =>
  peer.isIssued || peer.uris.some((uri) => ISSUED_ID.test(uri));

/** The servers' CA also signs for services, which are not agents. */
function whyNotAgent(peer: PeerCredential): string | null {
  if (peer.kind !== "verified") return peer.why;
  if (!isIssued(peer)) return null;
  const isAgent = peer.uris.length === 1 && ISSUED_ID.exec(peer.uris[0] as string)?.[1]?.startsWith("/agent/");
  return isAgent ? null : "its certificate was not issued to an agent";
}

/** @param datacenter null accepts a server of any datacenter */
function whyNotServer(config: AgentConfig, peer: PeerCredential, datacenter: string | null): string | null {
  if (peer.kind !== "verified") return peer.why;
  // Clients choose the DNS names in the certificates that they request.
  if (isIssued(peer)) return "its certificate was issued automatically, so it cannot belong to a server";
  if (!config.tls.internalRpc.verifyServerHostname) return null;
  for (const name of peer.dnsNames) {
    const expected = serverName(config, datacenter ?? name.split(".")[1] ?? "");
    if (name === expected || name === expected.replace("server", "*")) return null;
  }
  const expected = serverName(config, datacenter ?? "<datacenter>");
  return `its certificate is valid for ${peer.dnsNames.join(", ") || "no DNS name"}, not ${expected}`;
}
