// Implements the DNS interface's lookups as queries through `Route`, using the agent's DNS settings.
import type { TokenSecret } from "../../acl/rights.ts";
import type {
  DnsSource,
  InstancesResult,
  PreparedQueryResult,
  Result,
  VirtualAddressResult,
} from "../../dns/source.ts";
import { catalogNode, catalogNodeByAddress, catalogServiceByAddress } from "../../endpoint/catalog.ts";
import type { QueryEndpoint } from "../../endpoint/endpoint.ts";
import { healthService } from "../../endpoint/health.ts";
import { queryExecute, type QueryExecution, ranksOf } from "../../endpoint/prepared-query.ts";
import type { Timers } from "../../host/timers.ts";
import type { Caller } from "../../rpc/admission/caller.ts";
import type { Answer, QueryOptions } from "../../rpc/answer.ts";
import { newRequest, type Origin } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route/route.ts";
import { OperationalError } from "../../types/error.ts";
import { nsPerMs, parseDuration } from "../../util/duration.ts";
import type { Meter } from "../../util/metric-instruments.ts";
import type { Random } from "../../util/random.ts";
import type { AgentBasics } from "../agent-options.ts";
import { executeQuery } from "../serving/prepared-query-failover.ts";
import type { AgentTokens } from "../agent-tokens.ts";

const MS_PER_SECOND = 1000;
/** Resolvers give up after 5 s (resolv.conf(5)). Failing earlier lets them try another server. */
const LOOKUP_TIMEOUT_MS = 4500;
/** An answer counts in `dns.stale_queries` if its server's last contact with the leader is older than this. */
const STALE_MS = 5000;
const NO_INSTANCES: InstancesResult = { instances: [] };

/** How a lookup asks the servers. */
export interface DnsQueries {
  /** Runs a query. `make` turns its value into the fields of a cacheable result. */
  ask<A, R, T extends object>(
    endpoint: QueryEndpoint<A, R>,
    args: A,
    datacenter: string,
    make: (value: R) => T,
  ): T | Promise<T>;
  /** Fails before a resolver would give up. */
  inTime<T>(answer: Promise<T>): Promise<T>;
}

/** The lookups that the catalog alone cannot answer. They find nothing unless a feature sets them. */
export interface ExtraLookups {
  ingress?: typeof healthService;
  virtualAddress?(service: string, queries: DnsQueries): Promise<VirtualAddressResult>;
}

/**
 * The DNS client of one lookup. It cannot tell us that it has given up, so it counts as gone at the lookup's deadline.
 */
class Resolver implements Caller {
  readonly isDns = true;
  readonly deadlineMs: number;
  isAdmitted = false;
  readonly #timers: Timers;

  constructor(timers: Timers) {
    this.#timers = timers;
    this.deadlineMs = timers.now + LOOKUP_TIMEOUT_MS;
  }

  onHangUp(listener: () => void): () => void {
    const timer = this.#timers.at(this.deadlineMs, listener);
    return () => this.#timers.cancel(timer);
  }
}

/** @param options the current read options. */
export function dnsSource(
  { route, platform, timers, tokens, config, metrics }: DnsAgent,
  options: () => QueryOptions,
  extra: ExtraLookups,
): DnsSource {
  const stale = metrics.counter("dns.stale_queries", "Counts lookups that were more than five seconds out of date");
  const resultOf = ({ shared, lastContactMs }: Answer<unknown>, token: TokenSecret): Result => {
    if (lastContactMs > STALE_MS) stale.add(1);
    return {
      // A cached DNS reply is valid while the data, the DNS token and that token's rights stay the same.
      isFresh: () => shared.fresh && route.readable && tokens.dns === token,
      reused: () => route.reused(shared),
    };
  };
  const inTime = <T>(answer: Promise<T>): Promise<T> =>
    timers.within(LOOKUP_TIMEOUT_MS, answer, () => new OperationalError("timeout", "DNS lookup timed out"));
  // With `use_cache`, the request has no caller and so no deadline: the cache goes on fetching for later lookups.
  const originOf = (token: TokenSecret, datacenter: string): Origin => ({
    token,
    datacenter,
    caller: options().cache === undefined ? new Resolver(timers) : undefined,
  });
  const ask: DnsQueries["ask"] = (endpoint, args, datacenter, make) => {
    const token = tokens.dns;
    const made = (answer: Answer<Parameters<typeof make>[0]>): ReturnType<typeof make> =>
      Object.assign(make(answer.shared.read.value), resultOf(answer, token));
    const answer = route.query(newRequest(endpoint, args, originOf(token, datacenter), options()));
    return answer instanceof Promise ? inTime(answer).then(made) : made(answer);
  };
  const { dns } = platform;
  return {
    serviceInstances({ kind, service, tag, datacenter, peer }) {
      const endpoint = kind === "ingress" ? extra.ingress : healthService;
      // Cluster peering is not implemented.
      if (peer !== "" || endpoint === undefined) return NO_INSTANCES;
      const args = {
        service,
        tags: tag === "" ? [] : [tag],
        connect: kind === "connect",
        passing: false,
        nodeMeta: [],
        filter: "",
        near: "",
      };
      return ask(endpoint, args, datacenter, (instances) => ({ instances }));
    },
    node(name, { datacenter, peer }) {
      if (peer !== "") return { node: null };
      return ask(catalogNode, name, datacenter, (node) => ({
        // Unlike the HTTP API, DNS does not find a node by its ID.
        node: node !== null && node.Node.toLowerCase() === name.toLowerCase() ? node : null,
      }));
    },
    nodeByAddress: (address) => ask(catalogNodeByAddress, address, "", (node) => ({ node })),
    serviceByAddress: (address) =>
      ask(catalogServiceByAddress, address, "", (service) => ({
        service: service === null ? null : { Name: service.Service, Datacenter: route.topology.datacenter },
      })),
    virtualAddress: (service, peer) =>
      peer !== "" || extra.virtualAddress === undefined
        ? { address: "" }
        : extra.virtualAddress(service, { ask, inTime }),
    preparedQuery(nameOrId, { datacenter, from }) {
      const where = datacenter === "" ? route.topology.datacenter : datacenter;
      const args = { idOrName: nameOrId, near: "", agent: config.nodeName, connect: false };
      const token = tokens.dns;
      const made = (answer: Answer<QueryExecution>): PreparedQueryResult => {
        const execution = answer.shared.read.value;
        const { query, nodes, elsewhere } = execution;
        const ttl = query.DNS.TTL;
        return {
          instances: nodes,
          service: query.Service.Service,
          datacenter: elsewhere?.datacenter ?? where,
          ttlSeconds: ttl === "" ? null : Math.floor(parseDuration(ttl) / nsPerMs / MS_PER_SECOND),
          ranks: ranksOf(execution),
          ...resultOf(answer, token),
        };
      };
      const none = (error: unknown): null => {
        if (error instanceof OperationalError && error.code === "not-found") return null;
        throw error;
      };
      try {
        const answer = executeQuery(
          route,
          newRequest(queryExecute, args, originOf(token, datacenter), options()),
          from,
        );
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

/** The parts of the agent that DNS uses. */
export interface DnsAgent extends AgentBasics {
  readonly random: Random;
  readonly metrics: Meter;
  readonly route: Route;
  readonly tokens: AgentTokens;
}
