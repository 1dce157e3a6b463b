// The data directory in the container image, as far as packaging/docker-entrypoint.sh cannot decide it.
import { accessSync, constants, existsSync, readdirSync } from "node:fs";
import { dirname, resolve } from "node:path";
import type { AgentConfig, ConfigResult } from "../../../src/config/agent-config.ts";
import type { AgentFlags } from "../../../src/config/agent-flags.ts";
import type { ConfigSource } from "../../../src/config/merge.ts";
import { FILES } from "../../../src/features/init/init-files.ts";
import type { Blobs } from "../../../src/platform.ts";
import { openBlobs } from "../storage/blobs.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const CONSULS_FILES = ["serf/local.snapshot", "raft/raft.db"];
/** Real agents ignore `.cache`, and `init` takes a directory with nothing else in it for unused. */
const DEV_FOLDER = ".cache/dev-agent";

/**
 * The image has a default data directory, and a configuration file may set another `data_dir`. This chooses one.
 *
 * If the command names the file: Consul's image overrides the setting. Here the setting wins if its folder has data, or
 * if it is usable and the user has neither mounted nor named the image's folder.
 *
 * For other files, the entry point lists the mounts. The setting then counts only if it is on one of them.
 * @returns the value for `-data-dir`, or null if there is nothing to choose
 */
export function imageDataDir(
  flags: AgentFlags,
  env: Environment,
  read: (flags: AgentFlags, defaults: readonly ConfigSource[]) => ConfigResult,
): string | null {
  const ofImage = env.PROCONSUL_IMAGE_DATA_DIR;
  if (!ofImage || flags.dev || flags.values.has("data-dir")) return null;
  const result = read(flags, [{ name: "the image", format: "json", text: JSON.stringify({ data_dir: ofImage }) }]);
  if ("errors" in result) return ofImage;
  const { dataDir } = result.config;
  const isImagesInUse = env.PROCONSUL_IMAGE_DATA_IS_CHOSEN || namesIn(ofImage).includes("node-id");
  if (env.PROCONSUL_IMAGE_MOUNTS !== undefined) {
    const isOn = (mount: string): boolean => mount !== "" && `${resolve(dataDir)}/`.startsWith(`${mount}/`);
    // If it cannot be written, the agent stops and says so. That is better than data that ends with the container.
    return !isImagesInUse && env.PROCONSUL_IMAGE_MOUNTS.split("\n").some(isOn) ? dataDir : ofImage;
  }
  if (holdsOwnData(dataDir)) return dataDir;
  return !isImagesInUse && canCreate(resolve(dataDir)) ? dataDir : ofImage;
}

/**
 * Opens the folder in which the image's `-dev` agent keeps its services and checks, as Consul's does. The rest stays in
 * memory, so nothing ties the volume to a node's name or address. Returns undefined if there is no such folder.
 */
export async function devRegistrations(
  { dev, dataDir }: AgentConfig,
  env: Environment,
  warn: (message: string) => void,
): Promise<Blobs | undefined> {
  const dir = env.PROCONSUL_IMAGE_DATA_DIR;
  if (!dir || !dev || dataDir !== "") return undefined;
  const without = (why: string): undefined => void warn(`a restart will lose registered services and checks: ${why}`);
  if (holdsOwnData(dir) || holdsConsulsData(dir)) return without(`${dir} holds the data of another agent`);
  const folder = resolve(dir, DEV_FOLDER);
  if (!canCreate(folder)) return without(`${folder} is not writable`);
  return await openBlobs(folder).catch((error: Error) => without(error.message));
}

/** In the image, a changed `image:` must not look like lost data. Returns why the agent may not start, or null. */
export function consulsDataFault(dataDir: string, env: Environment): string | null {
  if (!env.PROCONSUL_IMAGE_CONFIG_DIR || dataDir === "") return null;
  if (!holdsConsulsData(dataDir) || holdsOwnData(dataDir)) return null;
  const lines = [
    `${dataDir} holds the data of a Consul agent, which has another format. Nothing in it was changed.`,
    "To keep that agent's services, checks and tokens, mount a new volume at /var/lib/proconsul as well,",
    `and add -data-dir=/var/lib/proconsul -take-over=${dataDir} to the command. To start empty, replace the volume.`,
  ];
  if (existsSync(`${dataDir}/raft`))
    lines.push(
      'It was a server. For its keys, catalog and ACLs, first run "consul snapshot save FILE" with Consul\'s image,',
      'and afterwards "consul snapshot restore FILE" with this one.',
    );
  return lines.join("\n    ");
}

/** The names in a folder; none if it cannot be read. */
export function namesIn(dir: string): string[] {
  try {
    return readdirSync(dir);
  } catch {
    return [];
  }
}

const holdsConsulsData = (dir: string): boolean => CONSULS_FILES.some((name) => existsSync(`${dir}/${name}`));

/** The entry point has the same rule. People delete lock files, so the log counts too. */
function holdsOwnData(dir: string): boolean {
  return (
    namesIn(dir).some((name) => name.startsWith("agent.lock.") || name === FILES.settings) ||
    namesIn(`${dir}/raft`).some((name) => /^0.*\.log$/.test(name))
  );
}

function canCreate(path: string): boolean {
  if (!existsSync(path)) return canCreate(dirname(path));
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
