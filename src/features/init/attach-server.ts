// The feature on a server. A client agent never loads this.
import type { Agent } from "../../agent/agent.ts";
import type { Part } from "../../agent/agent-part.ts";
import { ENROLL_PATH } from "../../rpc/seal/tls-policy.ts";
import { text } from "../../util/bytes.ts";
import { readWatchToken, secretFor } from "./adopt/watch-token.ts";
import { AgentAuthority } from "./keys/agent-ca.ts";
import { callIn } from "./joining/join-and-renew-calls.ts";
import { inviters } from "./endpoints.ts";
import { FILES, readOwn } from "./init-files.ts";
import { endingTokens } from "./tokens/end-removed-nodes-tokens.ts";
import { learningReplicationTokens } from "./tokens/learn-replication-tokens.ts";
import { identifyingDatacenter } from "./identify-datacenter.ts";
import { storedReplicationToken } from "./tokens/replication-token.ts";
import { firstServerBootstrap } from "./first-server-bootstrap.ts";
import { GlobalDnsToken } from "./tokens/global-dns-token.ts";
import { ServerInviter } from "./joining/issue-invitations.ts";
import { Reception } from "./joining/answer-join-and-renew.ts";
import { catchUpIn } from "./keys/catch-up-calls.ts";
import { Signer, signers } from "./keys/signer.ts";
import { newServer } from "./secrets/new-server.ts";
import { InvitedWorkers } from "../invited-worker/invited-workers.ts";

/**
 * Makes the server sign certificates, answer machines that join, and look after tokens and invited Workers.
 * @returns the part that renews the server's own certificate.
 * @throws OperationalError if the CA's file is missing or damaged.
 */
export async function attachServer(agent: Agent): Promise<Part> {
  const { config, platform, server } = agent;
  const authority = await AgentAuthority.open(await readOwn(platform.blobs, FILES.authority), platform);
  const signer = new Signer(agent, authority, await authority.forServer(config));
  signers.set(agent, signer);
  agent.add(signer.keeper);
  inviters.set(agent, new ServerInviter(agent, signer));
  const reception = new Reception(agent, signer);
  const { unsealed } = agent.network;
  const other = unsealed.get(ENROLL_PATH);
  unsealed.set(ENROLL_PATH, (bytes, from) => {
    const call = callIn(bytes);
    const catchUp = catchUpIn(bytes);
    if (catchUp !== null) return reception.answerCatchUp(catchUp, from);
    return call === null ? (other?.(bytes, from) ?? null) : reception.answer(call, from);
  });
  agent.serverRole.isFromInit = true;
  server.federation.storedToken = storedReplicationToken(agent);
  const dnsToken = new GlobalDnsToken(agent);
  agent.gate.standInFor = (...asked) => dnsToken.standInFor(...asked);
  server.add(dnsToken);
  server.add(learningReplicationTokens(agent));
  const rebuiltAt = await platform.blobs.read(FILES.rebuiltAt);
  server.add(new InvitedWorkers(agent, rebuiltAt === null ? 0 : Number(text(rebuiltAt))));
  server.add(endingTokens(agent));
  const watchToken = await readWatchToken(platform.blobs);
  if (watchToken !== null) agent.tokens.forWatch = (watch) => secretFor(watch, watchToken, agent.datacenter);
  const isNew = (await platform.blobs.read(FILES.mayBootstrap)) !== null;
  if (isNew) server.add(await firstServerBootstrap(agent, watchToken));
  // Only the server where `init` ran first starts the cluster. Any other would form one without a management token.
  agent.serverRole.forming.directory.startWith(isNew ? "alone" : "join");
  const firstToken = await platform.blobs.read(FILES.awaitsAdmission);
  if (firstToken !== null) server.add(newServer(agent, signer, text(firstToken)));
  server.add(identifyingDatacenter(agent));
  return signer.own;
}
