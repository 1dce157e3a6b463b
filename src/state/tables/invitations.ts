// The table of invitations, by ID. It is small, so a secret is found by a scan.

import type { Invitation, InvitationUse } from "../../types/invitation.ts";
import type { Unindexed } from "../../types/records.ts";
import { flag, type Validator, integer, list, record, text } from "../../util/shape-check.ts";
import { fold } from "../row-key.ts";
import { RowTable } from "../storage/row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";

/** The whole table. */
export const INVITATIONS_TOPIC = "invitations";

/** The form of a row in a command. */
export const invitationForm: Validator<Unindexed<Invitation>> = record<Unindexed<Invitation>>({
  ID: text,
  SecretHash: text,
  Server: flag,
  Datacenter: text,
  Node: text,
  Uses: integer,
  CreatedBy: text,
  CreateTime: integer,
  ExpirationTime: integer,
  UsedBy: list(record<InvitationUse>({ Node: text, Time: integer, KeyHash: text, Tokens: list(text) })),
});

/** The descriptor of the `invitations` table. */
export const invitations: TableDescriptor<Invitation, RowTable<Invitation>> = {
  formatVersion: 3,
  position: 24,
  label: "Invitation",
  form: withIndexes(invitationForm),
  key: (row) => fold(row.ID),
  create: () => new RowTable(),
  topics: () => [INVITATIONS_TOPIC],
};
