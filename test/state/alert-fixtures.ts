// One valid command of each kind that writes alerts, in an order in which they apply.
import type { AlertRecord, AlertSent } from "../../src/state/commands/alert.ts";
import type { AlertMessage } from "../../src/state/tables/alert-messages.ts";
import type { StoredAlert } from "../../src/state/tables/alerts.ts";

const FACTS = {
  Kind: "service",
  Name: "Web",
  Severity: "critical",
  Summary: "Web is critical on 1 of 2 instances.",
  Since: 1_900_000_000_000,
  Change: "",
  Output: "",
} as const;

export const ALERT: StoredAlert = {
  ...FACTS,
  ID: "a1",
  Headline: FACTS.Summary,
  Instances: [["n1", "web-1"]],
  Told: [{ Receiver: "ops", Severity: "critical", Message: "m1", Attempts: 0, Error: "" }],
};

export const MESSAGE: AlertMessage = {
  ...FACTS,
  ID: "m1",
  Receiver: "ops",
  Alert: "a1",
  Event: "opened",
  Was: "",
  Ending: "",
  Time: 1_900_000_030_000,
};

export const ALERT_COMMANDS = {
  "alert.record": { type: "alert.record", alerts: [ALERT], messages: [MESSAGE] } as AlertRecord,
  "alert.sent": {
    type: "alert.sent",
    receiver: "ops",
    through: "m1",
    outcome: "failed",
    attempts: 1,
    error: "it answered 404",
  } as AlertSent,
};
