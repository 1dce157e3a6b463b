// The availability of a service or an instance over the last day and week. It starts from the present catalog, and goes
// backwards through the journal. "Taking back" a row means returning to the record as it was before that change.
import { type Rights, toRead } from "../../../acl/rights.ts";
import { seesNode, seesService } from "../../../endpoint/acl-filter.ts";
import { fold, keyOf } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import { CHECKS_TOPIC } from "../../../state/tables/checks.ts";
import { OperationalError } from "../../../types/error.ts";
import type { Availability } from "../../../types/availability.ts";
import type { HealthCheck, NodeService } from "../../../types/records.ts";
import { record, text } from "../../../util/shape-check.ts";
import { checkForm, onlySearches, type SearchEndpoint } from "../endpoints/journal-query.ts";
import { timeOf } from "../endpoints/journal-rows.ts";
import type { JournalEntry, JournalHead, JournalScan, JournalView } from "../journal/rows.ts";
import { type Blank, FirstResults } from "./first-results.ts";
import { partsOf, ServiceHealthTally } from "./service-health.ts";
import { Strip } from "./strip.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const WEEK_MS = 7 * DAY_MS;
/** The work of one pass over the journal. Passing over a row counts as 1. */
const WORK_MAX = 2_000_000;
/** The same limit in a Durable Object, which cannot pause a search to serve other requests. */
const STORED_WORK_MAX = 200_000;
const DECODE_WORK = 10;
/** Records of the present to take in between two pauses. */
const SLICE_RECORDS = 1000;

/** `node` and `id` name one instance. Both are "" for the whole service. */
export interface AvailabilityArgs {
  readonly service: string;
  readonly node: string;
  readonly id: string;
}

/** An answer, with what the gate needs to check it. */
export interface AvailabilityAnswer {
  readonly availability: Availability;
  /** The nodes whose instances were counted. */
  readonly nodes: readonly string[];
  /** Instances were left out, because the token may not read them. */
  readonly hasHidden: boolean;
}

const argsForm = record<AvailabilityArgs>({ service: text, node: text, id: text });

/** Sums cannot be filtered afterwards, so the search itself leaves out what the token may not read. */
export const historyAvailability: SearchEndpoint<AvailabilityArgs, AvailabilityAnswer> = {
  kind: "query",
  name: "history.availability",
  gateway: { route: "/v1/history/availability/*" },
  needs(args) {
    checkForm(argsForm(args));
    return [toRead("service", args.service), ...(args.node === "" ? [] : [toRead("node", args.node)])];
  },
  visible(answer, rights) {
    if (!answer.nodes.every((node) => seesNode(rights, node)))
      throw new OperationalError("permission-denied", "Permission denied: the token changed during the read");
    // A copy makes the gate report the answer as filtered.
    return answer.hasHidden ? { ...answer } : answer;
  },
  ...onlySearches,
  search: {
    withoutOldValues: (answer) => answer,
    run(journal, args, state, rights) {
      checkForm(argsForm(args));
      return availabilityOf(journal, args, state, rights, state.isStored ? STORED_WORK_MAX : WORK_MAX);
    },
  },
};

/** `journal` and `state` must be at the same index. Time beyond what `workMax` reaches is unknown. */
export async function availabilityOf(
  journal: JournalView,
  { service, node, id }: AvailabilityArgs,
  state: StateStore,
  rights: Rights,
  workMax: number,
): Promise<AvailabilityAnswer> {
  // Both are taken before the first pause.
  const present = state.serviceNodes(service).value;
  const catalog = state.catalogSnapshot(CHECKS_TOPIC).value;
  const nowMs = Math.floor(journal.nowMs);
  const only = node === "" ? null : keyOf(node, id);
  const nodes = new Map<string, string>();
  let hasHidden = false;
  /** Whether an instance counts. If so, its node is noted. */
  const counts = (key: string, instance: object | null): boolean => {
    if (instance === null || (only !== null && key !== only)) return false;
    const { Node, Service } = instance as NodeService;
    if (fold(Service) !== fold(service)) return false;
    const isVisible = seesNode(rights, Node) && seesService(rights, Service);
    if (isVisible) nodes.set(fold(Node), Node);
    else hasHidden = true;
    return isVisible;
  };

  const health = new ServiceHealthTally();
  let records = 0;
  const isDue = (): boolean => ++records % SLICE_RECORDS === 0;
  for (const { Service: instance } of present) {
    const key = keyOf(instance.Node, instance.ID);
    if (counts(key, instance)) health.setInstance(key, true);
    if (isDue()) await journal.pause();
  }
  // The first pass finds the nodes that the service has left, so that the second decodes no other node's checks.
  const first = await scanBack(journal, nowMs - WEEK_MS, workMax, {
    wants: ({ table, key }) => table === "services" && (only === null || key === only),
    take: ({ key, before, after }) => counts(key, before) || counts(key, after),
  });
  // Only an older row tells whether a check was waiting for its first result, so changes are applied after the scan.
  const steps: (() => void)[] = [];
  const firstResults = new FirstResults();
  const takeBackCheck = (key: string, before: HealthCheck | null, after: HealthCheck | null, atMs: number): void => {
    const blank = firstResults.takeBack(key, before, after, atMs);
    steps.push(checkStep(health, key, before, blank));
  };
  for (const name of nodes.keys()) {
    for (const check of catalog.checksOn(name)) {
      if (check.Status !== "passing") takeBackCheck(keyOf(name, check.CheckID), check, null, nowMs);
      if (isDue()) await journal.pause();
    }
    if (isDue()) await journal.pause();
  }

  const strips = [new Strip(nowMs, DAY_MS, HOUR_MS / 4), new Strip(nowMs, WEEK_MS, 2 * HOUR_MS)] as const;
  const countBackTo = (atMs: number): void => {
    steps.push(() => strips.forEach((strip) => strip.extend(Math.ceil(atMs), health.state, health.failing)));
  };
  const doubtCheck = (key: string, serviceId?: string): void => {
    firstResults.lose(key);
    steps.push(() => health.doubtCheck(key, serviceId));
  };
  const setInstance = (key: string, isRegistered: boolean, isUnknown: boolean): void => {
    steps.push(() => health.setInstance(key, isRegistered, isUnknown));
  };
  const matters = ({ table, key }: Pick<JournalHead, "table" | "key">): boolean =>
    (table === "checks" || table === "services") && nodes.has(partsOf(key)[0]);
  /** A record is thinned if the journal dropped some of its changes. For each, the index of the row before those. */
  const thinnedFrom = new Map<string, number>();
  const second = await scanBack(journal, first.sinceMs, workMax, {
    wants: matters,
    take({ table, key, index, atMs, before, after, isThinned }) {
      countBackTo(atMs);
      const isUnknown = isThinned === true && index > thinnedFrom.get(table + key)!;
      if (table === "services") setInstance(key, counts(key, before) || (isUnknown && counts(key, after)), isUnknown);
      else if (isUnknown) doubtCheck(key, ((before ?? after) as HealthCheck).ServiceID);
      else takeBackCheck(key, before as HealthCheck | null, after as HealthCheck | null, atMs);
    },
    thinned(span, end) {
      if (!matters(span)) return;
      thinnedFrom.set(span.table + span.key, span.first);
      if (span.last < end.index) return;
      // The span reaches the end of its file, so the row after the dropped ones may be missing too.
      countBackTo(Math.max(end.atMs, first.sinceMs));
      if (span.table === "services") steps.push(() => health.doubtInstance(span.key));
      else doubtCheck(span.key);
    },
  });
  countBackTo(second.sinceMs);
  for (const step of steps) {
    step();
    if (isDue()) await journal.pause();
  }
  const availability = {
    Now: timeOf(nowMs),
    KnownSince: timeOf(Math.min(nowMs, Math.ceil(second.sinceMs))),
    Truncated: first.isCut || second.isCut,
    Day: strips[0].finish(),
    Week: strips[1].finish(),
  };
  return { availability, nodes: [...nodes.values()], hasHidden };
}

/** The step keeps no record alive, because an output can be large. */
function checkStep(health: ServiceHealthTally, key: string, check: HealthCheck | null, blank?: Blank): () => void {
  const state = check && { CheckID: check.CheckID, Status: check.Status, ServiceID: check.ServiceID };
  return () => health.setCheck(key, state, blank?.isWait);
}

type Pass = Pick<JournalScan, "wants" | "thinned"> & { take(entry: JournalEntry): unknown };

/** Takes the wanted rows that are newer than `fromMs`. It returns the time after which it has seen them all. */
async function scanBack(
  journal: JournalView,
  fromMs: number,
  workMax: number,
  pass: Pass,
): Promise<{ sinceMs: number; isCut: boolean }> {
  let sinceMs = Math.max(fromMs, journal.start.atMs);
  let work = 0;
  let isCut = false;
  let isOver = false;
  await journal.scan({
    after: 0,
    until: journal.index,
    thinned: (span, end) => pass.thinned?.(span, end),
    wants(head) {
      isCut = head.atMs >= sinceMs && ++work > workMax;
      if (isCut) sinceMs = head.atMs;
      // Only `take` can end a scan. A row of the journal's first millisecond still tells how a check began.
      isOver = isCut || head.atMs < sinceMs;
      return isOver || pass.wants(head);
    },
    take(entry) {
      if (!isOver) pass.take(entry);
      work += DECODE_WORK;
      return !isOver;
    },
  });
  return { sinceMs, isCut };
}
