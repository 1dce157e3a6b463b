// Turns the agent's replies (facts.ts) into the report that `proconsul status` prints, which is also its JSON. The
// `causes` code judges and words the problems, as it does for the web UI.
import { alertTrouble } from "../../../../causes/alert-trouble.ts";
import {
  type Catalog,
  CatalogBuilder,
  type CheckRow,
  type CatalogGroup,
  type InstanceOnNode,
  outOf,
  sizeOf,
  type Status,
  statusOfCheck,
  worstCheckFirst,
  worstFirst,
} from "../../../../causes/catalog.ts";
import { type ChangeLine, changeBefore, changeOf, changesStatus, leadOf, timeOf } from "../../../../causes/changes.ts";
import { expiredServices } from "../../../../causes/expired.ts";
import {
  failingSinceMs,
  hasNoOwnService,
  headlineOf,
  isObjectItself,
  isOpen,
  MAY_BE_HIDDEN,
  remarkOn,
  routedWith,
  troubleSinceMs,
} from "../../../../causes/overview.ts";
import {
  byUrgency,
  type HealthProblem,
  problemsOf,
  routeText,
  trafficSummary,
  withoutTraffic,
} from "../../../../causes/problems.ts";
import { concerns, marked, withRoutes } from "../../../../causes/routes.ts";
import { serverSummary } from "../../../../causes/servers.ts";
import { count, firstLine, numbers } from "../../../../causes/words.ts";
import type { RouteProblem } from "../../../../types/route-health.ts";
import { eitherOf, nearest } from "../../../../util/did-you-mean.ts";
import { shownOutput } from "../../../../util/secrets.ts";
import { known, type StatusFacts } from "./facts.ts";

/** In RFC 3339. Null if the servers do not know. */
type Since = string | null;

/** One cause of trouble, or of maintenance. */
export interface ProblemReport {
  Kind: "service" | "node";
  Name: string;
  Status: string;
  Summary: string;
  Since: Since;
  /** The services that it leaves without an instance that gets traffic. */
  Outages: readonly string[];
  Output: string;
  /** For a service without a healthy instance, why each gets no traffic. */
  Reasons: { Text: string; Output: string }[];
  /** Sentences about routes, and about the change just before. */
  Hints: string[];
  Instances: { ID: string; Node: string }[];
}

/** One instance, with its own checks and its node's. */
export interface InstanceReport {
  ID: string;
  Node: string;
  Address: string;
  Tags: readonly string[];
  Status: string;
  Checks: { CheckID: string; Name: string; Status: string; Since: Since; Notes: string; Output: string }[];
}

/** The output of `status -format=json`. */
export interface StatusReport {
  State: "ok" | "problems" | "unknown";
  Headline: string;
  /** Sentences about the whole, and about what could not be checked. */
  Notes: string[];
  Problems: ProblemReport[];
  Services: { Name: string; Status: string; Instances: number; Passing: number; Remark: string }[];
  /** Only for one service. */
  Instances?: InstanceReport[];
}

const TEXT_CHARS_MAX = 4096;

/** Hides secrets, and cuts a long text. It searches beyond the cut, which could remove the part that marks a secret. */
function shown(text: string): string {
  const safe = shownOutput(text.slice(0, 2 * TEXT_CHARS_MAX)).trim();
  return text.length > TEXT_CHARS_MAX
    ? `${safe.slice(0, TEXT_CHARS_MAX)}... (${count(text.length, "character")})`
    : safe;
}

const wordFor = (status: Status): string => (status === "hit" ? "node-critical" : status);
const timeText = (ms: number | undefined): Since => (ms === undefined ? null : new Date(ms).toISOString());

type SinceOf = (check: CheckRow) => number | undefined;

/** `name` is the service that was asked for, if any. */
export function reportOf(facts: StatusFacts, name: string | undefined, nowMs: number): StatusReport {
  const builder = new CatalogBuilder();
  const agent = known(facts.agent) ?? null;
  for (const row of facts.rows) if (!isObjectItself(agent, row)) builder.change(undefined, row);
  const catalog = builder.read();
  const since = sinceOf(facts, failingSinceMs);
  // Names ignore case, so one service may have several spellings.
  const names = name === undefined ? null : [name, ...catalog.services.keys()];
  const routes = (known(facts.routes)?.Problems ?? []).filter(
    ({ Service, Routed }) => names?.some((each) => each === Service || Routed.includes(each)) ?? true,
  );
  const problems = withRoutes(problemsOf(catalog, sinceOf(facts, troubleSinceMs)), routes)
    .filter((problem) => names?.some((each) => concerns(problem, each)) ?? true)
    .sort(byUrgency);
  const services = worstFirst(marked(catalog.services, routes).values());
  const changes = (known(facts.journal) ?? []).flatMap((row) => changeOf(row) ?? []);
  const instances = name === undefined ? null : worstFirst(services.flatMap((service) => service.instances));
  return {
    ...verdictOf(facts, name, { catalog, services, routes, open: problems.filter(isOpen).length, nowMs }),
    Problems: problems.map((problem) => problemReport(problem, changes)),
    Services: services.map((service) => ({
      Name: service.name,
      Status: wordFor(service.status),
      Instances: sizeOf(service),
      Passing: service.counts.passing,
      Remark: shown(remarkOn(service, " ")),
    })),
    ...(instances && { Instances: instances.map((instance) => instanceReport(instance, catalog, since)) }),
  };
}

function sinceOf({ failing, journal }: StatusFacts, timeIn: typeof failingSinceMs): SinceOf {
  const keyOf = ({ Node, CheckID }: Partial<CheckRow>): string => `${Node}/${CheckID}`;
  const rows = new Map(known(failing)?.map((row) => [keyOf(row), row]));
  const lastChanges = new Map(
    known(journal)
      ?.filter(changesStatus)
      .map((row) => [keyOf((row.After ?? row.Before)!), row]),
  );
  return (check) => {
    if (check.Status !== "passing") return timeIn(check, rows.get(keyOf(check)));
    const row = lastChanges.get(keyOf(check));
    return row?.After?.Status === "passing" ? timeOf(row) : undefined;
  };
}

interface Findings {
  readonly catalog: Catalog;
  readonly services: readonly CatalogGroup[];
  readonly routes: readonly RouteProblem[];
  readonly open: number;
  readonly nowMs: number;
}

/** The absence of problems counts as health only if there was something to see, and all of it could be seen. */
function verdictOf(
  facts: StatusFacts,
  name: string | undefined,
  { catalog, services, routes, open, nowMs }: Findings,
): Pick<StatusReport, "State" | "Headline" | "Notes"> {
  const { hasLeader, isPartial, isRestored } = facts;
  const alerts = known(facts.alerts);
  const servers = known(facts.agent)?.Sleeps ? undefined : known(facts.servers);
  // A service that has lost its last instance is in no list. Its alert remembers it, or else the journal.
  const isGone = (each: string): boolean =>
    name === undefined ? !catalog.services.has(each) : each === name && services.length === 0;
  const gone = (alerts?.Alerts ?? []).filter(
    ({ Kind, Name, Severity }) => Kind === "service" && Severity === "outage" && isGone(Name),
  );
  const expired = expiredServices(alerts?.State === "on" ? [] : facts.checkRows, nowMs).filter((each) =>
    isGone(each.name),
  );
  const unchecked = routedWith(routes, "unchecked");
  const ignored = routedWith(routes, "off");
  const isSure = !isPartial && !isRestored && !unchecked && known(facts.routes) !== undefined;
  const isEmpty = name === undefined ? hasNoOwnService(services) : services.length === 0;
  const isOut = name !== undefined && !isPartial && services.every((service) => outOf(service) === sizeOf(service));
  const meant = nearest(name ?? "", facts.names).filter((each) => each !== name);

  let Headline = headlineOf(open + expired.length, isSure, name === undefined ? withoutTraffic(catalog).length : 0);
  if (isEmpty && name !== undefined) Headline = isPartial ? "No instance is visible" : "Not registered";
  else if (open === 0 && gone.length > 0) Headline = count(gone.length, "open alert");
  else if (open + expired.length === 0 && isEmpty)
    Headline = isPartial ? "No services are visible" : "No services are registered";
  else if (open === 0 && isOut) Headline = "In maintenance";
  if (!hasLeader) Headline = "No cluster leader";

  const Notes = [
    !hasLeader && 'This is what one server last knew, and it may be outdated. "proconsul doctor" says why.',
    isRestored &&
      "A snapshot was just restored. For up to a minute, nodes and URLs may show the health that they had in it.",
    meant.length > 0 && `Did you mean ${eitherOf(meant)}?`,
    !isEmpty && (name === undefined ? trafficSummary(catalog) : passingSummary(services)),
    ...gone.map(({ Summary }) => `An alert is open: ${shown(Summary)}`),
    ...expired.map((each) =>
      shown(`${each.name} has no instance left. The last one failed and expired: ${firstLine(each.output)}`),
    ),
    isPartial && `${MAY_BE_HIDDEN} It needs service:read and node:read.`,
    servers && serverSummary(servers),
    unchecked && `Some routes of ${unchecked} could not be checked.`,
    !known(facts.routes) && !isEmpty && "Routes could not be checked.",
    ignored && `The routes of ${ignored} have no effect. Set connect { enabled = true } on the servers.`,
    alerts && alertTrouble(alerts),
  ].filter((note): note is string => !!note);
  const isBad = open + gone.length + expired.length > 0 || isOut || !hasLeader;
  const isBlind = isEmpty || isPartial || facts.routes === "failed";
  return {
    State: isBad ? "problems" : isBlind ? "unknown" : "ok",
    Headline: name === undefined ? Headline : `${name}: ${Headline}`,
    Notes,
  };
}

function passingSummary(services: readonly CatalogGroup[]): string {
  const instances = services.flatMap((service) => service.instances);
  const passing = instances.filter(({ status }) => status === "passing").length;
  return `${numbers(passing)} of ${count(instances.length, "instance")} passing.`;
}

function problemReport(problem: HealthProblem, changes: readonly ChangeLine[]): ProblemReport {
  const { view, name, status, summary, effect, reasons, output, instances, sinceMs, outages, routes = [] } = problem;
  const change = changeBefore(problem, changes);
  return {
    Kind: view === "nodes" ? "node" : "service",
    Name: name,
    Status: wordFor(status),
    Summary: shown(`${name} ${summary}.${effect && ` ${effect}`}`),
    Since: timeText(sinceMs),
    Outages: outages,
    Output: shown(output),
    Reasons: reasons.map((reason) => ({ Text: shown(`${reason.text}.`), Output: shown(reason.output) })),
    Hints: [
      ...routes.map((route) => `${routeText(problem, route)} ${route.Remedy}`.trim()),
      ...(change ? [`${leadOf(change, sinceMs!)} ${change.title} ${change.text}.`] : []),
    ],
    Instances: instances.map(({ id, node }) => ({ ID: id, Node: node })),
  };
}

function instanceReport(instance: InstanceOnNode, { nodes }: Catalog, since: SinceOf): InstanceReport {
  const { id, node, address, tags, status, checks } = instance;
  return {
    ID: id,
    Node: node,
    Address: shown(address),
    Tags: tags.map(shown),
    Status: wordFor(status),
    Checks: [...checks, ...nodes.get(node.toLowerCase())!.checks].sort(worstCheckFirst).map((check) => ({
      CheckID: check.CheckID,
      Name: shown(check.Name),
      Status: statusOfCheck(check),
      Since: timeText(since(check)),
      Notes: shown(check.Notes ?? ""),
      Output: shown(check.Output),
    })),
  };
}
