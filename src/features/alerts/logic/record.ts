// Turns the machine's decisions into a command: the alerts' new rows, and the messages about them.
import { statusOfCheck } from "../../../causes/catalog.ts";
import { count, duration, someOf } from "../../../causes/words.ts";
import type { ReceiverConfig } from "../../../config/alerts.ts";
import type { AlertRecord } from "../../../state/commands/alert.ts";
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import type { AlertMessage } from "../../../state/tables/alert-messages.ts";
import type { StoredAlert } from "../../../state/tables/alerts.ts";
import type { HealthCheck } from "../../../types/records.ts";
import { shownOutput } from "../../../util/secrets.ts";
import { goneMsOf } from "./absences.ts";
import { type AlertFinding, plain, rankOf } from "./finding.ts";
import type { Decision } from "./machine.ts";
import { isAboutRoutes } from "./route-findings.ts";

/** Why an alert closed, and a sentence that says so. */
export type Ending = readonly [AlertMessage["Ending"], string];

/** What a record needs besides the decisions. */
export interface Recording {
  readonly state: StateStore;
  readonly receivers: readonly ReceiverConfig[];
  /** The `connect.enabled` setting. */
  readonly hasRoutes: boolean;
  readonly wallMs: number;
  newId(): string;
  isRetired(service: string): boolean;
  /** A sentence about the change just before a problem, by the decision. */
  readonly changes: ReadonlyMap<Decision, string>;
  /** How the datacenter's own trouble ended. @param after is like "after 6 min". */
  ownEnding(name: string, after: string): Ending;
}

/** The command for some decisions. */
export function recordOf(decisions: readonly Decision[], recording: Recording): AlertRecord {
  const messages: AlertMessage[] = [];
  const alerts = decisions.map((decision) => decided(decision, recording, messages));
  return { type: "alert.record", alerts, messages };
}

/** When the problem began, or else the change that the decision reports, in epoch milliseconds. */
export const beganMs = ({ finding, waitedMs }: Decision, wallMs: number): number =>
  Math.floor(finding?.problem?.sinceMs ?? wallMs - waitedMs);

function decided(decision: Decision, recording: Recording, messages: AlertMessage[]): StoredAlert {
  const { alert, finding, tell, waitedMs } = decision;
  const { state, receivers, wallMs } = recording;
  const { Kind, Name, Summary, Headline, Instances, GoneMs } = (finding ?? alert)!;
  const ID = alert?.ID ?? recording.newId();
  const Since = alert?.Since ?? beganMs(decision, wallMs);
  const Change = recording.changes.get(decision) ?? "";
  const seesOutput = (receiver: string): boolean =>
    receivers.some((each) => each.name === receiver && each.includeOutput);
  const Output = finding !== null && [...finding.wanted.keys()].some(seesOutput) ? outputOf(state, finding) : "";
  const told = new Map(alert?.Told.map((each) => [each.Receiver, each]));
  const after = `after ${duration(wallMs - waitedMs - Since)}`;
  let ending: Ending | undefined;
  for (const [Receiver, severity] of tell) {
    const Was = told.get(Receiver)?.Severity ?? "";
    const message: AlertMessage = {
      ID: recording.newId(),
      Receiver,
      Alert: ID,
      Event: Was === "" ? "opened" : rankOf(severity) > rankOf(Was) ? "raised" : "lowered",
      Kind,
      Name,
      Severity: severity || Was || "critical",
      Was,
      Summary,
      Since,
      Ending: "",
      Change,
      Output: seesOutput(Receiver) ? Output : "",
      Time: Math.floor(wallMs),
      ...(severity === Was && aboutNewCauses(decision, Summary)),
    };
    if (severity === "") {
      told.delete(Receiver);
      ending ??= finding && goneMsOf(finding) === 0 ? endingWith(finding, after) : endingOf(alert!, after, recording);
      messages.push({ ...message, Event: "closed", Ending: ending[0], Summary: plain(ending[1]), Output: "" });
    } else if (
      message.Event === "lowered" &&
      receivers.find(({ name }) => name === Receiver)?.format !== "alertmanager"
    )
      // A lower severity sends no message. Only Alertmanager must hear of it, because the severity is part of its
      // alert's identity.
      told.set(Receiver, { ...told.get(Receiver)!, Severity: severity });
    else {
      told.set(Receiver, { Receiver, Severity: severity, Message: message.ID, Attempts: 0, Error: "" });
      messages.push(message);
    }
  }
  const Told = [...told.values()];
  const Severity = Told.map((each) => each.Severity).sort((a, b) => rankOf(b) - rankOf(a))[0] ?? "warning";
  return {
    ID,
    Kind,
    Name,
    Severity,
    Summary,
    Headline,
    Since,
    Instances,
    ...(GoneMs !== undefined && { GoneMs }),
    Told,
    Output,
    Change: Change || (alert?.Change ?? ""),
  };
}

/**
 * The fields of a message about new causes, whose severity is unchanged. `Was` must be empty: otherwise the request to
 * Alertmanager would also resolve the alert that has this severity.
 */
function aboutNewCauses(
  { added, finding }: Decision,
  summary: string,
): Pick<AlertMessage, "Event" | "Was" | "Summary"> {
  const names = [...new Set(added.map(({ name }) => name))].sort();
  // To a new leader, all may seem new.
  const isAll = added.length > 1 && added.length === finding?.shared?.filter(({ isUnknown }) => !isUnknown).length;
  return { Event: "raised", Was: "", Summary: isAll ? summary : `${summary} New: ${plain(someOf(names), 300)}.` };
}

const checksOf = (state: StateStore, node: string, id: string): HealthCheck[] =>
  state.nodeChecks(node).value.filter(({ ServiceID }) => fold(ServiceID) === fold(id));
const isMaintenance = (check: HealthCheck): boolean => statusOfCheck(check) === "maintenance";

function outputOf(state: StateStore, { Kind, Name, Instances, problem }: AlertFinding): string {
  const [node = Name, id = ""] = Instances[0] ?? [];
  const checks = Kind === "datacenter" || isAboutRoutes({ Kind, Instances }) ? [] : checksOf(state, node, id);
  return plain(shownOutput(checks.find((check) => statusOfCheck(check) === problem?.status)?.Output ?? ""), 400);
}

/**
 * The ending for a receiver that no longer wants a finding that still exists. A service's finding without a `problem`
 * only says where its routes lead instead.
 */
const endingWith = ({ Kind, Name, Summary, problem }: AlertFinding, after: string): Ending =>
  Kind === "service" && problem === undefined
    ? ["gone", `No route leads to a missing instance of ${Name} here ${after}. ${Summary}`]
    : ["improved", `${Name} has improved ${after}. ${Summary}`];

function endingOfRoutes({ state, hasRoutes }: Recording, name: string, after: string): Ending {
  if (!hasRoutes)
    return [
      "gone",
      `The routes to ${name} did not recover. They were turned off ${after}: the servers do not have connect.enabled.`,
    ];
  const instances = state.healthService(name).value;
  if (instances.length === 0)
    return ["gone", `${name} still has no instance ${after}, but no route leads to it any more.`];
  if (instances.every(({ Checks }) => Checks.some(isMaintenance)))
    return ["maintenance", `${name} was put into maintenance ${after}, so this alert is closed.`];
  return ["recovered", `The routes to ${name} have recovered ${after}.`];
}

/** A problem also ends when what failed is removed, or goes into maintenance. Neither may look like a recovery. */
function endingOf(alert: StoredAlert, after: string, recording: Recording): Ending {
  const { Kind, Name, Instances } = alert;
  const { state, ownEnding } = recording;
  if (Kind === "datacenter") return ownEnding(Name, after);
  const gone: Ending = ["gone", `${Name} did not recover. It was removed from the catalog ${after}.`];
  const silenced = `${after}, so this alert is closed.`;
  if (Kind === "node") {
    if (fold(state.node(Name).value?.Node ?? "") !== fold(Name)) return gone;
    if (checksOf(state, Name, "").some(isMaintenance))
      return ["maintenance", `${Name} was put into maintenance ${silenced}`];
    return ["recovered", `${Name} is healthy again ${after}.`];
  }
  const size = state.countInstances(Name, false);
  if (size === 0 && recording.isRetired(Name)) return ["gone", `${Name} was retired, so this alert is closed.`];
  if (isAboutRoutes(alert)) return endingOfRoutes(recording, Name, after);
  if (size === 0) return gone;
  const left = Instances.filter(([node, id]) => fold(state.instance(node!, id!)?.Service ?? "") === fold(Name));
  const what = `The failing ${Instances.length === 1 ? `instance of ${Name} was` : `instances of ${Name} were`}`;
  if (left.length === 0 && state.healthService(Name).value.every(({ Checks }) => Checks.some(isMaintenance)))
    return ["maintenance", `${Name} was put into maintenance ${silenced}`];
  if (goneMsOf(alert) > 0) return ["recovered", `${Name} has recovered ${after}.`];
  // Callers are served again, as after a rollback.
  if (left.length === 0)
    return [
      "recovered",
      `${Name} has recovered ${after}. ${what} removed, and ${count(size, "instance remains", "instances remain")}.`,
    ];
  if (left.every(([node, id]) => [...checksOf(state, node!, ""), ...checksOf(state, node!, id!)].some(isMaintenance)))
    return ["maintenance", `${what} put into maintenance ${silenced}`];
  return ["recovered", `${Name} has recovered ${after}.`];
}
