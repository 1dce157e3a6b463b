// Validation for service and proxy defaults, routers, splitters and resolvers.
import { parseFilter } from "../../../filter/filter.ts";
import type { UserMap } from "../../../types/records.ts";
import { isJson } from "../../../util/json.ts";
import { quote } from "../../../util/quote.ts";
import { listed } from "./field-types.ts";
import { checkHttpMatch, type EntryFields, type HttpMatch, items, WILDCARD } from "./rule-helpers.ts";
import { configValue } from "./opaque-config.ts";

interface Upstream {
  Name?: string;
  BalanceOutboundConnections?: string;
}

/** Validates a `service-defaults` entry. */
export function checkServiceDefaults(entry: EntryFields, faults: string[]): void {
  if (entry.Name === WILDCARD) {
    faults.push("service-defaults name must be the name of a service, and not a wildcard");
    return;
  }
  checkBalance(entry["BalanceInboundConnections"], "balance_inbound_connections", faults);
  const upstreams = entry["UpstreamConfig"] as { Overrides?: Upstream[]; Defaults?: Upstream } | undefined;
  const destination = entry["Destination"] as { Addresses?: string[]; Port?: number } | undefined;
  if (upstreams !== undefined && destination !== undefined) {
    faults.push("UpstreamConfig and Destination are mutually exclusive for service defaults");
    return;
  }
  for (const upstream of upstreams?.Overrides ?? []) {
    const { Name = "" } = upstream;
    const fault =
      Name === "" ? "Name is required" : Name === WILDCARD ? "Wildcard name is not supported" : upstreamFault(upstream);
    if (fault !== null) faults.push(`error in upstream override for ${Name}: ${fault}`);
  }
  if (upstreams?.Defaults !== undefined) {
    const fault = (upstreams.Defaults.Name ?? "") !== "" ? "Name must be empty" : upstreamFault(upstreams.Defaults);
    if (fault !== null) faults.push(`error in upstream defaults: ${fault}`);
  }
  if (destination !== undefined) checkDestination(destination, faults);
}

function checkBalance(value: unknown, name: string, faults: string[]): void {
  if (value !== undefined && value !== "exact_balance") faults.push(`invalid value for ${name}: ${String(value)}`);
}

function upstreamFault({ BalanceOutboundConnections }: Upstream): string | null {
  const faults: string[] = [];
  checkBalance(BalanceOutboundConnections, "balance_outbound_connections", faults);
  return faults.length === 0 ? null : listed(faults);
}

function checkDestination(
  { Addresses = [], Port = 0 }: { Addresses?: string[]; Port?: number },
  faults: string[],
): void {
  if (Addresses.length === 0) faults.push("Destination must contain at least one valid address");
  const seen = new Set<string>();
  for (const address of Addresses) {
    if (seen.has(address)) faults.push(`Duplicate address '${address}' is not allowed`);
    else if (address === "" || address.includes("*") || address.length > 253)
      faults.push(
        `Destination address '${address}' is invalid Could not validate address ${address} as an IP or Hostname`,
      );
    seen.add(address);
  }
  if (Port < 1 || Port > 65_535) faults.push(`Invalid Port number ${Port}`);
}

/** Validates a `proxy-defaults` entry. */
export function checkProxyDefaults(entry: EntryFields, faults: string[]): void {
  const { Type = "", Path = "", JSONFormat = "", TextFormat = "" } = entry["AccessLogs"] as UserMap;
  if (!["", "file", "stderr", "stdout"].includes(Type)) faults.push(`invalid access log type: ${Type}`);
  if (Type === "file" && Path === "") faults.push("path must be specified when using file type access logs");
  if (Type !== "file" && Path !== "") faults.push("path is only valid for file type access logs");
  if (JSONFormat !== "" && TextFormat !== "") faults.push("cannot specify both access log JSONFormat and TextFormat");
  if (JSONFormat !== "" && !isJson(JSONFormat)) faults.push("invalid access log json for JSON format");
  const spoken = configValue(entry["Config"], "protocol");
  if (spoken && typeof spoken === "object") faults.push("Config.protocol must be a string");
}

interface QueryParam {
  Name: string;
  Present?: boolean;
  Exact?: string;
  Regex?: string;
}
interface Route {
  Match?: { HTTP?: HttpMatch & { QueryParam?: QueryParam[] } };
  Destination?: { ServiceSubset?: string; PrefixRewrite?: string };
}

/** Converts HTTP methods to upper case. */
export function completeRouter(entry: EntryFields): void {
  for (const { Match } of items<Route>(entry, "Routes")) {
    const methods = Match?.HTTP?.Methods;
    if (methods !== undefined) Match!.HTTP!.Methods = methods.map((method) => method.toUpperCase());
  }
}

/** Validates a `service-router` entry. */
export function checkRouter(entry: EntryFields, faults: string[]): void {
  for (const [at, { Match, Destination }] of items<Route>(entry, "Routes").entries()) {
    const http = Match?.HTTP;
    if (http === undefined) continue;
    checkHttpMatch(http, `Route[${at}]`, faults);
    for (const [index, { Name, Present, Exact, Regex }] of (http.QueryParam ?? []).entries()) {
      if (Name === "") faults.push(`Route[${at}] QueryParam[${index}] missing required Name field`);
      if ([Present, Exact, Regex].filter((match) => match !== undefined).length !== 1)
        faults.push(`Route[${at}] QueryParam[${index}] should only contain one of Present, Exact, or Regex`);
    }
    if (Destination?.PrefixRewrite !== undefined && http.PathExact === undefined && http.PathPrefix === undefined)
      faults.push(`Route[${at}] cannot make use of PrefixRewrite without configuring either PathExact or PathPrefix`);
  }
}

interface Split {
  Weight: number;
  Service?: string;
  ServiceSubset?: string;
  Namespace?: string;
  Partition?: string;
  RequestHeaders?: object;
  ResponseHeaders?: object;
}
/** Weights have a resolution of 0.01 percent. */
const WEIGHT_STEPS = 100;

/** Rounds weights to hundredths. */
export function completeSplitter(entry: EntryFields): void {
  for (const split of items<Split>(entry, "Splits"))
    split.Weight = Math.round(split.Weight * WEIGHT_STEPS) / WEIGHT_STEPS;
}

/** Validates a `service-splitter` entry. The weights must add up to 100. */
export function checkSplitter(entry: EntryFields, faults: string[]): void {
  const splits = items<Split>(entry, "Splits");
  if (splits.length === 0) {
    faults.push("no splits configured");
    return;
  }
  let steps = 0;
  const seen = new Set<string>();
  for (const { Weight, Service = entry.Name, ServiceSubset = "", ...more } of splits) {
    steps += Math.round(Weight * WEIGHT_STEPS);
    if (more.RequestHeaders ?? more.ResponseHeaders) continue;
    const id = JSON.stringify([Service, ServiceSubset, more]);
    if (seen.has(id))
      faults.push(`split destination occurs more than once: service=${quote(Service)}, subset=${quote(ServiceSubset)}`);
    seen.add(id);
  }
  if (steps !== 100 * WEIGHT_STEPS)
    faults.push(`the sum of all split weights must be 100, not ${steps / WEIGHT_STEPS}`);
}

interface Redirect {
  Service?: string;
  ServiceSubset?: string;
  Datacenter?: string;
  Peer?: string;
}
interface Failover extends Redirect {
  Datacenters?: string[];
  Targets?: Redirect[];
}

/** Validates a `service-resolver` entry. */
export function checkResolver(entry: EntryFields, faults: string[]): void {
  const subsets = (entry["Subsets"] ?? {}) as UserMap<{ Filter?: string }>;
  const defaultSubset = (entry["DefaultSubset"] ?? "") as string;
  for (const [name, { Filter = "" }] of Object.entries(subsets)) {
    if (name === "") faults.push("Subset defined with empty name");
    else if (!/^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/.test(name))
      faults.push(
        `Subset ${quote(name)} is invalid: it must be a DNS label of up to 63 lower-case letters, digits and inner hyphens`,
      );
    checkFilter(Filter, name, faults);
  }
  if (defaultSubset !== "" && !Object.hasOwn(subsets, defaultSubset))
    faults.push(`DefaultSubset ${quote(defaultSubset)} is not a valid subset`);
  checkLoadBalancer((entry["LoadBalancer"] ?? {}) as LoadBalancer, faults);
  const redirect = entry["Redirect"] as Redirect | undefined;
  const failover = entry["Failover"] as UserMap<Failover> | undefined;
  if (redirect !== undefined) {
    if (Object.keys(redirect).length === 0) faults.push("Redirect is empty");
    if (failover !== undefined) faults.push("Redirect and Failover cannot both be set");
    if (redirect.ServiceSubset !== undefined && redirect.Service === undefined)
      faults.push("Redirect.ServiceSubset defined without Redirect.Service");
  }
  for (const [subset, each] of Object.entries(failover ?? {})) {
    const where = `Failover[${quote(subset)}]`;
    if (subset !== WILDCARD && !Object.hasOwn(subsets, subset)) faults.push(`Bad ${where}: not a valid subset`);
    const { Service, ServiceSubset, Datacenters = [], Targets = [] } = each;
    if (Service === undefined && ServiceSubset === undefined && Datacenters.length === 0 && Targets.length === 0)
      faults.push(`Bad ${where}: one of Service, ServiceSubset, Datacenters, or Targets is required`);
    if (Targets.length > 0 && (Service !== undefined || ServiceSubset !== undefined || Datacenters.length > 0))
      faults.push(`Bad ${where}: Targets cannot be set with Service, ServiceSubset or Datacenters`);
    if (Datacenters.includes("")) faults.push(`Bad ${where}.Datacenters: found empty datacenter`);
  }
}

/** As in Consul, only the syntax is checked. */
function checkFilter(filter: string, subset: string, faults: string[]): void {
  if (filter === "") return;
  try {
    parseFilter(filter);
  } catch (error) {
    faults.push(`Filter for subset ${quote(subset)} is not a valid expression: ${(error as Error).message}`);
  }
}

interface LoadBalancer {
  Policy?: string;
  RingHashConfig?: object;
  LeastRequestConfig?: object;
  HashPolicies?: HashPolicy[];
}
interface HashPolicy {
  Field?: string;
  FieldValue?: string;
  CookieConfig?: { Session?: boolean; TTL?: number };
  SourceIP?: boolean;
}
/** Policies that pick an instance by a hash of the request. */
const BY_HASH: readonly string[] = ["ring_hash", "maglev"];

/** Refuses settings that belong to a different policy, because they would have no effect. */
function checkLoadBalancer(
  { Policy = "", RingHashConfig, LeastRequestConfig, HashPolicies = [] }: LoadBalancer,
  faults: string[],
): void {
  const only = (setting: string, policies: readonly string[]): void => {
    if (!policies.includes(Policy))
      faults.push(`LoadBalancer.${setting} needs Policy ${policies.join(" or ")}, not ${quote(Policy)}`);
  };
  if (RingHashConfig !== undefined) only("RingHashConfig", ["ring_hash"]);
  if (LeastRequestConfig !== undefined) only("LeastRequestConfig", ["least_request"]);
  if (HashPolicies.length > 0) only("HashPolicies", BY_HASH);
  for (const [at, { Field, FieldValue, CookieConfig, SourceIP }] of HashPolicies.entries()) {
    const where = `LoadBalancer.HashPolicies[${at}]`;
    if (SourceIP === true && (Field ?? FieldValue) !== undefined)
      faults.push(`${where}: set either SourceIP, or Field and FieldValue, but not both`);
    if (SourceIP !== true && (Field === undefined) !== (FieldValue === undefined))
      faults.push(`${where}: a policy needs SourceIP, or Field and FieldValue`);
    if (CookieConfig === undefined) continue;
    if (Field !== "cookie") faults.push(`${where}: CookieConfig needs Field cookie`);
    if (CookieConfig.Session === true && CookieConfig.TTL !== undefined)
      faults.push(`${where}: a session cookie cannot have a TTL`);
  }
}
