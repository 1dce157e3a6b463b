// The table of all commands, used for dispatch and to generate help. A command line loads only the module it needs.
import type { CliCommand, CommandModule } from "./command.ts";
import { unsupported } from "./commands/unsupported.ts";

const groups: readonly CliCommand[] = [
  { name: "catalog", synopsis: "Reads the catalog of nodes and services" },
  { name: "kv", synopsis: "Reads and writes the key-value store" },
  { name: "operator", synopsis: "Tools for cluster operators" },
  { name: "operator autopilot", synopsis: "Shows and changes the autopilot configuration" },
  { name: "operator primary", synopsis: "Shows and moves the primary datacenter" },
  { name: "operator raft", synopsis: "Shows and changes the servers of the Raft configuration" },
  { name: "services", synopsis: "Registers, drains and deregisters services" },
  { name: "snapshot", synopsis: "Saves, restores and shows the state of a cluster" },
];

/** The commands of the core. Those of the features are in features/commands.ts. */
const coreCommands: readonly CommandModule[] = [
  [["acl", "login", "logout"], async () => (await import("./commands/acl/index.ts")).aclCommands],
  ["agent", async () => (await import("./commands/agent.ts")).agent],
  ["catalog datacenters", async () => (await import("./commands/catalog-datacenters.ts")).catalogDatacenters],
  ["catalog nodes", async () => (await import("./commands/catalog-nodes.ts")).catalogNodes],
  ["catalog services", async () => (await import("./commands/catalog-services.ts")).catalogServices],
  ["completion", async () => (await import("./commands/completion.ts")).completionCommands(loadCommands)],
  ["debug", async () => (await import("./commands/debug/index.ts")).debug],
  ["event", async () => (await import("./commands/event.ts")).event],
  ["exec", async () => (await import("./commands/exec.ts")).exec],
  ["force-leave", async () => (await import("./commands/force-leave.ts")).forceLeave],
  ["info", async () => (await import("./commands/info.ts")).info],
  ["join", async () => (await import("./commands/join.ts")).join],
  ["keygen", async () => (await import("./commands/keygen.ts")).keygen],
  ["keyring", async () => (await import("./commands/keyring.ts")).keyring],
  ["kv delete", async () => (await import("./commands/kv-delete.ts")).kvDelete],
  ["kv export", async () => (await import("./commands/kv-export.ts")).kvExport],
  ["kv get", async () => (await import("./commands/kv-get.ts")).kvGet],
  ["kv import", async () => (await import("./commands/kv-import.ts")).kvImport],
  ["kv increment", async () => (await import("./commands/kv-increment.ts")).kvIncrement],
  ["kv put", async () => (await import("./commands/kv-put.ts")).kvPut],
  ["leave", async () => (await import("./commands/leave.ts")).leave],
  ["lock", async () => (await import("./commands/lock.ts")).lock],
  ["maint", async () => (await import("./commands/maint.ts")).maint],
  ["members", async () => (await import("./commands/members.ts")).members],
  ["monitor", async () => (await import("./commands/monitor.ts")).monitor],
  ["new", async () => (await import("./commands/new/index.ts")).newCommands],
  ["operator autopilot", async () => (await import("./commands/operator-autopilot.ts")).operatorAutopilot],
  [
    ["operator primary", "operator replication"],
    async () => (await import("./commands/operator-primary.ts")).operatorPrimary,
  ],
  ["operator raft", async () => (await import("./commands/operator-raft.ts")).operatorRaft],
  ["operator usage", async () => (await import("./commands/operator-usage.ts")).operatorUsage],
  ["reload", async () => (await import("./commands/reload.ts")).reload],
  ["rtt", async () => (await import("./commands/rtt.ts")).rtt],
  ["services", async () => (await import("./commands/services.ts")).services],
  ["snapshot", async () => (await import("./commands/snapshot.ts")).snapshots],
  ["validate", async () => (await import("./commands/validate.ts")).validate],
  ["version", async () => (await import("./commands/version.ts")).version],
  ["watch", async () => (await import("./commands/watch.ts")).watch],
];

/** Loads the commands that a command line of `words` could name. Without `words`, it loads all. */
export async function loadCommands(
  ofFeatures: readonly CommandModule[],
  words?: readonly string[],
): Promise<CliCommand[]> {
  const isNamed = (name: string): boolean => words === undefined || startsWith(words, name);
  const modules = [...coreCommands, ...ofFeatures].filter(([names]) => [names].flat().some(isNamed));
  const loaded = await Promise.all(modules.map(([, load]) => load()));
  return [...groups, ...loaded.flat(), ...unsupported];
}

/** Returns the command whose name is the longest prefix of `words`. */
export function findCommand(table: readonly CliCommand[], words: readonly string[]): CliCommand | null {
  const named = table.filter(({ name }) => startsWith(words, name));
  return named.sort((a, b) => b.name.length - a.name.length)[0] ?? null;
}

function startsWith(words: readonly string[], name: string): boolean {
  return name.split(" ").every((word, at) => words[at] === word);
}
