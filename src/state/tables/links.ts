// The table of replication links. Each row holds the progress of one KV replication rule, under its `linkKey`.

import type { ReplicationLink } from "../../types/records.ts";
import { integer, list, record, text } from "../../util/shape-check.ts";
import { RowTable } from "../storage/row-table.ts";
import { INDEX_FIELDS, type TableDescriptor } from "../table-descriptor.ts";

/** The progress of KV replication. */
export const LINKS_TOPIC = "links";

/** The descriptor of the `links` table. */
export const links: TableDescriptor<ReplicationLink, RowTable<ReplicationLink>> = {
  formatVersion: 1,
  position: 10,
  label: "ReplicationLink",
  form: record<ReplicationLink>({
    Link: text,
    Identity: text,
    Phase: text,
    Index: integer,
    After: text,
    Via: list(text),
    LocalIndex: integer,
    Written: integer,
    Deleted: integer,
    Conflicts: integer,
    ...INDEX_FIELDS,
  }),
  key: (link) => link.Link,
  create: () => new RowTable(),
  topics: () => [LINKS_TOPIC],
};
