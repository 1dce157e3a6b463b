// Finds the settings of the old agent that conflict with init.hcl, or would keep the new one from starting.
import type { Installer } from "../../../cli/io.ts";
import { buildConfig, type ConfigResult } from "../../../config/agent-config.ts";
import type { AgentConfig } from "../../../config/config-types.ts";
import type { ConfigSource } from "../../../config/merge.ts";
import { some } from "../../../doctor/finding.ts";
import { AGENT_FILE } from "../init/initialize.ts";
import { agentFile, type Machine } from "../init/write-init-hcl.ts";

const DECIDED_BY_INIT: Readonly<Record<string, (config: AgentConfig) => unknown>> = {
  data_dir: ({ dataDir }) => dataDir,
  node_name: ({ nodeName }) => nodeName,
  datacenter: ({ datacenter }) => datacenter,
  bind_addr: ({ bindAddress }) => bindAddress,
  advertise_addr: ({ advertiseAddress }) => advertiseAddress,
  encrypt: ({ encrypt }) => encrypt,
  "acl.default_policy": ({ acl }) => acl.defaultPolicy,
};

/** Says what is wrong with the operator's files in the configuration directory, or returns null. */
export async function faultOfOwnFiles(machine: Machine, configDir: string, host: Installer): Promise<string | null> {
  const { hostname, interfaces } = host;
  const build = (sources: ConfigSource[]): ConfigResult => buildConfig({ sources, flags: null, hostname, interfaces });
  const ofInit = { name: `${configDir}/${AGENT_FILE}`, format: "hcl", text: agentFile(machine) } as const;
  const own = ((await host.settingsIn?.(configDir)) ?? []).filter(({ name }) => name !== ofInit.name);
  const wanted = build([ofInit]);
  const merged = build([ofInit, ...own].sort((a, b) => (a.name < b.name ? -1 : 1)));
  if ("errors" in merged)
    return `With ${some(own.map(({ name }) => name))}, the secured agent would not start: ${merged.errors.join("; ")}.`;
  // Each file is put last, because a setting that init.hcl would override is a conflict too.
  for (const file of own) {
    const changed = differing(wanted, build([ofInit, file]));
    const hint = changed.some((name) => name.endsWith("_addr"))
      ? " To choose an address, pass -bind or -advertise."
      : "";
    if (changed.length > 0)
      return `Remove ${changed.join(", ")} from ${file.name}, because init writes its own.${hint}`;
  }
  return null;
}

function differing(a: ConfigResult, b: ConfigResult): string[] {
  if ("errors" in a || "errors" in b) return [];
  return Object.entries(DECIDED_BY_INIT).flatMap(([name, of]) => (of(a.config) === of(b.config) ? [] : name));
}
