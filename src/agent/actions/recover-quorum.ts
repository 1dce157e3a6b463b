// Actions that recover from a lost quorum, or that end a fence: the stop that a lone server puts on itself when another
// cluster still counts it as a member. They run on the server that was asked, as no leader exists.
import { toRead, toWrite } from "../../acl/rights.ts";
import type { ServerGroup } from "../../endpoint/server-group.ts";
import type { RaftMembers } from "../../server/group/operator-raft.ts";
import type { RecoveryPlan } from "../../server/group/recovery-plan.ts";
import { OperationalError, refused } from "../../types/error.ts";
import type { Agent } from "../agent.ts";
import { type AgentAction, LOCAL_READ, LOCAL_WRITE } from "./action.ts";

/** The status code of a live member. */
const ALIVE = 1;

/** Describes what a recovery would do, and changes nothing. */
export const recoveryPlan: AgentAction<null, unknown> = {
  ...LOCAL_READ,
  name: "recovery.plan",
  needs: () => [toRead("operator")],
  async run(agent) {
    const group = ownGroup(agent);
    return recoveryShape(await group.recovery.plan(), group);
  },
};

/** Carries out the plan that named this leader and this last index. */
export const recoveryRun: AgentAction<{ lead: string; index: number }, unknown> = {
  ...LOCAL_WRITE,
  name: "recovery.run",
  needs: () => [toWrite("operator")],
  async run(agent, { lead, index }) {
    const group = ownGroup(agent);
    return recoveryShape(await group.recovery.recover(lead, index), group);
  },
};

/** Keeps a fenced server as a cluster of its own. */
export const keepStray: AgentAction<null, void> = {
  ...LOCAL_WRITE,
  name: "recovery.keep",
  needs: () => [toWrite("operator")],
  run(agent) {
    if (!agent.config.server) throw refused("this agent is a client: ask the HTTP API of the stray server itself");
    return agent.serverRole.forming.strays.keep();
  },
};

/** This server's group. @throws OperationalError on a client agent, listing the servers to ask instead. */
function ownGroup(agent: Agent): RaftMembers {
  if (agent.config.server) return agent.server.group;
  const servers = agent.members(false).filter(({ Tags }) => Tags["role"] === "consul");
  const alive = servers.filter(({ Status }) => Status === ALIVE);
  const named = (alive.length > 0 ? alive : servers).map(({ Name, Addr }) => `${Name} (${Addr})`).join(", ");
  throw new OperationalError(
    "refused",
    `this agent is a client, and only a server can do this: ask the HTTP API of ${named || "a server"}`,
  );
}

/** A recovery plan in the API's format. */
function recoveryShape(plan: RecoveryPlan, group: ServerGroup): Record<string, unknown> {
  return {
    Servers: plan.servers.map(({ id, address, voter, status }) => ({
      ID: id,
      Node: status?.name || group.nameOf(id),
      Address: address,
      Voter: voter,
      Alive: status !== null,
      Role: status?.role ?? "",
      Term: status?.term ?? 0,
      LastTerm: status?.lastTerm ?? 0,
      LastIndex: status?.lastIndex ?? 0,
      CommitIndex: status?.knownCommit ?? 0,
      Fate: id === plan.lead?.id ? "leads" : plan.followers.some((server) => server.id === id) ? "follows" : "left out",
    })),
    Quorum: plan.quorum,
    VotersAlive: plan.alive,
    Lead: plan.lead?.id ?? "",
    LastIndex: plan.lead?.lastIndex ?? 0,
    Uncommitted: plan.uncommitted,
    KnownLost: plan.lost,
    MayLoseWrites: plan.mayLose,
    Refusal: plan.refusal,
  };
}
