// Sets a machine up from a secret, before its agent starts.
import { KEYRING_BLOB } from "../../../agent/keys/encryption.ts";
import type { Installer } from "../../../cli/io.ts";
import { OperationalError, refused } from "../../../types/error.ts";
import { quote } from "../../../util/quote.ts";
import type { SigningHost } from "../keys/agent-ca.ts";
import { FILES } from "../init-files.ts";
import {
  checkUnused,
  firstMachine,
  initialize,
  type InitRequest,
  makeDirs,
  PUBLIC,
  SECRET,
  writeSettings,
} from "../machine/initialize.ts";
import type { JoinClock } from "../machine/join-by-invitation.ts";
import { asInvitation, type SetupSecret } from "./secret.ts";
import { GET_CURRENT } from "./variables.ts";

const PAUSE_MS = 1000;

/** The agent's own settings, and where its files go. */
export type SecretRequest = Omit<InitRequest, "invitation" | "rebuild">;

/**
 * A server only writes its keys. A client agent joins, and waits for its servers as long as that takes.
 * @param waiting is told why, whenever the reason changes
 * @throws OperationalError
 */
export async function setUpFrom(
  secret: SetupSecret,
  request: SecretRequest,
  host: Installer,
  clock: JoinClock & SigningHost,
  waiting: (why: string) => void,
): Promise<void> {
  checkFit(secret, request);
  if (secret.server !== null) return writeServerKeys(secret, secret.server, request, host, clock);
  for (let said = ""; ; await clock.sleep(PAUSE_MS)) {
    try {
      return void (await initialize({ ...request, invitation: asInvitation(secret) }, host, clock));
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      if (error.code === "permission-denied")
        throw refused(`The secret is wrong or outdated: the servers of retry_join have other keys. ${GET_CURRENT}`);
      if (error.code !== "unreachable") throw error;
      if (error.message !== said) waiting(error.message);
      said = error.message;
    }
  }
}

function checkFit({ server, datacenter }: SetupSecret, { config }: SecretRequest): void {
  if (config.server && server === null)
    throw refused("This is the secret of client agents, which cannot make a server: use server.env");
  if (!config.server && server !== null)
    throw refused("This is the secret of servers, which grants everything: add -server, or use client.env");
  if (config.retryJoin.addresses.length === 0)
    throw refused("An agent with a secret needs -retry-join, with a name or the addresses of the servers");
  if (config.datacenter !== datacenter)
    throw refused(`The secret is for datacenter ${quote(datacenter)}: remove the setting ${quote(config.datacenter)}`);
}

/** It is repeated at each start until the server is in a cluster, so that a corrected secret takes effect. */
async function writeServerKeys(
  { datacenter, domain, certificate }: SetupSecret,
  keys: NonNullable<SetupSecret["server"]>,
  given: SecretRequest,
  host: Installer,
  clock: SigningHost,
): Promise<void> {
  const { primaryDatacenter, authority, caSecrets, gossipKey, rotation, hasMesh, grpcPort } = keys;
  const request = { ...given, invitation: null };
  const { dataDir } = request.config;
  if (!(await host.list(dataDir)).includes(FILES.awaitsAdmission)) await checkUnused(request, host);
  const first = { ...firstMachine(request, host).machine, datacenter, domain };
  await makeDirs(request, host);
  // A secondary that has lost everything has also lost its replication token, so it only joins.
  const firstToken = datacenter === primaryDatacenter ? keys.managementToken : "";
  await host.write(`${dataDir}/${FILES.awaitsAdmission}`, firstToken, SECRET);
  for (const name of [encodeURIComponent(KEYRING_BLOB), FILES.rotation]) await host.remove(`${dataDir}/${name}`);
  await host.write(first.caFile, certificate, PUBLIC);
  const welcome = {
    datacenter,
    primaryDatacenter,
    members: [],
    gossipKey,
    tokens: {},
    server: { authority, caSecrets },
    certificate: null,
    hasMesh,
    ...(grpcPort > 0 && { grpcPort }),
    ...(rotation && { rotation }),
  };
  await writeSettings(first, welcome, {}, host, clock);
}
