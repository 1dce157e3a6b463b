// `status`: the web UI's first view, or one service, as text. Not in Consul.
import type { CliCommand } from "../../../../cli/command.ts";
import { attempt } from "../../../../cli/error-text.ts";
import { formatFlag, wantsJson } from "../../../../cli/format-flag.ts";
import { readFacts } from "./facts.ts";
import { reportOf } from "./report.ts";
import { linesOf } from "./text.ts";

const EXIT_CODES = { ok: 0, unknown: 1, problems: 2 } as const;

/** The command. */
export const status: CliCommand = {
  name: "status",
  synopsis: "Shows what is failing, and the health of services",
  operands: "[options] [SERVICE]",
  help: `Prints the problems, the most urgent first, and then the services. With a
name, it prints that service's instances, their checks and the checks' output.
A time is shown only if the servers know it, and Consul does not. The token
needs service:read and node:read.

The exit code is 0 if no problem was found. It is 2 if there is a problem or no
leader, or if SERVICE has no instance that gets traffic. Otherwise it is 1 if
the agent could not be asked, ACLs may hide something, or nothing is registered.`,
  flags: [
    formatFlag,
    { name: "all", type: "bool", usage: "Does not shorten long lists for a terminal. A pipe always gets all rows." },
  ],
  http: "datacenter",
  flagsAnywhere: true,
  async run(call) {
    const isJson = wantsJson(call.flags);
    // An empty name, as from an unset variable, must not pass for the whole datacenter.
    const name = call.args.length > 0 ? call.operand("SERVICE") : undefined;
    const client = await call.client();
    const facts = await attempt("Failed to read the status", () => readFacts(client, name, call.reads));
    const report = reportOf(facts, name, call.io.wall());
    if (isJson) call.print(JSON.stringify(report, null, 4));
    else {
      const width = call.io.terminalColumns?.() ?? Infinity;
      const isShort = width < Infinity && !call.flags.bool("all");
      call.print(linesOf(report, { width, isShort, nowMs: call.io.wall() }).join("\n"));
    }
    return EXIT_CODES[report.State];
  },
};
