// A Worker that is connected to other datacenters serves only callers with a valid token.
import { ANONYMOUS_ACCESSOR_ID } from "../../../src/acl/builtin.ts";
import type { Agent } from "../../../src/agent/agent.ts";
import { REPLICA_PATH } from "../replica/replica-protocol.ts";
import { hasExternalDatacenters } from "./agent-settings.ts";
import { rightsOf } from "./token-rights.ts";
import { tunnelsOf } from "./tunnel-sockets.ts";

/**
 * These paths need no token: a client that logs in has none yet, and a replica sends a token with each query.
 * A readiness probe never leaves this datacenter.
 */
export const TOKENLESS_PATHS: readonly string[] = ["/v1/acl/login", REPLICA_PATH, "/v1/status/ready"];

/**
 * True if a request must be refused for lack of a valid token. A forwarded request is authorized by the datacenter that
 * runs it. Without this check, anyone could use the public Worker to reach a connected datacenter that has ACLs off.
 */
export async function lacksRequiredToken(agent: Agent, token: string): Promise<boolean> {
  if (!agent.gate.isOn || !(hasExternalDatacenters(agent.config) || tunnelsOf.has(agent))) return false;
  const known = token === "" ? null : (await rightsOf(agent, token))?.token;
  return !known || known.accessorId === ANONYMOUS_ACCESSOR_ID;
}
