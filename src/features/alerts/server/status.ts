// The leader's view of the open alerts and the receivers, before ACLs filter it.
import { entry } from "../../../causes/catalog.ts";
import type { QueuedMessage } from "../../../state/tables/alert-messages.ts";
import type { AlertDelivery, AlertReceiver, AlertStatus, OpenAlert } from "../../../types/alerts.ts";
import { rankOf } from "../logic/finding.ts";
import type { AlertHost } from "./host.ts";
import { type AlertOutbox, UNKNOWN_RECEIVER } from "./outbox.ts";

/** The status with all alerts. `Headline` replaces the summary for a token that may not read the whole catalog. */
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
    const Deliveries = Told.map((told) => {
      if (!waiting.has(told.Message)) return endedDelivery(told);
      const isKnown = settings.receivers.some(({ name }) => name === told.Receiver);
      return pendingDelivery(queues.get(told.Receiver)![0]!, isKnown);
    });
    return { ID, Kind, Name, Severity, Summary, Headline, Since: timeOf(Since), Deliveries };
  });
  const Receivers = settings.receivers.map(({ name, format, severity }): AlertReceiver => {
    const last = outboxes?.get(name)?.last;
    const queue = queues.get(name) ?? [];
    const LastError = last?.error ?? queue[0]?.LastError ?? "";
    return {
      Name: name,
      Format: format,
      Severity: severity,
      State: receiverState(last?.outcome, LastError),
      Pending: queue.length,
      LastError,
      LastAttempt: last ? timeOf(last.atMs) : null,
    };
  });
  return { State: Reason === "" ? "on" : "blocked", Reason, Alerts, Receivers };
}

function endedDelivery({
  Receiver,
  Attempts,
  Error,
}: {
  Receiver: string;
  Attempts: number;
  Error: string;
}): AlertDelivery {
  if (Error) return { Receiver, State: "failed", Attempts, LastError: Error };
  // A delivered message took at least one attempt, even if none is recorded.
  return { Receiver, State: "delivered", Attempts: Attempts || 1, LastError: Error };
}

/** A receiver gets its messages in order, so the first in its queue says why the others wait. */
function pendingDelivery({ Receiver, Attempts, LastError }: QueuedMessage, isKnown: boolean): AlertDelivery {
  return { Receiver, State: "pending", Attempts, LastError: isKnown ? LastError : UNKNOWN_RECEIVER };
}

/** @param outcome that of this leader's last attempt, if it has made one. */
function receiverState(outcome: string | undefined, lastError: string): AlertReceiver["State"] {
  if (outcome === "failed") return "failed";
  if (lastError !== "") return "retrying";
  return outcome === undefined ? "unused" : "ok";
}
