// Sets maintenance mode on another agent. That agent may be compromised, so it never gets the request's token. Instead
// a server authorizes the request, and sends the change with a random ticket. The agent redeems the ticket at that
// server before it acts. A ticket is good once, for this one change. See "Tickets" in ../DESIGN.md.
import { type Need, toWrite } from "../../acl/rights.ts";
import { catalogDeregister, catalogRegister } from "../../endpoint/catalog.ts";
import { noToken } from "../../endpoint/endpoint.ts";
import { callAction } from "../../rpc/forward/forward-request.ts";
import { malformedCall } from "../../rpc/errors.ts";
import type { Peer } from "../../rpc/wire/peer-calls.ts";
import { askedBy, newRequest, type Origin } from "../../rpc/request.ts";
import type { CatalogDeregister, CatalogRegister } from "../../state/commands/catalog.ts";
import { fold } from "../../state/row-key.ts";
import { OperationalError } from "../../types/error.ts";
import { maintenanceId } from "../../types/maintenance.ts";
import type { Agent } from "../agent.ts";
import { maintenanceCheck } from "../local/registration.ts";
import { type AgentAction, authorize, loadLocal, LOCAL_WRITE } from "./action.ts";
import { localMaintenance } from "./services.ts";

/** How long a server waits for its own write to the catalog. The member's sync does not depend on it. */
const CATALOG_MS = 3000;

interface Maintenance {
  readonly node: string;
  /** The service ID, or "" for the node itself. */
  readonly id: string;
  readonly enable: boolean;
  readonly reason: string;
}

interface TicketedMaintenance extends Maintenance {
  readonly ticket: string;
  /** The ID of the server that gave it out. */
  readonly server: string;
}

interface Redemption extends TicketedMaintenance {
  /** The name of the service that the member has under `id`. */
  readonly service: string;
  /** The member is in this maintenance mode already. */
  readonly isOn: boolean;
}

/** By ticket, the changes for which a server is calling a member now. */
const tickets = new WeakMap<Agent, Map<string, { change: Maintenance; origin: Origin }>>();

/** What the server calls on the member. A member cannot tell who calls it, so it asks that server first. */
export const memberMaintenance: AgentAction<TicketedMaintenance, void> = {
  ...LOCAL_WRITE,
  name: "member.maintenance-ticket",
  timeoutMs: 10_000,
  load: loadLocal,
  needs: noToken,
  async run({ lan, local, network, config }, args) {
    const { id, enable, reason } = checked(args);
    const peer = lan.servers.find((server) => server.id === args.server);
    if (peer === undefined) throw notPassedOn(config.nodeName, "it does not know this server yet", 502);
    const service = local.state.services.get(id)?.service.Service ?? "";
    const redemption = { ...args, node: config.nodeName, service, isOn: local.state.checks.has(maintenanceId(id)) };
    const target = { client: network.client, peer, leaderOnly: false, holdMs: 0 };
    const isInCatalog = await callAction(target, newRequest(maintenanceRedeem, redemption, askedBy("")));
    if (!enable) return local.disableMaintenance(id, "");
    const saved = local.enableMaintenance(id, reason, "");
    const record = local.state.checks.get(maintenanceId(id));
    if (record !== undefined && isInCatalog) record.isWrittenByServer = true;
    return saved;
  },
};

/** Confirms a ticket, once. Returns true if the server has also made the change in the catalog. */
export const maintenanceRedeem: AgentAction<Redemption, boolean> = {
  kind: "action",
  name: "maintenance.redeem",
  gateway: { route: null, values: null },
  at: "server",
  isWrite: true,
  isClosedAtGateway: true,
  needs: noToken,
  async run(agent, args) {
    const { node, id, enable, reason } = checked(args);
    if (typeof args.service !== "string") throw malformedCall();
    const open = tickets.get(agent);
    const { change, origin } = open?.get(args.ticket) ?? {};
    const isSame = change?.id === id && change.enable === enable && change.reason === reason;
    if (!origin || !isSame || fold(change.node) !== fold(node))
      throw new OperationalError("refused", "The server has no open ticket for this change. It is safe to try again");
    open!.delete(args.ticket);
    if (id !== "" && args.service === "") return false;
    // The catalog may not know yet that the ID belongs to another service now.
    if (id !== "") await agent.route.act(newRequest(authorize, [toWrite("service", args.service)], origin));
    return writeToCatalog(agent, change, args.isOn, origin);
  },
};

/** The member's own tokens may lack the right to sync the change, so the server writes it with the request's. */
async function writeToCatalog(
  { server: { state }, route, timers, config }: Agent,
  { node: name, id, enable, reason }: Maintenance,
  isOn: boolean,
  origin: Origin,
): Promise<boolean> {
  const node = state.nodeNamed(name);
  const service = id === "" ? null : state.instance(name, id);
  if (!config.acl.enabled || node === null || (id !== "" && service === null)) return false;
  const checkId = maintenanceId(id);
  // A repeated start keeps the first reason.
  if (enable && isOn && state.check(name, checkId).value !== null) return true;
  const checks = [maintenanceCheck(node.Node, service, reason)];
  const start: CatalogRegister = { type: "catalog.register", node, service: null, checks, skipNodeUpdate: true };
  const end: CatalogDeregister = { type: "catalog.deregister", node: node.Node, serviceId: "", checkId };
  try {
    const written = enable
      ? route.command(newRequest(catalogRegister, start, origin))
      : route.command(newRequest(catalogDeregister, end, origin));
    return await timers.within(CATALOG_MS, Promise.resolve(written), () => new OperationalError("timeout", "late"));
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return false;
  }
}

/** Enables or disables maintenance mode at the agent of a node. */
export const nodeMaintenance: AgentAction<Maintenance, void> = {
  kind: "action",
  name: "node.maintenance",
  gateway: { route: "/v1/agent/maintenance", values: null },
  at: "server",
  isWrite: true,
  readsStore: true,
  needs: (args, agent) => [needOf(checked(args), agent)],
  async run(agent, args, { token, source }) {
    const { node, id, enable, reason } = checked(args);
    const change = { node, id, enable, reason };
    const origin = { ...askedBy(token), source };
    // The node is this server itself. It needs no ticket, because a server has every token anyway.
    if (fold(node) === fold(agent.config.nodeName))
      return agent.route.act(newRequest(localMaintenance, change, origin));
    const peer = peerOf(agent, node);
    const ticket = agent.platform.random(16).toHex();
    const open = tickets.getOrInsertComputed(agent, () => new Map()).set(ticket, { change, origin });
    const request = newRequest(memberMaintenance, { ...change, ticket, server: agent.config.nodeId }, askedBy(""));
    try {
      await callAction({ client: agent.network.memberClient, peer, leaderOnly: false, holdMs: 0 }, request);
    } catch (error) {
      throw error instanceof OperationalError ? explained(node, error) : error;
    } finally {
      open.delete(ticket);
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
  if (error.subcode === "endpoint-unknown")
    return notPassedOn(node, "it runs an older version, which needs your token", 501);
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
    `Cannot pass the request to agent ${JSON.stringify(node)}: ${why}. Run "proconsul maint" on that node, ` +
      "with a token that it may keep",
    { status },
  );
