// `init -adopt`: secures a stopped, open, single server in place. It adds the files of a first server, and gives the
// registrations and watches tokens. The log, snapshots and journal stay as they are, so it can always be repeated.
import { GLOBAL_MANAGEMENT_ID } from "../../../acl/builtin.ts";
import { KEYRING_BLOB } from "../../../agent/keys/encryption.ts";
import { withReplacedTokens } from "../../../agent/local/stored-tokens.ts";
import type { Installer, StoppedServer } from "../../../cli/io.ts";
import { asciiFileText } from "../../../config/file-text.ts";
import { blobPath } from "../../../host/blob-path.ts";
import type { StateStore } from "../../../state/store.ts";
import { OperationalError } from "../../../types/error.ts";
import { text, uuid } from "../../../util/bytes.ts";
import type { SigningHost } from "../keys/agent-ca.ts";
import { ADOPTING, CA_DIR, CA_FILE, FILES } from "../init-files.ts";
import {
  AGENT_FILE,
  configuredFiles,
  firstMachine,
  type InitRequest,
  SECRET,
  writeAdopted,
} from "../machine/initialize.ts";
import type { MachineSettings } from "../machine/write-init-hcl.ts";
import { adoptionNotes, ownWorkNotes } from "./notes.ts";
import { readOwnFiles } from "./own-files.ts";
import { replayStored } from "./replay-stored.ts";
import { newWatchToken } from "./watch-token.ts";

/** The names that flags have given, or "". */
export interface GivenNames {
  readonly node: string;
  readonly datacenter: string;
}

const refusal = (why: string): OperationalError =>
  new OperationalError("conflict", `Cannot adopt this server, and nothing was changed. ${why}`);

/** Returns what to tell the operator too. @throws OperationalError */
export async function adopt(
  request: InitRequest,
  given: GivenNames,
  host: Installer,
  clock: SigningHost,
): Promise<{ machine: MachineSettings; notes: string[] }> {
  const { configDir } = request;
  const { dataDir } = request.config;
  const data = await host.openStopped?.(dataDir).catch((error: unknown) => {
    const isInUse = error instanceof OperationalError && error.code === "conflict";
    throw isInUse ? refusal(`${error.message}. Stop that agent first.`) : error;
  });
  if (!data) throw refusal(`${dataDir} has no data of a Proconsul server. Set -data-dir to that of the server.`);
  try {
    await checkNotSetUp(request, host);
    const { store, nodeName, datacenter } = await readOpenServer(data, given);
    const first = firstMachine({ ...request, config: { ...request.config, nodeName, datacenter } }, host).machine;
    const own = await readOwnFiles(first, configDir, host);
    if ("fault" in own) throw refusal(own.fault);
    const watchToken = newWatchToken(own.config, store, uuid(clock.random(16)));
    const notes = [
      ...(await adoptionNotes(store, first.config, data.blobs, configDir)),
      ...(await ownWorkNotes(store, own, watchToken, data.blobs, configDir)),
    ];

    await host.makeDir(configDir, 0o755);
    await host.makeDir(`${configDir}/${CA_DIR}`, 0o755);
    host.keepOutOfGit?.(dataDir);
    await host.write(`${dataDir}/${ADOPTING}`, configDir, SECRET);
    // No agent may start with the keys of two attempts.
    await host.remove(`${configDir}/${AGENT_FILE}`);
    // It would take precedence over the new gossip key.
    await data.blobs.delete(KEYRING_BLOB);
    // Without ACLs, no token that a registration has brought is valid.
    const token = uuid(clock.random(16));
    for await (const [name, bytes] of withReplacedTokens(data.blobs, () => true, token))
      await host.write(blobPath(data.blobs, name), text(bytes), SECRET);
    const watchFile = `${dataDir}/${FILES.watchToken}`;
    await (watchToken === null ? host.remove(watchFile) : host.write(watchFile, JSON.stringify(watchToken), SECRET));
    const machine = await writeAdopted(first, token, host, clock);
    await host.remove(`${dataDir}/${ADOPTING}`);
    return { machine, notes };
  } finally {
    await data.close();
  }
}

/** An interrupted adoption may be repeated, until an agent has run with its keys. */
async function checkNotSetUp({ config: { dataDir }, configDir }: InitRequest, host: Installer): Promise<void> {
  const stored = await host.list(dataDir);
  const isRepeat = stored.includes(ADOPTING) && !stored.includes(FILES.machineKey);
  if (!isRepeat && [FILES.settings, FILES.unfinished].some((name) => stored.includes(name)))
    throw refusal(
      `"proconsul init" has set up ${dataDir} already. Start its agent with -config-dir, and change its settings there.`,
    );
  if (isRepeat && (await host.read(`${dataDir}/${ADOPTING}`)) === configDir) return;
  if ((await configuredFiles(configDir, host)).length > 0)
    throw refusal(`${configDir} has the ${AGENT_FILE} or ${CA_FILE} of another agent. Choose another -config-dir.`);
}

async function readOpenServer(
  data: StoppedServer,
  given: GivenNames,
): Promise<{ store: StateStore; nodeName: string; datacenter: string }> {
  const { store, configuration } = await replayStored(data);
  const id = asciiFileText((await data.blobs.read("node-id")) ?? new Uint8Array()).trim();
  if (!configuration.servers.some((server) => server.id === id))
    throw refusal("It is not a server of its cluster, so it may lack data. Adopt the server that stayed last.");
  const others = configuration.servers.filter((server) => server.id !== id).map(({ address }) => address);
  if (others.length > 0)
    throw refusal(
      `Its cluster has other servers: ${others.join(", ")}. Start it again, and run "proconsul leave" at each of ` +
        'those, until "proconsul operator raft list-peers" shows only this one.',
    );
  if (store.aclPolicy(GLOBAL_MANAGEMENT_ID).value !== null)
    throw refusal('It has ACL records. Save a snapshot of it, and restore that after a plain "proconsul init".');
  if (store.isFrozen) throw refusal("A migration from Consul is under way. Finish that first.");

  const node = store.nodes().value.find(({ ID }) => ID === id);
  const nodeName = nameOf("node", node?.Node, given);
  const datacenter = nameOf("datacenter", node?.Datacenter, given).toLowerCase();
  const primary = store.federation().value?.Primary?.Datacenter ?? datacenter;
  if (primary !== datacenter)
    throw refusal(`Its primary datacenter is ${primary}. First run "proconsul operator primary move ${datacenter}".`);
  return { store, nodeName, datacenter };
}

/** Sessions belong to the node's name, and certificates to the datacenter's, so neither may change. */
function nameOf(flag: keyof GivenNames, stored: string | undefined, given: GivenNames): string {
  const name = stored || given[flag];
  if (name === "") throw refusal("Its node is not in its catalog, so give its names with -node and -datacenter.");
  if (given[flag] !== "" && given[flag].toLowerCase() !== name.toLowerCase())
    throw refusal(`Its ${flag} is named ${name}, and keeps that name. Leave out -${flag}.`);
  return name;
}
