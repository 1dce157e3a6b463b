// The table of open alerts. See features/alerts/DESIGN.md.

import type { AlertKind, AlertSeverity } from "../../types/alerts.ts";
import { type Fields, type Validator, integer, list, optional, record, text } from "../../util/shape-check.ts";
import { fold } from "../row-key.ts";
import { RowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";

/** What alerts and their messages have in common. */
export interface AlertFacts {
  Kind: AlertKind;
  Name: string;
  Severity: AlertSeverity;
  Summary: string;
  /** When the problem began, in epoch milliseconds. */
  Since: number;
  /** A sentence about the change just before the problem, or "". */
  Change: string;
  /** A check's output. It is "" unless a receiver asks for it. */
  Output: string;
}

/** What one receiver has been told about an alert. */
export interface Told {
  Receiver: string;
  Severity: AlertSeverity;
  /** The ID of the latest message. */
  Message: string;
  /** The attempts at that message, once it has left the queue. 0 stands for a success at the first one. */
  Attempts: number;
  /** Why that message was given up, or "". */
  Error: string;
}

/** An open alert. */
export interface StoredAlert extends AlertFacts {
  ID: string;
  /** The summary without the names of other nodes and services, for a token that may not read them. */
  Headline: string;
  /** The node and the ID of some of a service's failing instances. They tell a recovery from a removal. */
  Instances: readonly (readonly string[])[];
  /** From format 4: when the service lost its last instance, in epoch milliseconds. */
  GoneMs?: number;
  Told: readonly Told[];
}

/** The forms of the fields that alerts and messages share. */
export const FACTS: Fields<AlertFacts & { ID: string }> = {
  ID: text,
  Kind: text,
  Name: text,
  Severity: text,
  Summary: text,
  Since: integer,
  Change: text,
  Output: text,
};
/** The form of an alert. */
export const alertForm: Validator<StoredAlert> = record<StoredAlert>({
  ...FACTS,
  Headline: text,
  Instances: list(list(text)),
  GoneMs: optional(integer),
  Told: list(record<Told>({ Receiver: text, Severity: text, Message: text, Attempts: integer, Error: text })),
});

/** A node or a service has at most one alert. */
export const alertKey = ({ Kind, Name }: Pick<AlertFacts, "Kind" | "Name">): string => `${Kind}/${fold(Name)}`;

/** The descriptor of the `alerts` table. */
export const alerts: TableDescriptor<StoredAlert, RowTable<StoredAlert>> = {
  formatVersion: 3,
  position: 25,
  label: "Alert",
  form: alertForm,
  key: alertKey,
  create: () => new RowTable(),
  topics: () => ["alerts"],
};
