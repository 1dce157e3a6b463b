// The table of ACL binding rules, indexed by ID and auth method.

import type { AclBindingRule } from "../../types/acl.ts";
import type { Unindexed } from "../../types/records.ts";
import { type Validator, optional, record, text } from "../../util/shape-check.ts";
import { aclPartTopic } from "../acl/grant-form.ts";
import { fold } from "../row-key.ts";
import { RowTable } from "../storage/row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";

/** The whole table. */
export const ACL_BINDING_RULES_TOPIC = "acl-binding-rules";
/** One row, by its ID. */
export const aclBindingRuleTopic = (key: string): string => `acl-binding-rule:${fold(key)}`;

/** The form of a row in a command. */
export const aclBindingRuleForm: Validator<Unindexed<AclBindingRule>> = record<Unindexed<AclBindingRule>>({
  ID: text,
  Description: text,
  AuthMethod: text,
  Selector: text,
  BindType: text,
  BindName: text,
  BindVars: optional(record({ name: text })),
});

class BindingRuleTable extends RowTable<AclBindingRule> {
  readonly #byMethod = this.index((rule) => [fold(rule.AuthMethod)]);

  get(id: string): AclBindingRule | null {
    return this.records.get(fold(id)) ?? null;
  }

  ofMethod(name: string): AclBindingRule[] {
    return this.#byMethod.list(fold(name));
  }
}

/** The descriptor of the `aclBindingRules` table. */
export const aclBindingRules: TableDescriptor<AclBindingRule, BindingRuleTable> = {
  formatVersion: 2,
  position: 17,
  label: "ACLBindingRule",
  form: withIndexes(aclBindingRuleForm),
  key: (row) => fold(row.ID),
  create: () => new BindingRuleTable(),
  topics: ({ key, before, after }) => [
    ACL_BINDING_RULES_TOPIC,
    aclBindingRuleTopic(key),
    ...[before, after].flatMap((row) => (row ? aclPartTopic(ACL_BINDING_RULES_TOPIC, "method", row.AuthMethod) : [])),
  ],
  topicExists: { "acl-binding-rule": (table, key) => table.records.has(key) },
};
