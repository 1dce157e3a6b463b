// The tokens that `init` and invitations give to machines.
import { GLOBAL_MANAGEMENT_ID } from "../../acl/builtin.ts";
import { tokenHash } from "../../acl/hash.ts";
import { POLICY_TEMPLATES } from "../../acl/templates.ts";
import type { AclNodeIdentity, AclToken } from "../../types/acl.ts";
import type { Unindexed } from "../../types/records.ts";
import { uuid } from "../../util/bytes.ts";
import { quote } from "../../util/quote.ts";
import type { SigningHost } from "./agent-ca.ts";
import type { JoinTokens } from "./join-and-renew-calls.ts";

/** Whose token it is. `origin` says in its description where it came from. */
export interface TokenHolder {
  readonly node: string;
  readonly datacenter: string;
  readonly origin: string;
}

/** A new token of one kind. */
export function newToken(
  kind: keyof JoinTokens,
  { node, datacenter, origin }: TokenHolder,
  host: SigningHost,
  SecretID: string = uuid(host.random(16)),
): Unindexed<AclToken> {
  const { TemplateID, TemplateName } = POLICY_TEMPLATES.get("builtin/dns")!;
  const fields = {
    agent: {
      Description: `Agent token of node ${quote(node)}, from ${origin}`,
      NodeIdentities: [{ NodeName: node, Datacenter: datacenter }],
      Local: true,
    },
    dns: {
      Description: `DNS token of node ${quote(node)}, from ${origin}`,
      TemplatedPolicies: [{ TemplateID, TemplateName }],
      Local: true,
    },
    // Replicating tokens needs acl = "write", which can grant itself everything else.
    replication: {
      Description: `Replication token of datacenter ${quote(datacenter)}, from ${origin}`,
      Policies: [{ ID: GLOBAL_MANAGEMENT_ID, Name: "global-management" }],
      Local: false,
    },
  }[kind];
  return { AccessorID: uuid(host.random(16)), SecretID, ...fields, CreateTime: host.wall(), Hash: tokenHash(fields) };
}

/** What tells a machine's token from others. Stored tokens and those of the HTTP API both have it. */
type Described = Pick<AclToken, "Description" | "Local"> & {
  readonly NodeIdentities?: readonly AclNodeIdentity[] | null | undefined;
};

const DESCRIBED = /^(Agent|DNS) token of node "([^"\\]+)", from (?:init|invitation [\da-f-]{36})(?:; node gone: .*)?$/;

/**
 * The node, in lower case, for which `init` or an invitation made a token, or null. Only the description says so: an
 * operator who changes it takes the token over.
 */
export function machineOf({ Description, Local, NodeIdentities }: Described, datacenter: string): string | null {
  const [, kind, name] = (Local && DESCRIBED.exec(Description)) || [];
  if (name === undefined) return null;
  const node = name.toLowerCase();
  const isOwn = (each: AclNodeIdentity): boolean =>
    each.NodeName.toLowerCase() === node && each.Datacenter === datacenter;
  return kind === "DNS" || NodeIdentities?.some(isOwn) === true ? node : null;
}

/** True for a token of any kind that `init` or an invitation made, in any datacenter. */
export const isFromInit = ({ Description }: Described): boolean =>
  DESCRIBED.test(Description) || /^Replication token of datacenter "[^"]+", from invitation /.test(Description);

/** Picks the agent and DNS tokens that `init` or invitations made for a node, from the tokens of its datacenter. */
export function machineTokensOf<T extends Described>(tokens: readonly T[], node: string, datacenter: string): T[] {
  return tokens.filter((token) => machineOf(token, datacenter) === node.toLowerCase());
}

/** True for the token with which another datacenter copies this one's ACLs, if an invitation made it. */
export const isReplicationToken = ({ Description }: Described): boolean =>
  Description.startsWith("Replication token of datacenter ");
