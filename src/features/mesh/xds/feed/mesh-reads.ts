// The requests behind each method of `Mesh`. They go through the route with the client's token, so the gate decides.
import { toRead, toWrite } from "../../../../acl/rights.ts";
import { type AgentAction, loadLocal, LOCAL_READ } from "../../../../agent/actions/action.ts";
import { datacenterList } from "../../../../agent/actions/datacenters.ts";
import { untilChanged } from "../../../../agent/actions/local-blocking-reads.ts";
import type { Agent } from "../../../../agent/agent.ts";
import { executeQuery } from "../../../../agent/serving/prepared-query-failover.ts";
import { entryNeeds } from "../../../../endpoint/config-entries.ts";
import { keyOf, type QueryEndpoint } from "../../../../endpoint/endpoint.ts";
import { healthService } from "../../../../endpoint/health.ts";
import { queryExecute } from "../../../../endpoint/prepared-query.ts";
import { isSilence } from "../../../../rpc/reads/answer-cache-entry.ts";
import type { Answer } from "../../../../rpc/answer.ts";
import { askedBy, newRequest } from "../../../../rpc/request.ts";
import type { DiscoveryChain } from "../../../../types/discovery-chain.ts";
import { OperationalError } from "../../../../types/error.ts";
import type { NodeService } from "../../../../types/records.ts";
import { quote } from "../../../../util/quote.ts";
import { caFirstTrustDomain, caLeaf, readRoots } from "../../../ca/actions.ts";
import { caRoots } from "../../../ca/endpoints.ts";
import { isTrusted, rawKeysIn, withoutRawJson } from "../../actions/raw-json.ts";
import { meshSettings, sidecarsAllow } from "../../actions/settings.ts";
import { type ProxyDefaults, proxyNames, withProxyDefaults } from "../../config-entry/proxy-merge.ts";
import { proxyDefaultsGet } from "../../endpoints/central-config.ts";
import { discoveryChain } from "../../endpoints/chains-and-exports.ts";
import { configEntryGet } from "../../endpoints/config-entry.ts";
import { intentionMatch } from "../../endpoints/intention.ts";
import { exposedChecksOf } from "../../exposed-checks.ts";
import { LISTENER_TRACING, notTrusted } from "../resources/raw-json.ts";
import type { CheckExposure, Mesh, PreparedInstances, Reading } from "../resources/source.ts";
import type { XdsFeed } from "./feed.ts";
import { type Fetched, isUnresolved, type ReadRecipe } from "./live-reading.ts";
import type { TokenFeed } from "./token-feed.ts";

const SETTINGS_POLL_MS = 30_000;
const QUERY_POLL_MS = 10_000;

/** The source that is being built. */
export interface ReadingUser {
  /** Returns the reading with this key, and starts it if it is new. All tokens share a public one. */
  use<T>(key: string, question: () => ReadRecipe<T>, isPublic?: boolean): Reading<T>;
  follows(service: string): void;
  /** Its resources show the instances of this service. */
  shows(service: string): void;
}

/** The service for which a registration speaks. */
export const serviceOfProxy = ({ Kind, Service, Proxy }: NodeService): string =>
  Kind === "connect-proxy" ? String(Proxy.DestinationServiceName) : Service;

/** Reads a local registration. It blocks while that is `last`. */
const localProxy: AgentAction<{ id: string; last: NodeService | null | undefined }, NodeService | null> = {
  ...LOCAL_READ,
  name: "xds.proxy",
  load: loadLocal,
  needs({ id }, { local }) {
    const record = local.state.services.get(id);
    return record === undefined ? [] : [toWrite("service", serviceOfProxy(record.service))];
  },
  async run({ local: { state }, timers }, { id, last }, { read }) {
    const current = (): NodeService | null => state.services.get(id)?.service ?? null;
    const hasChanged = (): boolean => current() !== last;
    if (read.waitMs > 0 && !hasChanged())
      await untilChanged(timers, read, (changed) => state.watchService(id, changed), hasChanged);
    return current();
  },
};

const fetchedOf = <R, T>({ shared, index }: Answer<R>, pick: (value: R) => T): Fetched<T> => ({
  value: pick(shared.read.value),
  index,
  fingerprint: shared.fingerprint,
});

const same = <T>(value: T): T => value;

const queryKey = ({ name }: { name: string }, args: unknown): string => keyOf(name, JSON.stringify(args));

/** A proxy's central defaults, if a stream of this agent has read them already. */
export const followedDefaults = (
  feed: { loadedValue(key: string): unknown },
  names: object,
): ProxyDefaults | undefined => feed.loadedValue(queryKey(proxyDefaultsGet, names)) as ProxyDefaults | undefined;

/** A registration, without its own tracing of listeners unless that is trusted. */
function withTrustedJson(agent: Agent, user: ReadingUser, service: NodeService): Reading<NodeService> {
  if (!rawKeysIn(service).includes(LISTENER_TRACING)) return { state: "loaded", value: service };
  const record = agent.local.state.services.get(service.ID);
  // It was registered again, maybe with another token, and its reading is about to say so.
  if (record?.service !== service) return { state: "loading" };
  const trust = user.use<boolean>(keyOf("trust", service.ID, record.version), () => ({
    about: `the token that registered ${quote(service.ID)}`,
    pollMs: QUERY_POLL_MS,
    async fetch(_read, last) {
      const value = (await isTrusted(agent, record)) ?? last ?? false;
      return { value, index: 1, ...(!value && { warning: `Proxy.Config.${notTrusted(LISTENER_TRACING)}` }) };
    },
  }));
  if (trust.state !== "loaded") return trust;
  return { state: "loaded", value: trust.value ? service : withoutRawJson(service) };
}

/** The mesh as one token sees it. */
export function meshFor(
  feed: Pick<XdsFeed, "agent" | "recent" | "canonical">,
  tokenFeed: TokenFeed,
  user: ReadingUser,
): Mesh {
  const { agent, recent, canonical } = feed;
  const { token } = tokenFeed;
  const { route, config, datacenter: home } = agent;
  const local = askedBy(token);
  const anybody = askedBy("");
  const query = <A, R, T>(
    about: string,
    endpoint: QueryEndpoint<A, R>,
    args: A,
    pick: (value: R) => T,
    origin = local,
  ): Reading<T> => {
    const fetch: ReadRecipe<T>["fetch"] = async (read) =>
      fetchedOf(await route.query(newRequest(endpoint, args, origin, read)), pick);
    return user.use(queryKey(endpoint, args), () => ({ about, fetch }), origin === anybody);
  };

  /** Routing needs no certificates, so this creates no authority, and works where that is turned off. */
  const trustDomain = (): ReadRecipe<string> => ({
    about: "the trust domain",
    async fetch(read) {
      const roots = fetchedOf(await route.query(newRequest(caRoots, null, anybody, read)), (ca) => ca.TrustDomain);
      try {
        return { ...roots, value: roots.value || (await route.act(newRequest(caFirstTrustDomain, null, anybody))) };
      } catch (error) {
        if (isSilence(error)) throw error;
        return { ...roots, value: "consul" };
      }
    },
  });

  const settings = (): ReadRecipe<boolean> => ({
    about: "the default intention policy",
    pollMs: SETTINGS_POLL_MS,
    fetch: async () => ({
      value: sidecarsAllow(config, await route.act(newRequest(meshSettings, null, anybody))),
      index: 1,
    }),
  });

  const datacenters = (): ReadRecipe<readonly string[]> => ({
    about: "the list of datacenters",
    pollMs: QUERY_POLL_MS,
    async fetch(_read, last) {
      const names = (await route.act(newRequest(datacenterList, null, anybody))).names.toSorted();
      return { value: last?.join() === names.join() ? last : names, index: 1 };
    },
  });

  return {
    datacenter: home,
    canonical,
    agentAddress: config.advertiseAddress,
    exposure: (id) =>
      user.use<CheckExposure | null>(keyOf("exposure", id), () => ({
        about: `the checks of the proxy ${quote(id)}`,
        async fetch(read, last) {
          const checks = exposedChecksOf.get(agent);
          if (checks === undefined) throw new OperationalError("unsupported", "This agent exposes no checks");
          const hasChanged = (): boolean => checks.of(id) !== last;
          if (read.waitMs > 0 && !hasChanged())
            await untilChanged(agent.timers, read, (changed) => checks.subscribe(changed), hasChanged);
          return { value: checks.of(id), index: read.index + Number(hasChanged()) };
        },
      })),
    names: {
      domains: tokenFeed.domains,
      mayRead: (service) => tokenFeed.rights?.meets(toRead("service", service)) === true,
      exists(service) {
        // The status must not list a name that is only tried.
        const quiet = meshFor(feed, tokenFeed, { use: user.use.bind(user), follows() {}, shows() {} });
        const chain = quiet.chain(service);
        const found = quiet.instances({ service, datacenter: home, filter: "", connect: false });
        if (chain.state === "loading" || found.state === "loading") return null;
        return (
          (chain.state === "loaded" && !chain.value.Default) || (found.state === "loaded" && found.value.length > 0)
        );
      },
    },
    share: (key, inputs, work) => recent.share(key, inputs, work),
    allowsByDefault: () => user.use("settings", settings, true),
    chain(service, datacenter, overrides = {}) {
      user.follows(service);
      const domain = user.use("trust-domain", trustDomain, true);
      if (domain.state !== "loaded") return domain;
      const args = { service, datacenter: datacenter || home, trustDomain: domain.value, overrides };
      const pick = (reply: object): DiscoveryChain => (reply as { Chain: DiscoveryChain }).Chain;
      const key = keyOf("chain", JSON.stringify(args));
      return user.use(key, () => ({
        about: `the discovery chain of ${quote(service)}`,
        chain: { service, key },
        need: toRead("service", service),
        async fetch(read) {
          const fetched = fetchedOf(await route.query(newRequest(discoveryChain, args, local, read)), pick);
          // A client agent decodes a copy for each token. With one object, they share what is built from it.
          return { ...fetched, value: recent.first(`chain ${fetched.index} ${key}`, () => fetched.value) };
        },
      }));
    },
    instances({ service, datacenter, filter, connect }) {
      user.shows(service);
      return user.use(keyOf("instances", service, datacenter || home, filter, connect), () => ({
        about: `the instances of ${quote(service)} in ${datacenter || home}`,
        isRemote: (datacenter || home) !== home,
        async fetch(read) {
          const args = { service, filter, connect, tags: [], nodeMeta: [], near: "", passing: false };
          const answer = await route.query(newRequest(healthService, args, { token, datacenter }, read));
          const fetched = fetchedOf(answer, same);
          if (answer.shared.isFiltered !== true) return fetched;
          // Servers that cannot look the token up hide everything. A read that needs a right tells that apart.
          const probe = newRequest(healthService, { ...args, connect: true }, { token, datacenter });
          try {
            if (fetched.value.length === 0) await route.query(probe);
          } catch (error) {
            if (isUnresolved(error) || isSilence(error)) throw error;
          }
          const needs = `it needs service:read on ${connect ? "their sidecars" : "them"} and node:read on their nodes`;
          return { ...fetched, warning: `The token may not see some instances of ${quote(service)}: ${needs}` };
        },
      }));
    },
    preparedQuery(idOrName, datacenter) {
      const result = user.use<PreparedInstances>(keyOf("query", idOrName, datacenter || home), () => ({
        about: `the prepared query ${quote(idOrName)}`,
        isRemote: (datacenter || home) !== home,
        pollMs: QUERY_POLL_MS,
        async fetch(read) {
          const args = { idOrName, near: "", agent: config.nodeName, connect: true };
          const answer = await executeQuery(route, newRequest(queryExecute, args, { token, datacenter }, read), "");
          return fetchedOf(answer, (found) => ({
            Service: found.query.Service.Service,
            Datacenter: found.elsewhere?.datacenter || datacenter || home,
            Nodes: found.nodes,
          }));
        },
      }));
      if (result.state === "loaded") user.shows(result.value.Service);
      return result;
    },
    proxy(id) {
      const found = user.use<NodeService | null>(keyOf("proxy", id), () => ({
        about: `the proxy ${quote(id)}`,
        async fetch(read, last) {
          const value = await route.act(newRequest(localProxy, { id, last }, local, read));
          return { value, index: read.index + Number(value !== last) };
        },
      }));
      if (found.state !== "loaded" || found.value === null) return found;
      const own = withTrustedJson(agent, user, found.value);
      const names = config.enableCentralServiceConfig ? proxyNames(found.value) : null;
      if (names === null || own.state !== "loaded") return own;
      // The defaults hold the protocol, so a sidecar must not be built without them.
      const defaults = query(`the defaults of ${quote(names.service)}`, proxyDefaultsGet, names, same);
      if (defaults.state !== "loaded") return defaults;
      return { state: "loaded", value: withProxyDefaults(own.value, defaults.value) };
    },
    intentions(destination) {
      const args = { by: "destination", names: [destination] } as const;
      return query(`the intentions of ${quote(destination)}`, intentionMatch, args, (lists) => lists[0]!);
    },
    entry(kind, name) {
      const origin = entryNeeds(kind, name, "read").length === 0 ? anybody : local;
      return query(`the ${kind} entry ${quote(name)}`, configEntryGet, { kind, name }, same, origin);
    },
    datacenters: () => user.use("datacenters", datacenters, true),
    roots: (datacenter) =>
      user.use(
        keyOf("roots", datacenter || home),
        () => ({
          about: `the root certificates of ${datacenter || home}`,
          isRemote: (datacenter || home) !== home,
          fetch: async (read) => fetchedOf(await readRoots(agent, { token: "", datacenter }, read), same),
        }),
        true,
      ),
    leaf: (service) =>
      user.use(keyOf("leaf", service), () => ({
        about: `the certificate of ${quote(service)}`,
        async fetch(read) {
          const { leaf } = await route.act(newRequest(caLeaf, service, local, read));
          return { value: leaf, index: leaf.ModifyIndex };
        },
      })),
  };
}
