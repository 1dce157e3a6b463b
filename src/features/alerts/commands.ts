// `alerts`: lists the open alerts, tests a receiver, and retires a service. Not in Consul.
import { count, duration } from "../../causes/words.ts";
import { CliError, type CliCommand } from "../../cli/command.ts";
import { attempt } from "../../cli/error-text.ts";
import { printableLine } from "../../cli/escape-control-characters.ts";
import { formatFlag, wantsJson } from "../../cli/format-flag.ts";
import { columns } from "../../cli/table.ts";
import type { AlertDelivery } from "../../types/alerts.ts";

const deliveryText = ({ Receiver, State, LastError }: AlertDelivery): string =>
  State === "delivered" ? Receiver : `${Receiver} (${State}${LastError && `: ${LastError}`})`;

const list: CliCommand = {
  name: "alerts list",
  synopsis: "Lists the open alerts, and who got them",
  help: `Shows the alerts that the token may see. Trouble with a receiver goes to
standard error. The exit code is 2 if the leader has receivers but cannot send
alerts.`,
  http: "datacenter",
  flags: [formatFlag],
  async run(call) {
    const isJson = wantsJson(call.flags);
    const { operator } = await call.client();
    const value = await attempt("Failed to list the alerts", () => operator.alerts());
    const { State, Reason, Alerts, More, Receivers } = value;
    const rows = Alerts.map(({ Since, Severity, Kind, Name, Summary, Deliveries }) =>
      [
        `${duration(call.io.wall() - Date.parse(Since))} ago`,
        Severity,
        `${Kind} ${Name}`,
        Summary,
        Deliveries.map(deliveryText).join(", "),
      ].map(printableLine),
    );
    if (isJson) call.print(JSON.stringify(value, null, 4));
    else {
      if (State !== "on") call.warn(`Alerts are ${State}. ${Reason}`);
      if (rows.length > 0) call.print(columns([["Since", "Severity", "What", "Summary", "Delivered to"], ...rows]));
      else if (State === "on") call.warn("There are no open alerts.");
      if (More > 0) call.warn(`${count(More, "more alert is", "more alerts are")} not shown.`);
      for (const { Name, LastError, Pending } of Receivers ?? [])
        if (LastError !== "")
          call.warn(
            `The last delivery to ${Name} failed: ${LastError}.${Pending === 0 ? "" : ` ${count(Pending, "message is", "messages are")} waiting.`}`,
          );
    }
    return State === "blocked" ? 2 : 0;
  },
};

const test: CliCommand = {
  name: "alerts test",
  synopsis: "Sends a test message to a receiver",
  operands: "[options] RECEIVER",
  help: 'The leader sends it once, without retries. It needs operator = "write".',
  http: "datacenter",
  async run(call) {
    const name = call.operand("RECEIVER");
    const { operator } = await call.client();
    const result = await attempt("Failed to test the receiver", () => operator.testAlerts(name));
    if (!result.Delivered) throw new CliError(`The test message did not reach ${name}: ${result.Error}`);
    call.print(`${name} answered ${result.Status} in ${result.DurationMs} ms.`);
    return 0;
  },
};

const retire: CliCommand = {
  name: "alerts retire",
  synopsis: "Retires a service, so that its removal raises no alert",
  operands: "[options] SERVICE",
  help: `Run it after the last instance is deregistered, or up to a day before. The
service then gets no alert for having no instance, until it is registered
again. It needs write permission for the service.`,
  http: "datacenter",
  async run(call) {
    const name = call.operand("SERVICE");
    const { operator } = await call.client();
    const { Instances, Known } = await attempt("Failed to retire the service", () => operator.retireService(name));
    const rest = Instances === 0 ? "" : ` It still has ${count(Instances, "instance")}: deregister within a day.`;
    const unknown =
      'has no instance and no alert, so there is nothing to retire. "proconsul alerts list" has the names.';
    call.print(`${printableLine(name)} ${Known ? `is retired.${rest}` : unknown}`);
    return 0;
  },
};

/** The group and its commands. */
export const alertCommands: readonly CliCommand[] = [
  { name: "alerts", synopsis: "Shows alerts and tests their receivers" },
  list,
  retire,
  test,
];
