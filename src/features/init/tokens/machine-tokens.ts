// The tokens that `init` and invitations give to machines.
import { GLOBAL_MANAGEMENT_ID } from "../../../acl/builtin.ts";
import { tokenHash } from "../../../acl/hash.ts";
import { POLICY_TEMPLATES } from "../../../acl/templates.ts";
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import type { StoredToken } from "../../../types/acl.ts";
import type { Unindexed } from "../../../types/records.ts";
import { uuid } from "../../../util/bytes.ts";
import { quote } from "../../../util/quote.ts";
import type { SigningHost } from "../keys/agent-ca.ts";
import type { JoinTokens } from "../joining/join-and-renew-calls.ts";

/** Whose token it is. `origin` says in its description where it came from. */
export interface TokenHolder {
  readonly node: string;
  readonly datacenter: string;
  readonly origin: string;
}

/** A new token of one kind. The store takes its purpose from this first description. */
export function newToken(
  kind: keyof JoinTokens,
  { node, datacenter, origin }: TokenHolder,
  host: SigningHost,
  SecretID: string = uuid(host.random(16)),
): Unindexed<StoredToken> {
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

/** The agent and DNS tokens that `init` or invitations made for the machines of this datacenter. */
export const machineTokens = (state: StateStore, datacenter: string): ReturnType<StateStore["purposedTokens"]> =>
  state
    .purposedTokens()
    .filter(
      ({ Purpose, Datacenter }) => (Purpose === "agent" || Purpose === "dns") && [datacenter, ""].includes(Datacenter),
    );

/** Those of one machine. */
export const machineTokensOf = (state: StateStore, node: string, datacenter: string): StoredToken[] =>
  machineTokens(state, datacenter).flatMap(({ Node, token }) => (Node === fold(node) ? [token] : []));

/** The accessors of the tokens with which datacenters copy the primary's ACLs. */
export const replicationTokens = (state: StateStore): string[] =>
  state.purposedTokens().flatMap(({ Purpose, AccessorID }) => (Purpose === "replication" ? [AccessorID] : []));

/** Those with which a compromised server could still get in. Other datacenters need them, so a lock-out leaves them. */
export const openTokens = (state: StateStore): StoredToken[] =>
  state.purposedTokens().flatMap(({ IsCompromised, token }) => (IsCompromised ? [token] : []));
