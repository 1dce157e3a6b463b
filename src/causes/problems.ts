// Reduces failing checks to their causes, so that each problem appears once. For example, a dead node is one problem,
// and not one for each service on it.
import type { RouteProblem } from "../types/route-health.ts";
import {
  type Catalog,
  type NodeWithInstances,
  type CheckRow,
  entry,
  type CatalogGroup,
  type InstanceOnNode,
  isFailure,
  outOf,
  sizeOf,
  type Status,
  STATUSES,
  statusOfCheck,
  worstCheckFirst,
} from "./catalog.ts";
import { byName, count, firstLine, numbers, someOf } from "./words.ts";

/** One cause of trouble. It belongs to a node or to a service. */
export interface HealthProblem {
  readonly key: string;
  readonly view: "services" | "nodes";
  readonly name: string;
  readonly status: Status;
  /** Completes a sentence that begins with `name`: "has no healthy instance". See also `sentencesOf`. */
  readonly summary: string;
  /** For a critical node, a sentence about the instances on it. Otherwise empty. */
  readonly effect: string;
  /** For a service without a healthy instance, why each instance gets no traffic. Otherwise empty. */
  readonly reasons: readonly Reason[];
  readonly output: string;
  readonly instances: readonly InstanceOnNode[];
  /** When it began. Undefined if that was before the journal begins. */
  readonly sinceMs: number | undefined;
  /** The services that it leaves without an instance that gets traffic, or whose routes then all fail. */
  readonly outages: readonly string[];
  /** Whether `outages` names any. */
  readonly isOutage: boolean;
  /** The largest share of a service's instances that it affects. */
  readonly share: number;
  /** The routes that lead nowhere because of it. See routes.ts. */
  readonly routes?: readonly RouteProblem[];
}

/** Why some instances of a service get no traffic. */
export interface Reason {
  readonly key: string;
  readonly status: Status;
  /** A sentence without its full stop, and without a check's output. */
  readonly text: string;
  /** Empty if the reason is a node, whose own problem has the output. */
  readonly output: string;
  readonly instances: readonly InstanceOnNode[];
  readonly sinceMs: number | undefined;
}

/** When a check began to fail, in epoch milliseconds. Undefined if that is unknown. */
type Since = (check: CheckRow) => number | undefined;

/** The problems, most urgent first. Maintenance comes last. */
export function problemsOf(catalog: Catalog, since: Since): HealthProblem[] {
  const problems: HealthProblem[] = [];
  for (const node of catalog.nodes.values())
    if (node.status !== "passing") problems.push(problemOfNode(node, catalog, since));
  for (const service of catalog.services.values())
    for (const problem of problemsOfService(service, catalog, since)) problems.push(problem);
  return problems.sort(byUrgency);
}

/** Sorts the most urgent problem first. */
export const byUrgency = (a: HealthProblem, b: HealthProblem): number =>
  +b.isOutage - +a.isOutage ||
  STATUSES.indexOf(a.status) - STATUSES.indexOf(b.status) ||
  b.share - a.share ||
  (b.sinceMs ?? 0) - (a.sinceMs ?? 0) ||
  byName(a.key, b.key);

/** The problems that belong to one service, worst first. */
export function problemsOfService(service: CatalogGroup, catalog: Catalog, since: Since): HealthProblem[] {
  if (service.status === "passing" || isLostWithOneNode(service)) return [];
  return isDown(service) ? [ofOutage(service, catalog, since)] : ofService(service, since);
}

/** The whole problem as plain text. It never contains a check's output. */
export function sentencesOf(problem: HealthProblem): string {
  const { name, summary, effect, reasons, routes = [] } = problem;
  const named = reasons.slice(0, REASONS_MAX).map(({ text }) => ` ${text}.`);
  const rest = reasons.slice(REASONS_MAX).reduce((sum, { instances }) => sum + instances.length, 0);
  if (rest > 0) named.push(` ${count(rest, "more instance gets", "more instances get")} no traffic for other reasons.`);
  for (const route of routes.slice(0, REASONS_MAX)) named.push(` ${routeText(problem, route)} ${route.Remedy}`);
  return `${name} ${summary}.${effect && ` ${effect}`}${named.join("")}`;
}
const REASONS_MAX = 3;

/** Which requests fail, and why, unless the problem's summary has said that. */
export const routeText = ({ name, summary }: HealthProblem, { Service, Cause, Effect }: RouteProblem): string =>
  Service === name && Cause === summary ? Effect : `${Service} ${Cause}. ${Effect}`;

/** No instance gets traffic, and some have failed. Those in maintenance were taken out on purpose. */
const isDown = (service: CatalogGroup): boolean =>
  outOf(service) === sizeOf(service) && service.counts.critical + service.counts.hit > 0;

/**
 * True if all of a service's instances are on one critical node. That outage belongs to the node's problem. Otherwise,
 * each service of a dead node would be a problem.
 */
const isLostWithOneNode = (service: CatalogGroup): boolean =>
  service.counts.hit === sizeOf(service) && service.instances.every(({ node }) => node === service.instances[0]!.node);

const haveNoHealthyInstance = (names: readonly string[]): string =>
  `${someOf(names, "services")} ${names.length === 1 ? "has" : "have"} no healthy instance`;

const inMaintenance = ({ Notes }: CheckRow, where = ""): string =>
  `in maintenance${where}${Notes ? `: “${firstLine(Notes)}”` : ""}`;

/** The check that explains a node's status best. */
function mainCheckOf({ checks, status }: NodeWithInstances): CheckRow {
  const failing = checks.filter((check) => statusOfCheck(check) === status);
  return failing.find(({ CheckID }) => CheckID === "serfHealth") ?? failing[0]!;
}

/** Completes a sentence that begins with the name of one node, or of several. */
function stateOfNode(check: CheckRow, isOne = true): string {
  const status = statusOfCheck(check);
  if (status === "maintenance") return `${isOne ? "is" : "are"} ${inMaintenance(check)}`;
  if (status === "warning") return `has a warning from the node check “${check.Name}”`;
  if (check.CheckID === "serfHealth") return `${isOne ? "does" : "do"} not answer`;
  return `${isOne ? "fails" : "fail"} the node check “${check.Name}”`;
}

/** The problem of a node that does not pass. */
export function problemOfNode(node: NodeWithInstances, { services }: Catalog, since: Since): HealthProblem {
  const { name, status, checks, instances } = node;
  const check = mainCheckOf(node);
  const hit = new Map<CatalogGroup, number>();
  for (const instance of instances) {
    const service = services.get(instance.service)!;
    hit.set(service, (hit.get(service) ?? 0) + 1);
  }
  const namesOf = (some: readonly CatalogGroup[]): string[] => some.map((service) => service.name).sort(byName);
  const outages = namesOf([...hit.keys()].filter(isLostWithOneNode));
  const affects = status === "critical" && hit.size > outages.length;
  return {
    key: `node/${name}`,
    view: "nodes",
    name,
    status,
    summary: stateOfNode(check) + (outages.length > 0 ? `, so ${haveNoHealthyInstance(outages)}` : ""),
    effect: affects
      ? `This affects ${count(instances.length, "instance")} of ${someOf(namesOf([...hit.keys()]), "services")}.`
      : "",
    reasons: [],
    instances,
    output: status === "maintenance" ? "" : check.Output,
    sinceMs: earliest(
      checks.filter((each) => statusOfCheck(each) === status),
      since,
    ),
    outages,
    isOutage: outages.length > 0,
    share: Math.max(0, ...[...hit].map(([service, amount]) => amount / sizeOf(service))),
  };
}

/** Instances that fail in the same way, and the check of each that says so. */
interface Cause {
  readonly instances: InstanceOnNode[];
  readonly checks: CheckRow[];
}

/** Groups the failing instances. One without a failing check of its own is left out, unless `nodes` are given. */
function causesOf(service: CatalogGroup, nodes?: Catalog["nodes"]): [key: string, cause: Cause][] {
  const causes = new Map<string, Cause>();
  for (const instance of service.instances) {
    const { status } = instance;
    if (status === "passing") continue;
    let check = instance.checks.find((each) => statusOfCheck(each) === status);
    let key: string;
    if (check !== undefined) key = `${status}/${status === "maintenance" ? check.Notes : gist(check.Output, instance)}`;
    else if (nodes === undefined) continue;
    else {
      check = mainCheckOf(nodes.get(instance.node.toLowerCase())!);
      key = `node/${stateOfNode(check)}`;
    }
    const cause = entry(causes, key, () => ({ instances: [], checks: [] }));
    cause.instances.push(instance);
    cause.checks.push(check);
  }
  return [...causes];
}

/** What a check said. Empty if it has not failed. */
export const outputOf = (check: CheckRow): string =>
  !isFailure(statusOfCheck(check)) ? "" : check.Output.trim() || `The check “${check.Name}” gave no output.`;

/** The failing checks of whichever of these nodes or instances has the most, worst first. */
export const failingChecksOf = (owners: readonly { readonly checks: readonly CheckRow[] }[]): CheckRow[] =>
  owners
    .map(({ checks }) => checks.filter((check) => isFailure(statusOfCheck(check))))
    .reduce((most, each) => (each.length > most.length ? each : most), [])
    .sort(worstCheckFirst);

function ofService(service: CatalogGroup, since: Since): HealthProblem[] {
  const total = sizeOf(service);
  return causesOf(service).map(([key, { instances, checks }]) => {
    const { status } = instances[0]!;
    const where = ` on ${total === 1 ? "its only instance" : `${numbers(instances.length)} of ${count(total, "instance")}`}`;
    return {
      key: `service/${service.name}/${key}`,
      view: "services",
      name: service.name,
      status,
      instances,
      summary:
        status === "maintenance"
          ? `is ${inMaintenance(checks[0]!, where)}`
          : `${status === "new" ? "waits for the first check" : status === "critical" ? "is critical" : "has a warning"}${where}`,
      effect: "",
      reasons: [],
      output: outputOf(checks[0]!),
      sinceMs: earliest(checks, since),
      outages: [],
      isOutage: false,
      share: instances.length / total,
    };
  });
}

const keepsTrafficAway = ({ Status }: CheckRow): boolean => Status !== "passing" && Status !== "warning";

function ofOutage(service: CatalogGroup, { nodes }: Catalog, since: Since): HealthProblem {
  const rank = ({ status }: Reason): number => (status === "critical" ? 0 : status === "hit" ? 1 : 2);
  const reasons = causesOf(service, nodes)
    .map(([key, cause]) => reasonOf(key, cause, since))
    .sort((a, b) => rank(a) - rank(b));
  // The outage began when the last instance stopped getting traffic. An unknown time is older than any known one.
  let sinceMs: number | undefined;
  for (const { checks, node } of service.instances) {
    const failing = [...checks, ...nodes.get(node.toLowerCase())!.checks].filter(keepsTrafficAway);
    const outMs = earliest(failing, since);
    if (outMs !== undefined) sinceMs = Math.max(sinceMs ?? outMs, outMs);
  }
  return {
    key: `service/${service.name}/outage`,
    view: "services",
    name: service.name,
    status: "critical",
    summary: "has no healthy instance",
    effect: "",
    reasons,
    output: reasons[0]!.output,
    instances: service.instances,
    sinceMs,
    outages: [service.name],
    isOutage: true,
    share: 1,
  };
}

function reasonOf(key: string, { instances, checks }: Cause, since: Since): Reason {
  const { id, node, status } = instances[0]!;
  const check = checks[0]!;
  const isOne = instances.length === 1;
  const subject = isOne ? `${id} is` : `${count(instances.length, "instance")} are`;
  const common = { key, status, instances, sinceMs: earliest(checks, since) };
  if (check.ServiceID !== "") {
    const where = isOne ? ` on ${node}` : "";
    const state = status === "maintenance" ? inMaintenance(check, where) : status + where;
    return { ...common, text: `${subject} ${state}`, output: outputOf(check) };
  }
  const names = [...new Set(instances.map((instance) => instance.node))].sort(byName);
  return {
    ...common,
    text: `${subject} on ${someOf(names, "nodes")}, which ${stateOfNode(check, names.length === 1)}`,
    output: "",
  };
}

/** An output without the numbers, addresses and IDs that differ between instances. */
const gist = (output: string, { id, node }: InstanceOnNode): string =>
  firstLine(output)
    .replace(/\[[\da-f:]+\]/gi, "0")
    .replace(/[\w.-]+/g, (word) => (/\d/.test(word) || word === id || word === node ? "#" : word));

function earliest(checks: readonly CheckRow[], since: Since): number | undefined {
  const times = checks.map(since);
  return times.length === 0 || times.includes(undefined)
    ? undefined
    : (times as number[]).reduce((a, b) => Math.min(a, b));
}

/** The services that would lose their last instance that gets traffic, if these instances stopped getting any. */
export function outagesWithout(instances: readonly InstanceOnNode[], { services }: Catalog): string[] {
  const serving = instances.filter(({ status }) => status === "passing" || status === "warning");
  const isLast = (service: CatalogGroup | undefined, lost: number): boolean =>
    service !== undefined && outOf(service) + lost >= sizeOf(service);
  return [...Map.groupBy(serving, ({ service }) => service)]
    .flatMap(([name, { length }]) => (isLast(services.get(name), length) ? name : []))
    .sort(byName);
}

/** The services in which no instance gets traffic, for any reason but that all are still new. */
export const withoutTraffic = ({ services }: Catalog): string[] =>
  [...services.values()]
    .filter((service) => outOf(service) === sizeOf(service) && service.counts.new < sizeOf(service))
    .map(({ name }) => name);

/** Which services have no instance that gets traffic, and how many instances get none. */
export function trafficSummary(catalog: Catalog): string {
  const all = [...catalog.services.values()];
  const sum = (of: (service: CatalogGroup) => number): number => all.reduce((total, service) => total + of(service), 0);
  const total = sum(({ instances }) => instances.length);
  const out = sum(outOf);
  if (total === 0) return "";
  if (out === 0) {
    const state = sum(({ counts }) => counts.warning) > 0 ? "getting traffic" : "passing";
    return total === 1 ? `The only instance is ${state}.` : `All ${count(total, "instance")} are ${state}.`;
  }
  const share = `${numbers(out)} of ${count(total, "instance")}`;
  const fresh = sum(({ counts }) => counts.new);
  if (out === fresh) return `${share} ${out === 1 ? "waits for its" : "wait for their"} first check.`;
  const down = withoutTraffic(catalog);
  const amount = `${share} ${out === 1 ? "gets" : "get"} no traffic`;
  if (down.length > 0) return `${haveNoHealthyInstance(down.sort(byName))}. In all, ${amount}.`;
  return fresh > 0 ? `${amount}.` : `${amount}, but every service still has one that does.`;
}
