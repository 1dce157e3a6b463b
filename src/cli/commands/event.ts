// `event`: fires a user event.
import { compileRegexp } from "../cli-error.ts";
import type { CliCommand } from "../command.ts";
import { CliError, UsageError } from "../command.ts";
import { attempt } from "../error-text.ts";

export const event: CliCommand = {
  name: "event",
  synopsis: "Fires an event",
  operands: "[options] [PAYLOAD]",
  help: `Tells every node of the datacenter that something has happened; watches of
the type "event" receive it. Delivery is by gossip, so it is fast but not
guaranteed. The payload is limited to a few hundred bytes.`,
  flags: [
    { name: "name", type: "string", usage: "Name of the event. Required." },
    { name: "node", type: "string", placeholder: "regexp", usage: "Only nodes whose name matches." },
    { name: "service", type: "string", placeholder: "regexp", usage: "Only nodes with a service that matches." },
    {
      name: "tag",
      type: "string",
      placeholder: "regexp",
      usage: "Only nodes whose service has a matching tag. Needs -service.",
    },
  ],
  http: "datacenter",
  async run(call) {
    const { flags, args } = call;
    const name = flags.string("name");
    const filters = { node: flags.string("node"), service: flags.string("service"), tag: flags.string("tag") };
    if (name === "") throw new UsageError("Event name must be specified");
    for (const [what, pattern] of Object.entries(filters)) compileRegexp(`${what} filter`, pattern);
    if (filters.tag !== "" && filters.service === "")
      throw new CliError("Cannot provide tag filter without service filter.");
    const client = await call.client();
    const options = Object.fromEntries(Object.entries(filters).filter(([, pattern]) => pattern !== ""));
    const fired = await attempt("Error firing event", () => client.event.fire(name, args[0], options));
    call.print(`Event ID: ${fired.ID}`);
    return 0;
  },
};
