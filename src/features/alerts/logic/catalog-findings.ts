// Finds the problems of nodes and services with the model that the web UI uses too (src/causes). The model gets only
// the failing checks and the instances that they affect, and a count of the other instances. So its memory and its work
// grow with the trouble and not with the catalog.
import { type Catalog, CatalogBuilder, type CatalogRow, type CheckRow, entry } from "../../../causes/catalog.ts";
import { type CatalogGroup, outOf, sizeOf } from "../../../causes/catalog.ts";
import { type HealthProblem, problemOfNode, problemsOfService, sentencesOf } from "../../../causes/problems.ts";
import { joined, withRoutes } from "../../../causes/routes.ts";
import type { ReceiverConfig } from "../../../config/alerts.ts";
import type { Change } from "../../../state/change.ts";
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import { alertKey, type StoredAlert } from "../../../state/tables/alerts.ts";
import type { HealthCheck, NodeService } from "../../../types/records.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import type { RouteQuestion } from "../../mesh/route-health/problems.ts";
import { type AlertFinding, type FindingOutcome, plain, rankOf, wantedBy } from "./finding.ts";
import { nameMatcher } from "./name-patterns.ts";
import { findRoutes } from "./route-findings.ts";

/** The rows that the model takes in one step. */
const ROWS_AT_ONCE = 250;
/** The failing instances that an alert remembers. */
const INSTANCES_MAX = 10;
const CAUSES_MAX = 3;

interface TimedCheck extends CheckRow {
  readonly sinceMs: number | undefined;
}

const since = (check: CheckRow): number | undefined => (check as TimedCheck).sinceMs;
const fails = (check: HealthCheck | null): boolean => check !== null && check.Status !== "passing";
const gistOf = (check: HealthCheck | null): string => (fails(check) ? `${check!.Status} ${check!.ServiceID}` : "");

/** The problems of one store. */
export class CatalogFindings {
  readonly #state: StateStore;
  readonly #builder = new CatalogBuilder();
  /** The rows that the builder was given for each node, so that they can be taken out again. */
  readonly #rows = new Map<string, CatalogRow[]>();
  /**
   * The one spelling of each service that the model gets. The store ignores the case of names, but the model does not.
   */
  readonly #spellings = new Map<string, string>();
  readonly #changed = new Set<string>();
  #isRead = false;

  constructor(state: StateStore) {
    this.#state = state;
  }

  /** Notes a write. Returns true if it may have changed a finding. */
  note(changes: readonly Change[]): boolean {
    let matters = false;
    for (const change of changes) {
      const isHealth = change.table === "checks" && gistOf(change.before) !== gistOf(change.after);
      const isInstance = change.table === "services" && change.before?.Service !== change.after?.Service;
      if (!isHealth && !isInstance) continue;
      const node = fold(((change.after ?? change.before) as HealthCheck | NodeService).Node);
      if (isHealth || this.#rows.has(node)) this.#changed.add(node);
      matters ||= isHealth || !this.#isRead || this.#rows.size > 0;
    }
    return matters;
  }

  /**
   * Catches up with the store, and calls `take` for each node and service that is not wholly healthy.
   * @param routing null leaves the routes out.
   */
  *find(
    receivers: readonly ReceiverConfig[],
    take: (found: FindingOutcome) => void,
    routing: RouteQuestion | null = null,
  ): Work<void> {
    const { nodes, services: listed } = yield* this.#update();
    const services = new Map<string, CatalogGroup>();
    for (const [folded, name] of this.#spellings) {
      const group = listed.get(name);
      if (group === undefined) this.#spellings.delete(folded);
      else {
        const others = Math.max(0, this.#state.countInstances(name, false) - group.instances.length);
        services.set(name, { ...group, counts: { ...group.counts, passing: group.counts.passing + others } });
      }
      yield 1;
    }
    const catalog = { nodes, services };
    const patterns = new Map(receivers.map((receiver) => [receiver, patternOf(receiver)]));
    const problems: HealthProblem[] = [];
    /** The services without a problem of their own. `held` leaves an open alert as it is, and null lets it close. */
    const quiet = new Map<string, FindingOutcome[1]>();
    for (const service of services.values()) {
      problems.push(...problemsOfService(service, catalog, since).filter(({ status }) => status !== "maintenance"));
      quiet.set(`service/${fold(service.name)}`, isHidden(service) ? "held" : null);
      yield 8 + service.instances.length;
    }
    for (const node of nodes.values()) {
      if (node.status === "critical" || node.status === "warning") problems.push(problemOfNode(node, catalog, since));
      yield 8 + node.instances.length;
    }
    // The routes come second. An instance that is removed in between is then seen by both, and not by neither.
    const routes = routing === null ? null : yield* findRoutes(this.#state, routing);
    for (const [key, found] of routes?.unknown ?? []) quiet.set(key, found);
    for (const { Service, Node } of routes?.problems ?? [])
      if (Node !== "") quiet.set(`service/${fold(Service)}`, "held");
    const subjects = new Map<string, HealthProblem[]>();
    for (const problem of withRoutes(problems, routes?.problems ?? []))
      entry(subjects, `${problem.view === "nodes" ? "node" : "service"}/${fold(problem.name)}`, () => []).push(problem);
    let open: Map<string, StoredAlert> | undefined;
    for (const [key, own] of subjects) {
      const problem = mainOf(own);
      let finding = findingOf(problem, patterns);
      if (problem.routes?.some((route) => routes!.atWorst.has(route))) {
        open ??= new Map(this.#state.alerts().map((alert) => [alertKey(alert), alert]));
        const worst = joined(
          problem,
          problem.routes.map((route) => routes!.atWorst.get(route) ?? route),
        );
        finding = notImproved(finding, findingOf(worst, patterns), open.get(key));
      }
      take([key, finding]);
      yield 8 + problem.instances.length;
    }
    for (const [key, found] of quiet) if (!subjects.has(key)) take([key, found]);
  }

  *#update(): Work<Catalog> {
    if (!this.#isRead)
      for (const check of this.#state.checksSnapshot("any")) {
        if (fails(check)) this.#changed.add(fold(check.Node));
        yield 1;
      }
    this.#isRead = true;
    let amount = 0;
    // A copy, so that the work ends even if writes never do.
    for (const node of Array.from(this.#changed)) {
      this.#changed.delete(node);
      const before = this.#rows.get(node) ?? [];
      const after = this.#rowsOf(node);
      for (const row of before) this.#builder.change(row, undefined);
      for (const row of after) this.#builder.change(undefined, row);
      if (after.length === 0) this.#rows.delete(node);
      else this.#rows.set(node, after);
      if ((amount += 1 + before.length + after.length) < ROWS_AT_ONCE) continue;
      this.#builder.read();
      yield amount;
      amount = 0;
    }
    return this.#builder.read();
  }

  /** A node, its failing checks and the instances that they affect. Without outputs, one status is one problem. */
  #rowsOf(name: string): CatalogRow[] {
    const state = this.#state;
    const failing = state.nodeChecks(name).value.filter(fails);
    const node = failing.length === 0 ? null : state.node(name).value;
    if (node === null) return [];
    const { Node } = node;
    const instances = new Set(
      failing.some(({ ServiceID }) => ServiceID === "") ? state.nodeServices(name).value!.Services : [],
    );
    const rows: CatalogRow[] = [node];
    for (const check of failing) {
      const instance = check.ServiceID === "" ? null : state.instance(Node, check.ServiceID);
      if (instance !== null) instances.add(instance);
      const { CheckID, Name, Status, Notes } = check;
      const ServiceID = instance?.ID ?? check.ServiceID;
      const sinceMs = state.statusTimes.troubleMs(check);
      rows.push({ Node, CheckID, Name, Status, Notes, ServiceID, Output: "", sinceMs } as TimedCheck);
    }
    for (const { ID, Service } of instances)
      rows.push({ Node, ID, Service: entry(this.#spellings, fold(Service), () => Service) });
    return rows;
  }
}

/** A service has one alert. It is about its worst problem, and about all of its routes. */
function mainOf(problems: readonly HealthProblem[]): HealthProblem {
  const main = problems.find(({ status }) => status === "critical") ?? problems[0]!;
  const routes = problems.flatMap((problem) => problem.routes ?? []);
  return routes.length === 0 ? main : joined(main, routes);
}

/**
 * A route may fail over to a target whose health is not checked here. That is no proof of an improvement, so each
 * receiver keeps the severity that it was told, up to that of `worst`: the finding if the failover fails too.
 */
function notImproved(finding: AlertFinding, worst: AlertFinding, alert: StoredAlert | undefined): AlertFinding {
  const wanted = new Map(finding.wanted);
  for (const { Receiver, Severity } of alert?.Told ?? []) {
    const most = worst.wanted.get(Receiver);
    const kept = rankOf(most) < rankOf(Severity) ? most : Severity;
    if (rankOf(kept) > rankOf(wanted.get(Receiver))) wanted.set(Receiver, kept!);
  }
  return { ...finding, wanted };
}

/** True if the service's problem is reported as that of a failed node instead. That is no recovery. */
const isHidden = (service: CatalogGroup): boolean =>
  service.instances.some(({ status, checks }) => status === "hit" && checks.length > 0) ||
  (service.counts.hit > 0 && outOf(service) === sizeOf(service));

/** Null if the receiver wants all services. */
type Pattern = ((service: string) => boolean) | null;

const patternOf = ({ services }: ReceiverConfig): Pattern => (services.length === 0 ? null : nameMatcher(services));

function findingOf(problem: HealthProblem, patterns: ReadonlyMap<ReceiverConfig, Pattern>): AlertFinding {
  const { name, view, summary, status, instances, outages, routes = [] } = problem;
  const isNode = view === "nodes";
  const services = isNode ? instances.map(({ service }) => service) : [name];
  const wanted = wantedBy([...patterns.keys()], (receiver) => {
    const pattern = patterns.get(receiver);
    const isOwn = (service: string): boolean => pattern?.(service) ?? true;
    if (outages.some(isOwn)) return "outage";
    if (pattern === null || services.some(isOwn)) return status === "warning" ? "warning" : "critical";
    // This receiver did not ask for the service. It is told only if requests to its own services are routed there.
    const own = routes.filter(({ Routed }) => Routed.some(isOwn));
    return own.length === 0 ? "" : own.some(({ State }) => State === "failing") ? "critical" : "warning";
  });
  const failing = isNode ? [] : instances.filter((instance) => instance.status !== "maintenance");
  return {
    Kind: isNode ? "node" : "service",
    Name: name,
    Summary: plain(sentencesOf(problem)),
    Headline: plain(`${name} ${summary.split(", so ")[0]}.`),
    Instances: failing.slice(0, INSTANCES_MAX).map(({ node, id }) => [node, id]),
    wanted,
    problem,
    // A deployment has one new instance after another fail for a while, so only the same instance counts again.
    causes:
      outages.length > 0
        ? ["outage"]
        : failing.length === 0
          ? [status]
          : failing.slice(0, CAUSES_MAX).map(({ key }) => `${status} ${key}`),
  };
}
