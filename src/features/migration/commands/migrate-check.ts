// `migrate check`: reports what would move from a Consul, what would not, and which settings differ.
import { CliError, type CliCommand, type Invocation, UsageError } from "../../../cli/command.ts";
import { readConfigFiles } from "../../../cli/config-files.ts";
import { errorText, failed } from "../../../cli/error-text.ts";
import { printableLine } from "../../../cli/escape-control-characters.ts";
import { fetchSnapshot, openSnapshot } from "../../../cli/snapshot-file.ts";
import { ClientError } from "../../../client/transport.ts";
import { buildConfig } from "../../../config/agent-config.ts";
import type { AgentConfig } from "../../../config/config-types.ts";
import type { XdsUnobeyed } from "../../../types/xds.ts";
import { formatDuration, nsPerMs } from "../../../util/duration.ts";
import { stringifyJson } from "../../../util/json.ts";
import { leftOutLines } from "../../../util/print-left-out.ts";
import type { LeftOut } from "../consul/left-out.ts";
import type { ConsulState } from "../consul/snapshot-to-rows.ts";
import {
  differenceText,
  type SettingDifference,
  settingDifferences,
  settingsIn,
  usesMesh,
} from "../consul/compare-settings.ts";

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

interface Comparison {
  /** The settings that change an answer, and that differ. */
  Settings: SettingDifference[];
  /** Why the list may be incomplete, or "". */
  SettingsUnknown: string;
  /** For how long Proconsul keeps old values. 0 if the journal is off. */
  HistoryMs: number;
}

const HOLDERS_SHOWN = 10;
const UNOBEYED_SHOWN = 50;
const DAY_MS = 86_400_000;
/** No compared setting depends on the machine, which may not be the one that the files are for. */
const ANY_MACHINE = {
  hostname: "localhost",
  interfaces: [{ name: "eth0", address: "10.0.0.1", prefixBits: 8, loopback: false }],
};

/** The `migrate check` command. */
export const migrateCheck: CliCommand = {
  name: "migrate check",
  synopsis: "Shows what would move from a Consul, and what would not",
  operands: "[options] [ADDRESS]",
  help: `Reads a snapshot from the Consul at ADDRESS, which defaults to -http-addr.
It changes nothing. With ACLs, it needs a management token.

It also compares that agent's settings with Proconsul's defaults, or with the
files in -config. Check one server and one client agent of each kind.

    $ proconsul migrate check -config /etc/proconsul.d http://127.0.0.1:18500
    $ proconsul migrate check -file consul.snap`,
  flags: [
    { name: "file", type: "string", placeholder: "file", usage: "Read this snapshot instead of asking a Consul." },
    {
      name: "config",
      type: "strings",
      placeholder: "path",
      usage: "A file or directory with the configuration of the agent that replaces this Consul. May be repeated.",
    },
    { name: "format", type: "string", placeholder: "format", usage: '"pretty" or "json". The default is pretty.' },
  ],
  http: "any-agent",
  async run(call) {
    const format = call.flags.string("format", "pretty");
    if (format !== "pretty" && format !== "json") throw new UsageError('-format must be "pretty" or "json"');
    if (format === "json") call.io.printsData?.();
    const { readConsulSnapshotFile } = await import("../consul-snapshot.ts");
    const config = await configOf(call);
    const startMs = call.io.now();
    const state = await readConsulSnapshotFile(await snapshotOf(call)).catch(failed("Error reading the snapshot"));
    const survey = surveyOf(state);
    const text = describe(survey, call.io.now() - startMs);
    const Unobeyed = await unobeyedIn(state);
    const comparison = await compare(call, state, config);
    if (format === "json") call.print(stringifyJson({ ...survey, Unobeyed, ...comparison }, true));
    else
      call.print(
        `${text}\n${describeUnobeyed(Unobeyed)}${describeSettings(comparison, call.flags.strings("config").length > 0)}`,
      );
    return 0;
  },
};

const consulOf = async (call: Invocation): ReturnType<Invocation["client"]> =>
  call.clientAt(call.args[0] || (await call.address()));

async function snapshotOf(call: Invocation): Promise<Uint8Array> {
  const [address] = call.args;
  const file = call.flags.string("file");
  if (file !== "" && address !== undefined) throw new UsageError("Give either ADDRESS or -file");
  if (file !== "") return openSnapshot(call, file);
  const client = await consulOf(call);
  return fetchSnapshot(call, client).catch((error: unknown) => {
    const advice = error instanceof ClientError && error.status === 403 ? "\nPass a management token with -token." : "";
    throw new CliError(`Error fetching Consul's snapshot: ${errorText(error)}${advice}`, { cause: error });
  });
}

async function configOf({ io, flags }: Invocation): Promise<AgentConfig> {
  const { sources } = await readConfigFiles(io, flags.strings("config"), null);
  const required = { name: "defaults", format: "hcl", text: 'data_dir = "data"' } as const;
  const result = buildConfig({ sources: [required, ...sources], flags: null, ...ANY_MACHINE });
  if ("errors" in result) throw new CliError(`Error in -config: ${result.errors.join("\n")}`);
  return result.config;
}

async function compare(call: Invocation, { rows }: ConsulState, config: AgentConfig): Promise<Comparison> {
  let settings = new Map<string, unknown>();
  let SettingsUnknown = "a snapshot does not hold them, so give an ADDRESS instead of -file";
  try {
    if (call.flags.string("file") === "") {
      const { agent } = await consulOf(call);
      settings = settingsIn((await agent.self()).value.DebugConfig);
      SettingsUnknown = settings.get("datacenter") === undefined ? "this agent does not show them" : "";
    }
  } catch (error) {
    SettingsUnknown = errorText(error);
  }
  if (usesMesh(rows)) settings.set("connect.enabled", true);
  return { Settings: settingDifferences(settings, config), SettingsUnknown, HistoryMs: config.journal.keepMs };
}

function describeSettings({ Settings, SettingsUnknown, HistoryMs }: Comparison, hasFiles: boolean): string {
  const ours = hasFiles ? "the files in -config" : "Proconsul's defaults (use -config for your own files)";
  const lines = Settings.map((setting) => `  ${differenceText(setting)}`);
  if (lines.length > 0) {
    lines.unshift(`These settings affect what clients see, and differ between Consul and ${ours}:`);
    lines.push(
      "A setting that no file names has Proconsul's default. To keep Consul's value, set it in Proconsul's files.",
    );
  }
  if (SettingsUnknown !== "") lines.push(`Not checked: Consul's settings (${SettingsUnknown}).`);
  else if (lines.length === 0) lines.push(`The settings that change answers are the same in ${ours}.`);
  const kept = HistoryMs % DAY_MS === 0 ? `${HistoryMs / DAY_MS} days` : formatDuration(HistoryMs * nsPerMs);
  if (HistoryMs > 0)
    lines.push(
      `Unlike Consul, Proconsul keeps deleted and overwritten values for ${kept}, secrets too. See journal.keep and journal.exclude.`,
    );
  return lines.join("\n");
}

/** The config entries that move, but then work differently. Those that deny traffic come first. */
async function unobeyedIn({ rows }: ConsulState): Promise<XdsUnobeyed[]> {
  const { denyingFirst, shownProblem, unobeyedInEntry } = await import("../../mesh/xds/resources/unobeyed.ts");
  return Array.from(rows.of("config").values(), (entry) => ({
    Kind: entry.Kind,
    Name: entry.Name,
    Problems: unobeyedInEntry(entry).map(shownProblem),
  }))
    .filter(({ Problems }) => Problems.length > 0)
    .sort(denyingFirst);
}

function describeUnobeyed(entries: readonly XdsUnobeyed[]): string {
  const lines = entries.flatMap(({ Kind, Name, Problems }) =>
    Problems.map(({ Message }) => `  ${printableLine(`${Kind} ${Name}: ${Message}`)}\n`),
  );
  if (lines.length === 0) return "";
  const more = lines.length > UNOBEYED_SHOWN ? "  For the rest, add -format=json.\n" : "";
  return `These config entries will not work as in Consul:\n${lines.slice(0, UNOBEYED_SHOWN).join("")}${more}`;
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
      `Service mesh instances: ${MeshInstances}. Start each sidecar again with "proconsul connect envoy". Gateways, transparent proxy and consul-dataplane do not work.`,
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
