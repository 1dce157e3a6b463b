// `agent`: validates the arguments and hands them to the runtime, which runs the agent.
import { agentFlagSpecs, agentUsage, parseAgentFlags } from "../../config/agent-flags.ts";
import { hideJoinSecrets } from "../../config/cloud-join.ts";
import { type CliCommand, program } from "../command.ts";
import { helpHint } from "../help.ts";

export const agent: CliCommand = {
  name: "agent",
  synopsis: "Runs an agent",
  flags: agentFlagSpecs,
  raw: true,
  async run(call) {
    const parsed = parseAgentFlags(call.args);
    if ("error" in parsed && parsed.help) {
      call.print(agentUsage(program));
      return 0;
    }
    if ("error" in parsed) {
      call.warn(`${parsed.error}\n${helpHint(agent)}`);
      return 1;
    }
    const extra = parsed.values.args;
    if (extra.length > 0) {
      const how = "options begin with a dash and take their values after =, as in -server=true";
      call.warn(`==> Unexpected extra arguments: [${extra.map(hideJoinSecrets).join(" ")}]: ${how}`);
      return 1;
    }
    return call.io.runAgent(call.args);
  },
};
