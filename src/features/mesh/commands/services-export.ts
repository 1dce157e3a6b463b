// `services export` and `services exported-services`: edit and show the `exported-services` config entry.
// https://developer.hashicorp.com/consul/commands/services/export
import { CliError, type CliCommand, UsageError } from "../../../cli/command.ts";
import { columns } from "../../../cli/table.ts";
import { stringifyJson } from "../../../util/json.ts";
import { quote } from "../../../util/quote.ts";

const ENTRY = { Kind: "exported-services", Name: "default" };
const ATTEMPTS_MAX = 10;

interface Export {
  Name: string;
  Consumers?: { Peer?: string }[];
}

const exportService: CliCommand = {
  name: "services export",
  synopsis: "Adds a service to the exported-services entry",
  help: `Records that peers may use a service. Proconsul has no cluster peering, so it
stores the entry but sends nothing to them.

    $ proconsul services export -name=web -consumer-peers=east,west`,
  flags: [
    { name: "name", type: "string", usage: "Name of the service. Required." },
    { name: "consumer-peers", type: "string", usage: "Names of peers, separated by commas. Required." },
    { name: "consumer-partitions", type: "string", usage: "Refused: partitions are a Consul Enterprise feature." },
  ],
  http: "datacenter",
  async run(call) {
    const name = call.flags.string("name");
    const peers = call.flags
      .string("consumer-peers")
      .split(",")
      .map((peer) => peer.trim());
    if (name === "") throw new UsageError("Missing the required -name flag");
    if (call.flags.string("consumer-partitions") !== "")
      throw new UsageError("Partitions are a Consul Enterprise feature");
    if (peers.includes("")) throw new UsageError("-consumer-peers must name one or more peers, separated by commas");
    const { config } = await call.client();
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const { value: entry } = await config.get(ENTRY.Kind, ENTRY.Name);
      const Services = withExport((entry?.Services ?? []) as Export[], name, peers);
      if (!(await config.set({ ...ENTRY, Meta: entry?.Meta, Services }, { cas: entry?.ModifyIndex ?? 0 }))) continue;
      call.print(`Successfully exported service ${quote(name)} to cluster peers ${quote(peers.join())}`);
      return 0;
    }
    throw new CliError("The exported-services entry was changed during the update: try again");
  },
};

function withExport(exports: Export[], Name: string, peers: string[]): Export[] {
  const at = exports.findIndex((each) => each.Name === Name);
  const known = exports[at]?.Consumers ?? [];
  const added = [...new Set(peers)].filter((peer) => !known.some(({ Peer }) => Peer === peer));
  const changed = { Name, Consumers: [...known, ...added.map((Peer) => ({ Peer }))] };
  return at < 0 ? [...exports, changed] : exports.with(at, changed);
}

const listExported: CliCommand = {
  name: "services exported-services",
  past: true,
  synopsis: "Lists the exported services",
  flags: [
    { name: "filter", type: "string", placeholder: "expression", usage: "Only services that match this expression." },
    { name: "format", type: "string", usage: "pretty or json. The default is pretty." },
  ],
  http: "datacenter",
  async run(call) {
    const format = call.flags.string("format") || "pretty";
    if (format !== "pretty" && format !== "json")
      throw new UsageError("Invalid format, valid formats are {pretty|json}");
    const { config } = await call.client();
    const { value } = await config.exportedServices({
      ...call.reads,
      filter: call.flags.string("filter") || undefined,
    });
    const rows = value.map(({ Service, Consumers: { Peers = [] } }) => [Service, Peers.join(", ")]);
    if (format === "json") call.print(stringifyJson(value, true));
    else
      call.print(rows.length === 0 ? "No exported services found" : columns([["Service", "Consumer Peers"], ...rows]));
    return 0;
  },
};

/** The commands about exported services. */
export const serviceExports: readonly CliCommand[] = [exportService, listExported];
