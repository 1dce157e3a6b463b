// The leader's view of the open alerts and the receivers, before ACLs filter it.
import { entry } from "../../../causes/catalog.ts";
import type { QueuedMessage } from "../../../state/tables/alert-messages.ts";
import type { AlertDelivery, AlertReceiver, AlertStatus, OpenAlert } from "../../../types/alerts.ts";
import { rankOf } from "../logic/finding.ts";
import type { AlertHost } from "./host.ts";
import { type AlertOutbox, UNKNOWN_RECEIVER } from "./outbox.ts";

/** It has all alerts, each with the summary for a token that may not read the whole catalog. */
export interface LeaderStatus extends Omit<AlertStatus, "Alerts" | "More"> {
  Alerts: (OpenAlert & { Headline: string })[];
}

const timeOf = (ms: number): string => new Date(ms).toISOString();

/** @param Reason why alerts are blocked, or "". */
export function statusOf(
  { agent, settings }: AlertHost,
  outboxes: ReadonlyMap<string, AlertOutbox> | undefined,
  Reason: string,
): LeaderStatus {
  const { state } = agent.server;
  const queues = new Map<string, QueuedMessage[]>();
  const waiting = new Set<string>();
  for (const message of state.alertMessages()) {
    entry(queues, message.Receiver, () => []).push(message);
    waiting.add(message.ID);
  }
  const open = state.alerts().sort((a, b) => rankOf(b.Severity) - rankOf(a.Severity) || b.Since - a.Since);
  const Alerts = open.map(({ ID, Kind, Name, Severity, Summary, Headline, Since, Told }) => {
    const Deliveries = Told.map(({ Receiver, Message, Attempts, Error }): AlertDelivery => {
      if (!waiting.has(Message))
        return { Receiver, State: Error ? "failed" : "delivered", Attempts: Attempts || +!Error, LastError: Error };
      const first = queues.get(Receiver)![0]!;
      const isKnown = settings.receivers.some(({ name }) => name === Receiver);
      return {
        Receiver,
        State: "pending",
        Attempts: first.Attempts,
        LastError: isKnown ? first.LastError : UNKNOWN_RECEIVER,
      };
    });
    return { ID, Kind, Name, Severity, Summary, Headline, Since: timeOf(Since), Deliveries };
  });
  const Receivers = settings.receivers.map(({ name, format, severity }): AlertReceiver => {
    const [last, queue = []] = [outboxes?.get(name)?.last, queues.get(name)];
    const LastError = last?.error ?? queue[0]?.LastError ?? "";
    return {
      Name: name,
      Format: format,
      Severity: severity,
      State: last?.outcome === "failed" ? "failed" : LastError ? "retrying" : last ? "ok" : "unused",
      Pending: queue.length,
      LastError,
      LastAttempt: last ? timeOf(last.atMs) : null,
    };
  });
  return { State: Reason === "" ? "on" : "blocked", Reason, Alerts, Receivers };
}
