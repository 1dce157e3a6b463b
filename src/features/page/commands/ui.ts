// `ui`: opens the web UI, signed in, for any Proconsul or Consul agent.
import type { CliCommand } from "../../../cli/command.ts";
import { UsageError } from "../../../cli/command.ts";
import { failed } from "../../../cli/error-text.ts";

/** The `ui` command. */
export const ui: CliCommand = {
  name: "ui",
  synopsis: "Opens the web UI, signed in",
  help: `Serves the web UI on 127.0.0.1 and opens it in a browser, until it is
interrupted. Requests go to the agent with this command's token and
certificates. The agent may be a Consul, and does not need -ui.

The printed link signs in one browser, once.`,
  flags: [
    { name: "port", type: "string", placeholder: "number", usage: "Port to listen on. The default is a free one." },
    { name: "no-browser", type: "bool", usage: "Only print the link." },
  ],
  http: "datacenter",
  async run(call) {
    const { io, flags } = call;
    const port = flags.string("port", "0");
    if (!/^\d+$/.test(port) || Number(port) > 65_535) throw new UsageError("-port must be a number from 0 to 65535");
    await (await call.client()).status.leader().catch(failed("Error connecting to Consul agent"));
    const { servePage } = await import("./page-proxy.ts");
    const page = await servePage(io, () => call.connection(), Number(port), "port");
    const { address } = await call.connection();
    await call.interruptible((signal) => {
      call.print(page.link);
      call.warn(`Showing ${address}. Press Ctrl-C to stop.`);
      if (!flags.bool("no-browser")) io.browse?.(page.link);
      return new Promise((resolve) => signal.addEventListener("abort", resolve));
    });
    page.close();
    return 0;
  },
};
