// Sets maintenance mode on another agent. A server forwards the request with the request's token, and both check the
// permissions. The agent checks because it cannot tell who is calling. The server checks because the agent may have
// ACLs off.
import { type Need, toWrite } from "../../acl/rights.ts";
import { callAction } from "../../rpc/forward-request.ts";
import { malformedCall } from "../../rpc/errors.ts";
import type { Peer } from "../../rpc/peer-calls.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import { fold } from "../../state/row-key.ts";
import { OperationalError } from "../../types/error.ts";
import type { Agent } from "../agent.ts";
import { type AgentAction, loadLocal, LOCAL_WRITE } from "./action.ts";
import { localMaintenance } from "./services.ts";

interface Maintenance {
  readonly node: string;
  /** The service ID, or "" for the node itself. */
  readonly id: string;
  readonly enable: boolean;
  readonly reason: string;
}

/** What the server calls on the member. */
export const memberMaintenance: AgentAction<Maintenance, void> = {
  ...LOCAL_WRITE,
  name: "member.maintenance",
  timeoutMs: 10_000,
  load: loadLocal,
  needs: (args, agent) => localMaintenance.needs(checked(args), agent),
  run: (agent, args, request) => localMaintenance.run(agent, checked(args), request),
};

/** Enables or disables maintenance mode at the agent of a node. */
export const nodeMaintenance: AgentAction<Maintenance, void> = {
  kind: "action",
  name: "node.maintenance",
  gateway: { route: "/v1/agent/maintenance", values: null },
  at: "server",
  isWrite: true,
  readsStore: true,
  needs: (args, agent) => [needOf(checked(args), agent)],
  async run(agent, args, { token }) {
    const { node } = checked(args);
    const request = newRequest(memberMaintenance, args, askedBy(token));
    if (fold(node) === fold(agent.config.nodeName)) return agent.route.act(request);
    const peer = peerOf(agent, node);
    const { internalRpc, verifyGossip } = agent.config.tls;
    const usesTls = internalRpc.verifyOutgoing || internalRpc.verifyIncoming;
    if (token !== "" && usesTls && !verifyGossip && !agent.encryption.enabled)
      throw notPassedOn(node, "the token could travel unencrypted without `encrypt` or `verify_gossip`", 501);
    try {
      await callAction({ client: agent.network.memberClient, peer, leaderOnly: false, holdMs: 0 }, request);
    } catch (error) {
      throw error instanceof OperationalError ? explained(node, error) : error;
    }
  },
};

function checked(args: Maintenance): Maintenance {
  const isText = [args?.node, args?.id, args?.reason].every((field) => typeof field === "string");
  if (!isText || typeof args.enable !== "boolean") throw malformedCall();
  return args;
}

function needOf({ node, id }: Maintenance, { server, lan }: Agent): Need {
  // ACL rules are case-sensitive but the pool's lookup is not, so check the name as the member spells it.
  if (id === "") return toWrite("node", lan.pool.members.find(({ name }) => fold(name) === fold(node))?.name ?? node);
  const service = server.state.instance(node, id);
  // An instance that is not in the catalog yet could belong to any service.
  return service?.ID !== id ? { ...toWrite("service"), scope: "prefix" } : toWrite("service", service.Service);
}

function peerOf({ lan, datacenter }: Agent, node: string): Peer {
  const member = lan.pool.members.find(({ name }) => fold(name) === fold(node));
  if (member === undefined)
    throw new OperationalError(
      "not-found",
      `No agent is named ${JSON.stringify(node)} in datacenter ${datacenter}. Only nodes with an agent have a maintenance mode`,
    );
  if (member.status !== "alive") throw notPassedOn(node, `its status is ${member.status}`, 502);
  if (member.address === "") throw notPassedOn(node, "it is attached by a WebSocket and accepts no calls", 501);
  return { id: member.tags.id ?? "", address: member.address };
}

/** Gives transport errors a different code. Otherwise a forwarding agent would conclude that this server had failed. */
function explained(node: string, error: OperationalError): OperationalError {
  if (error.code === "unsupported") return notPassedOn(node, error.message, 501);
  if (error.code === "unreachable") return notPassedOn(node, error.message, 502);
  if (error.code !== "timeout" && error.code !== "outcome-unknown") return error;
  return new OperationalError(
    "refused",
    `Agent ${JSON.stringify(node)} did not reply, but may have made the change. It is safe to try again: ${error.message}`,
    { status: 504 },
  );
}

const notPassedOn = (node: string, why: string, status: number): OperationalError =>
  new OperationalError(
    "refused",
    `Cannot pass the request to agent ${JSON.stringify(node)}: ${why}. Run "proconsul maint" on that node`,
    { status },
  );
