// Lets a container join by `PROCONSUL_INVITATION` and just run `agent`. What `init` would write to the configuration
// directory goes to a folder of the data directory, which is the only place that lasts.
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentConfig } from "../../src/config/config-types.ts";
import { FILES } from "../../src/features/setup/files.ts";
import { print } from "./log-output.ts";

const FOLDER = "init";

/** Returns the folder that the agent must read first, or null. It may join to fill it. @throws OperationalError */
export async function invitedConfigDir(config: AgentConfig): Promise<string | null> {
  const given = process.env["PROCONSUL_INVITATION"] ?? "";
  // Checks and watches would inherit it.
  delete process.env["PROCONSUL_INVITATION"];
  if (config.dataDir === "" || config.tls.isManaged) return null;
  const dataDir = resolve(config.dataDir);
  const configDir = `${dataDir}/${FOLDER}`;
  const has = (name: string): boolean => existsSync(`${dataDir}/${name}`);
  if (has(FILES.settings) && !has(FILES.unfinished) && has(FOLDER)) return configDir;
  // Without the settings of `init`, the agent would start unprotected.
  if (given === "" && has(FILES.unfinished))
    throw new Error(`"proconsul init" has not finished in ${dataDir}: repeat it, or set PROCONSUL_INVITATION again`);
  if (given === "") return null;
  const [{ initialize }, { parseInvitation }, { nodeInstaller }] = await Promise.all([
    import("../../src/features/setup/init/initialize.ts"),
    import("../../src/features/setup/invitation-text.ts"),
    import("./installer.ts"),
  ]);
  const clock = {
    now: () => performance.now(),
    wall: () => Date.now(),
    sleep: (ms: number) => sleep(ms),
    random: (length: number) => crypto.getRandomValues(new Uint8Array(length)),
  };
  const request = { config: { ...config, dataDir }, ports: {}, configDir, invitation: parseInvitation(given) };
  const { datacenter, isServer } = await initialize({ ...request, followsAddress: true }, nodeInstaller(), clock);
  print(`==> Joined ${datacenter} as ${isServer ? "server" : "client agent"} ${config.nodeName}.\n`);
  return configDir;
}
