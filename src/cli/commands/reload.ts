// `reload`: makes the agent reload its configuration.
import type { CliCommand } from "../command.ts";
import { attempt } from "../error-text.ts";

export const reload: CliCommand = {
  name: "reload",
  synopsis: "Makes the agent reload its configuration",
  help: `The same as sending the agent SIGHUP. Settings that need a restart keep
their current values. If one of them is a protection, such as
enable_script_checks, the rest is applied and the command fails.`,
  http: "agent",
  async run(call) {
    const { agent } = await call.client();
    await attempt("Error reloading", () => agent.reload());
    call.print("Configuration reload triggered");
    return 0;
  },
};
