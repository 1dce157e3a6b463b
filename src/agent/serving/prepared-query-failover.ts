// Runs prepared queries, with failover. If the requested datacenter has no matching instance, one of its servers tries
// the query's other datacenters in order. A slow one does not block the next. The first answer with instances wins.
import { catalogNodeByAddress } from "../../endpoint/catalog.ts";
import { keyOf } from "../../endpoint/endpoint.ts";
import type { FailoverResult } from "../../endpoint/failover-messages.ts";
import { failoverOrder, hasFailover, queryExecuteElsewhere } from "../../endpoint/prepared-query-failover-order.ts";
import type { ExecuteArgs, QueryExecution } from "../../endpoint/prepared-query.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { type Answer, unshared } from "../../rpc/answer.ts";
import type { DatacenterRouter } from "../../rpc/route/datacenter-router.ts";
import { newRequest, type QueryRequest, READ_NOW, READ_STALE } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route/route.ts";
import type { InstanceHealth } from "../../state/reads/results.ts";
import { andThen } from "../../util/and-then.ts";
import type { Logger } from "../telemetry/logger.ts";
import { type QueryFailoverCall, queryFailover } from "./failover-call.ts";

/** How long to wait for a datacenter before also asking the next one. */
const HEAD_START_MS = 500;
/** How long to wait for all of them. DNS resolvers do not wait much longer. */
const LIMIT_MS = 4000;

type ExecuteRequest = QueryRequest<ExecuteArgs, QueryExecution>;
type Execution = Answer<QueryExecution>;

/**
 * Runs a query, and fails over if it finds nothing.
 * @param from the client's address, for `Near: "_ip"`. Empty if it is unknown.
 * @throws OperationalError as `Route.query` does.
 */
export function executeQuery(route: Route, request: ExecuteRequest, from: string): Execution | Promise<Execution> {
  const { idOrName, near, agent, connect } = request.args;
  if (request.read.cache !== undefined) {
    const key = keyOf("query.run", idOrName, near, agent, connect, near === "_ip" ? from : "");
    return route.cached(request, {
      key,
      isSimple: true,
      // Only the servers know the query's own token, so only they can tell when that token stops being valid.
      mustRevalidate: ({ query }: QueryExecution) => query.Token === "<hidden>",
      ask: (read) => executeQuery(route, { ...request, read }, from),
    });
  }
  const failedOver = (answer: Execution): Execution | Promise<Execution> => {
    const { query, nodes } = answer.shared.read.value;
    if (nodes.length > 0 || !hasFailover(query.Service.Failover)) return answer;
    const stale = request.read.consistency === "stale";
    const args = { query, connect, stale, ...(query.Token === "" ? {} : { idOrName }) };
    return andThen(route.act(newRequest(queryFailover, args, request)), (found) => withResult(answer, found));
  };
  return andThen(route.query(request), (answer) =>
    (near || answer.shared.read.value.query.Service.Near) === "_ip"
      ? nearAddress(route, request, from, answer).then(failedOver)
      : failedOver(answer),
  );
}

/** Sorts the answer by distance from the node with this address, if there is one. The result is not shared. */
async function nearAddress(
  route: Route,
  request: ExecuteRequest,
  address: string,
  answer: Execution,
): Promise<Execution> {
  const read = { ...request.read, index: 0 };
  const node = (await route.query(newRequest(catalogNodeByAddress, address, request, read))).shared.read.value;
  if (node !== null) return route.query({ ...request, args: { ...request.args, near: node.Node }, read });
  return { ...answer, shared: unshared(answer.shared.read, answer.shared.isFiltered) };
}

/**
 * Returns the answer with another datacenter's instances. The result is not shared, because this agent is not notified
 * when they change.
 */
function withResult(answer: Execution, { nodes, datacenter, failovers }: FailoverResult): Execution {
  const { read, isFiltered } = answer.shared;
  const value: QueryExecution = { ...read.value, nodes, sorted: false, elsewhere: { datacenter, failovers } };
  return { ...answer, shared: unshared({ ...read, value }, isFiltered) };
}

/** The dependencies of `failoverOf`. */
export interface FailoverOptions {
  /** Knows the other datacenters. */
  readonly router: Pick<DatacenterRouter, "datacenter" | "datacenters" | "isSilent">;
  route(): Pick<Route, "query">;
  readonly timers: Timers;
  readonly logger: Pick<Logger, "warn">;
}

/** Builds the failover of one server. */
export function failoverOf({ router, route, timers, logger }: FailoverOptions): QueryFailoverCall {
  return ({ query, connect, stale }, token) => {
    const own = router.datacenter;
    const order = failoverOrder(query.Service.Failover, own, router.datacenters());
    const read = stale ? READ_STALE : READ_NOW;
    const ask = async (datacenter: string): Promise<readonly InstanceHealth[]> => {
      try {
        const request = newRequest(queryExecuteElsewhere, { query, connect }, { token, datacenter }, read);
        const answer = await route().query(request);
        return answer.shared.read.value;
      } catch (error) {
        logger.warn("a prepared query could not be run in another datacenter", { name: query.Name, datacenter, error });
        return [];
      }
    };
    return firstFound({ router, timers, order, ask });
  };
}

/** One search through the datacenters. */
interface Walk extends Pick<FailoverOptions, "router" | "timers"> {
  readonly order: readonly string[];
  ask(datacenter: string): Promise<readonly InstanceHealth[]>;
}

/** Asks the datacenters in order. Each gets a head start on the next, unless it has recently been unreachable. */
function firstFound({ router, timers, order, ask }: Walk): Promise<FailoverResult> {
  const own = router.datacenter;
  return new Promise((resolve) => {
    let asked = 0;
    let open = 0;
    let isDone = false;
    let headStart: Timer | null = null;
    const end = (datacenter: string, nodes: readonly InstanceHealth[]): void => {
      isDone = true;
      timers.cancel(headStart);
      timers.cancel(limit);
      resolve({ datacenter, failovers: asked, nodes });
    };
    const next = (): void => {
      timers.cancel(headStart);
      const datacenter = order[asked];
      if (datacenter === undefined) {
        if (open === 0) end(own, []);
        return;
      }
      asked += 1;
      open += 1;
      headStart = timers.after(router.isSilent(datacenter) ? 0 : HEAD_START_MS, next);
      void ask(datacenter).then((nodes) => {
        open -= 1;
        if (isDone) return;
        if (nodes.length > 0) end(datacenter, nodes);
        else next();
      });
    };
    const limit = timers.after(LIMIT_MS, () => end(own, []));
    next();
  });
}
