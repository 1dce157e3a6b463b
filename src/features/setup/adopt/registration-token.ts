// The token with which an adopted server goes on syncing what was registered at it without one.
import { policyHash, tokenHash } from "../../../acl/hash.ts";
import type { AclPolicy, AclToken } from "../../../types/acl.ts";
import type { Unindexed } from "../../../types/records.ts";
import { uuid } from "../../../util/bytes.ts";
import type { SigningHost } from "../agent-ca.ts";

/** The policy's ID is the node's, so that a founding that starts over finds it. */
export function registrationAccess(
  { nodeId, nodeName }: { readonly nodeId: string; readonly nodeName: string },
  SecretID: string,
  host: SigningHost,
): { policy: Unindexed<AclPolicy>; token: Unindexed<AclToken> } {
  const Description = `Registers the services and checks that ${nodeName} had before init adopted it`;
  // Alias checks read other nodes, and gateways and proxies need the rest.
  const Rules = `node "${nodeName}" { policy = "write" }
node_prefix "" { policy = "read" }
service_prefix "" { policy = "write" }
query_prefix "" { policy = "read" }
mesh = "write"
`;
  const policy = { ID: nodeId, Name: "adopted-registrations", Description, Rules };
  const token = { Description, Policies: [{ ID: policy.ID, Name: policy.Name }], Local: true };
  return {
    policy: { ...policy, Hash: policyHash(policy) },
    token: { AccessorID: uuid(host.random(16)), SecretID, ...token, CreateTime: host.wall(), Hash: tokenHash(token) },
  };
}
