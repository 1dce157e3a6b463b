// `catalog services`: the names of services, in the datacenter or on one node.
import type { CommandClient } from "../../client/command-client.ts";
import type { CliCommand, Invocation } from "../command.ts";
import { attempt } from "../error-text.ts";
import { printableLine } from "../escape-control-characters.ts";
import { wideColumns } from "../table.ts";

export const catalogServices: CliCommand = {
  name: "catalog services",
  past: true,
  synopsis: "Lists the services of a datacenter",
  help: `Lists the names of services, optionally filtered.

    $ proconsul catalog services -node=web-1 -tags`,
  flags: [
    { name: "node", type: "string", placeholder: "id or name", usage: "Only services of this node." },
    {
      name: "node-meta",
      type: "string-map",
      placeholder: "key=value",
      usage: "Only services of nodes with this metadata. May be given repeatedly: all must match.",
    },
    { name: "tags", type: "bool", usage: "Print the tags of each service too." },
  ],
  http: "datacenter",
  async run(call) {
    const client = await call.client();
    const services = await attempt("Error listing services", () => find(call, client));
    if (services.size === 0) {
      call.warn("No services match the given query - try expanding your search.");
      return 0;
    }
    const names = [...services.keys()].sort();
    if (call.flags.bool("tags"))
      call.print(wideColumns(names.map((name) => [name, [...(services.get(name) ?? [])].sort().join(",")])));
    else call.print(names.map(printableLine).join("\n"));
    return 0;
  },
};

/** Returns the tags of each service, by name. */
async function find(call: Invocation, { catalog }: CommandClient): Promise<Map<string, Set<string>>> {
  const { flags } = call;
  const options = { ...call.reads, nodeMeta: Object.fromEntries(flags.map("node-meta")) };
  const node = flags.string("node");
  const services = new Map<string, Set<string>>();
  if (node === "") {
    const { value } = await catalog.services(options);
    for (const [name, tags] of Object.entries(value)) services.set(name, new Set(tags));
    return services;
  }
  const { value } = await catalog.node(node, options);
  for (const { Service, Tags } of Object.values(value?.Services ?? {}))
    services.set(Service, new Set([...(services.get(Service) ?? []), ...(Tags ?? [])]));
  return services;
}
