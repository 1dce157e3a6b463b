// `operator raft recover`: restores quorum from the surviving servers. In Consul, operators instead write peers.json on
// every server by hand.
import type { RaftRecoveryPlan } from "../../client/types.ts";
import type { CliCommand } from "../command.ts";
import { CliError } from "../command.ts";
import { confirm, yesFlag } from "../confirm.ts";
import { errorText } from "../error-text.ts";
import { columns } from "../table.ts";

/** Prints the recovery plan and, without `-dry-run`, carries it out. */
export const operatorRaftRecover: CliCommand = {
  name: "operator raft recover",
  synopsis: "Restores quorum from the surviving servers",
  help: `Use this when too many servers are permanently lost to elect a leader. Run it
against any surviving server, which finds the others and reports on their logs.
The server with the newest log continues alone, then adds the others back.
Servers that do not answer are excluded, and stop if they ever return.

First start every server that can still run, and preview the plan with
-dry-run. The command does nothing while a quorum exists. At a terminal, it
shows the plan and asks.`,
  flags: [{ name: "dry-run", type: "bool", usage: "Print the plan without changing anything." }, yesFlag],
  http: "agent",
  async run(call) {
    const { operator } = await call.client();
    try {
      const plan = await operator.raftRecoveryPlan();
      call.print(planText(plan));
      if (plan.Refusal !== "") throw new CliError(`Recovery refused: ${plan.Refusal}`);
      if (call.flags.bool("dry-run")) {
        call.print("\nThis was a dry run: nothing was changed.");
        return 0;
      }
      // Ask for confirmation only at a terminal, because a script has nobody to answer.
      if (call.io.isTerminal?.("stderr") === true)
        await confirm(
          call,
          "If the missing servers are only cut off, this makes two clusters. Are they gone for good?",
        );
      await operator.raftRecover(plan);
      const { Node, ID } = plan.Servers.find((server) => server.ID === plan.Lead) ?? { Node: "", ID: plan.Lead };
      call.print(`\nDone: ${Node || ID} leads. The followers become voters once they have been stable for a while;`);
      call.print('check with "proconsul operator raft list-peers".');
    } catch (error) {
      if (error instanceof CliError) throw error;
      throw new CliError(`Error recovering: ${errorText(error)}`, { cause: error });
    }
    return 0;
  },
};

function planText(plan: RaftRecoveryPlan): string {
  const rows = plan.Servers.map((server) => [
    server.Node || "(unknown)",
    server.ID,
    server.Address,
    String(server.Voter),
    server.Alive ? "alive" : "gone",
    server.Alive ? String(server.LastTerm) : "-",
    server.Alive ? String(server.LastIndex) : "-",
    server.Alive ? String(server.CommitIndex) : "-",
    server.Fate,
  ]);
  const header = ["Node", "ID", "Address", "Voter", "Status", "Last Term", "Last Index", "Committed", "Fate"];
  const lines = [
    columns([header, ...rows]),
    "",
    `${plan.VotersAlive} ${plan.VotersAlive === 1 ? "voter is" : "voters are"} left; ${plan.Quorum} would be a quorum.`,
  ];
  if (plan.Refusal !== "") return lines.join("\n");
  if (plan.KnownLost > 0)
    lines.push(`Lost for certain: the last ${plan.KnownLost} entries that were committed; no server left holds them.`);
  lines.push(
    plan.MayLoseWrites
      ? `Writes after index ${plan.LastIndex} are lost if only the missing servers acknowledged them.`
      : "No acknowledged write is lost: every possible quorum included a surviving server.",
  );
  if (plan.Uncommitted > 0)
    lines.push(
      `The last ${plan.Uncommitted} entries of the log may not have been acknowledged to their clients; they are kept and committed.`,
    );
  return lines.join("\n");
}
