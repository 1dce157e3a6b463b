// The table of the messages that wait for receivers of alerts. See features/alerts/DESIGN.md.

import type { AlertSeverity } from "../../types/alerts.ts";
import { type Validator, integer, record, text } from "../../util/shape-check.ts";
import { collect } from "../storage/ordered-map.ts";
import { exact, join, under } from "../row-key.ts";
import { RowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";
import { type AlertFacts, FACTS } from "./alerts.ts";

/** A message for one receiver. */
export interface AlertMessage extends AlertFacts {
  /** The `webhook-id`. */
  ID: string;
  Receiver: string;
  /** The alert's ID. */
  Alert: string;
  Event: "opened" | "raised" | "lowered" | "closed" | "test";
  /** The severity that this message replaces, or "". */
  Was: AlertSeverity | "";
  /** Why the alert closed, or "". */
  Ending: "" | "recovered" | "improved" | "gone" | "maintenance";
  /** Epoch milliseconds. */
  Time: number;
}

/** A message in its receiver's queue. */
export interface QueuedMessage extends AlertMessage {
  Position: number;
  /** How many messages before it were dropped. */
  Dropped: number;
  /** The failed attempts. Only the first message of a queue has any. */
  Attempts: number;
  LastError: string;
}

const MESSAGE = {
  ...FACTS,
  Receiver: text,
  Alert: text,
  Event: text,
  Was: text,
  Ending: text,
  Time: integer,
};

/** The form of a message in a command. */
export const messageForm: Validator<AlertMessage> = record<AlertMessage>(MESSAGE);

/** The queues of all receivers. */
export class MessageTable extends RowTable<QueuedMessage> {
  /** A receiver's messages, oldest first. */
  queue(receiver: string): QueuedMessage[] {
    return collect(this.records, under(exact(receiver)));
  }
}

/** The descriptor of the `alertMessages` table. */
export const alertMessages: TableDescriptor<QueuedMessage, MessageTable> = {
  formatVersion: 3,
  position: 26,
  label: "AlertMessage",
  form: record<QueuedMessage>({ ...MESSAGE, Position: integer, Dropped: integer, Attempts: integer, LastError: text }),
  key: ({ Receiver, Position }) => join(exact(Receiver), String(Position).padStart(16, "0")),
  create: () => new MessageTable(),
  topics: () => ["alerts"],
};
