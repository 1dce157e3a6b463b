// The table of ACL roles, indexed by ID and name.

import type { AclRole } from "../../types/acl.ts";
import type { Unindexed } from "../../types/records.ts";
import { type Validator, record, text } from "../../util/shape-check.ts";
import { aclPartTopic, GRANT_FIELDS, linkTopics } from "../acl/grant-form.ts";
import { fold } from "../row-key.ts";
import { RowTable } from "../storage/row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";

/** The whole table. */
export const ACL_ROLES_TOPIC = "acl-roles";
/** One row, by its ID. */
export const aclRoleTopic = (key: string): string => `acl-role:${fold(key)}`;

/** The form of a row in a command. */
export const aclRoleForm: Validator<Unindexed<AclRole>> = record<Unindexed<AclRole>>({
  ID: text,
  Name: text,
  Description: text,
  ...GRANT_FIELDS,
  Hash: text,
});

class RoleTable extends RowTable<AclRole> {
  readonly #byName = this.index((row) => [fold(row.Name)]);

  get(id: string): AclRole | null {
    return this.records.get(fold(id)) ?? null;
  }

  named(name: string): AclRole | null {
    return this.#byName.list(fold(name))[0] ?? null;
  }
}

/** The descriptor of the `aclRoles` table. */
export const aclRoles: TableDescriptor<AclRole, RoleTable> = {
  formatVersion: 2,
  position: 15,
  label: "ACLRole",
  form: withIndexes(aclRoleForm),
  key: (row) => fold(row.ID),
  create: () => new RoleTable(),
  topics: ({ key, before, after }) => [
    ACL_ROLES_TOPIC,
    aclRoleTopic(key),
    ...[before, after].flatMap((row) =>
      row ? [aclPartTopic(ACL_ROLES_TOPIC, "name", row.Name), ...linkTopics(ACL_ROLES_TOPIC, row)] : [],
    ),
  ],
  topicExists: { "acl-role": (table, key) => table.records.has(key) },
};
