// Decides what a request for a lock-out means, given the last rotation. It changes nothing.
import type { Agent } from "../../agent/agent.ts";
import { invalid, OperationalError } from "../../types/error.ts";
import type { LockOutRequest } from "../../types/lock-out.ts";
import { isUuid } from "../../util/bytes.ts";
import { quote } from "../../util/quote.ts";
import { hasTokens, roleOf } from "../init/node-role.ts";
import { conflict, isAmong, PHASE, type Rotation } from "../init/keys/rotation.ts";

/** What to do. */
export interface LockOutPlan {
  readonly nodes: readonly string[];
  /** The rotation that an earlier run of the same command has started, or null. */
  readonly resumed: Rotation | null;
}

/** True if the request's new token was made by an earlier run. */
export const hasNewToken = ({ server }: Agent, { Node, NewToken }: LockOutRequest): boolean => {
  const accessor = server.state.aclTokenBySecret(NewToken).value?.AccessorID;
  const row = server.state.purposedTokens().find(({ AccessorID }) => AccessorID === accessor);
  return row?.Purpose === "lock-out" && isAmong([row.Node], Node);
};

/** @throws OperationalError that says what to do instead. */
export function planOf(agent: Agent, request: LockOutRequest, last: Rotation | null): LockOutPlan {
  const { Node, ReplaceAuthority, NewToken } = request;
  if (Node === "" && !ReplaceAuthority) throw invalid("Name the node to lock out");
  if ((NewToken !== "") !== (ReplaceAuthority && Node !== ""))
    throw invalid("A compromised server needs Node, ReplaceAuthority and NewToken together");
  if (NewToken !== "" && !isUuid(NewToken)) throw invalid("NewToken must be a UUID");
  const resumed = last !== null && isRepeat(agent, request, last) ? last : null;
  if (agent.server.state.aclTokenBySecret(NewToken).value !== null && !(resumed && hasNewToken(agent, request)))
    throw conflict(
      "The new token exists already, so the compromised server may know it. Name a file that does not exist",
    );
  if (resumed !== null) return { nodes: resumed.nodes, resumed };

  const unfinished = last?.phase === PHASE.done ? null : last;
  if (unfinished !== null) checkMayOvertake(agent, request, unfinished);
  if (Node !== "") checkNode(agent, request, last);
  // This machine may have got the keys of the unfinished rotation, so a new one leaves out both.
  const earlier = unfinished?.nodes ?? [];
  return { nodes: Node === "" || isAmong(earlier, Node) ? earlier : [...earlier, Node], resumed };
}

function isRepeat(agent: Agent, request: LockOutRequest, last: Rotation): boolean {
  const { Node, ReplaceAuthority } = request;
  if (last.datacenter !== agent.datacenter) return false;
  const replaces = last.retiring.length > 0;
  if (last.phase !== PHASE.done)
    return replaces === ReplaceAuthority && (Node === "" ? last.nodes.length === 0 : isAmong(last.nodes, Node));
  // Other datacenters may not have heard of the end. But a new machine may have taken the name.
  const isDone = isAmong(last.nodes, Node) && roleOf(agent, Node, last) === null;
  return isDone && (!ReplaceAuthority || hasNewToken(agent, request));
}

/** A new rotation must do all that the unfinished one would have done. */
function checkMayOvertake(agent: Agent, { Node, ReplaceAuthority }: LockOutRequest, unfinished: Rotation): void {
  const { datacenter, retiring, nodes } = unfinished;
  if (datacenter !== agent.datacenter)
    throw conflict(`A lock-out in ${datacenter} has not finished. Repeat its command there first`);
  if (retiring.length > 0 && (!ReplaceAuthority || (nodes.length > 0 && Node === "")))
    throw conflict('A rotation of the agent CA has not finished. Repeat it first, as "proconsul doctor" says');
}

function checkNode(agent: Agent, { Node, ReplaceAuthority, Force }: LockOutRequest, last: Rotation | null): void {
  if (isAmong([agent.config.nodeName], Node))
    throw conflict(`This is ${Node} itself. Send the request to a server that you still trust`);
  const role = roleOf(agent, Node, last);
  // After a typing error, the compromised node would get the new keys.
  if (role === null && !Force && !(ReplaceAuthority && hasTokens(agent, Node)))
    throw new OperationalError(
      "not-found",
      `No member or node of ${agent.datacenter} has the name ${quote(Node)}. ${adviceFor(agent, Node, ReplaceAuthority)}`,
    );
  if (role === "server" && !ReplaceAuthority)
    throw conflict(
      `${Node} is a server, so it has the agent CA's key and every token. ` +
        `Run "proconsul authority replace -stolen ${Node} -new-token-file FILE"`,
    );
}

function adviceFor({ wan, server }: Agent, node: string, replacesAuthority: boolean): string {
  const byId = server.state.node(node).value;
  if (byId !== null) return `If you mean the node with that ID, its name is ${quote(byId.Node)}`;
  const far = wan?.pool?.members.find(({ name, tags }) => isAmong([node, `${node}.${tags.dc}`], name));
  if (far !== undefined) return `If you mean ${far.name}, send the request to another server of ${far.tags.dc}`;
  const advice = 'Compare "proconsul members". If the machine was removed earlier, add -force';
  return replacesAuthority ? advice : `${advice}. If it was a server, use "proconsul authority replace"`;
}
