// The commands that write alerts. An alert changes in the same entry that queues its messages, so no failure can
// separate the two.

import { integer, list, text } from "../../util/shape-check.ts";
import { RECORDS_FORMAT } from "../../version.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import type { Transaction } from "./in-progress.ts";
import { fold } from "../row-key.ts";
import { type AlertMessage, alertMessages, messageForm, type QueuedMessage } from "../tables/alert-messages.ts";
import { alertForm, alertKey, type StoredAlert } from "../tables/alerts.ts";

/** A receiver's queue holds this many messages. */
const QUEUE_MAX = 1000;
const RETIREMENTS_MAX = 256;

/** New states of alerts, and their messages. An alert that has no receivers left is deleted. */
export interface AlertRecord {
  type: "alert.record";
  alerts: readonly StoredAlert[];
  messages: readonly AlertMessage[];
}

/** Writes alerts, and queues messages. A full queue drops its oldest ones. The result is their number. */
export const alertRecordCommand: CommandDescriptor<AlertRecord, number> = {
  type: "alert.record",
  formatVersion: 3,
  ignoresFreeze: true,
  metric: ["alert", "record"],
  fields: { alerts: list(alertForm), messages: list(messageForm) },
  apply(tx, { alerts, messages }) {
    for (const alert of alerts) {
      const key = alertKey(alert);
      const before = tx.tables.alerts.records.get(key) ?? null;
      // A message may have left its queue since the leader read the alert.
      const Told = alert.Told.map((told) => {
        const { Attempts, Error } = before?.Told.find(({ Message }) => Message === told.Message) ?? told;
        return { ...told, Attempts, Error };
      });
      const after = Told.length === 0 ? null : { ...alert, Told };
      if (before !== null || after !== null) tx.write({ table: "alerts", key, before, after });
    }
    let dropped = 0;
    for (const receiver of new Set(messages.map(({ Receiver }) => Receiver))) {
      const queue = tx.tables.alertMessages.queue(receiver);
      for (const message of messages) {
        if (message.Receiver !== receiver) continue;
        const Position = (queue.at(-1)?.Position ?? 0) + 1;
        queue.push({ ...message, Position, Dropped: 0, Attempts: 0, LastError: "" });
        writeMessage(tx, null, queue.at(-1)!);
      }
      const excess = queue.length - QUEUE_MAX;
      if (excess <= 0) continue;
      giveUp(tx, queue, excess, 0, `dropped, because over ${QUEUE_MAX} messages were waiting`);
      dropped += excess;
    }
    return dropped;
  },
};

/** Records that a service is to have no instances. A full table drops its oldest row. */
export const alertRetireCommand: CommandDescriptor<{ type: "alert.retire"; service: string; nowMs: number }, true> = {
  type: "alert.retire",
  formatVersion: RECORDS_FORMAT,
  ignoresFreeze: true,
  metric: ["alert", "retire"],
  fields: { service: text, nowMs: integer },
  apply(tx, { service, nowMs }) {
    const { retirements } = tx.tables;
    const key = fold(service);
    const before = retirements.records.get(key) ?? null;
    if (before === null && retirements.records.size >= RETIREMENTS_MAX) {
      const oldest = retirements.all().reduce((one, other) => (other.Time < one.Time ? other : one));
      tx.write({ table: "retirements", key: fold(oldest.Service), before: oldest, after: null });
    }
    tx.write({ table: "retirements", key, before, after: { Service: service, Time: nowMs } });
    return true;
  },
};

/** The result of sending the first messages of a queue. */
export interface AlertSent {
  type: "alert.sent";
  receiver: string;
  /** The ID of the last of those messages. */
  through: string;
  /** `retry` leaves them in the queue. */
  outcome: "delivered" | "failed" | "retry";
  /** All attempts so far, including this one. */
  attempts: number;
  error: string;
}

/** Records an attempt. The result is false if its messages have left the queue already. */
export const alertSentCommand: CommandDescriptor<AlertSent, boolean> = {
  type: "alert.sent",
  formatVersion: 3,
  ignoresFreeze: true,
  metric: ["alert", "sent"],
  fields: { receiver: text, through: text, outcome: text, attempts: integer, error: text },
  apply(tx, { receiver, through, outcome, attempts, error }) {
    const queue = tx.tables.alertMessages.queue(receiver);
    const amount = queue.findIndex(({ ID }) => ID === through) + 1;
    if (amount === 0) return false;
    if (outcome === "retry") writeMessage(tx, queue[0]!, { ...queue[0]!, Attempts: attempts, LastError: error });
    else if (outcome === "failed") giveUp(tx, queue, amount, attempts, error);
    else for (const message of queue.slice(0, amount)) finish(tx, message, attempts, "");
    return true;
  },
};

/** Removes the first messages of a queue, and leaves their number with the next one. */
function giveUp(tx: Transaction, queue: QueuedMessage[], amount: number, attempts: number, error: string): void {
  let dropped = 0;
  for (const message of queue.slice(0, amount)) {
    finish(tx, message, attempts || message.Attempts, error);
    dropped += message.Dropped + 1;
  }
  const next = queue[amount];
  if (next !== undefined) writeMessage(tx, next, { ...next, Dropped: next.Dropped + dropped });
}

/** Removes a message. Its alert is written only if there is something to say, which keeps a storm cheap. */
function finish(tx: Transaction, message: QueuedMessage, Attempts: number, Error: string): void {
  writeMessage(tx, message, null);
  const key = alertKey(message);
  const before = tx.tables.alerts.records.get(key);
  if ((Error === "" && Attempts <= 1) || !before?.Told.some(({ Message }) => Message === message.ID)) return;
  const Told = before.Told.map((told) => (told.Message === message.ID ? { ...told, Attempts, Error } : told));
  tx.write({ table: "alerts", key, before, after: { ...before, Told } });
}

function writeMessage(tx: Transaction, before: QueuedMessage | null, after: QueuedMessage | null): void {
  tx.write({ table: "alertMessages", key: alertMessages.key((after ?? before)!), before, after });
}

/** Keeps this datacenter's own alerts after a restore. They record what receivers were told, which nothing undoes. */
export function alertsRestored(
  tx: Transaction,
  alerts: readonly StoredAlert[],
  messages: readonly QueuedMessage[],
): void {
  for (const before of tx.tables.alerts.all())
    tx.write({ table: "alerts", key: alertKey(before), before, after: null });
  for (const before of tx.tables.alertMessages.all()) writeMessage(tx, before, null);
  for (const after of alerts) tx.write({ table: "alerts", key: alertKey(after), before: null, after });
  for (const after of messages) writeMessage(tx, null, after);
}
