// What a lock-out removes beside the keys: tokens, invitations and membership. Each part can be repeated.
import { ANONYMOUS_ACCESSOR_ID, GLOBAL_MANAGEMENT_ID } from "../../acl/builtin.ts";
import type { TokenSecret } from "../../acl/rights.ts";
import type { Agent } from "../../agent/agent.ts";
import { aclTokenCreate, aclTokenDelete } from "../../endpoint/acl/token-writes-and-bootstrap.ts";
import { catalogDeregister } from "../../endpoint/catalog.ts";
import type { CommandEndpoint } from "../../endpoint/endpoint.ts";
import { raftRemovePeer, raftTransferLeader } from "../../endpoint/operator.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import type { StoredToken } from "../../types/acl.ts";
import { OperationalError } from "../../types/error.ts";
import { messageOf } from "../../util/error-reason.ts";
import { adoptedTokensOf } from "../init/adopt/adopted-tokens.ts";
import { invitationDelete } from "../init/endpoints.ts";
import { GLOBAL_DNS_ACCESSOR } from "../init/tokens/global-dns-token.ts";
import { machineTokensOf, replicationTokens } from "../init/tokens/machine-tokens.ts";
import { workerTokens } from "../invited-worker/known-workers.ts";
import { isAmong } from "../init/keys/rotation.ts";

const PAUSE_MS = 250;
/** Gossip needs a while to see that a member has failed, and a secondary to get a token. */
const RETRY_TIMEOUT_MS = 90_000;
const TOKENS_PER_TURN = 200;

/** The tokens and invitations that an attacker could still use. */
export interface ExposedCredentials {
  readonly tokens: readonly StoredToken[];
  /** Deleting these would stop other datacenters. */
  readonly open: readonly StoredToken[];
  readonly invitations: readonly string[];
}

/**
 * @param newToken the secret of the token that stays after a compromised server, or "" if no server was compromised
 * @param reported the replication tokens that other datacenters know
 */
export async function exposedCredentialsOf(
  agent: Agent,
  nodes: readonly string[],
  newToken: string,
  isNewAuthority: boolean,
  reported: readonly string[] = [],
): Promise<ExposedCredentials> {
  const { server, datacenter, platform } = agent;
  const all = server.state.aclTokens().value;
  const spared = new Set([...replicationTokens(server.state), ...reported]);
  for (const { AccessorID } of workerTokens(server.state)) spared.delete(AccessorID);
  const isReplicationToken = ({ AccessorID }: StoredToken): boolean => spared.has(AccessorID);
  const isOnlyFor = ({ NodeIdentities: own = [] }: StoredToken): boolean =>
    own.length > 0 && own.every(({ NodeName, Datacenter }) => Datacenter === datacenter && isAmong(nodes, NodeName));
  const own = [
    ...nodes.flatMap((node) => machineTokensOf(server.state, node, datacenter)),
    ...nodes.flatMap((node) => adoptedTokensOf(server.state, node)),
    ...all.filter(isOnlyFor),
  ];
  // A compromised server knows this one too. The primary then makes another.
  if (newToken !== "") own.push(...all.filter(({ AccessorID }) => AccessorID === GLOBAL_DNS_ACCESSOR));
  const powerful =
    newToken === ""
      ? []
      : await revealingKeys(
          agent,
          all.filter(({ SecretID }) => SecretID !== newToken),
        );
  // A container keeps its invitation in its environment. After a new CA, no invitation works any more.
  const invitations = server.state
    .invitations()
    .value.filter(({ ExpirationTime }) => ExpirationTime > platform.wall())
    .filter(({ UsedBy }) => isNewAuthority || UsedBy.some(({ Node }) => isAmong(nodes, Node)));
  return {
    tokens: [...new Set([...own, ...powerful.filter((token) => !isReplicationToken(token))])],
    open: powerful.filter(isReplicationToken),
    invitations: invitations.map(({ ID }) => ID),
  };
}

/** A compromised server can read all tokens at an invited Worker. So that must be cut off before there is a new one. */
export const withWorkers = ({ server }: Agent, exposed: ExposedCredentials): ExposedCredentials => ({
  ...exposed,
  tokens: [...exposed.tokens, ...workerTokens(server.state).map(({ token }) => token)],
});

/** The tokens that can read the gossip key, or make an invitation. */
async function revealingKeys({ resolver, timers }: Agent, tokens: readonly StoredToken[]): Promise<StoredToken[]> {
  const found: StoredToken[] = [];
  for (const [at, token] of tokens.entries()) {
    if (at % TOKENS_PER_TURN === 0) await timers.sleep(0);
    if (token.AccessorID === ANONYMOUS_ACCESSOR_ID) continue;
    try {
      await resolver?.load(token.SecretID, "cached");
      const rights = resolver?.rightsOf(token.SecretID);
      if (rights?.allows("acl", "", "write") || rights?.allows("keyring", "", "read")) found.push(token);
    } catch (error) {
      // It has expired, or was deleted meanwhile.
      if (!(error instanceof OperationalError && error.code === "permission-denied")) throw error;
    }
  }
  return found;
}

async function run<A, R>(
  { route }: Agent,
  endpoint: CommandEndpoint<A, R>,
  args: A,
  token: TokenSecret,
): Promise<void> {
  try {
    await route.command(newRequest(endpoint, args, askedBy(token)));
  } catch (error) {
    if (!(error instanceof OperationalError && error.code === "not-found")) throw error;
  }
}

/** Repeats an attempt until it returns true. @throws OperationalError with `what`, and the last error. */
export async function retryUntil(agent: Agent, what: string, attempt: () => Promise<boolean>): Promise<void> {
  const { platform, timers } = agent;
  let reason = "it took too long";
  for (const untilMs = platform.now() + RETRY_TIMEOUT_MS; platform.now() < untilMs; await timers.sleep(PAUSE_MS)) {
    try {
      if (await attempt()) return;
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      reason = messageOf(error);
    }
  }
  throw new OperationalError("refused", `Failed to ${what}: ${reason}. Repeat the command`);
}

/** Deletes the tokens and the invitations. */
export async function revoke(
  agent: Agent,
  { tokens, invitations }: ExposedCredentials,
  token: TokenSecret,
): Promise<void> {
  for (const { AccessorID } of tokens) await run(agent, aclTokenDelete, { id: AccessorID }, token);
  for (const id of invitations) await run(agent, invitationDelete, id, token);
}

/** Creates the new management token, unless it exists. */
export function createNewToken(agent: Agent, node: string, SecretID: string, token: TokenSecret): Promise<void> {
  const draft = {
    AccessorID: "",
    SecretID,
    // Every datacenter takes the token's purpose from this.
    Description: `Management token, made when ${node} was locked out`,
    Local: false,
    AuthMethod: "",
    ExpirationTime: null,
    ExpirationTTL: 0,
    Policies: [{ ID: GLOBAL_MANAGEMENT_ID, Name: "" }],
    Roles: [],
    ServiceIdentities: [],
    NodeIdentities: [],
    TemplatedPolicies: [],
  };
  let isCreated = false;
  return retryUntil(agent, "create the new management token", async () => {
    if (agent.server.state.aclTokenBySecret(SecretID).value !== null) return true;
    if (!isCreated) await run(agent, aclTokenCreate, draft, token);
    isCreated = true;
    return false;
  });
}

/** Transfers leadership away from these nodes, which avoids an election later. */
export function transferLeadershipFrom(agent: Agent, nodes: readonly string[], token: TokenSecret): Promise<void> {
  const { server } = agent;
  return retryUntil(agent, "find a leader among the other servers", async () => {
    if (server.leader === null) return false;
    if (!isAmong(nodes, server.group.nameOf(server.leader))) return true;
    await run(agent, raftTransferLeader, null, token);
    return false;
  });
}

/** Removes a node from the Raft group, the pools and the catalog. It must be cut off, or it would come back. */
export function removeNode(agent: Agent, node: string, token: TokenSecret): Promise<void> {
  const { server, lan, wan, datacenter } = agent;
  const ids = new Set<string>();
  return retryUntil(agent, `remove ${node} from the members`, async () => {
    const member = lan.pool.members.find(({ name }) => isAmong([node], name));
    const inWan = wan?.pool?.members.find(({ name }) => isAmong([`${node}.${datacenter}`], name));
    const inCatalog = server.state.nodeNamed(node);
    for (const id of [member?.tags.id, inCatalog?.ID]) if (id) ids.add(id);
    const peer = server.group.servers.find(({ id }) => ids.has(id));
    // A member that is leaving is forgotten once it is seen to have failed. The WAN pool takes a minute for that.
    if (member && member.status !== "leaving") await lan.pool.forceLeave(member.name, true);
    if (inWan && inWan.status !== "leaving") await wan?.forceLeave(inWan.name, true);
    if (peer) await run(agent, raftRemovePeer, { id: peer.id, address: null }, token);
    if (inCatalog)
      await run(agent, catalogDeregister, { type: "catalog.deregister", node, serviceId: "", checkId: "" }, token);
    return !(member || peer || inCatalog);
  });
}
