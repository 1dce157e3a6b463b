// Decides whether a new machine may have a name that is known already. A restore brings back nodes whose machines are
// gone, and no command of the pool could remove those.
import type { Agent } from "../../../agent/agent.ts";
import type { MemberView } from "../../../gossip/types.ts";
import { SERF_HEALTH } from "../../../server/leader/member-to-catalog.ts";
import { holdsName, type InvitedMachine, NAME_HELD_MS } from "../../../state/commands/invitation.ts";
import { fold } from "../../../state/row-key.ts";
import { OperationalError } from "../../../types/error.ts";
import type { Invitation } from "../../../types/invitation.ts";
import { quote } from "../../../util/quote.ts";
import { forShell } from "../../../util/shell-word.ts";

const CALL_MS = 3000;

const taken = (node: string, why: string): OperationalError =>
  new OperationalError("conflict", `The node name ${quote(node)} is taken: choose another with -node. ${why}`);

/** The member that has the name of a node in the catalog. @throws OperationalError if that node has no agent. */
export async function holderOf({ server, lan, timers }: Agent, node: string): Promise<MemberView | undefined> {
  const isAgent = (): boolean => server.state.check(node, SERF_HEALTH).value !== null;
  const member = () => lan.pool.members.find(({ name, status }) => fold(name) === fold(node) && status !== "left");
  const address = server.state.nodeNamed(node)?.Address;
  // Its agent may run, and only not have found these servers yet.
  if (address !== undefined && isAgent() && member() === undefined) {
    const waiting = new AbortController();
    await Promise.race([lan.seek([address]).catch(() => {}), timers.sleep(CALL_MS, waiting.signal)]);
    waiting.abort();
  }
  const holder = member();
  if (server.state.nodeNamed(node) === null) return holder?.status === "alive" ? holder : undefined;
  if (isAgent() || holder?.status === "alive") return holder;
  throw taken(
    node,
    `No agent registered that node. To remove it, PUT {"Node":${quote(node)}} to /v1/catalog/deregister`,
  );
}

/** Removes the node of an agent that is gone, and its member if there is one. */
export async function removeHolder({ server, lan }: Agent, node: string, holder?: MemberView): Promise<void> {
  if (holder !== undefined) await lan.pool.forceLeave(holder.name, true);
  if (server.state.nodeNamed(node) !== null)
    await server.write({ type: "catalog.deregister", node, serviceId: "", checkId: "" }, "node replaced");
}

/** Removes the node of that name if its agent is gone. @throws OperationalError that says how to free the name. */
export async function freeName(agent: Agent, { node, nowMs }: InvitedMachine): Promise<void> {
  const { server } = agent;
  const holder = await holderOf(agent, node);
  if (holder?.status === "alive") throw taken(node, `A running agent at ${holder.address} has it`);
  const holding = server.state.invitations().value.filter((each) => holdsName(each, node, nowMs));
  const commands = [
    ...(holder === undefined ? [] : [`proconsul force-leave -prune ${forShell(holder.name)}`]),
    ...holding.map(({ ID }) => `proconsul invite delete ${ID}`),
  ];
  if (commands.length > 0) {
    const held = holding.map((each) => describeHold(each, node, nowMs)).join("");
    throw taken(
      node,
      `${held}If that machine is gone, run this at a server, and join again:\n  ${commands.join("\n  ")}`,
    );
  }
  await removeHolder(agent, node);
}

/** Every server must refuse the same joins, so the leader cannot end a hold early. Only the deletion can. */
function describeHold({ UsedBy, Uses, ExpirationTime }: Invitation, node: string, nowMs: number): string {
  const usedMs = Math.max(...UsedBy.filter((use) => fold(use.Node) === fold(node)).map(({ Time }) => Time));
  const minutes = Math.ceil((usedMs + NAME_HELD_MS - nowMs) / 60_000);
  const left = nowMs < ExpirationTime ? Uses - UsedBy.length : 0;
  const cost =
    left > 0
      ? `Deleting it revokes it for everyone, with ${left} of ${Uses} uses left: wait instead, or hand out a new one afterwards.`
      : "It admits nobody else, so deleting it does no harm.";
  return `An invitation holds the name for ${minutes} more min, for the machine that joined with it. ${cost} Other machines that have joined stay. `;
}
