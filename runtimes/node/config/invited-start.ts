// Lets a container set itself up from `PROCONSUL_INVITATION` or a secret, and just run `agent`. What `init` would write
// to the configuration directory goes to a folder of the data directory, which is the only place that lasts. An agent
// that was meant to be protected, by a variable or by `init`, never starts without the protection.
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { CLUSTER_ID_BLOB } from "../../../src/agent/pool/cluster-id.ts";
import type { AgentFlags } from "../../../src/config/agent-flags.ts";
import type { AgentConfig } from "../../../src/config/config-types.ts";
import type { ConfigSource } from "../../../src/config/merge.ts";
import { mayBootstrap, NO_BOOTSTRAP } from "../../../src/config/tls-config.ts";
import { ADOPTING, CA_FILE, FILES, INVITATION_VARIABLE as VARIABLE } from "../../../src/features/init/init-files.ts";
import { SECRET_FILE_VARIABLE, SECRET_VARIABLE } from "../../../src/features/init/secrets/variables.ts";
import { refused } from "../../../src/types/error.ts";
import { readConfig } from "./files.ts";
import type { SecretMarks } from "./given-secret.ts";
import { print } from "../telemetry/log-output.ts";

const FOLDER = "init";
const VARIABLES = [VARIABLE, SECRET_VARIABLE, SECRET_FILE_VARIABLE];

const clock = {
  now: () => performance.now(),
  wall: () => Date.now(),
  sleep: (ms: number) => sleep(ms),
  random: (length: number) => crypto.getRandomValues(new Uint8Array(length)),
};

const holds = ({ dataDir }: AgentConfig, name: string): boolean => dataDir !== "" && existsSync(`${dataDir}/${name}`);

const setting = (name: string, value: object): ConfigSource => ({ name, format: "json", text: JSON.stringify(value) });

/** Removes the variables, which checks and watches would inherit, and returns those that were set. */
export function takeCredentials(): Map<string, string> {
  const given = new Map(VARIABLES.flatMap((name) => (name in process.env ? [[name, process.env[name] ?? ""]] : [])));
  for (const name of given.keys()) delete process.env[name];
  return given;
}

/** How the agent reads its configuration once the machine is set up. */
export interface SecuredStart {
  readonly flags: AgentFlags;
  readonly sources: readonly ConfigSource[];
}

/** Sets the machine up if a variable asks for that. Null if the flags need no change. @throws OperationalError */
export async function securedStart(
  config: AgentConfig,
  flags: AgentFlags,
  given: ReadonlyMap<string, string>,
): Promise<SecuredStart | null> {
  const [name, other] = given.keys();
  if (other !== undefined) throw refused(`${name} and ${other} are both set: unset one of them`);
  if (config.dev && name !== undefined)
    throw refused(
      `${name} is set, but a development agent cannot join, and would be unprotected. ` +
        "Use -data-dir instead of -dev, or unset the variable",
    );
  const hasSecret = name !== undefined && name !== VARIABLE;
  const marks = hasSecret ? await useSecret(config, flags, name, given.get(name) as string) : {};
  const dir = await invitedConfigDir(config, given.get(VARIABLE));
  if (dir === null && !hasSecret && !holds(config, FOLDER)) return null;
  const configPaths = dir === null || flags.configPaths.includes(dir) ? flags.configPaths : [dir, ...flags.configPaths];
  // init.hcl cannot name the address of a container, which gets a new one at each start.
  const sources = holds(config, FOLDER) ? [setting("-bind", { addresses: { https: config.bindAddress } })] : [];
  return { flags: { ...flags, configPaths, ...marks }, sources };
}

/** An agent that has data starts whatever is wrong with the secret. */
async function useSecret(config: AgentConfig, flags: AgentFlags, name: string, value: string): Promise<SecretMarks> {
  if (config.bootstrap)
    throw refused(
      `With ${name}, -bootstrap and -bootstrap-expect=1 are refused: a server that lost its disk would start a second ` +
        'cluster. Expect three servers, or set a single one up with "proconsul init"',
    );
  const { checkSecret, readSecret, setUp } = await import("./given-secret.ts");
  const dataDir = resolve(config.dataDir);
  const isNewServer = holds(config, FILES.awaitsAdmission) && !holds(config, CLUSTER_ID_BLOB);
  if (isSetUp(config) && !isNewServer) {
    const caFile = config.tls.isManaged ? config.tls.internalRpc.caFile : `${dataDir}/${FOLDER}/${CA_FILE}`;
    return checkSecret(name, value, { dataDir, authorities: knownAuthorities(caFile, dataDir) });
  }
  const secret = readSecret(name, value);
  // The secret's datacenter is only a default, so that a setting which contradicts it shows.
  const read = readConfig(flags, [setting("the secret", { datacenter: secret.datacenter })]);
  if ("errors" in read) throw refused(read.errors.join("; "));
  const configDir = `${dataDir}/${FOLDER}`;
  return setUp(secret, { config: { ...read.config, dataDir }, ports: {}, configDir, followsAddress: true }, clock);
}

const isSetUp = (config: AgentConfig): boolean => holds(config, FILES.settings) && !holds(config, FILES.unfinished);

/** Returns the folder that the agent must read first, or null. It may join to fill it. @throws OperationalError */
async function invitedConfigDir(config: AgentConfig, given: string | undefined): Promise<string | null> {
  if (config.dev) {
    refuseWithoutSettings(config);
    return null;
  }
  const dataDir = resolve(config.dataDir);
  const configDir = `${dataDir}/${FOLDER}`;
  if (isSetUp(config) && (config.tls.isManaged || holds(config, FOLDER))) {
    const caFile = config.tls.isManaged ? config.tls.internalRpc.caFile : `${configDir}/${CA_FILE}`;
    if (given) {
      await refuseOtherAuthority(given, caFile, dataDir);
      print(`==> This agent has already joined, so it does not use ${VARIABLE}.\n`);
    }
    return config.tls.isManaged ? null : configDir;
  }
  // Without its keys, a managed agent does not start, and says why.
  if (config.tls.isManaged) return null;
  if (given === undefined || isSetUp(config)) {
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
  const name = VARIABLES.find((each) => each in process.env);
  if (name !== undefined)
    throw refused(
      `${name} is set, but startAgent does not join, and would be unprotected. Run "proconsul init -join" first, ` +
        "and pass its -config-dir in flags, with cluster: true. Or unset the variable",
    );
  refuseWithoutSettings(config);
}

/** For an agent that has not read init.hcl. @throws OperationalError if its data directory is one of `init`. */
function refuseWithoutSettings(config: AgentConfig): void {
  const dataDir = resolve(config.dataDir);
  if (holds(config, FILES.unfinished))
    throw refused(`"proconsul init" has not finished in ${dataDir}: repeat it, or set ${VARIABLE} or the secret again`);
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
  const { isOfAuthority, parseInvitation } = await import("../../../src/features/init/joining/invitation-text.ts");
  // The agent reports a missing file itself.
  if (!existsSync(caFile)) return;
  if (isOfAuthority(named(parseInvitation, given), knownAuthorities(caFile, dataDir))) return;
  throw refused(
    `${VARIABLE} is for another datacenter than the one that ${dataDir} belongs to. ` +
      "To join it, use an empty data directory. To stay, unset the variable",
  );
}

/** A text with their certificates. The CA may have been replaced, and the rotation's JSON names the earlier ones. */
function knownAuthorities(caFile: string, dataDir: string): string {
  const files = [caFile, `${dataDir}/${FILES.rotation}`].filter((file) => existsSync(file));
  return files.map((file) => readFileSync(file, "utf8").replaceAll("\\n", "\n")).join("");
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
  const { initialize } = await import("../../../src/features/init/machine/initialize.ts");
  const { parseInvitation } = await import("../../../src/features/init/joining/invitation-text.ts");
  const { nodeInstaller } = await import("../cli/init-installer.ts");
  const request = { config, ports: {}, configDir, invitation: named(parseInvitation, given), followsAddress: true };
  const { datacenter, isServer } = await initialize(request, nodeInstaller(), clock);
  print(`==> Joined ${datacenter} as ${isServer ? "server" : "client agent"} ${config.nodeName}.\n`);
}
