// The table of ACL tokens, indexed by accessor, secret, auth method and expiry.

import { sha256 } from "@noble/hashes/sha2.js";
import type { AclToken } from "../../types/acl.ts";
import { encodeBase64 } from "../../util/base64.ts";
import { utf8 } from "../../util/bytes.ts";
import { flag, type Form, integer, number, optional, record, text } from "../../util/shape-check.ts";
import { GRANT_FIELDS, linksForm } from "../acl/grant-form.ts";
import type { Unindexed } from "../command.ts";
import { fold } from "../key.ts";
import { RowTable } from "../row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";

/** The whole table. */
export const ACL_TOKENS_TOPIC = "acl-tokens";
/** One row, by its AccessorID. */
export const aclTokenTopic = (key: string): string => `acl-token:${fold(key)}`;
/** The tokens that are not local. */
export const ACL_GLOBAL_TOKENS_TOPIC = "acl-global-tokens";

/** Lookups compare digests, so their timing reveals nothing about a secret. */
const secretDigest = (secret: string): string => encodeBase64(sha256(utf8(secret)));

/** The form of a row in a command. */
export const aclTokenForm: Form<Unindexed<AclToken>> = record<Unindexed<AclToken>>({
  AccessorID: text,
  SecretID: text,
  Description: text,
  ...GRANT_FIELDS,
  Roles: linksForm,
  Local: flag,
  AuthMethod: optional(text),
  ExpirationTime: optional(integer),
  CreateTime: number,
  Hash: text,
});

class TokenTable extends RowTable<AclToken> {
  readonly #bySecret = this.index((token) => [secretDigest(token.SecretID)]);
  readonly #byMethod = this.index(({ AuthMethod }) => (AuthMethod === undefined ? [] : [fold(AuthMethod)]));
  readonly #byExpiry = this.index(({ ExpirationTime }) =>
    ExpirationTime === undefined ? [] : [String(ExpirationTime).padStart(16, "0")],
  );

  get(accessorId: string): AclToken | null {
    return this.records.get(fold(accessorId)) ?? null;
  }

  withSecret(secret: string): AclToken | null {
    return this.#bySecret.list(secretDigest(secret))[0] ?? null;
  }

  ofMethod(name: string): AclToken[] {
    return this.#byMethod.list(fold(name));
  }

  /** The tokens that expire first, earliest first. */
  expiring(limit: number): AclToken[] {
    const tokens: AclToken[] = [];
    this.#byExpiry.visit((token) => tokens.push(token) < limit);
    return tokens;
  }
}

/** The descriptor of the `aclTokens` table. */
export const aclTokens: TableDescriptor<AclToken, TokenTable> = {
  level: 2,
  position: 13,
  label: "ACLToken",
  form: withIndexes(aclTokenForm),
  key: (row) => fold(row.AccessorID),
  create: () => new TokenTable(),
  topics: ({ key, before, after }) => [
    ACL_TOKENS_TOPIC,
    aclTokenTopic(key),
    ...((after ?? before)?.Local === true ? [] : [ACL_GLOBAL_TOKENS_TOPIC]),
  ],
  topicExists: { "acl-token": (table, key) => table.records.has(key) },
};
