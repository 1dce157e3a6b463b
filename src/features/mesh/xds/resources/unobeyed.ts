// Finds the fields of one config entry or registration that sidecars would not obey. It builds a trial sidecar from
// that record alone, and collects the warnings. So it needs no list of unsupported fields, agrees with `xds status`,
// and works before any Envoy runs.
import type { Intention } from "../../../../types/intention.ts";
import { NO_GATEWAYS } from "../../../../types/no-gateways.ts";
import type { ConfigEntry, ConfigEntryInput, NodeService } from "../../../../types/records.ts";
import type { XdsProblem, XdsUnobeyed } from "../../../../types/xds.ts";
import { finish, type Work } from "../../../../util/interruptible-work.ts";
import { stringifyJson } from "../../../../util/json.ts";
import { compileChain, compileChainInSteps } from "../../config-entry/chain-compiler.ts";
import { type EntryView, isRoutingKind } from "../../config-entry/chain-rules.ts";
import { upstreamOverrides, withProxyDefaults } from "../../config-entry/proxy-merge.ts";
import { items } from "../../config-entry/rule-helpers.ts";
import type { SidecarUpstream } from "./sidecar/registration.ts";
import { sidecarOf } from "./sidecar/sidecar.ts";
import type { Mesh, RuleProblem, Reading } from "./source.ts";

/** How many of an entry's different upstream overrides the trial sidecar gets. */
const OVERRIDES_MAX = 200;
const PROBLEMS_MAX = 20;
/** Why nothing obeys the entries of these kinds. */
const ONLY_STORED: ReadonlyMap<string, string> = new Map([
  ...["ingress-gateway", "terminating-gateway", "api-gateway", "http-route", "tcp-route"].map(
    (kind) => [kind, NO_GATEWAYS] as const,
  ),
  ["inline-certificate", NO_GATEWAYS],
  ["file-system-certificate", NO_GATEWAYS],
  ["exported-services", "there is no peering"],
  ["jwt-provider", "sidecars check no JWT"],
]);
/** Two datacenters that need not exist. Some fields matter only for another one. */
const HERE = "here";
const THERE = "elsewhere";
/**
 * The start of a warning, which names the record that has the field. It is cut off, since the caller knows the record.
 */
const PLACE = /^(?:Proxy\.|mesh entry: |service-\w+ "(?:[^"\\]|\\.)*"[:,] )+/;
const OF_TARGET = /\btarget "/;

const loaded = <T>(value: T): Reading<T> => ({ state: "loaded", value });
const LOADING = { state: "loading" } as const;

/** The problems of a valid entry in its stored form. Each message starts with the field. */
export const unobeyedInEntry = (entry: ConfigEntryInput): RuleProblem[] => finish(judgeEntry(entry));

/** Like `unobeyedInEntry`, in steps. */
export function* judgeEntry(entry: ConfigEntryInput): Work<RuleProblem[]> {
  const { Kind, Name } = entry;
  const why = ONLY_STORED.get(Kind);
  if (why !== undefined) return [{ effect: "warning", message: `The entry is stored, but no proxy obeys it: ${why}` }];
  const service = Kind.startsWith("service-") ? Name : "*";
  const isOwn = Kind === "service-defaults";
  const Upstreams = upstreamsFor(service, entry).map((each, at) => ({ ...each, LocalBindPort: 1000 + at }));
  const Config = Kind === "service-intentions" ? { protocol: "http" } : {};
  const Proxy = { DestinationServiceName: service, LocalServicePort: 2, Upstreams, Config };
  const instance = { Kind: "connect-proxy", Address: "", Port: 1, Proxy } as unknown as NodeService;
  const defaults = { global: Kind === "proxy-defaults" ? entry : null, own: isOwn ? entry : null, protocols: [] };
  return yield* problemsOf(() => withProxyDefaults(instance, defaults), entry);
}

/** The problems of a registered proxy or gateway, without its central defaults. */
export const judgeProxy = (instance: NodeService): Work<RuleProblem[]> => problemsOf(() => instance, null);

/** A problem in the API's form. */
export const shownProblem = ({ effect, message }: RuleProblem): XdsProblem => ({ Effect: effect, Message: message });

const denies = ({ Problems }: XdsUnobeyed): number => Number(Problems.some(({ Effect }) => Effect === "denied"));

/** Sorts the records that deny traffic first. */
export const denyingFirst = (a: XdsUnobeyed, b: XdsUnobeyed): number => denies(b) - denies(a);

/** Upstreams that bring all of an entry's fields into play. */
function upstreamsFor(service: string, entry: ConfigEntryInput): SidecarUpstream[] {
  const unlike = new Map(upstreamOverrides(entry).map((each) => [stringifyJson({ ...each, Name: "" }), each]));
  const overrides = [...unlike.values()].slice(0, OVERRIDES_MAX);
  return [{ Name: service, Peer: "" }, ...overrides].map(({ Name, Peer }) => ({
    DestinationName: String(Name),
    DestinationPeer: String(Peer ?? ""),
    Datacenter: THERE,
  }));
}

function* problemsOf(instance: () => NodeService, entry: ConfigEntryInput | null): Work<RuleProblem[]> {
  let problems: RuleProblem[];
  try {
    const mesh = yield* meshWith(entry);
    const whole = (yield* sidecarOf(mesh, instance()))!;
    problems = [...whole.problems];
    for (const part of whole.parts) problems.push(...((yield* part.build(mesh))?.problems ?? []));
  } catch (error) {
    problems = [{ effect: "warning", message: `No sidecar can be built from it: ${(error as Error).message}` }];
  }
  const plain = (message: string): string => message.replace(PLACE, "").replace(`?dc=${THERE}"`, '"');
  // A gateway mode passes from an entry to the upstreams assumed here, and from an upstream to its targets.
  const modes = problems.filter(({ message }) => message.includes("MeshGateway.Mode is not supported"));
  const hasOwnMode = entry !== null && modes.some(({ message }) => plain(message).startsWith("MeshGateway."));
  const hasSource = modes.some(({ message }) => !OF_TARGET.test(message));
  const isInherited = ({ message }: RuleProblem): boolean =>
    OF_TARGET.test(message) ? hasSource : hasOwnMode && !plain(message).startsWith("MeshGateway.");
  const isMode = new Set(modes);
  const written = problems.filter((problem) => !(isMode.has(problem) && isInherited(problem)));
  return [...new Map(written.map(({ effect, message }) => [plain(message), effect]))]
    .map(([message, effect]) => ({ effect, message }))
    .sort((a, b) => Number(b.effect === "denied") - Number(a.effect === "denied"))
    .slice(0, PROBLEMS_MAX);
}

/** A mesh that has only this entry, and what the entry relies on. */
function* meshWith(given: ConfigEntryInput | null): Work<Mesh> {
  const stored = given && ({ ...given, CreateIndex: 1, ModifyIndex: 1 } as ConfigEntry);
  const entry = (kind: string, name: string): ConfigEntry | null =>
    stored?.Kind === kind && (!kind.startsWith("service-") || stored.Name === name) ? stored : null;
  const named = [...stringifyJson(given).matchAll(/"ServiceSubset":("(?:[^"\\]|\\.)+")/g)];
  const Subsets = Object.fromEntries(named.map(([, name]) => [JSON.parse(name!) as string, {}]));
  // A failover shows what `proxy-defaults` says about failovers.
  const Failover = given?.Kind === "proxy-defaults" ? { "*": { Datacenters: [HERE] } } : {};
  const assumed = (Kind: string, Name: string): ConfigEntry | null => {
    const fields =
      Kind === "service-resolver"
        ? { Subsets, Failover }
        : Kind === "proxy-defaults" && { Config: { protocol: "http" } };
    return fields ? { Kind, Name, CreateIndex: 1, ModifyIndex: 1, ...fields } : null;
  };
  const intentions = (
    stored?.Kind === "service-intentions" ? items<Record<string, unknown>>(stored, "Sources") : []
  ).map(
    ({ Name, Peer, ...rest }) =>
      ({ ...rest, DestinationName: stored!.Name, SourceName: Name, SourcePeer: Peer, ModifyIndex: 1 }) as Intention,
  );
  const view: EntryView = (kind, name) => entry(kind, name) ?? assumed(kind, name);
  const trustDomain = "consul";
  // A sidecar asks for a chain without steps, so the one that can be large is built beforehand.
  const own =
    given !== null && isRoutingKind(given.Kind)
      ? yield* compileChainInSteps({ service: given.Name, datacenter: THERE, overrides: {}, trustDomain }, view)
      : null;
  return {
    datacenter: HERE,
    allowsByDefault: () => loaded(false),
    chain: (service, datacenter = HERE, overrides = {}) =>
      loaded(
        own?.ServiceName === service && datacenter === THERE && Object.keys(overrides).length === 0
          ? own
          : compileChain({ service, datacenter, overrides, trustDomain }, view),
      ),
    intentions: () =>
      loaded(intentions.toSorted((a, b) => Number(a.SourceName === "*") - Number(b.SourceName === "*"))),
    entry: (kind, name) => loaded(entry(kind, name)),
    instances: () => loaded([]),
    preparedQuery: () => LOADING,
    proxy: () => LOADING,
    datacenters: () => LOADING,
    roots: () => LOADING,
    leaf: () => LOADING,
  };
}
