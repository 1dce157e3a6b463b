// Lets a container join by `PROCONSUL_INVITATION` and just run `agent`. What `init` would write to the configuration
// directory goes to a folder of the data directory, which is the only place that lasts. An agent that was meant to be
// protected, by that variable or by `init`, never starts without the protection.
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentConfig } from "../../../src/config/config-types.ts";
import { mayBootstrap, NO_BOOTSTRAP } from "../../../src/config/tls-config.ts";
import { ADOPTING, CA_FILE, FILES, INVITATION_VARIABLE as VARIABLE } from "../../../src/features/setup/init-files.ts";
import { refused } from "../../../src/types/error.ts";
import { print } from "../telemetry/log-output.ts";

const FOLDER = "init";

const holds = ({ dataDir }: AgentConfig, name: string): boolean => dataDir !== "" && existsSync(`${dataDir}/${name}`);

/** Removes the variable, which checks and watches would inherit, and returns its value. */
export function takeInvitation(): string | undefined {
  const given = process.env[VARIABLE];
  delete process.env[VARIABLE];
  return given;
}

/** Returns the folder that the agent must read first, or null. It may join to fill it. @throws OperationalError */
export async function invitedConfigDir(config: AgentConfig, given: string | undefined): Promise<string | null> {
  if (config.dev && given !== undefined)
    throw refused(
      `${VARIABLE} is set, but a development agent cannot join, and would be unprotected. ` +
        "Use -data-dir instead of -dev, or unset the variable",
    );
  if (config.dev) {
    refuseWithoutSettings(config);
    return null;
  }
  const dataDir = resolve(config.dataDir);
  const configDir = `${dataDir}/${FOLDER}`;
  const isSetUp = holds(config, FILES.settings) && !holds(config, FILES.unfinished);
  if (isSetUp && (config.tls.isManaged || holds(config, FOLDER))) {
    const caFile = config.tls.isManaged ? config.tls.internalRpc.caFile : `${configDir}/${CA_FILE}`;
    if (given) {
      await refuseOtherAuthority(given, caFile, dataDir);
      print(`==> This agent has already joined, so it does not use ${VARIABLE}.\n`);
    }
    return config.tls.isManaged ? null : configDir;
  }
  // Without its keys, a managed agent does not start, and says why.
  if (config.tls.isManaged) return null;
  if (given === undefined || isSetUp) {
    refuseWithoutSettings(config);
    return null;
  }
  // A shell or a compose file sets it so if the variable that it copies is missing.
  if (given.trim() === "")
    throw refused(`${VARIABLE} is empty. Set it to the output of "proconsul invite create", or unset it`);
  if (mayBootstrap(config)) throw refused(NO_BOOTSTRAP);
  await join({ ...config, dataDir }, configDir, given);
  return configDir;
}

/** For `startAgent`, which does not join. @throws OperationalError if the agent would be unprotected. */
export async function refuseUnprotected(config: AgentConfig): Promise<void> {
  const given = process.env[VARIABLE];
  if (config.tls.isManaged) {
    if (given) await refuseOtherAuthority(given, config.tls.internalRpc.caFile, config.dataDir);
    return;
  }
  if (given !== undefined)
    throw refused(
      `${VARIABLE} is set, but startAgent does not join, and would be unprotected. Run "proconsul init -join" first, ` +
        "and pass its -config-dir in flags, with cluster: true. Or unset the variable",
    );
  refuseWithoutSettings(config);
}

/** For an agent that has not read init.hcl. @throws OperationalError if its data directory is one of `init`. */
function refuseWithoutSettings(config: AgentConfig): void {
  const dataDir = resolve(config.dataDir);
  if (holds(config, FILES.unfinished))
    throw refused(`"proconsul init" has not finished in ${dataDir}: repeat it, or set ${VARIABLE} again`);
  if (holds(config, ADOPTING) && !holds(config, FILES.machineKey))
    throw refused(`"proconsul init -adopt" has not finished in ${dataDir}: repeat it`);
  if (holds(config, FILES.settings))
    throw refused(
      `"proconsul init" has set up ${dataDir}, and the agent would be unprotected without its init.hcl. Pass that ` +
        `file's folder as -config-dir${config.dev ? ", in place of -dev" : ""}. To manage the keys yourself, move ${FILES.settings} into your configuration, and turn on ACLs and TLS there`,
    );
}

/** @throws OperationalError if the invitation is for other servers than those that the agent has joined. */
async function refuseOtherAuthority(given: string, caFile: string, dataDir: string): Promise<void> {
  const { isOfAuthority, parseInvitation } = await import("../../../src/features/setup/invitation-text.ts");
  // The agent reports a missing file itself.
  if (!existsSync(caFile)) return;
  // The CA may have been replaced since. That file is JSON, and names the earlier ones.
  const files = [caFile, `${dataDir}/${FILES.rotation}`].filter((file) => existsSync(file));
  const known = files.map((file) => readFileSync(file, "utf8").replaceAll("\\n", "\n")).join("");
  if (isOfAuthority(named(parseInvitation, given), known)) return;
  throw refused(
    `${VARIABLE} is for another datacenter than the one that ${dataDir} belongs to. ` +
      "To join it, use an empty data directory. To stay, unset the variable",
  );
}

/** Names the variable in an error, because the user may not know that it is set. */
function named<T>(parse: (text: string) => T, given: string): T {
  try {
    return parse(given);
  } catch (error) {
    throw refused(`${VARIABLE}: ${(error as Error).message}`);
  }
}

async function join(config: AgentConfig, configDir: string, given: string): Promise<void> {
  const { initialize } = await import("../../../src/features/setup/init/initialize.ts");
  const { parseInvitation } = await import("../../../src/features/setup/invitation-text.ts");
  const { nodeInstaller } = await import("../cli/init-installer.ts");
  const clock = {
    now: () => performance.now(),
    wall: () => Date.now(),
    sleep: (ms: number) => sleep(ms),
    random: (length: number) => crypto.getRandomValues(new Uint8Array(length)),
  };
  const request = { config, ports: {}, configDir, invitation: named(parseInvitation, given), followsAddress: true };
  const { datacenter, isServer } = await initialize(request, nodeInstaller(), clock);
  print(`==> Joined ${datacenter} as ${isServer ? "server" : "client agent"} ${config.nodeName}.\n`);
}
