// Refuses to start with unimplemented settings that an operator would rely on. Ignoring them would give a false
// impression of security, or leave the agent without its cluster.
import type { AgentConfig } from "../config/agent-config.ts";
import { tlsSettingInUse } from "../config/tls-config.ts";
import type { Platform } from "../platform.ts";
import { OperationalError } from "../types/error.ts";

const USE_THE_COMMAND = "remove the setting, or run `proconsul agent` on Node, Bun or Deno";

/**
 * @param platform if given, settings that this platform cannot honour are refused too
 * @throws OperationalError `unsupported`, naming the setting and what to do instead.
 */
export function refuseUnsupported(config: AgentConfig, platform?: Platform): void {
  const refuse = (setting: string, why: string): never => {
    throw new OperationalError("unsupported", `${setting}: ${why}`);
  };
  for (const [setting, { addresses }] of [
    ["retry_join", config.retryJoin],
    ["retry_join_wan", config.retryJoinWan],
  ] as const) {
    const provider = addresses.find((address) => address.includes("="));
    if (provider !== undefined)
      refuse(
        setting,
        `this build does not support cloud auto-join (${provider.split(" ")[0]}); list the server addresses instead`,
      );
  }
  if (platform === undefined) return;
  const tlsSetting = platform.tls === undefined ? tlsSettingInUse(config) : null;
  if (tlsSetting !== null) refuse(tlsSetting, `this platform cannot apply TLS settings; ${USE_THE_COMMAND}`);
  if (config.autoReloadConfig && platform.watchesConfig !== true)
    refuse("auto_reload_config", `this platform has no configuration files to watch; ${USE_THE_COMMAND}`);
}
