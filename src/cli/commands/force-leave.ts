// `force-leave`: marks a failed member as left.
import type { CliCommand } from "../command.ts";
import { UsageError } from "../command.ts";
import { attempt } from "../error-text.ts";

export const forceLeave: CliCommand = {
  name: "force-leave",
  synopsis: "Marks a failed member as left",
  operands: "[options] NODE",
  help: `Marks a failed member as left without waiting for it to time out. A member
that is still alive rejoins.`,
  flags: [
    { name: "prune", type: "bool", usage: "Remove it from the list of members at once." },
    { name: "wan", type: "bool", usage: "Only in the WAN pool." },
  ],
  http: "datacenter",
  async run(call) {
    const [node] = call.args;
    if (node === undefined) throw new UsageError("A single node name must be specified to force leave.");
    const { agent } = await call.client();
    await attempt("Error force leaving", () =>
      agent.forceLeave(node, { prune: call.flags.bool("prune"), wan: call.flags.bool("wan") }),
    );
    return 0;
  },
};
