// `catalog nodes`: the nodes of a datacenter, or those of one service.
import type { CommandClient } from "../../client/command-client.ts";
import type { Node } from "../../client/types.ts";
import type { CliCommand, Invocation } from "../command.ts";
import { attempt } from "../error-text.ts";
import { columns } from "../table.ts";

export const catalogNodes: CliCommand = {
  name: "catalog nodes",
  past: true,
  synopsis: "Lists the nodes of a datacenter",
  help: `Lists nodes, optionally filtered.

    $ proconsul catalog nodes -service=web -near=_agent`,
  flags: [
    { name: "detailed", type: "bool", usage: "Print full ids, tagged addresses and metadata." },
    { name: "filter", type: "string", placeholder: "expression", usage: "Only nodes that match this expression." },
    {
      name: "near",
      type: "string",
      placeholder: "node",
      usage: 'Sort by distance from this node; "_agent" for the agent\'s own.',
    },
    {
      name: "node-meta",
      type: "string-map",
      placeholder: "key=value",
      usage: "Only nodes with this metadata. May be given repeatedly: all must match.",
    },
    { name: "service", type: "string", placeholder: "name", usage: "Only nodes that run this service." },
  ],
  http: "datacenter",
  async run(call) {
    const client = await call.client();
    const nodes = await attempt("Error listing nodes", () => find(call, client));
    if (nodes.length === 0) {
      call.warn("No nodes match the given query - try expanding your search.");
      return 0;
    }
    call.print(columns(call.flags.bool("detailed") ? detailed(nodes) : usual(nodes)));
    return 0;
  },
};

async function find(call: Invocation, { catalog }: CommandClient): Promise<Node[]> {
  const { flags } = call;
  const options = {
    ...call.reads,
    near: flags.string("near") || undefined,
    filter: flags.string("filter") || undefined,
    nodeMeta: Object.fromEntries(flags.map("node-meta")),
  };
  const service = flags.string("service");
  if (service === "") return (await catalog.nodes(options)).value;
  const { value } = await catalog.service(service, options);
  const nodes = new Map<string, Node>();
  for (const { NodeMeta: Meta, ...instance } of value)
    if (!nodes.has(instance.Node)) nodes.set(instance.Node, { ...instance, Meta });
  return [...nodes.values()];
}

function usual(nodes: Node[]): string[][] {
  const rows = nodes.map((node) => [node.Node, node.ID.slice(0, 8), node.Address, node.Datacenter]);
  return [["Node", "ID", "Address", "DC"], ...rows];
}

function detailed(nodes: Node[]): string[][] {
  const rows = nodes.map((node) => [
    node.Node,
    node.ID,
    node.Address,
    node.Datacenter,
    pairs(node.TaggedAddresses),
    pairs(node.Meta),
  ]);
  return [["Node", "ID", "Address", "DC", "TaggedAddresses", "Meta"], ...rows];
}

function pairs(map: Record<string, string> | null): string {
  return Object.entries(map ?? {})
    .map(([key, value]) => `${key}=${value}`)
    .sort()
    .join(", ");
}
