// The table of ACL policies, indexed by ID and name.

import type { AclPolicy } from "../../types/acl.ts";
import type { Unindexed } from "../../types/records.ts";
import { type Validator, list, optional, record, text } from "../../util/shape-check.ts";
import { aclPartTopic } from "../acl/grant-form.ts";
import { fold } from "../row-key.ts";
import { RowTable } from "../storage/row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";

/** The whole table. */
export const ACL_POLICIES_TOPIC = "acl-policies";
/** One row, by its ID. */
export const aclPolicyTopic = (key: string): string => `acl-policy:${fold(key)}`;

/** The form of a row in a command. */
export const aclPolicyForm: Validator<Unindexed<AclPolicy>> = record<Unindexed<AclPolicy>>({
  ID: text,
  Name: text,
  Description: text,
  Rules: text,
  Datacenters: optional(list(text)),
  Hash: text,
});

class PolicyTable extends RowTable<AclPolicy> {
  readonly #byName = this.index((row) => [fold(row.Name)]);

  get(id: string): AclPolicy | null {
    return this.records.get(fold(id)) ?? null;
  }

  named(name: string): AclPolicy | null {
    return this.#byName.list(fold(name))[0] ?? null;
  }
}

/** The descriptor of the `aclPolicies` table. */
export const aclPolicies: TableDescriptor<AclPolicy, PolicyTable> = {
  formatVersion: 2,
  position: 14,
  label: "ACLPolicy",
  form: withIndexes(aclPolicyForm),
  key: (row) => fold(row.ID),
  create: () => new PolicyTable(),
  topics: ({ key, before, after }) => [
    ACL_POLICIES_TOPIC,
    aclPolicyTopic(key),
    ...[before, after].flatMap((row) => (row ? aclPartTopic(ACL_POLICIES_TOPIC, "name", row.Name) : [])),
  ],
  topicExists: { "acl-policy": (table, key) => table.records.has(key) },
};
