// The routes and actions of alerts. Not in Consul.
import { type Rights, toRead, toWrite } from "../../acl/rights.ts";
import type { AgentAction } from "../../agent/actions/action.ts";
import { seesAlert } from "../../endpoint/acl-filter.ts";
import { anyToken } from "../../endpoint/endpoint.ts";
import { itself } from "../../endpoint/gateway-checks.ts";
import type { Api } from "../../http/feature.ts";
import type { AlertRetirement, AlertStatus, AlertTest } from "../../types/alerts.ts";
import { OperationalError } from "../../types/error.ts";
import { quote } from "../../util/quote.ts";
import { alertings } from "./index.ts";
import type { LeaderStatus } from "./server/status.ts";

const SHOWN_MAX = 1000;
const OFF: LeaderStatus = {
  State: "off",
  Reason: "The leader has no receivers. Add an alerts block to the configuration of every server.",
  Alerts: [],
  Receivers: [],
};

const seesAll = (rights: Rights): boolean =>
  rights.meets({ ...toRead("node"), scope: "prefix" }) && rights.meets({ ...toRead("service"), scope: "prefix" });

const alertsStatus: AgentAction<null, LeaderStatus> = {
  kind: "action",
  at: "leader",
  isWrite: false,
  name: "alerts.status",
  gateway: { route: "/v1/alerts", values: null },
  needs: anyToken,
  run: async (agent) => (await alertings.get(agent))?.status() ?? OFF,
  visible(status, rights) {
    const shown = status.Alerts.filter((alert) => seesAlert(rights, alert));
    const isOperator = rights.allows("operator", "", "read");
    // The reason may be an error of the leader's disk.
    const hidesReason = status.State === "blocked" && !isOperator;
    // Only an operator learns whether some are hidden. For anybody else, `Partial` is set whenever alerts are on.
    const isPartial = isOperator ? shown.length < status.Alerts.length : status.State !== "off";
    return {
      ...status,
      ...(isPartial && { Partial: true }),
      Reason: hidesReason ? 'A token with operator = "read" can see the reason.' : status.Reason,
      Alerts: seesAll(rights) ? shown : shown.map((alert) => ({ ...alert, Summary: alert.Headline })),
      Receivers: isOperator ? status.Receivers : null,
    };
  },
};

const alertsTest: AgentAction<string, AlertTest> = {
  kind: "action",
  at: "leader",
  isWrite: true,
  name: "alerts.test",
  gateway: { route: "/v1/alerts/test/*", subject: itself, values: null },
  timeoutMs: 15_000,
  needs: () => [toWrite("operator")],
  async run(agent, name) {
    const result = await (await alertings.get(agent))?.test(name);
    if (result) return result;
    throw new OperationalError("not-found", `The leader has no receiver ${quote(String(name))}: see alerts.receivers`);
  },
};

const alertsRetire: AgentAction<string, AlertRetirement> = {
  kind: "action",
  at: "leader",
  isWrite: true,
  name: "alerts.retire",
  gateway: { route: "/v1/alerts/retire/*", subject: itself, values: null },
  needs: (service) => [toWrite("service", String(service))],
  async run(agent, service) {
    const alerting = await alertings.get(agent);
    if (alerting === undefined) throw new OperationalError("not-found", OFF.Reason);
    return alerting.retire(String(service));
  },
};

/** Listed in features/on-demand-api.ts. */
export const alertsApi: Api = {
  endpoints: [alertsStatus, alertsTest, alertsRetire],
  routes: [
    {
      method: "GET",
      path: "/v1/alerts",
      params: [],
      summary: "Lists the open alerts, their deliveries and the receivers; not in Consul",
      async handle(c) {
        const { State, Reason, Alerts: all, Receivers, Partial } = await c.act(alertsStatus, null);
        const Alerts = all.slice(0, SHOWN_MAX).map(({ Headline: _headline, ...alert }) => alert);
        const More = all.length - Alerts.length;
        return c.reply({ State, Reason, Alerts, More, ...(Partial && { Partial }), Receivers } satisfies AlertStatus);
      },
    },
    {
      method: "PUT",
      path: "/v1/alerts/test/*",
      tail: "receiver",
      params: [],
      summary: "Sends a test message to a receiver of alerts; not in Consul",
      handle: (c) => c.replyOf(alertsTest, c.requireTail("Missing receiver name")),
    },
    {
      method: "PUT",
      path: "/v1/alerts/retire/*",
      tail: "service",
      params: [],
      summary: "Retires a service, so that losing its last instance raises no alert; not in Consul",
      handle: (c) => c.replyOf(alertsRetire, c.requireTail("Missing service name")),
    },
  ],
};
