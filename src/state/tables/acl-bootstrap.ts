// The table that records the ACL bootstrap in a single row. The row's ModifyIndex is Consul's "reset index".

import type { Indexed } from "../../types/records.ts";
import { record } from "../../util/shape-check.ts";
import { SingleRowTable } from "../storage/row-table.ts";
import { INDEX_FIELDS, type TableDescriptor } from "../table-descriptor.ts";

/** The descriptor of the `aclBootstrap` table. */
export const aclBootstrap: TableDescriptor<Indexed, SingleRowTable<Indexed>> = {
  formatVersion: 2,
  position: 18,
  label: "ACLBootstrap",
  form: record<Indexed>(INDEX_FIELDS),
  key: () => "",
  create: () => new SingleRowTable(),
  topics: () => ["acl-bootstrap"],
};
