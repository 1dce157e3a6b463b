// `leave`: makes the agent leave its cluster and shut down.
import type { CliCommand } from "../command.ts";
import { attempt } from "../error-text.ts";

export const leave: CliCommand = {
  name: "leave",
  synopsis: "Makes the agent leave the cluster and shut down",
  help: `The agent announces that it is leaving, so that it is not marked as failed,
and shuts down. This applies to the local agent, or the one at -http-addr.
Use "force-leave" to remove another member that has failed.`,
  http: "agent",
  async run(call) {
    const { agent } = await call.client();
    await attempt("Error leaving", () => agent.leave());
    call.print("Graceful leave complete");
    return 0;
  },
};
