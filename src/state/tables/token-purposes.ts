// The table that says what the tokens of `init`, invitations and lock-outs are for. A row lives as long as its token,
// and no update of the token touches it.

import { flag, integer, record, text } from "../../util/shape-check.ts";
import { fold } from "../row-key.ts";
import { RowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";
import { INVITATIONS_TOPIC } from "./invitations.ts";

/** What one token is for. */
export interface TokenPurpose {
  AccessorID: string;
  /** `lock-out` is the management token that replaced those which a compromised server knew. */
  Purpose: "agent" | "dns" | "replication" | "lock-out";
  /** The machine that holds it, or the compromised server. It is in lower case, or "". */
  Node: string;
  /** The datacenter of that agent, or the one that replicates. Otherwise "". */
  Datacenter: string;
  /** The address of the Worker that was invited with this replication token. Otherwise "". */
  WorkerAddress: string;
  /** The number of days for which the machine has been gone, and the last of them. */
  AbsentDays: number;
  CountedOn: string;
  /** It does not expire, because an operator took it over before format 4. */
  IsExempt: boolean;
  /** A compromised server knew this replication token. */
  IsCompromised: boolean;
}

/** The fields that most purposes leave empty. */
export const BLANK_PURPOSE: Omit<TokenPurpose, "AccessorID" | "Purpose"> = {
  Node: "",
  Datacenter: "",
  WorkerAddress: "",
  AbsentDays: 0,
  CountedOn: "",
  IsExempt: false,
  IsCompromised: false,
};

/** The descriptor of the `tokenPurposes` table. */
export const tokenPurposes: TableDescriptor<TokenPurpose, RowTable<TokenPurpose>> = {
  formatVersion: 4,
  position: 27,
  label: "TokenPurpose",
  form: record<TokenPurpose>({
    AccessorID: text,
    Purpose: text,
    Node: text,
    Datacenter: text,
    WorkerAddress: text,
    AbsentDays: integer,
    CountedOn: text,
    IsExempt: flag,
    IsCompromised: flag,
  }),
  key: (row) => fold(row.AccessorID),
  create: () => new RowTable(),
  // Workers are listed among the invitations.
  topics: () => [INVITATIONS_TOPIC],
};
