// What is wrong with one node, one service or the datacenter right now, and which receivers want to hear of it.
import type { HealthProblem } from "../../../causes/problems.ts";
import type { ReceiverConfig } from "../../../config/alerts.ts";
import type { StoredAlert } from "../../../state/tables/alerts.ts";
import type { AlertSeverity } from "../../../types/alerts.ts";

/** A problem, before it has lasted long enough for an alert. */
export interface AlertFinding extends Pick<
  StoredAlert,
  "Kind" | "Name" | "Summary" | "Headline" | "Instances" | "GoneMs"
> {
  /** Its severity for each receiver that wants it. */
  readonly wanted: ReadonlyMap<string, AlertSeverity>;
  /** Absent for the datacenter's own trouble. */
  readonly problem?: HealthProblem;
  /**
   * Names what fails, such as an outage or one instance. If a cause ends and soon returns, its earlier time still
   * counts towards the alert. The default is the summary.
   */
  readonly causes?: readonly string[];
  /** The causes that share this alert. Each new one sends a message. */
  readonly shared?: readonly SharedCause[] | undefined;
}

/** One thing that is wrong with one agent or datacenter. */
export interface SharedCause {
  readonly kind: string;
  readonly name: string;
  /** The part of the summary that reports it. */
  readonly text: string;
  /** The leader cannot tell yet, as after an election. Such a cause neither begins nor ends. */
  readonly isUnknown?: boolean;
}

/** One kind of the datacenter's own trouble. */
export interface OwnTrouble {
  /** "" stands for no trouble. */
  readonly text: string;
  readonly causes?: readonly SharedCause[];
}

/** Null if nothing is wrong. `held` leaves an alert as it is, because something else hides the problem for now. */
export type FindingOutcome = readonly [key: string, finding: AlertFinding | "held" | null];

/** 0 for no severity, and 3 for an outage. */
export const rankOf = (severity: AlertSeverity | "" = ""): number =>
  ["", "warning", "critical", "outage"].indexOf(severity);

/** Each receiver's severity from `severityFor`, leaving out the receivers whose `severity` setting is above it. */
export function wantedBy(
  receivers: readonly ReceiverConfig[],
  severityFor: (receiver: ReceiverConfig) => AlertSeverity | "",
): Map<string, AlertSeverity> {
  const wanted = new Map<string, AlertSeverity>();
  for (const receiver of receivers) {
    const severity = severityFor(receiver);
    if (severity !== "" && rankOf(severity) >= rankOf(receiver.severity)) wanted.set(receiver.name, severity);
  }
  return wanted;
}

/** The datacenter's own trouble, or its end if `text` is "". A receiver that names services does not get it. */
export function ownTrouble(
  Name: string,
  { text, causes: shared }: OwnTrouble,
  receivers: readonly ReceiverConfig[],
  severity: AlertSeverity = "critical",
): FindingOutcome {
  const wanted = wantedBy(receivers, ({ services }) => (services.length > 0 ? "" : severity));
  const Summary = plain(text);
  const finding: AlertFinding = { Kind: "datacenter", Name, Summary, Headline: Summary, Instances: [], wanted, shared };
  return [`datacenter/${Name}`, text === "" ? null : finding];
}

/** One line without control characters or marks that reverse the writing, cut to a length. */
export function plain(text: string, lengthMax: number = 600): string {
  const cut = text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text;
  return cut.replace(/[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Bidi_C}]+/gu, " ").trim();
}
