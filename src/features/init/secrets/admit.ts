// The leader's side of secrets: it gives tokens to a machine that has shown one.
import { sha256 } from "@noble/hashes/sha2.js";
import { isSameSecret } from "../../../agent/acl/secret-cache.ts";
import type { Agent } from "../../../agent/agent.ts";
import type { MemberView } from "../../../gossip/types.ts";
import { malformedCall } from "../../../rpc/errors.ts";
import { holdsName } from "../../../state/commands/invitation.ts";
import { fold } from "../../../state/row-key.ts";
import { OperationalError, refused } from "../../../types/error.ts";
import { utf8, uuid } from "../../../util/bytes.ts";
import { quote } from "../../../util/quote.ts";
import { flag, optional, record, text } from "../../../util/shape-check.ts";
import { holderOf, removeHolder } from "../joining/free-name.ts";
import type { MachineTokens, ServerAdmission } from "../joining/join-and-renew-calls.ts";
import { roleOf } from "../node-role.ts";
import { conflict, type Listed, proofOf } from "../keys/rotation.ts";
import type { Signer } from "../keys/signer.ts";
import { machineTokensOf, newToken } from "../tokens/machine-tokens.ts";

const KINDS = ["agent", "dns"] as const;
/** A machine that was just admitted has this long to start, before another may take its name. */
const STARTING_MS = 10_000;

const admissionForm = record<ServerAdmission>({
  node: text,
  nodeId: text,
  tokens: record<MachineTokens>({ agent: text, dns: text }),
  proof: text,
  hasLostLog: optional(flag),
});

/** Shows that the sender has the agent CA's key, as only servers do. */
export const admissionProof = (signer: Signer, node: string, { agent, dns }: MachineTokens): string =>
  proofOf(signer.authority.pem, `admit ${node} ${agent} ${dns}`);

/** Creates the tokens that a new server has chosen. Returns the last lock-out's roster. @throws OperationalError */
export async function admitServer(agent: Agent, signer: Signer, asked: ServerAdmission): Promise<readonly Listed[]> {
  if (admissionForm(asked) !== null) throw malformedCall();
  const { node, nodeId, tokens, proof } = asked;
  if (!isSameSecret(proof, admissionProof(signer, node, tokens)))
    throw new OperationalError("permission-denied", "Permission denied: only a server may ask for its tokens");
  signer.refuseWhileClosed();
  const { lan, server } = agent;
  const earlier = lan.pool.members.find(({ name, tags }) => fold(name) === fold(node) && tags.id !== nodeId);
  if (earlier?.status === "alive") throw inUse(earlier);
  if (earlier !== undefined) {
    // Autopilot would take a minute, in which the group has no server to spare.
    const voter = server.group.servers.find(({ id }) => id === earlier.tags.id);
    if (voter !== undefined) await server.group.change({ kind: "remove", id: voter.id });
    await removeHolder(agent, node, earlier);
  }
  // With a fixed node ID, it is its own predecessor. It gets a log only as a new server, which has no vote at first.
  if (asked.hasLostLog === true && server.group.servers.some(({ id, voter }) => id === nodeId && voter))
    await server.group.remove(nodeId);
  await replaceTokens(agent, node, proof, tokens);
  return signer.keeper.rotation?.server?.roster ?? [];
}

/**
 * Gives a client agent its tokens. A repeat with the same key gets the same ones.
 * @throws OperationalError `conflict` if it can never have that name, or `refused` if it must wait
 */
export async function admitClient(agent: Agent, signer: Signer, node: string, keyHash: string): Promise<MachineTokens> {
  const { server, platform, datacenter } = agent;
  const request = proofOf(signer.authority.pem, `${node} ${keyHash}`);
  const own = KINDS.map((kind) => accessorOf(request, kind));
  if (roleOf(agent, node, signer.keeper.rotation) === "server")
    throw conflict(`The node name ${quote(node)} belongs to a server: choose another with -node`);
  const holder = await holderOf(agent, node);
  if (holder?.status === "alive") throw inUse(holder);
  const nowMs = platform.wall();
  const others = machineTokensOf(server.state, node, datacenter).filter(({ AccessorID }) => !own.includes(AccessorID));
  const isStarting =
    others.some(({ CreateTime }) => Math.abs(nowMs - CreateTime) < STARTING_MS) ||
    (holder === undefined && server.state.invitations().value.some((each) => holdsName(each, node, nowMs)));
  if (isStarting) throw refused(`Another machine has just joined as ${quote(node)}. If it runs, set another -node`);
  await removeHolder(agent, node, holder);
  return replaceTokens(agent, node, request, { agent: uuid(platform.random(16)), dns: uuid(platform.random(16)) });
}

/** Gossip needs a few seconds to see that a member has died, so the caller tries again. */
const inUse = ({ name, address }: MemberView): OperationalError =>
  refused(`The node name ${quote(name)} is in use at ${address}. If that agent runs, set another -node`);

/** The same for each repeat of a request, so that the store itself tells what is done. */
const accessorOf = (request: string, kind: string): string => uuid(sha256(utf8(`${kind} ${request}`)).slice(0, 16));

/** Earlier machines of that name lose their tokens. Otherwise each restart of a pod without a disk would leave two. */
async function replaceTokens(
  { server, platform, datacenter }: Agent,
  node: string,
  request: string,
  secrets: MachineTokens,
): Promise<MachineTokens> {
  const own = KINDS.map((kind) => accessorOf(request, kind));
  for (const { AccessorID: id } of machineTokensOf(server.state, node, datacenter))
    if (!own.includes(id)) await server.write({ type: "acl.token-delete", id }, "node replaced");
  const stored = { ...secrets };
  for (const kind of KINDS) {
    const AccessorID = accessorOf(request, kind);
    const token = { ...newToken(kind, { node, datacenter, origin: "init" }, platform, secrets[kind]), AccessorID };
    const earlier = server.state.aclToken(AccessorID).value;
    if (earlier === null) await server.write({ type: "acl.token-set", token, isNew: true }, "secret used");
    else stored[kind] = earlier.SecretID;
  }
  return stored;
}
