// Reads the settings of the old agent, and finds those that conflict with init.hcl or keep the new one from starting.
import type { Installer } from "../../../cli/io.ts";
import { buildConfig, type ConfigResult } from "../../../config/agent-config.ts";
import type { AgentConfig } from "../../../config/config-types.ts";
import type { Settings } from "../../../config/key-spec.ts";
import { type ConfigSource, mergeSources } from "../../../config/merge.ts";
import { some } from "../../../doctor/finding.ts";
import { AGENT_FILE } from "../machine/initialize.ts";
import { agentFile, type MachineSettings } from "../machine/write-init-hcl.ts";

const DECIDED_BY_INIT: Readonly<Record<string, (config: AgentConfig) => unknown>> = {
  data_dir: ({ dataDir }) => dataDir,
  node_name: ({ nodeName }) => nodeName,
  datacenter: ({ datacenter }) => datacenter,
  bind_addr: ({ bindAddress }) => bindAddress,
  advertise_addr: ({ advertiseAddress }) => advertiseAddress,
  encrypt: ({ encrypt }) => encrypt,
  "acl.default_policy": ({ acl }) => acl.defaultPolicy,
};

/** What the operator's files in the configuration directory say. */
export interface OwnFiles {
  /** That of the secured agent, without its secrets. */
  readonly config: AgentConfig;
  /** The settings in those files, also any that init.hcl overrides. */
  readonly given: Settings;
}

/** A `fault` says what is wrong with them. */
export async function readOwnFiles(
  machine: MachineSettings,
  configDir: string,
  host: Installer,
): Promise<OwnFiles | { fault: string }> {
  const { hostname, interfaces } = host;
  const build = (sources: ConfigSource[]): ConfigResult => buildConfig({ sources, flags: null, hostname, interfaces });
  // A first server always gets the mesh, though only with its keys.
  const text = agentFile({ ...machine, hasMesh: true });
  const ofInit = { name: `${configDir}/${AGENT_FILE}`, format: "hcl", text } as const;
  const own = ((await host.settingsIn?.(configDir)) ?? []).filter(({ name }) => name !== ofInit.name);
  const wanted = build([ofInit]);
  const merged = build([ofInit, ...own].sort((a, b) => (a.name < b.name ? -1 : 1)));
  const wouldNotStart = (errors: readonly string[]): { fault: string } => ({
    fault: `With ${some(own.map(({ name }) => name))}, the secured agent would not start: ${errors.join("; ")}.`,
  });
  if ("errors" in merged) return wouldNotStart(merged.errors);
  // Each file is put last, because a setting that init.hcl would override is a conflict too.
  for (const file of own) {
    const changed = differing(wanted, build([ofInit, file]));
    const hint = changed.some((name) => name.endsWith("_addr"))
      ? " To choose an address, pass -bind or -advertise."
      : "";
    if (changed.length > 0)
      return { fault: `Remove ${changed.join(", ")} from ${file.name}, because init writes its own.${hint}` };
  }
  const alone = mergeSources({ sources: own, flags: null });
  if ("errors" in alone) return wouldNotStart(alone.errors);
  return { config: merged.config, given: new Map([...alone.settings].filter(([path]) => alone.userKeys.has(path))) };
}

function differing(a: ConfigResult, b: ConfigResult): string[] {
  if ("errors" in a || "errors" in b) return [];
  return Object.entries(DECIDED_BY_INIT).flatMap(([name, of]) => (of(a.config) === of(b.config) ? [] : name));
}
