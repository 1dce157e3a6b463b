// Takes one datacenter through one phase of a rotation. A server adopts it, and tells each member to fetch it.
import type { TokenSecret } from "../../acl/rights.ts";
import type { Agent } from "../../agent/agent.ts";
import { serverAddress } from "../../agent/pool/member-address.ts";
import { isServer } from "../../agent/pool/member-tags.ts";
import type { MemberView } from "../../gossip/types.ts";
import { callAction } from "../../rpc/forward/forward-request.ts";
import { malformedCall } from "../../rpc/errors.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import { fold } from "../../state/row-key.ts";
import { OperationalError } from "../../types/error.ts";
import type { MissedAgent } from "../../types/lock-out.ts";
import { messageOf } from "../../util/error-reason.ts";
import { list, record, text } from "../../util/shape-check.ts";
import { replicationTokens } from "../init/tokens/machine-tokens.ts";
import { rotationNotice, type Tally } from "./endpoints.ts";
import { exposedCredentialsOf, revoke } from "./evict.ts";
import type { RotationKeeper } from "../init/keys/keeper.ts";
import {
  type Excluded,
  isAmong,
  type Listed,
  MACHINE_KEY_TAG,
  overtaken,
  PHASE,
  type RotationProgress,
  progressOf,
  type Rotation,
  rotationForm,
  withRoster,
} from "../init/keys/rotation.ts";
import { isStillListed } from "../init/keys/signer.ts";

const AT_ONCE = 32;
const ROSTER_MAX = 20_000;

const excludedForm = record<Excluded>({ datacenter: text, nodes: list(text) });

/** See `rotationSurvey`. */
export function survey(
  agent: Agent,
  keeper: RotationKeeper,
  excluded: Excluded,
): Tally & { progress: RotationProgress } {
  if (excludedForm(excluded) !== null) throw malformedCall();
  const members = membersOf(agent, excluded);
  const missed = members.flatMap((member) => absence(agent, member) ?? []);
  return {
    updated: members.length - missed.length,
    missed,
    progress: keeper.progress,
    replicationTokens: replicationTokens(agent.server.state),
  };
}

/** See `rotationStep`. @throws OperationalError if too few servers follow, or another rotation has started. */
export async function step(
  agent: Agent,
  keeper: RotationKeeper,
  rotation: Rotation,
  token: TokenSecret,
): Promise<Tally> {
  if (rotationForm(rotation) !== null || rotation.server === null) throw malformedCall();
  const own = keeper.rotation;
  const { id, phase } = rotation;
  const roster = own?.id === id ? (own.server?.roster ?? []) : rosterOf(agent, rotation, own);
  await keeper.adopt(withRoster(rotation, roster));
  const members = membersOf(agent, rotation).filter(({ name }) => name !== agent.config.nodeName);
  const tell = async (areServers: boolean): Promise<MissedAgent[]> => {
    const told = members.filter(({ tags }) => isServer(tags) === areServers);
    const missed = await notify(agent, told, progressOf(rotation));
    if (keeper.progress.id !== id || missed.some(({ Reason }) => Reason === overtaken().message)) throw overtaken();
    return missed;
  };
  const servers = await tell(true);
  if (phase < PHASE.serversDrop) refuseWithoutQuorum(agent, rotation, servers);
  // A compromised server's management token worked here too, and no machine can join by an invitation of the old CA.
  if (phase === PHASE.serversDrop && rotation.retiring.length > 0 && rotation.datacenter !== agent.datacenter)
    await revoke(agent, await exposedCredentialsOf(agent, [], "", true), token);
  // This phase changes nothing on a client agent.
  const missed = phase === PHASE.serversDrop ? servers : [...servers, ...(await tell(false))];
  const listed = new Set(roster.map(({ node }) => node));
  return {
    updated: members.length + 1 - missed.length,
    missed: missed.map((each) => ({ ...each, Recovers: listed.has(each.Node) })),
  };
}

const isExcluded = (agent: Agent, { datacenter, nodes }: Excluded, name: string): boolean =>
  datacenter === agent.datacenter && isAmong(nodes, name);

const membersOf = (agent: Agent, excluded: Excluded): MemberView[] =>
  agent.lan.pool.members.filter(({ name }) => !isExcluded(agent, excluded, name));

/** The members of now, and those of the last roster that the pool has forgotten since. */
function rosterOf(agent: Agent, rotation: Rotation, last: Rotation | null): Listed[] {
  const seenMs = agent.platform.wall();
  const byName = new Map<string, Listed>();
  const known = new Map(last?.server?.roster.map(({ machineKey, since }) => [machineKey, since]));
  for (const { name, tags } of agent.lan.pool.members) {
    const machineKey = tags[MACHINE_KEY_TAG];
    if (machineKey === undefined || rotation.banned.includes(machineKey)) continue;
    const since = known.get(machineKey) ?? rotation.generation;
    byName.set(fold(name), { node: name, machineKey, isServer: isServer(tags), since, seenMs });
  }
  for (const each of last?.server?.roster ?? [])
    if (!byName.has(fold(each.node)) && isStillListed(each, seenMs)) byName.set(fold(each.node), each);
  return [...byName.values()].filter(({ node }) => !isExcluded(agent, rotation, node)).slice(0, ROSTER_MAX);
}

/** Why a member cannot be told, or null. */
function absence({ datacenter }: Agent, { name, status, tags }: MemberView): MissedAgent | null {
  const Running = status === "alive";
  const Recovers = tags[MACHINE_KEY_TAG] !== undefined;
  if (Running && Recovers) return null;
  const Reason = Recovers ? `its status is ${status}` : '"init" did not set it up';
  return { Node: name, Datacenter: datacenter, Reason, Running, Recovers };
}

async function notify(
  agent: Agent,
  members: readonly MemberView[],
  progress: RotationProgress,
): Promise<MissedAgent[]> {
  const { config, network, datacenter } = agent;
  const request = newRequest(rotationNotice, { address: serverAddress(config), progress }, askedBy(""));
  const missed: MissedAgent[] = [];
  const next = members[Symbol.iterator]();
  const work = async (): Promise<void> => {
    for (const member of next) {
      const absent = absence(agent, member);
      const peer = { id: member.tags.id ?? "", address: member.address };
      if (absent !== null) missed.push(absent);
      else
        await callAction({ client: network.memberClient, peer, leaderOnly: false, holdMs: 0 }, request).catch(
          (error: unknown) =>
            missed.push({
              Node: member.name,
              Datacenter: datacenter,
              Reason: messageOf(error),
              Running: true,
              Recovers: true,
            }),
        );
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, work));
  return missed;
}

/** @throws OperationalError if the voters that remain would be no majority. */
export function refuseWithoutQuorum(agent: Agent, excluded: Excluded, missed: readonly MissedAgent[]): void {
  const { group } = agent.server;
  const away = missed.map(({ Node }) => Node);
  const voters = group.servers.filter(({ voter }) => voter).map(({ id }) => group.nameOf(id));
  const remaining = voters.filter((name) => name !== "" && !isAmong(away, name) && !isExcluded(agent, excluded, name));
  if (2 * remaining.length > voters.length) return;
  const reasons = missed.filter(({ Node }) => isAmong(voters, Node)).map(({ Node, Reason }) => ` ${Node}: ${Reason}.`);
  throw new OperationalError(
    "conflict",
    `Only ${remaining.length} of the ${voters.length} voting servers of ${agent.datacenter} would have the new keys, ` +
      `which is not a majority.${reasons.join("")} Start or add a server, and repeat the command`,
  );
}
