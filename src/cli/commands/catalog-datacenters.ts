// `catalog datacenters`: the known datacenters, nearest first.
import type { CliCommand } from "../command.ts";
import { attempt } from "../error-text.ts";

export const catalogDatacenters: CliCommand = {
  name: "catalog datacenters",
  synopsis: "Lists all known datacenters",
  help: "Lists the datacenters that the agent's servers know of, nearest first.",
  http: "datacenter",
  async run(call) {
    const { catalog } = await call.client();
    const { value } = await attempt("Error listing datacenters", () => catalog.datacenters());
    for (const name of value) call.printRow(name);
    return 0;
  },
};
