// Puts alerts, their deliveries and their receivers into words.
import type { AlertDelivery, AlertReceiver, AlertTest, OpenAlert } from "../../src/types/alerts.ts";
import { count } from "./words.ts";

const DATACENTER_CAUSES = new Map([
  ["failure-tolerance", ["Servers", ""]],
  ["backup", ["Backups", "backups"]],
  ["certificate", ["Certificate", "doctor"]],
  ["client-certificate", ["Certificate of a client agent", "doctor"]],
]);

/** An alert's title, and the view that shows its cause. */
export function causeOf({ Kind, Name }: Pick<OpenAlert, "Kind" | "Name">): {
  title: string;
  view: string;
  name: string;
} {
  if (Kind !== "datacenter") return { title: Name, view: `${Kind}s`, name: Name };
  const [title = Name, name = "doctor"] = DATACENTER_CAUSES.get(Name) ?? [];
  return { title, view: "cluster", name };
}

/** Most summaries begin with the name, which the title already shows. */
export const afterTitle = (title: string, summary: string): string =>
  summary.startsWith(`${title} `) ? summary.slice(title.length + 1) : summary;

/** "Delivered to ops", or why not. */
export function deliveryText({ Receiver, State, Attempts, LastError }: AlertDelivery): string {
  if (State === "delivered") return `Delivered to ${Receiver}`;
  const why = LastError && `: ${LastError}`;
  if (State === "failed") return `Not delivered to ${Receiver}, and not tried again${why}`;
  return `Waiting to be delivered to ${Receiver}${Attempts > 0 ? `, after ${count(Attempts, "attempt")}` : ""}${why}`;
}

const WANTS = { warning: "all alerts", critical: "critical alerts and outages", outage: "outages only" };
const FORMATS = { webhook: "webhook", slack: "Slack", alertmanager: "Alertmanager" };

/** "Slack, gets outages only". */
export const receiverKind = ({ Format, Severity }: AlertReceiver): string =>
  `${FORMATS[Format]}, gets ${WANTS[Severity]}`;

const STATES = {
  unused: "The current leader has sent it no alert yet.",
  ok: "The last alert was delivered.",
  retrying: "The last alert was not delivered, and will be tried again.",
  failed: "The last alert was not delivered, and will not be tried again.",
};

export const receiverState = ({ State, Pending }: AlertReceiver): string =>
  STATES[State] + (Pending === 0 ? "" : ` ${count(Pending, "message is", "messages are")} waiting.`);

export const testResult = ({ Receiver, Delivered, Status, DurationMs, Error }: AlertTest): string =>
  Delivered
    ? `The test message was delivered: ${Receiver} answered ${Status} in ${Math.round(DurationMs)} ms.`
    : `The test message was not delivered: ${Error}.`;
