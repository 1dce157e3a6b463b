// Looks for a running server of the datacenter that is being rebuilt. It sends no token, and changes nothing.
import type { CliIo, Installer } from "../../cli/io.ts";
import type { StateStore } from "../../state/store.ts";
import { joinHostPort } from "../../util/ip-address.ts";
import { toPem } from "../ca/pki/encoding.ts";
import { loadPki } from "../ca/pki/index.ts";
import { AgentAuthority } from "../init/keys/agent-ca.ts";
import { workerTokens } from "../invited-worker/known-workers.ts";
import { ANSWERS_HEADER, TUNNEL_PATH } from "../invited-worker/invitation.ts";
import { keyHeaders } from "../invited-worker/tunnel-messages.ts";
import type { RecoveryFileContents } from "../init/keys/recovery-file.ts";

const ASK_MS = 10_000;

/** Returns a phrase that says how the original was found running. Null only means that no sign of it was found. */
export async function findOriginal(
  { datacenter, authority }: RecoveryFileContents,
  store: StateStore,
  host: Installer,
  io: CliIo,
): Promise<string | null> {
  const pki = await loadPki();
  const { commonName } = pki.readCertificate((await AgentAuthority.open(authority, io)).certificate);
  const atServers = store.nodes().value.map(async ({ Node, Address }) => {
    const server = store.instance(Node, "consul");
    if (server === null) return null;
    const address = joinHostPort(Address, server.Port);
    const chain = (await host.chainAt(address)).map((der) => pki.readCertificate(toPem("CERTIFICATE", der)));
    // The address may belong to another cluster by now.
    const isOurs = chain.some(({ issuerCommonName }) => issuerCommonName === commonName);
    return isOurs ? `its server ${Node} answers at ${address}` : null;
  });
  // A Worker can be reached from networks that the servers are closed to.
  const atWorkers = workerTokens(store).map(async ({ Datacenter, WorkerAddress, token }) => {
    const { headers, body } = await io.fetch(`${WorkerAddress}${TUNNEL_PATH}?probe=${datacenter}`, {
      headers: keyHeaders(token.SecretID),
      redirect: "manual",
      signal: AbortSignal.timeout(ASK_MS),
    });
    await body?.cancel();
    return headers.get(ANSWERS_HEADER) === "true" ? `its servers answer the Worker ${Datacenter}` : null;
  });
  const signs = await Promise.all([...atServers, ...atWorkers].map((asking) => asking.catch(() => null)));
  return signs.find((sign) => sign !== null) ?? null;
}
