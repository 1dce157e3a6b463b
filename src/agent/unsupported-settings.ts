// Refuses to start with unimplemented settings that an operator would rely on. Ignoring them would give a false
// impression of security, or leave the agent without its cluster.
import type { AgentConfig } from "../config/agent-config.ts";
import { isCloudEntry, joinLists } from "../config/cloud-join.ts";
import { tlsSettingInUse } from "../config/tls-config.ts";
import type { Platform } from "../platform.ts";
import { OperationalError } from "../types/error.ts";

const USE_THE_COMMAND = "remove the setting, or run `proconsul agent` on Node, Bun or Deno";

/** @throws OperationalError `unsupported`, naming the setting and what to do instead. */
export function refuseUnsupported(config: AgentConfig, platform: Platform): void {
  const refuse = (setting: string, why: string): never => {
    throw new OperationalError("unsupported", `${setting}: ${why}`);
  };
  for (const [setting, entries] of joinLists(config))
    if (platform.discover === undefined && entries.some(isCloudEntry))
      refuse(setting, `this platform does not support cloud auto-join; ${USE_THE_COMMAND}`);
  const tlsSetting = platform.tls === undefined ? tlsSettingInUse(config) : null;
  if (tlsSetting !== null) refuse(tlsSetting, `this platform cannot apply TLS settings; ${USE_THE_COMMAND}`);
  if (config.autoReloadConfig && platform.watchesConfig !== true)
    refuse("auto_reload_config", `this platform has no configuration files to watch; ${USE_THE_COMMAND}`);
}
