// `?proconsul-cluster` keeps a client with its cluster. An address may lead to a server that came back empty, or to
// a restored copy. The parameter is taken off here, so routes, caches and idempotency keys never see it.
import type { Agent } from "../agent/agent.ts";
import { CLUSTER_TAG } from "../agent/pool/cluster-id.ts";
import { CLUSTER_HEADER, CLUSTER_PARAM, MISDIRECTED } from "../types/cluster-pin.ts";
import { OperationalError } from "../types/error.ts";
import { collapsedTarget, Retargeted } from "./canonical-path.ts";
import { errorReply } from "./error-replies.ts";
import { QueryString } from "./query-string.ts";
import { AgedReply, headerValue, type Reply, withHeaders } from "./reply.ts";
import type { HttpRequest } from "./request.ts";

type Serve = (request: HttpRequest) => Reply | Promise<Reply>;

/** The ID of an agent's cluster; "" if it has none yet. A leaf stores none, and goes by its anchor's. */
export const clusterIdOf = ({ network, lan }: Agent): string =>
  lan.leaf === null ? network.client.cluster() : (lan.serverMembers[0]?.tags[CLUSTER_TAG] ?? "");

/** Wraps `serve`, so that it obeys the parameter. @param dress adds the configured headers to a refusal */
export function withClusterPin(agent: Agent, serve: Serve, dress: (reply: Reply) => Reply): Serve {
  let labels = new Labels("");
  const labelled = (reply: Reply): Reply => {
    const id = clusterIdOf(agent);
    if (id !== labels.id) labels = new Labels(id);
    return id === "" ? reply : labels.on(reply);
  };
  return (request) => {
    const pin = request.target.includes(CLUSTER_PARAM) ? splitPin(request.target) : null;
    // A refused preflight would hide the refusal of the request itself.
    if (pin === null || request.method === "OPTIONS") return serve(request);
    const own = clusterIdOf(agent);
    if (pin.id !== "" && pin.id !== own) return labelled(dress(errorReply(refusalAt(own), () => {})));
    // A redirect must keep the parameter.
    const reply = serve(collapsedTarget(pin.rest) === null ? new Retargeted(request, pin.rest) : request);
    return reply instanceof Promise ? reply.then(labelled) : labelled(reply);
  };
}

/** An agent without an ID refuses too: it would hold the request, and might found another cluster meanwhile. */
function refusalAt(own: string): OperationalError {
  if (own === "") return new OperationalError("no-leader", "No cluster leader: this agent is in no cluster yet");
  const message = `This agent belongs to another cluster than ?${CLUSTER_PARAM} names: run "proconsul doctor"`;
  return new OperationalError("unreachable", message, { subcode: "wrong-server", status: MISDIRECTED });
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

/** Adds the header for one ID. A shared reply stays shared, so that listeners encode it once. */
class Labels {
  readonly id: string;
  readonly #value: string;
  readonly #replies = new WeakMap<Reply, Reply>();

  constructor(id: string) {
    this.id = id;
    this.#value = headerValue(id);
  }

  on(reply: Reply): Reply {
    if (reply instanceof AgedReply) return reply.on(this.on(reply.origin));
    let labelled = this.#replies.get(reply);
    if (labelled === undefined)
      this.#replies.set(reply, (labelled = withHeaders(reply, [...reply.headers, CLUSTER_HEADER, this.#value])));
    return labelled;
  }
}
