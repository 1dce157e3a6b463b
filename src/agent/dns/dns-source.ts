// Implements the DNS interface's lookups as queries through `Route`, using the agent's DNS settings.
import type { DnsSource, InstancesResult, PreparedQueryResult } from "../../dns/source.ts";
import { catalogNode, catalogNodeByAddress, catalogServiceByAddress } from "../../endpoint/catalog.ts";
import type { QueryEndpoint } from "../../endpoint/endpoint.ts";
import { healthService } from "../../endpoint/health.ts";
import type { QueryExecution } from "../../endpoint/query.ts";
import type { Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { Answer, QueryOptions } from "../../rpc/authority.ts";
import type { Route } from "../../rpc/route.ts";
import { OperationalError } from "../../types/error.ts";
import { nsPerMs, parseDuration } from "../../util/duration.ts";
import { executeQuery } from "../serving/prepared-queries.ts";

const MS_PER_SECOND = 1000;
/** Resolvers give up after 5 s (resolv.conf(5)). Failing earlier lets them try another server. */
const LOOKUP_TIMEOUT_MS = 4500;
const NO_INSTANCES: InstancesResult = { instances: [] };

/**
 * @param nodeName the local node, for prepared queries that sort by distance from it.
 * @param options returns the currently configured query options.
 */
export function dnsSource(
  route: Route,
  platform: Pick<Platform, "dns">,
  timers: Timers,
  nodeName: string,
  options: () => QueryOptions,
): DnsSource {
  const inTime = <T>(answer: Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      const late = (): void => reject(new OperationalError("timeout", "DNS lookup timed out"));
      const timer = timers.after(LOOKUP_TIMEOUT_MS, late);
      answer.then(resolve, reject).finally(() => timers.cancel(timer));
    });
  /** Runs a query. `make` receives its result and a function that reports whether the result is still current. */
  const ask = <A, R, T>(
    endpoint: QueryEndpoint<A, R>,
    args: A,
    datacenter: string,
    make: (value: R, isFresh: () => boolean) => T,
  ): T | Promise<T> => {
    const made = ({ shared }: Answer<R>): T => make(shared.read.value, () => shared.fresh && route.readable);
    const answer = route.query(endpoint, args, options(), datacenter);
    return answer instanceof Promise ? inTime(answer).then(made) : made(answer);
  };
  const { dns } = platform;
  return {
    serviceInstances({ kind, service, tag, datacenter, peer }) {
      // Cluster peering and ingress gateways are not implemented.
      if (peer !== "" || kind === "ingress") return NO_INSTANCES;
      const args = {
        service,
        tags: tag === "" ? [] : [tag],
        connect: kind === "connect",
        passing: false,
        nodeMeta: [],
        filter: "",
        near: "",
      };
      return ask(healthService, args, datacenter, (instances, isFresh) => ({ instances, isFresh }));
    },
    node(name, { datacenter, peer }) {
      if (peer !== "") return { node: null };
      return ask(catalogNode, name, datacenter, (node, isFresh) => ({
        // Unlike the HTTP API, DNS does not find a node by its ID.
        node: node !== null && node.Node.toLowerCase() === name.toLowerCase() ? node : null,
        isFresh,
      }));
    },
    nodeByAddress: (address) => ask(catalogNodeByAddress, address, "", (node, isFresh) => ({ node, isFresh })),
    serviceByAddress: (address) =>
      ask(catalogServiceByAddress, address, "", (service, isFresh) => ({
        service: service === null ? null : { Name: service.Service, Datacenter: route.topology.datacenter },
        isFresh,
      })),
    virtualAddress: () => ({ address: "" }),
    preparedQuery(nameOrId, { datacenter, from }) {
      const where = datacenter === "" ? route.topology.datacenter : datacenter;
      const args = { idOrName: nameOrId, near: "", agent: nodeName, connect: false };
      const made = ({ shared }: Answer<QueryExecution>): PreparedQueryResult => {
        const { query, nodes, sorted, elsewhere } = shared.read.value;
        const ttl = query.DNS.TTL;
        return {
          instances: nodes,
          service: query.Service.Service,
          datacenter: elsewhere?.datacenter ?? where,
          ttlSeconds: ttl === "" ? null : Math.floor(parseDuration(ttl) / nsPerMs / MS_PER_SECOND),
          ordered: sorted,
          isFresh: () => shared.fresh && route.readable,
        };
      };
      const none = (error: unknown): null => {
        if (error instanceof OperationalError && error.code === "not-found") return null;
        throw error;
      };
      try {
        const answer = executeQuery(route, args, options(), datacenter, from);
        return answer instanceof Promise ? inTime(answer).then(made).catch(none) : made(answer);
      } catch (error) {
        return none(error);
      }
    },
    ...(dns === undefined
      ? {}
      : { recurse: (packet, transport, recursor, timeoutMs) => dns.recurse(packet, transport, recursor, timeoutMs) }),
  };
}
