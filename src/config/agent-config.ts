// Builds an agent's configuration from files, flags and host information. All errors are collected, starting with the
// one that Consul would report. Well-known messages keep Consul's wording.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file
import { acceptedKeysWarning } from "./unused-key-warnings.ts";
import type { InterfaceAddress } from "./address-template/network-interface.ts";
import { AddressResolver, type AgentAddresses, type Ports } from "./agent-addresses.ts";
import type { AgentFlags } from "./agent-flags.ts";
import { hubUrlOf, withHub } from "./join-by-url.ts";
import type { AgentConfig } from "./config-types.ts";
import { hideInQuotes } from "./definitions/definition-display.ts";
import { type ConfigSource, mergeSources } from "./merge.ts";
import { readFields, type RowContext } from "./settings/row.ts";
import { agentFields, configKeys } from "./schema.ts";
import { type ConfigErrorCode, SettingReader } from "./setting-reader.ts";
import { validateConfig } from "./validate-config.ts";

export type * from "./config-types.ts";
export type { InterfaceAddress } from "./address-template/network-interface.ts";

/** The inputs to `buildConfig`. */
export interface ConfigInput {
  /** The files, in order (see `orderConfigDir`). */
  sources: readonly ConfigSource[];
  /** The result of `parseAgentFlags`, or null if there are no flags, as in `validate`. */
  flags: AgentFlags | null;
  /** The default node name. */
  hostname: string;
  /** The addresses of the interfaces that are up, or null if the runtime does not expose them. */
  interfaces: readonly InterfaceAddress[] | null;
}

/** Why a configuration was refused. */
export interface ConfigRefusal {
  errors: string[];
  /** The codes of the errors that have one. */
  codes?: ReadonlySet<ConfigErrorCode>;
}

export type ConfigResult = { config: AgentConfig; warnings: string[] } | ConfigRefusal;

/** Builds and validates the configuration. The caller must check that `data_dir` is usable. */
export function buildConfig(input: ConfigInput): ConfigResult {
  const merged = mergeSources(input);
  if ("errors" in merged) return { ...merged, errors: merged.errors.map(hideInQuotes) };
  const errors: string[] = [];
  const { warnings } = merged;
  const reader = new SettingReader(configKeys, merged.settings, errors, merged.places);
  const dev = input.flags?.dev ?? false;
  const takeOverDir = input.flags?.values.string("take-over") ?? "";
  const { secretDigest = "", secretTokenHash = "" } = input.flags ?? {};
  const values: Record<string, unknown> = {
    dev,
    takeOverDir,
    secretDigest,
    secretTokenHash,
    hubUrl: "",
    settings: merged.settings,
  };
  const resolver = new AddressResolver(reader, input.interfaces);
  let addresses: AgentAddresses | undefined;
  const context: RowContext = {
    reader,
    warnings,
    dev,
    hostname: input.hostname,
    addresses: () => (addresses ??= resolver.resolve(values["ports"] as Ports, warnings)),
    expandList: (path) => resolver.expandList(path),
  };
  const config = readFields(agentFields, context, values) as AgentConfig;
  config.hubUrl = hubUrlOf(config.retryJoin.addresses);
  if (config.bootstrapExpect === 1) {
    config.bootstrap = true;
    config.bootstrapExpect = 0;
    warnings.push("BootstrapExpect is set to 1; this is the same as Bootstrap mode.");
  }
  // `read_replica` may be in a file that several agents share, so these combinations get a warning and not an error.
  if (config.readReplica && (!config.server || dev || config.bootstrap)) {
    config.readReplica = false;
    warnings.push(
      `read_replica has no effect on ${config.server ? "a server that starts a group alone" : "a client agent"}`,
    );
  }
  validateConfig(config, reader, warnings);
  if (errors.length > 0) return { errors: errors.map(hideInQuotes), codes: reader.codes };
  const accepted = acceptedKeysWarning(merged.settings, merged.userKeys);
  if (accepted !== null) warnings.push(accepted);
  return { config: withHub(config), warnings: warnings.map(hideInQuotes) };
}
