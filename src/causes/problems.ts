// Reduces failing checks to their causes, so that each problem appears once.
import {
  type Catalog,
  type CatalogNode,
  type CheckRow,
  entry,
  type Group,
  type Instance,
  outOf,
  type Status,
  STATUSES,
  statusOfCheck,
} from "./catalog.ts";
import { byName, count, firstLine, someOf } from "./words.ts";

/** One cause of trouble. It belongs to a node or to a service. */
export interface Problem {
  readonly key: string;
  readonly view: "services" | "nodes";
  readonly name: string;
  readonly status: Status;
  readonly summary: string;
  readonly output: string;
  readonly instances: readonly Instance[];
  /** When the first of its checks got this status. Undefined if that was before the journal begins. */
  readonly sinceMs: number | undefined;
  /** A service is left without any passing instance. */
  readonly isOutage: boolean;
  /** The largest share of a service's instances that it affects. */
  readonly share: number;
}

type Since = (check: CheckRow) => number | undefined;

/** The problems, most urgent first. Maintenance comes last. */
export function problemsOf(catalog: Catalog, since: Since): Problem[] {
  const problems: Problem[] = [];
  for (const node of catalog.nodes.values()) if (node.status !== "passing") problems.push(ofNode(node, catalog, since));
  for (const service of catalog.services.values())
    if (service.status !== "passing") problems.push(...ofService(service, since));
  return problems.sort(
    (a, b) =>
      +b.isOutage - +a.isOutage ||
      STATUSES.indexOf(a.status) - STATUSES.indexOf(b.status) ||
      b.share - a.share ||
      (b.sinceMs ?? 0) - (a.sinceMs ?? 0) ||
      byName(a.key, b.key),
  );
}

function ofNode({ name, status, checks, instances }: CatalogNode, { services }: Catalog, since: Since): Problem {
  const failing = checks.filter((check) => statusOfCheck(check) === status);
  const check = failing.find(({ CheckID }) => CheckID === "serfHealth") ?? failing[0]!;
  const hit = new Map<Group, number>();
  for (const instance of instances) {
    const service = services.get(instance.service)!;
    hit.set(service, (hit.get(service) ?? 0) + 1);
  }
  const names = someOf([...hit.keys()].map((service) => service.name).sort(byName));
  let summary = check.CheckID === "serfHealth" ? "node does not answer" : `node check “${check.Name}” is critical`;
  if (status === "maintenance") summary = `node in maintenance: “${check.Notes}”`;
  else if (status === "warning") summary = `node check “${check.Name}” warns`;
  else if (instances.length > 0) summary += `, and takes ${count(instances.length, "instance")} with it: ${names}`;
  return {
    key: `node/${name}`,
    view: "nodes",
    name,
    status,
    summary,
    instances,
    output: status === "maintenance" ? "" : check.Output,
    sinceMs: earliest(failing, since),
    isOutage: status === "critical" && [...hit.keys()].some(({ counts }) => counts.passing === 0),
    share: Math.max(0, ...[...hit].map(([service, amount]) => amount / service.instances.length)),
  };
}

function ofService(service: Group, since: Since): Problem[] {
  const causes = new Map<string, { instances: Instance[]; checks: CheckRow[] }>();
  const failing = service.instances.filter(({ status }) => status !== "passing");
  for (const instance of failing) {
    const check = instance.checks.find((each) => statusOfCheck(each) === instance.status);
    // Without a failing check of its own, it belongs to its node's problem.
    if (check === undefined) continue;
    const said = instance.status === "maintenance" ? check.Notes : gist(check.Output, instance);
    const cause = entry(causes, `${instance.status}/${said}`, () => ({ instances: [], checks: [] }));
    cause.instances.push(instance);
    cause.checks.push(check);
  }
  const total = service.instances.length;
  return [...causes].map(([cause, { instances, checks }]) => {
    const { status } = instances[0]!;
    const { Name, Notes, Output } = checks[0]!;
    const state =
      status === "maintenance"
        ? `in maintenance: “${Notes}”`
        : status === "critical"
          ? "critical"
          : instances.length === 1
            ? "warns"
            : "warn";
    return {
      key: `service/${service.name}/${cause}`,
      view: "services",
      name: service.name,
      status,
      instances,
      summary: `${instances.length} of ${count(total, "instance")} ${state}`,
      output: status === "maintenance" ? "" : Output.trim() || `“${Name}” has no output`,
      sinceMs: earliest(checks, since),
      isOutage: status === "critical" && service.counts.passing === 0,
      share: instances.length / total,
    };
  });
}

/** An output without the numbers, addresses and IDs that differ between instances. */
const gist = (output: string, { id, node }: Instance): string =>
  firstLine(output)
    .replace(/\[[\da-f:]+\]/gi, "0")
    .replace(/[\w.-]+/g, (word) => (/\d/.test(word) || word === id || word === node ? "#" : word));

function earliest(checks: readonly CheckRow[], since: Since): number | undefined {
  const times = checks.map(since);
  return times.includes(undefined) ? undefined : (times as number[]).reduce((a, b) => Math.min(a, b));
}

/** How many instances get no traffic, and which services have none left. */
export function trafficSummary({ services }: Catalog): string {
  const all = [...services.values()];
  const sum = (of: (service: Group) => number): number => all.reduce((total, service) => total + of(service), 0);
  const total = sum(({ instances }) => instances.length);
  const out = sum(outOf);
  if (total === 0) return "";
  if (out === 0) {
    const [one, many] = sum(({ counts }) => counts.warning) > 0 ? ["gets traffic", "get traffic"] : ["passes", "pass"];
    return total === 1 ? `The only instance ${one}.` : `All ${count(total, "instance")} ${many}.`;
  }
  const down = all.filter((service) => outOf(service) === service.instances.length).map(({ name }) => name);
  const rest = down.length === 0 ? "Every service has others that do." : `None is left of ${someOf(down)}.`;
  return `${out} of ${count(total, "instance")} ${out === 1 ? "gets" : "get"} no traffic. ${rest}`;
}
