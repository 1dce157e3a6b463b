// `operator primary` shows and moves the primary datacenter; `operator replication` shows replication status. Consul
// has neither command: its primary is set in every agent's configuration.
import type { PrimaryMovePlan, ReplicationLinkStatus, SeenDatacenter } from "../../client/types.ts";
import type { CliCommand } from "../command.ts";
import { CliError } from "../command.ts";
import { errorText } from "../error-text.ts";
import { columns } from "../table.ts";
import { follow } from "./operator-primary-follow.ts";

const status: CliCommand = {
  name: "operator primary status",
  synopsis: "Shows each datacenter's view of the primary",
  http: "datacenter",
  async run(call) {
    const { operator } = await call.client();
    try {
      const { PrimaryDatacenter, PrimaryEpoch, Datacenters } = await operator.primary();
      call.print(`${PrimaryDatacenter} is the primary${PrimaryEpoch === 0 ? "" : `, since move ${PrimaryEpoch}`}.\n`);
      call.print(seenTable(Datacenters));
    } catch (error) {
      throw new CliError(`Error reading the primary datacenter: ${errorText(error)}`, { cause: error });
    }
    return 0;
  },
};

const move: CliCommand = {
  name: "operator primary move",
  synopsis: "Makes another datacenter the primary",
  operands: "[options] DATACENTER",
  help: `The current primary steps down, and DATACENTER takes over its data and role.
In between there is no primary, and writes of configuration entries wait.
On a good link this takes less than a second.

Preview the move with -dry-run. It is refused if the current primary is
unreachable or DATACENTER is behind, unless you pass -force. Forcing a move
from an unreachable primary loses its unreplicated data. If that primary is
still running, it steps down as soon as it learns of the move.

  proconsul operator primary move -dry-run dc2`,
  flags: [
    { name: "dry-run", type: "bool", usage: "Print the plan without changing anything." },
    { name: "force", type: "bool", usage: "Move the primary even if the safety checks fail." },
  ],
  http: "datacenter",
  async run(call) {
    const to = call.operand("DATACENTER");
    const isForced = call.flags.bool("force");
    const { operator } = await call.client();
    try {
      const plan = await operator.primaryPlan(to);
      call.print(planText(plan, isForced));
      if (plan.Impossible !== "") throw new CliError(`The primary cannot be moved: ${plan.Impossible}`);
      for (const warning of plan.Warnings ?? []) call.warn(`Warning: ${warning}.`);
      if (call.flags.bool("dry-run")) {
        call.print("\nThis was a dry run: nothing was changed.");
        return 0;
      }
      if (plan.Refusals.length > 0 && !isForced)
        throw new CliError("The primary was not moved, for the reasons above. Use -force to move it anyway.");
      const { PrimaryEpoch, TakenOver } = await operator.movePrimary(to, { force: isForced });
      if (!TakenOver)
        throw new CliError(
          `${plan.From} has stepped down (move ${PrimaryEpoch}), but ${to} has not taken over yet: it will once it learns of the move. ` +
            'Until then there is no primary; check with "proconsul operator primary status"',
        );
      call.print(`\nDone: ${to} is the primary (move ${PrimaryEpoch}). All datacenters learn of it automatically;`);
      call.print("primary_datacenter in their files is now ignored: update it when convenient.");
    } catch (error) {
      if (error instanceof CliError) throw error;
      throw new CliError(`Error moving the primary: ${errorText(error)}`, { cause: error });
    }
    return 0;
  },
};

function planText({ From, To, Behind, Datacenters, Refusals, Impossible }: PrimaryMovePlan, isForced: boolean): string {
  const lines = [`The primary moves from ${From} to ${To}.\n`, seenTable(Datacenters)];
  if (Impossible !== "") return lines.slice(1).join("\n");
  if (Behind === 0) lines.push(`\n${To} has all configuration entries of ${From}.`);
  for (const refusal of Refusals) lines.push(`\n${isForced ? "Ignored" : "Blocked"}: ${refusal}.`);
  return lines.join("\n");
}

function seenTable(seen: readonly SeenDatacenter[]): string {
  const rows = seen.map(({ Datacenter, Reachable, PrimaryDatacenter, PrimaryEpoch, ConfiguredPrimary }) => [
    Datacenter,
    String(Reachable),
    Reachable ? PrimaryDatacenter : "-",
    Reachable ? String(PrimaryEpoch) : "-",
    Reachable ? ConfiguredPrimary : "-",
  ]);
  const table = columns([["Datacenter", "Reachable", "Primary", "Move", "In its files"], ...rows]);
  const errors = seen.flatMap(({ Datacenter, Error: why }) => (why === "" ? [] : [`\n${Datacenter}: ${why}`]));
  return [table, ...errors].join("\n");
}

const replication: CliCommand = {
  name: "operator replication",
  synopsis: "Shows the status of replication from other datacenters",
  http: "datacenter",
  async run(call) {
    const { operator } = await call.client();
    try {
      const { Datacenter, PrimaryDatacenter, Links } = await operator.replication();
      call.print(`Datacenter ${Datacenter}; the primary is ${PrimaryDatacenter}.\n`);
      const header = ["Type", "From", "Prefix", "Mode", "State", "Lag", "Index", "Conflicts"];
      call.print(columns([header, ...Links.map(linkRow)]));
      const reasons = new Set(
        Links.flatMap(({ State, SourceDatacenter, LastErrorMessage }) =>
          State === "failing" ? [`${SourceDatacenter}: ${LastErrorMessage}`] : [],
        ),
      );
      for (const reason of reasons) call.print(`\n${reason}`);
    } catch (error) {
      throw new CliError(`Error reading the replication status: ${errorText(error)}`, { cause: error });
    }
    return 0;
  },
};

function linkRow(link: ReplicationLinkStatus): string[] {
  const { Prefix = "", ToPrefix = "" } = link;
  return [
    link.ReplicationType,
    link.SourceDatacenter,
    Prefix === ToPrefix ? Prefix || "-" : `${Prefix} to ${ToPrefix}`,
    link.Mode ?? "-",
    link.State,
    link.LagMs === null ? "-" : `${(link.LagMs / 1000).toFixed(1)}s`,
    String(link.ReplicatedIndex),
    link.Conflicts === undefined ? "-" : String(link.Conflicts),
  ];
}

/** The `operator primary` and `operator replication` commands. */
export const operatorPrimary: readonly CliCommand[] = [follow, move, status, replication];
