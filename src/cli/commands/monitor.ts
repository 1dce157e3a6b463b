// `monitor`: streams the agent's log.
import type { CliCommand } from "../command.ts";
import { CliError } from "../command.ts";
import { errorText } from "../error-text.ts";
import { lastingStream } from "../lasting-stream.ts";

export const monitor: CliCommand = {
  name: "monitor",
  synopsis: "Streams the agent's log",
  help: `Prints log lines from now on, until it is interrupted or the agent ends. The
level may be below the one the agent itself logs at.`,
  flags: [
    { name: "log-json", type: "bool", usage: "Print log lines as JSON." },
    {
      name: "log-level",
      type: "string",
      placeholder: "level",
      usage: "trace, debug, info, warn or error. The default is info.",
    },
  ],
  http: "agent",
  streams: true,
  async run(call) {
    const { agent } = await call.client();
    const connection = await call.connection();
    return call.interruptible(async (signal) => {
      try {
        const logLevel = call.flags.string("log-level", "info");
        const options = { logLevel, logJson: call.flags.bool("log-json"), signal };
        for await (const chunk of lastingStream(connection, () => agent.monitor(options))) call.io.stdout(chunk);
      } catch (error) {
        if (signal.aborted) return 0;
        throw new CliError(`Error starting monitor: ${errorText(error)}`, { cause: error });
      }
      if (signal.aborted) return 0;
      call.warn("Remote side ended the monitor! This usually means that the\nremote side has exited or crashed.");
      return 0;
    });
  },
};
