// The words of the Alerts view, and the warning on the first view.
import assert from "node:assert/strict";
import { test } from "node:test";
import { alertTrouble } from "../../src/causes/alert-trouble.ts";
import { causeOf } from "../../page/model/alerts.ts";
import type { AlertStatus } from "../../src/types/alerts.ts";

test("the first view warns of undelivered alerts, even if the token may not see the receivers", () => {
  const trouble = (Deliveries: object[], Receivers: object[] | null = null, State = "on") =>
    alertTrouble({ State, Alerts: [{ Deliveries }], Receivers } as AlertStatus);
  const delivery = (State: string, LastError = "it answered 503") => ({ Receiver: "ops", State, LastError });
  assert.equal(trouble([delivery("delivered"), delivery("pending", "")], [{ Name: "ops", LastError: "" }]), "");
  for (const state of ["pending", "failed"]) assert.equal(trouble([delivery(state)]), "Some alerts did not reach ops.");
  const failing = ["chat", "ops"].map((Name) => ({ Name, LastError: "timeout" }));
  assert.equal(trouble([delivery("failed")], failing), "Some alerts did not reach chat and ops.");
  assert.equal(trouble([], [], "blocked"), "Alerts are not being sent.");
});

test("each alert links to the view that shows its cause", () => {
  const linkOf = (Kind: "node" | "service" | "datacenter", Name: string) => Object.values(causeOf({ Kind, Name }));
  assert.deepEqual(linkOf("node", "backup"), ["backup", "nodes", "backup"]);
  assert.deepEqual(linkOf("service", "web"), ["web", "services", "web"]);
  assert.deepEqual(linkOf("datacenter", "backup"), ["Backups", "cluster", "backups"]);
  assert.deepEqual(linkOf("datacenter", "failure-tolerance"), ["Servers", "cluster", ""]);
  assert.deepEqual(linkOf("datacenter", "newer-kind"), ["newer-kind", "cluster", "doctor"]);
});
