// The table of ACL auth methods, by name.

import type { StoredAuthMethod } from "../../types/acl.ts";
import type { Unindexed } from "../../types/records.ts";
import { anyMap, type Validator, nullable, number, optional, record, text } from "../../util/shape-check.ts";
import { fold } from "../row-key.ts";
import { RowTable } from "../storage/row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";

/** The whole table. */
export const ACL_AUTH_METHODS_TOPIC = "acl-auth-methods";
/** One row, by its Name. */
export const aclAuthMethodTopic = (key: string): string => `acl-auth-method:${fold(key)}`;

/** The form of a row in a command. */
export const aclAuthMethodForm: Validator<Unindexed<StoredAuthMethod>> = record<Unindexed<StoredAuthMethod>>({
  Name: text,
  Type: text,
  DisplayName: optional(text),
  Description: optional(text),
  MaxTokenTTL: optional(number),
  TokenLocality: optional(text),
  Config: nullable(anyMap),
});

class AuthMethodTable extends RowTable<StoredAuthMethod> {
  get(name: string): StoredAuthMethod | null {
    return this.records.get(fold(name)) ?? null;
  }
}

/** The descriptor of the `aclAuthMethods` table. */
export const aclAuthMethods: TableDescriptor<StoredAuthMethod, AuthMethodTable> = {
  formatVersion: 2,
  position: 16,
  label: "ACLAuthMethod",
  form: withIndexes(aclAuthMethodForm),
  key: (row) => fold(row.Name),
  create: () => new AuthMethodTable(),
  topics: ({ key }) => [ACL_AUTH_METHODS_TOPIC, aclAuthMethodTopic(key)],
  topicExists: { "acl-auth-method": (table, key) => table.records.has(key) },
};
