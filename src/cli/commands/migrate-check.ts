// `migrate check`: reads a Consul's snapshot, and reports what would move and what would not. It changes nothing.
import { createClient } from "../../client/client.ts";
import { ClientError } from "../../client/transport.ts";
import { type LeftOut, leftOutLines } from "../../consul/left-out.ts";
import type { ConsulState } from "../../consul/read.ts";
import { stringifyJson } from "../../util/json.ts";
import { CliError, type Command, type Invocation, UsageError } from "../command.ts";
import { connectionOf } from "../connection.ts";
import { errorText } from "../error-text.ts";
import { fetchSnapshot, openSnapshot } from "../snapshot-file.ts";

interface Survey {
  /** The distinct versions of the servers. */
  Versions: string[];
  Datacenter: string;
  Index: number;
  Counts: Record<string, number>;
  /** The nodes whose sessions hold locks. */
  LockHolders: string[];
  /** The number of proxies, gateways and Connect-native instances. */
  MeshInstances: number;
  LeftOut: LeftOut[];
}

const HOLDERS_SHOWN = 10;

/** The `migrate check` command. */
export const migrateCheck: Command = {
  name: "migrate check",
  synopsis: "Shows what would move from a Consul, and what would not",
  operands: "[options] [ADDRESS]",
  help: `Reads a snapshot from the Consul at ADDRESS, which defaults to -http-addr.
It changes nothing. With ACLs, it needs a management token.

    $ proconsul migrate check http://127.0.0.1:8501
    $ proconsul migrate check -file=consul.snap`,
  flags: [
    { name: "file", type: "string", placeholder: "file", usage: "Read this snapshot instead of asking a Consul." },
    { name: "format", type: "string", placeholder: "format", usage: '"pretty" or "json". The default is pretty.' },
  ],
  http: true,
  async run(call) {
    const format = call.flags.string("format", "pretty");
    if (format !== "pretty" && format !== "json") throw new UsageError('-format must be "pretty" or "json"');
    const { readConsulArchive } = await import("../../server/snapshots/consul-archive.ts");
    const startMs = call.io.now();
    const state = await readConsulArchive(await snapshotOf(call)).catch((error: unknown) => {
      throw new CliError(`Error reading the snapshot: ${errorText(error)}`, { cause: error });
    });
    const survey = surveyOf(state);
    call.print(format === "json" ? stringifyJson(survey, true) : describe(survey, call.io.now() - startMs));
    return 0;
  },
};

async function snapshotOf(call: Invocation): Promise<Uint8Array> {
  const [address] = call.args;
  const file = call.flags.string("file");
  if (file !== "" && address !== undefined) throw new UsageError("Give either ADDRESS or -file");
  if (file !== "") return openSnapshot(call, file);
  const client = createClient(await connectionOf(call.io, call.flags, address));
  return fetchSnapshot(call, client).catch((error: unknown) => {
    const advice = error instanceof ClientError && error.status === 403 ? "\nPass a management token with -token." : "";
    throw new CliError(`Error fetching Consul's snapshot: ${errorText(error)}${advice}`, { cause: error });
  });
}

function surveyOf({ index, rows, leftOut }: ConsulState): Survey {
  const services = [...rows.of("services").values()];
  const locks = [...rows.of("kv").values()].flatMap(({ Session }) => Session ?? []);
  const holding = new Set(locks);
  const distinct = (names: string[]): string[] => [...new Set(names)].filter(Boolean).sort();
  return {
    Versions: distinct(services.map(({ ID, Meta }) => (ID === "consul" && Meta?.["version"]) || "")),
    Datacenter: distinct([...rows.of("nodes").values()].map(({ Datacenter }) => Datacenter)).join(", "),
    Index: index,
    Counts: {
      Nodes: rows.of("nodes").size,
      Instances: services.length,
      Keys: rows.of("kv").size,
      Sessions: rows.of("sessions").size,
      Locks: locks.length,
      Queries: rows.of("queries").size,
      Entries: rows.of("config").size,
      Tokens: rows.of("aclTokens").size,
      Policies: rows.of("aclPolicies").size,
    },
    LockHolders: distinct([...rows.of("sessions").values()].map(({ ID, Node }) => (holding.has(ID) ? Node : ""))),
    MeshInstances: services.filter(({ Kind, Connect }) => Kind !== "" || Connect["Native"] === true).length,
    LeftOut: leftOut,
  };
}

function describe(
  { Versions, Datacenter, Index, Counts, LockHolders, MeshInstances, LeftOut }: Survey,
  ms: number,
): string {
  const version = Versions.join(" and ") || "of an unknown version";
  const lines = [
    `Consul ${version}, datacenter ${Datacenter || "unknown"}, index ${Index}. Read in ${(ms / 1000).toFixed(1)} s.`,
    ...Object.entries(Counts).map(([name, count]) => `  ${name.padEnd(10)} ${count}`),
    LeftOut.length === 0 ? "All of its data can move." : "Will not move:",
    ...leftOutLines(LeftOut).map((line) => `  ${line}`),
  ];
  if (MeshInstances > 0)
    lines.push(
      `Service mesh instances: ${MeshInstances}. They stay in the catalog, but Proconsul does not run a mesh.`,
    );
  if (LockHolders.length > 0) {
    const more = LockHolders.length > HOLDERS_SHOWN ? ` and ${LockHolders.length - HOLDERS_SHOWN} more` : "";
    lines.push(
      `Locks are held on ${LockHolders.slice(0, HOLDERS_SHOWN).join(", ")}${more}. A node loses its locks when its Consul agent leaves.`,
    );
  }
  lines.push("Not checked: programs that use Consul's servers directly, such as Vault, Prometheus or DNS forwarders.");
  return lines.join("\n");
}
