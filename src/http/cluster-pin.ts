// Keeps a client with its cluster. An address may come to lead to a server that came back empty, or to a restored copy.
// So a client sends the cluster ID that it expects, its pin, in `?proconsul-cluster`. An agent of another cluster
// refuses the request. Replies carry the agent's ID in a header, from which a client with an empty pin learns it.
//
// The parameter is taken off here, so routes, caches and idempotency keys never see it.
import type { Agent } from "../agent/agent.ts";
import { CLUSTER_TAG } from "../agent/pool/cluster-id.ts";
import { DEV_TAG } from "../agent/pool/member-tags.ts";
import { CLUSTER_HEADER, CLUSTER_PARAM, IN_MEMORY_HEADER, MISDIRECTED } from "../types/cluster-pin.ts";
import { OperationalError } from "../types/error.ts";
import { collapsedTarget, Retargeted } from "./canonical-path.ts";
import { errorReply } from "./error-replies.ts";
import { QueryString } from "./query-string.ts";
import { AgedReply, formOf, headerValue, type Reply, withHeaders } from "./reply.ts";
import type { HttpRequest } from "./request.ts";

type Serve = (request: HttpRequest) => Reply | Promise<Reply>;

/** The ID of an agent's cluster; "" if it has none yet. A spoke stores none, and goes by its hub's. */
export const clusterIdOf = ({ network, lan }: Agent): string =>
  lan.spoke === null ? network.client.cluster() : (lan.serverMembers[0]?.tags[CLUSTER_TAG] ?? "");

/** True if the cluster's servers keep their data only in memory, as with `-dev`. */
function isInMemory({ lan }: Agent): boolean {
  const servers = lan.hub === null ? lan.serverMembers : [];
  return servers.length > 0 && servers.every(({ tags }) => tags[DEV_TAG] === "memory");
}

/** Closes the connection. Behind a TCP load balancer, the next attempt would otherwise reach this agent again. */
const closing = (reply: Reply): Reply => withHeaders(reply, [...reply.headers, "Connection", "close"]);

/** Wraps `serve`, so that it obeys the parameter. @param dress adds the configured headers to a refusal */
export function withClusterPin(agent: Agent, serve: Serve, dress: (reply: Reply) => Reply): Serve {
  let labels = new Labels("", false);
  const labelled = (reply: Reply): Reply => {
    const id = clusterIdOf(agent);
    if (id === "") return reply.status < 500 ? reply : closing(reply);
    const inMemory = isInMemory(agent);
    if (id !== labels.id || inMemory !== labels.isInMemory) labels = new Labels(id, inMemory);
    return labels.on(reply.status === MISDIRECTED ? closing(reply) : reply);
  };
  return (request) => {
    const pin = request.target.includes(CLUSTER_PARAM) ? splitPin(request.target) : null;
    // A refused preflight would hide the refusal of the request itself.
    if (pin === null || request.method === "OPTIONS") return serve(request);
    const own = clusterIdOf(agent);
    // A stray server has a `fence`, the error with which it refuses requests. It refuses an empty pin too, because a
    // client that has no pin yet must not begin with a stray's stale reads.
    const fence = agent.role.server?.fence;
    if (fence || (pin.id !== "" && pin.id !== own)) return labelled(dress(errorReply(refusalAt(own, fence), () => {})));
    // A redirect must keep the parameter.
    const reply = serve(collapsedTarget(pin.rest) === null ? new Retargeted(request, pin.rest) : request);
    return reply instanceof Promise ? reply.then(labelled) : labelled(reply);
  };
}

/** An agent without an ID refuses too: it would hold the request, and might found another cluster meanwhile. */
function refusalAt(own: string, fence?: OperationalError | null): OperationalError {
  const subcode = "wrong-server";
  if (fence) return new OperationalError("no-leader", fence.message, { subcode, status: 503 });
  if (own === "")
    return new OperationalError("no-leader", "No cluster leader: this agent is in no cluster yet", { subcode });
  const message = `This agent belongs to another cluster than ?${CLUSTER_PARAM} names: run "proconsul doctor"`;
  return new OperationalError("unreachable", message, { subcode, status: MISDIRECTED });
}

/** The parameter's value, and the target without it. Null if it has none. */
function splitPin(target: string): { id: string; rest: string } | null {
  const question = target.indexOf("?");
  if (question < 0) return null;
  const parts = target.slice(question + 1).split("&");
  const at = parts.findIndex((part) => part === CLUSTER_PARAM || part.startsWith(`${CLUSTER_PARAM}=`));
  if (at < 0) return null;
  const id = new QueryString(parts.splice(at, 1)[0]!).get(CLUSTER_PARAM)!;
  return { id, rest: target.slice(0, parts.length === 0 ? question : question + 1) + parts.join("&") };
}

/** Adds the headers for one ID. A shared reply stays shared, so that listeners encode it once. */
class Labels {
  readonly id: string;
  readonly isInMemory: boolean;
  readonly #label: (reply: Reply) => Reply;

  constructor(id: string, inMemory: boolean) {
    this.id = id;
    this.isInMemory = inMemory;
    const headers = [CLUSTER_HEADER, headerValue(id), ...(inMemory ? [IN_MEMORY_HEADER, "true"] : [])];
    this.#label = (reply) => withHeaders(reply, reply.headers.concat(headers));
  }

  on(reply: Reply): Reply {
    return reply instanceof AgedReply ? reply.on(this.on(reply.origin)) : formOf(reply, this.#label);
  }
}
