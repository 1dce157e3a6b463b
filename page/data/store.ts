// The live data that several views share.
import { computed, effect } from "@preact/signals";
import { CatalogBuilder, type CatalogRow, type CheckRow, worstFirst } from "../../src/causes/catalog.ts";
import { type ChangesRow, timeOf } from "../../src/causes/changes.ts";
import {
  failingSinceMs,
  isObjectItself,
  isOpen,
  type NodeDump,
  rowsOfNode,
  type SinceRow,
  troubleSinceMs,
} from "../../src/causes/overview.ts";
import { byUrgency, problemsOf } from "../../src/causes/problems.ts";
import { marked, withRoutes } from "../../src/causes/routes.ts";
import { ReceivedHistory } from "../model/journal.ts";
import { NewChecks } from "../model/new-checks.ts";
import { agent, isObject } from "./agent.ts";
import { PageFeed } from "./feed.ts";
import { retarget, use } from "./live.ts";
import { doubtRights } from "./rights.ts";
import { followRoutes, routeProblems } from "./route-health.ts";

const builder = new CatalogBuilder();
const newChecks = new NewChecks(builder, () => catalogFeed.receive([]));
const catalogFeed: PageFeed<CatalogRow> = new PageFeed<CatalogRow>({
  of: "internal/ui/nodes?flat",
  poll: {
    path: "internal/ui/nodes",
    rows: (node: NodeDump) => rowsOfNode(node).map((row, at) => [`${at}/${node.Node}`, row]),
  },
  changed(before, after) {
    if (!isObjectItself(agent.value, after ?? before)) newChecks.change(before, after);
  },
});
const stored = computed(() => ({ ...catalogFeed.state.value, ...builder.read() }));
export const catalog = computed(() => ({
  ...stored.value,
  services: marked(stored.value.services, routeProblems.value),
}));
export const services = computed(() => worstFirst(catalog.value.services.values()));
export const nodes = computed(() => worstFirst(catalog.value.nodes.values()));

/** False on a Worker without attached agents. Nobody there resolves DNS names, or runs an agent's commands. */
export const hasMachines = computed(
  () =>
    !agent.value?.Sleeps ||
    nodes.value.some(({ name, checks }) => !isObject(name) && checks.some(({ CheckID }) => CheckID === "serfHealth")),
);

/** How many rows of the journal to read. The first view takes few, because the network may be bad. */
const DEPTHS = [400, 2000, 10_000];
let depth = 0;
let isCut = false;
const journalPath = (): string => `changes?limit=${DEPTHS[depth]}&fold`;

const history = new ReceivedHistory();
const journalFeed = new PageFeed<ChangesRow>({
  of: journalPath(),
  apply(changes, whole) {
    if (whole) {
      history.reset(Date.parse(whole.Begins?.Time ?? ""));
      isCut = whole.Earlier ?? changes.length === DEPTHS[depth];
    }
    for (const { Value: row } of changes)
      if (!(row!.Kind === "node" ? isObject(row!.Key) : isObjectItself(agent.value, row!.After ?? row!.Before)))
        history.add(row!);
  },
});

const canReadOlder = (): boolean => isCut && depth + 1 < DEPTHS.length;

/** Whether the server may have older rows than the page has read, and how to read them if it can. */
export const olderChanges = (): { isCut: boolean; readOlder: (() => void) | undefined } => ({
  isCut: isCut || history.hasDropped,
  readOlder: canReadOlder() ? readOlderChanges : undefined,
});

function readOlderChanges(): void {
  if (!canReadOlder()) return;
  depth++;
  isCut = false;
  retarget(journalFeed, journalPath());
}

/** Never loaded from a Consul, which keeps no journal. */
export const journal = computed(() => ({ ...journalFeed.state.value, history }));
export const hasJournal = computed(() => journal.value.isLoaded);
/** If the server has older rows than the page: when the page's oldest was written. */
export const oldestHeldMs = computed(() => {
  const [oldest] = journal.value.history.rows;
  return oldest && olderChanges().isCut ? timeOf(oldest) : undefined;
});
export const lastChangeMs = (kind: string, name: string): number | undefined =>
  journal.value.history.lastMs(kind, name);

/** The server remembers when a check began to fail for longer than it keeps the row. */
const sinceFeed = new PageFeed<SinceRow>({ of: "health/since" });

export function statusSinceMs(check: CheckRow): number | undefined {
  const key = `${check.Node}/${check.CheckID}`;
  if (check.Status === "passing") return lastChangeMs("check", key);
  return failingSinceMs(check, sinceFeed.state.value.rows.get(key));
}

const problemSinceMs = (check: CheckRow): number | undefined =>
  troubleSinceMs(check, sinceFeed.state.value.rows.get(`${check.Node}/${check.CheckID}`));

export const problems = computed(() =>
  withRoutes(problemsOf(stored.value, problemSinceMs), routeProblems.value).sort(byUrgency),
);
export const openProblems = computed(() => problems.value.filter(isOpen));

export interface SignIn {
  ID: string;
  Name: string;
  Node: string;
  TTL: string;
  Behavior: string;
  OutlivesNode?: boolean;
}
export const sessionFeed = new PageFeed<SignIn>({
  of: "session/list",
  poll: { path: "session/list", rows: (session: SignIn) => [[session.ID, session]] },
});

const RECENT_MS = 3_600_000;

/** Starts the feeds that every view needs. */
export function followDatacenter(): void {
  for (const feed of [catalogFeed, sinceFeed, journalFeed]) use(feed, 1);
  followRoutes();
  // ACLs filter lists silently, so what comes or goes may mean that the token has changed.
  let size = 0;
  stored.subscribe(({ services, nodes }) => {
    if (services.size + nodes.size !== size && size > 0) doubtRights();
    size = services.size + nodes.size;
  });
  // Read further back if a recent problem is older than the first rows, to find what changed before it.
  effect(() => {
    const { beginsMs } = journal.value.history;
    const isBeyond = openProblems.value.some(
      ({ sinceMs = 0 }) => sinceMs > Date.now() - RECENT_MS && sinceMs < beginsMs,
    );
    if (depth === 0 && isBeyond) readOlderChanges();
  });
}
