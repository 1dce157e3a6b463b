// Decides whether a new machine may have a name that is known already. A restore brings back nodes whose machines are
// gone, and no command of the pool could remove those.
import type { Agent } from "../../agent/agent.ts";
import { forShell } from "../../doctor/finding.ts";
import { SERF_HEALTH } from "../../server/leader/member-to-catalog.ts";
import { holdsName, type Joiner, NAME_HELD_MS } from "../../state/commands/invitation.ts";
import { fold } from "../../state/row-key.ts";
import { OperationalError } from "../../types/error.ts";
import type { Invitation } from "../../types/invitation.ts";
import { quote } from "../../util/quote.ts";

const CALL_MS = 3000;

/** Removes the node of that name if its agent is gone. @throws OperationalError that says how to free the name. */
export async function freeName({ server, lan, timers }: Agent, { node, nowMs }: Joiner): Promise<void> {
  const isAgent = (): boolean => server.state.check(node, SERF_HEALTH).value !== null;
  const member = () => lan.pool.members.find(({ name, status }) => fold(name) === fold(node) && status !== "left");
  const taken = (why: string): OperationalError =>
    new OperationalError("conflict", `The node name ${quote(node)} is taken: choose another with -node. ${why}`);
  const address = server.state.nodeNamed(node)?.Address;
  // Its agent may run, and only not have found these servers yet.
  if (address !== undefined && isAgent() && member() === undefined) {
    const waiting = new AbortController();
    await Promise.race([lan.seek([address]).catch(() => {}), timers.sleep(CALL_MS, waiting.signal)]);
    waiting.abort();
  }
  const known = server.state.nodeNamed(node);
  const holder = known === null ? undefined : member();
  if (holder?.status === "alive") throw taken(`A running agent at ${holder.address} has it`);
  if (known !== null && !isAgent())
    throw taken(`No agent registered that node. To remove it, PUT {"Node":${quote(node)}} to /v1/catalog/deregister`);
  const holding = server.state.invitations().value.filter((each) => holdsName(each, node, nowMs));
  const commands = [
    ...(holder === undefined ? [] : [`proconsul force-leave -prune ${forShell(holder.name)}`]),
    ...holding.map(({ ID }) => `proconsul invite delete ${ID}`),
  ];
  if (commands.length > 0) {
    const held = holding.map((each) => describeHold(each, node, nowMs)).join("");
    throw taken(`${held}If that machine is gone, run this at a server, and join again:\n  ${commands.join("\n  ")}`);
  }
  if (known !== null)
    await server.write({ type: "catalog.deregister", node, serviceId: "", checkId: "" }, "node replaced");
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
