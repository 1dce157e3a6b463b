// The table of ACL tokens, indexed by accessor, secret, auth method and expiry.

import { sha256 } from "@noble/hashes/sha2.js";
import type { StoredToken } from "../../types/acl.ts";
import type { Unindexed } from "../../types/records.ts";
import { utf8 } from "../../util/bytes.ts";
import { flag, type Validator, integer, number, optional, record, text } from "../../util/shape-check.ts";
import { aclPartTopic, GRANT_FIELDS, linksForm, linkTopics } from "../acl/grant-form.ts";
import { fold, join, prefixEnd, under } from "../row-key.ts";
import { collect, createOrderedMap, type OrderedMap } from "../storage/ordered-map.ts";
import { StoredMap } from "../storage/stored-map.ts";
import type { StateStorage } from "../storage/stored-tables.ts";
import { type Table, type TableDescriptor, type TableSnapshot, withIndexes } from "../table-descriptor.ts";

/** The whole table. */
export const ACL_TOKENS_TOPIC = "acl-tokens";
/** One row, by its AccessorID. */
export const aclTokenTopic = (key: string): string => `acl-token:${fold(key)}`;
/** The tokens that are not local. */
export const ACL_GLOBAL_TOKENS_TOPIC = "acl-global-tokens";

/** Lookups compare digests, so their timing reveals nothing about a secret. */
const secretDigest = (secret: string): string => sha256(utf8(secret)).toBase64();

/** The form of a row in a command. */
export const aclTokenForm: Validator<Unindexed<StoredToken>> = record<Unindexed<StoredToken>>({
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

const ROWS = "aclTokens";
const INDEX = "aclTokens-index";
const BY_EXPIRY = "expiry:";
const bySecret = (secret: string): string => `secret:${secretDigest(secret)}`;
const byMethod = (name: string): string => `method:${fold(name)}`;

const termsOf = ({ SecretID, AuthMethod, ExpirationTime }: StoredToken): string[] => [
  bySecret(SecretID),
  ...(AuthMethod === undefined ? [] : [byMethod(AuthMethod)]),
  ...(ExpirationTime === undefined ? [] : [BY_EXPIRY + String(ExpirationTime).padStart(16, "0")]),
];

/**
 * A storage-backed store reads tokens one at a time instead of loading the table, because every wake-up needs a token.
 * Two reads of the same token may return different objects.
 */
class TokenTable implements Table<StoredToken> {
  readonly records: OrderedMap<StoredToken>;
  /** The secondary index. Each key is a lookup term plus a row key, and the value is that row key. */
  readonly #index: OrderedMap<string>;

  constructor(storage: StateStorage | null) {
    this.records = storage === null ? createOrderedMap() : new StoredMap(storage, ROWS);
    this.#index = storage === null ? createOrderedMap() : new StoredMap(storage, INDEX);
  }

  write(key: string, before: StoredToken | null, after: StoredToken | null): void {
    if (after === null) this.records.delete(key);
    else this.records.set(key, after);
    if (before !== null) for (const term of termsOf(before)) this.#index.delete(join(term, key));
    if (after !== null) for (const term of termsOf(after)) this.#index.set(join(term, key), key);
  }

  snapshot(): TableSnapshot<StoredToken> {
    return this.records.snapshot();
  }

  all(): StoredToken[] {
    return collect(this.records, "");
  }

  get(accessorId: string): StoredToken | null {
    return this.records.get(fold(accessorId)) ?? null;
  }

  withSecret(secret: string): StoredToken | null {
    return this.#find(under(bySecret(secret)), 1)[0] ?? null;
  }

  ofMethod(name: string): StoredToken[] {
    return this.#find(under(byMethod(name)), Infinity);
  }

  /** The tokens that expire first, earliest first. */
  expiring(limit: number): StoredToken[] {
    return this.#find(BY_EXPIRY, limit);
  }

  #find(prefix: string, limit: number): StoredToken[] {
    const tokens: StoredToken[] = [];
    for (const [, key] of this.#index.scan(prefix, prefixEnd(prefix)))
      if (tokens.push(this.records.get(key)!) >= limit) break;
    return tokens;
  }
}

/** The descriptor of the `aclTokens` table. */
export const aclTokens: TableDescriptor<StoredToken, TokenTable> = {
  formatVersion: 2,
  position: 13,
  label: "ACLToken",
  form: withIndexes(aclTokenForm),
  key: (row) => fold(row.AccessorID),
  create: (_floor, storage) => new TokenTable(storage),
  ownStorage: [ROWS, INDEX],
  topics: ({ key, before, after }) => [
    ACL_TOKENS_TOPIC,
    aclTokenTopic(key),
    ...((after ?? before)?.Local === true ? [] : [ACL_GLOBAL_TOKENS_TOPIC]),
    ...[before, after].flatMap((row) => [
      ...linkTopics(ACL_TOKENS_TOPIC, row),
      ...(row?.AuthMethod ? [aclPartTopic(ACL_TOKENS_TOPIC, "method", row.AuthMethod)] : []),
    ]),
  ],
  topicExists: { "acl-token": (table, key) => table.records.has(key) },
};
