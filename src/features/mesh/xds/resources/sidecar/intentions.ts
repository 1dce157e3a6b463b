// A service's intentions as the configuration of Envoy's RBAC filters. It travels apart from the listener, so a new
// allow drains no connection, and a listener that Envoy rejects cannot hold a change up. See also ../../drain.ts.
// https://www.envoyproxy.io/docs/envoy/latest/intro/arch_overview/security/rbac_filter
import type { Intention } from "../../../../../types/intention.ts";
import type { Work } from "../../../../../util/interruptible-work.ts";
import { quote } from "../../../../../util/quote.ts";
import { WILDCARD } from "../../../config-entry/rule-helpers.ts";
import { patternCheck } from "../envoy-patterns.ts";
import type { Built, EnvoyJson, Mesh, XdsResource, XdsSource } from "../source.ts";
import { mapped, shared } from "../steps.ts";
import { nameInIdentity } from "./identities.ts";
import { allowedRequests, ANY, needsJwt, type Permission } from "./permissions.ts";
import { SidecarWarnings } from "./settings.ts";

/** The name and the type of the filter for each kind of listener. */
export const RBAC_FILTERS = {
  tcp: { name: "intentions.tcp", type: "type.googleapis.com/envoy.extensions.filters.network.rbac.v3.RBAC" },
  http: { name: "intentions.http", type: "type.googleapis.com/envoy.extensions.filters.http.rbac.v3.RBAC" },
} as const;

/** The service behind a sidecar. */
export interface Destination {
  readonly service: string;
  readonly isHttp: boolean;
  /** True if the proxy has a setting that cannot be enforced. Nobody is then let in. */
  readonly isClosed: boolean;
}

/** Whether a source is allowed, or the intention that decides each of its requests. */
type Verdict = boolean | Intention;

/**
 * The verdict on every source: `named` for those that an intention names, and `others` for the rest. `byDefault` is
 * true if the default policy allows.
 */
export interface SourceVerdicts {
  readonly named: ReadonlyMap<string, Verdict>;
  readonly others: Verdict;
  readonly byDefault: boolean;
}

const NOBODY: SourceVerdicts = { named: new Map(), others: false, byDefault: false };
const ENTRY = "service-intentions";

const whereIs = ({ DestinationName, SourceName }: Intention): string =>
  `${ENTRY} ${quote(DestinationName)}, source ${quote(SourceName)}: `;

/** Decides as `intention check` does: the first intention that names the source or has a wildcard wins. */
export function* accessTo(
  mesh: Mesh,
  { service, isHttp, isClosed }: Destination,
  report: SidecarWarnings,
): Work<SourceVerdicts | null> {
  if (isClosed) return NOBODY;
  const intentions = mesh.intentions(service);
  const policy = mesh.allowsByDefault();
  if (intentions.state === "loading" || policy.state === "loading") return null;
  if (intentions.state === "failed") {
    const why = intentions.error.message;
    report.deny(`The intentions of ${quote(service)}`, `cannot be read, so all inbound traffic is denied: ${why}`);
    return NOBODY;
  }
  if (policy.state === "failed")
    report.deny("default_intention_policy", `cannot be read, so it counts as "deny": ${policy.error.message}`);
  const byDefault = policy.state === "loaded" && policy.value;

  // Only its entry shows whether an intention requires a token. The two reads must agree on the entry's version.
  const unmet = new Map<string, string>();
  for (const [name, index] of new Map(intentions.value.map((each) => [each.DestinationName, each.ModifyIndex]))) {
    const entry = mesh.entry(ENTRY, name);
    if (entry.state === "failed") unmet.set(name, `cannot be read (${entry.error.message})`);
    else if (entry.state === "loading" || entry.value?.ModifyIndex !== index) return null;
    else if (needsJwt(entry.value["JWT"])) unmet.set(name, "is not supported");
  }

  const verdictOf = (intention: Intention): Verdict => {
    const { DestinationName: name, Action, Permissions = [] } = intention;
    if (unmet.has(name))
      report.deny(`${ENTRY} ${quote(name)}: JWT`, `${unmet.get(name)}, so all its sources are denied`);
    else if (Permissions.length === 0) return Action === "allow";
    else if (isHttp) return intention;
    else report.deny(`${whereIs(intention)}Permissions`, "need an HTTP protocol, so the source is denied");
    return false;
  };

  const named = new Map<string, Verdict>();
  for (const intention of intentions.value) {
    const { SourceName, SourcePeer } = intention;
    yield 1;
    if (SourcePeer) report.warn(`${whereIs(intention)}Peer`, "is not supported, so the source never matches");
    else if (SourceName === WILDCARD) return { named, others: verdictOf(intention), byDefault };
    else if (!named.has(SourceName)) named.set(SourceName, verdictOf(intention));
  }
  return { named, others: byDefault, byDefault };
}

/** Both filters get rules, because Envoy keeps a listener of the other protocol if it rejects the new one. */
export const intentionsSource = (destination: Destination): XdsSource => ({
  key: JSON.stringify(["intentions", destination]),
  isGuard: true,
  *build(mesh) {
    const report = new SidecarWarnings();
    const access = yield* accessTo(mesh, destination, report);
    if (access === null) return null;
    // The sidecars of one service have the same verdicts, whatever their tokens.
    const verdicts = [...access.named.values(), access.others];
    const key = JSON.stringify([
      access.byDefault,
      [...access.named.keys()],
      verdicts.map((each) => each && (each === true || 1)),
    ]);
    const intentions = verdicts.filter((each) => typeof each === "object");
    const built = yield* shared(mesh, key, intentions, () => filtersOf(access));
    report.add(...built.problems);
    return { ...built, problems: report.problems };
  },
});

function* filtersOf(access: SourceVerdicts): Work<Built> {
  const report = new SidecarWarnings();
  const isUsable = patternCheck();
  const ofRequests = (intention: Intention): Work<EnvoyJson | null> =>
    allowedRequests(intention.Permissions as Permission[], access.byDefault, isUsable, report.at(whereIs(intention)));
  const resources = [
    filterOf("tcp", { stat_prefix: "connect_authz", rules: yield* rulesOf(access, null) }),
    filterOf("http", { rules: yield* rulesOf(access, ofRequests) }),
  ];
  const grantOf = (verdict: Verdict): boolean | string =>
    typeof verdict === "object" ? JSON.stringify([verdict.Permissions, access.byDefault]) : verdict;
  const named = new Map(yield* mapped(access.named, ([name, verdict]) => [name, grantOf(verdict)] as const));
  return { resources, problems: report.problems, parts: [], admitted: { named, others: grantOf(access.others) } };
}

function filterOf(kind: keyof typeof RBAC_FILTERS, config: EnvoyJson): XdsResource {
  const { name, type } = RBAC_FILTERS[kind];
  return { kind: "extension", name, body: { name, typed_config: { "@type": type, ...config } } };
}

/** The handshake has checked the form of the identity and its trust domain, so its end names the service. */
const principalOf = (source: string): EnvoyJson => ({
  authenticated: { principal_name: { suffix: `/svc/${nameInIdentity(source)}` } },
});

/** Always a list of what is allowed, so that whatever is left out is denied. */
function* rulesOf(
  { named, others }: SourceVerdicts,
  ofRequests: ((intention: Intention) => Work<EnvoyJson | null>) | null,
): Work<EnvoyJson> {
  const policies: [string, EnvoyJson][] = [];
  function* add(name: string, principals: EnvoyJson[], verdict: Verdict): Work<void> {
    const rule = typeof verdict === "object" ? ofRequests && (yield* ofRequests(verdict)) : verdict && ANY;
    if (rule && principals.length > 0) policies.push([name, { principals, permissions: [rule] }]);
    yield 1;
  }
  const sources = [...named.keys()];
  const allowed = sources.filter((source) => named.get(source) === true);
  yield* add("allowed", yield* mapped(allowed, principalOf), true);
  for (const [source, verdict] of named)
    if (typeof verdict === "object") yield* add(`from ${nameInIdentity(source)}`, [principalOf(source)], verdict);
  const ids = others === false ? [] : yield* mapped(sources, principalOf);
  yield* add("others", [ids.length === 0 ? ANY : { not_id: { or_ids: { ids } } }], others);
  return { action: "ALLOW", policies: Object.fromEntries(policies) };
}
