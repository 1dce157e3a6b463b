// The store's reads of ACL records. They return rows as stored: a token may have expired, and a link may point to a
// policy or role that was renamed or deleted.

import type { StoredAuthMethod, AclBindingRule, AclPolicy, AclRole, StoredToken } from "../../types/acl.ts";
import type { Invitation } from "../../types/invitation.ts";
import { RECORDS_FORMAT } from "../../version.ts";
import { aclPartTopic } from "../acl/grant-form.ts";
import {
  aclDigest,
  aclPages,
  type AclRange,
  type AclRangeDigest,
  type GlobalAclRow,
  REPLICATED_ACL_TABLES,
} from "../acl/ranges.ts";
import { derivedPurposes } from "../before-format-4.ts";
import type { StoreRead } from "./results.ts";
import { ACL_AUTH_METHODS_TOPIC, aclAuthMethodTopic } from "../tables/acl-auth-methods.ts";
import { ACL_BINDING_RULES_TOPIC, aclBindingRuleTopic } from "../tables/acl-binding-rules.ts";
import { ACL_POLICIES_TOPIC, aclPolicyTopic } from "../tables/acl-policies.ts";
import { ACL_ROLES_TOPIC, aclRoleTopic } from "../tables/acl-roles.ts";
import { ACL_GLOBAL_TOKENS_TOPIC, ACL_TOKENS_TOPIC, aclTokenTopic } from "../tables/acl-tokens.ts";
import type { DatacenterFacts } from "../tables/datacenter-facts.ts";
import { INVITATIONS_TOPIC } from "../tables/invitations.ts";
import type { TokenPurpose } from "../tables/token-purposes.ts";
import { FederationReads } from "./federation.ts";
import type { InitialToken } from "../tables/initial-tokens.ts";

/** The ACL reads of `StateStore`. */
export class AclReads extends FederationReads {
  aclToken(accessorId: string): StoreRead<StoredToken | null> {
    return this.read(this.tables.aclTokens.get(accessorId), aclTokenTopic(accessorId));
  }
  aclTokens(): StoreRead<readonly StoredToken[]> {
    return this.read(this.tables.aclTokens.all(), ACL_TOKENS_TOPIC);
  }
  aclTokenCount(): number {
    return this.tables.aclTokens.records.size;
  }
  /** Finds a token by the SHA-256 of its secret. If no token matches, the read depends on the topic for all tokens. */
  aclTokenBySecret(secret: string): StoreRead<StoredToken | null> {
    const token = this.tables.aclTokens.withSecret(secret);
    return this.read(token, token === null ? ACL_TOKENS_TOPIC : aclTokenTopic(token.AccessorID));
  }
  /** The earliest ExpirationTime of any token, or null if no token expires. */
  aclNextExpiry(): number | null {
    return this.tables.aclTokens.expiring(1)[0]?.ExpirationTime ?? null;
  }
  /** What is known of a secret in `initial_management`. */
  initialToken(secretHash: string): InitialToken | null {
    return this.tables.initialTokens.records.get(secretHash) ?? null;
  }
  /** The index of the last bootstrap, or 0 if there was none. */
  aclResetIndex(): number {
    return this.tables.aclBootstrap.record?.ModifyIndex ?? 0;
  }

  aclPolicy(id: string): StoreRead<AclPolicy | null> {
    return this.read(this.tables.aclRow("aclPolicies", id), aclPolicyTopic(id));
  }
  aclPolicyNamed(name: string): StoreRead<AclPolicy | null> {
    return this.read(this.tables.aclPolicies.named(name), aclPartTopic(ACL_POLICIES_TOPIC, "name", name));
  }
  aclPolicies(): StoreRead<readonly AclPolicy[]> {
    return this.read(this.tables.aclPolicies.all(), ACL_POLICIES_TOPIC);
  }

  aclRole(id: string): StoreRead<AclRole | null> {
    return this.read(this.tables.aclRow("aclRoles", id), aclRoleTopic(id));
  }
  aclRoleNamed(name: string): StoreRead<AclRole | null> {
    return this.read(this.tables.aclRoles.named(name), aclPartTopic(ACL_ROLES_TOPIC, "name", name));
  }
  aclRoles(): StoreRead<readonly AclRole[]> {
    return this.read(this.tables.aclRoles.all(), ACL_ROLES_TOPIC);
  }

  /** The rows of a range, without local tokens. */
  aclRange({ table, from, to }: AclRange): GlobalAclRow[] {
    const rows: GlobalAclRow[] = [];
    this.tables[table].records.visit(from, to, (row: GlobalAclRow) => {
      if (!("Local" in row && row.Local)) rows.push(row);
    });
    return rows;
  }
  /** The digests of the pages that other datacenters replicate. */
  aclDigests(withTokens: boolean): StoreRead<AclRangeDigest[]> {
    const digests = REPLICATED_ACL_TABLES.filter((table) => withTokens || table !== "aclTokens")
      .map((table) => ({ table, from: "", to: null }))
      .flatMap((whole) => aclPages(whole, this.aclRange(whole)))
      .map(({ rows, ...range }) => ({ ...range, digest: aclDigest(rows) }));
    return this.read(digests, ACL_POLICIES_TOPIC, ACL_ROLES_TOPIC, ...(withTokens ? [ACL_GLOBAL_TOKENS_TOPIC] : []));
  }

  /** The tokens of `init`, invitations and lock-outs. */
  purposedTokens(): (TokenPurpose & { token: StoredToken })[] {
    const { tables } = this;
    const rows =
      tables.formatVersion >= RECORDS_FORMAT
        ? tables.tokenPurposes.all()
        : derivedPurposes(tables.aclTokens.all(), tables.invitations.all());
    return rows.flatMap((row) => {
      // A migration deletes tokens without their rows.
      const token = tables.aclTokens.get(row.AccessorID);
      return token === null ? [] : [{ ...row, token }];
    });
  }

  /** Null below format 4. */
  get datacenterFacts(): DatacenterFacts | null {
    return this.tables.datacenterFacts.record;
  }

  invitations(): StoreRead<readonly Invitation[]> {
    return this.read(this.tables.invitations.all(), INVITATIONS_TOPIC);
  }

  aclAuthMethod(name: string): StoreRead<StoredAuthMethod | null> {
    return this.read(this.tables.aclAuthMethods.get(name), aclAuthMethodTopic(name));
  }
  aclAuthMethods(): StoreRead<readonly StoredAuthMethod[]> {
    return this.read(this.tables.aclAuthMethods.all(), ACL_AUTH_METHODS_TOPIC);
  }

  aclBindingRule(id: string): StoreRead<AclBindingRule | null> {
    return this.read(this.tables.aclBindingRules.get(id), aclBindingRuleTopic(id));
  }
  /** The rules of one auth method, or all rules if `method` is empty. */
  aclBindingRules(method: string): StoreRead<readonly AclBindingRule[]> {
    const rules = this.tables.aclBindingRules;
    if (method === "") return this.read(rules.all(), ACL_BINDING_RULES_TOPIC);
    return this.read(rules.ofMethod(method), aclPartTopic(ACL_BINDING_RULES_TOPIC, "method", method));
  }
}
