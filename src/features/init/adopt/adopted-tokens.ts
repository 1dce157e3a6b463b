// The tokens with which an adopted server goes on with what it did without one: syncing registrations, and watching.
import { sha256 } from "@noble/hashes/sha2.js";
import { GLOBAL_MANAGEMENT_ID } from "../../../acl/builtin.ts";
import { policyHash, tokenHash } from "../../../acl/hash.ts";
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import type { AclPolicy, StoredToken } from "../../../types/acl.ts";
import type { Unindexed } from "../../../types/records.ts";
import { utf8, uuid } from "../../../util/bytes.ts";
import type { SigningHost } from "../keys/agent-ca.ts";
import type { WatchToken } from "./watch-token.ts";

/**
 * A token with a policy of its own. The policy's ID comes from the node's, so a bootstrap that starts over finds it.
 */
export interface AdoptedAccess {
  readonly policy: Unindexed<AclPolicy>;
  readonly token: Unindexed<StoredToken>;
}

interface AdoptedNode {
  readonly nodeId: string;
  readonly nodeName: string;
}

/** Matches both descriptions below. Stores hold them, so they must not be reworded. */
const DESCRIBED = /^(?:Registers the services and checks|Reads for the watches) that (.+) had before init adopted it$/;

/** For the services and checks. */
export function registrationAccess(
  { nodeId, nodeName }: AdoptedNode,
  SecretID: string,
  host: SigningHost,
): AdoptedAccess {
  const Description = `Registers the services and checks that ${nodeName} had before init adopted it`;
  // Alias checks read other nodes, and gateways and proxies need the rest.
  const Rules = `node "${nodeName}" { policy = "write" }
node_prefix "" { policy = "read" }
service_prefix "" { policy = "write" }
query_prefix "" { policy = "read" }
mesh = "write"
`;
  return accessBy({ ID: nodeId, Name: "adopted-registrations", Description, Rules }, SecretID, host);
}

/** For the watches. */
export function watchAccess(
  { nodeId, nodeName }: AdoptedNode,
  { secret, rules }: WatchToken,
  host: SigningHost,
): AdoptedAccess {
  const ID = uuid(sha256(utf8(`watches of ${nodeId}`)).slice(0, 16));
  const Description = `Reads for the watches that ${nodeName} had before init adopted it`;
  return accessBy({ ID, Name: "adopted-watches", Description, Rules: rules }, secret, host);
}

function accessBy(
  policy: Pick<AclPolicy, "ID" | "Name" | "Description" | "Rules">,
  SecretID: string,
  host: SigningHost,
): AdoptedAccess {
  const token = { Description: policy.Description, Policies: [{ ID: policy.ID, Name: policy.Name }], Local: true };
  return {
    policy: { ...policy, Hash: policyHash(policy) },
    token: { AccessorID: uuid(host.random(16)), SecretID, ...token, CreateTime: host.wall(), Hash: tokenHash(token) },
  };
}

/**
 * The tokens that its adoption gave to a node. The store records no purpose for them, so their description or their
 * policy's tells. A clone has those too, but only the bootstrap makes tokens before the built-in policies.
 */
export function adoptedTokensOf(state: StateStore, node: string): StoredToken[] {
  const namesNode = (record: { readonly Description: string } | null): boolean => {
    const name = DESCRIBED.exec(record?.Description ?? "")?.[1];
    return name !== undefined && fold(name) === fold(node);
  };
  const foundedAt = state.aclPolicy(GLOBAL_MANAGEMENT_ID).value?.CreateIndex ?? 0;
  const hasItsPolicy = ({ Policies = [] }: StoredToken): boolean =>
    Policies.some(({ ID }) => namesNode(state.aclPolicy(ID).value));
  const first = state.aclTokens().value.filter(({ Local, CreateIndex }) => Local && CreateIndex < foundedAt);
  return first.filter((token) => namesNode(token) || hasItsPolicy(token));
}
