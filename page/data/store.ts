// The live data that several views share.
import { computed } from "@preact/signals";
import {
  CatalogBuilder,
  type CatalogRow,
  type CheckRow,
  type NodeRow,
  type ServiceRow,
  worstFirst,
} from "../model/catalog.ts";
import { History, type JournalRow } from "../model/changes.ts";
import { problemsOf } from "../model/problems.ts";
import { Feed } from "./feed.ts";

type NodeDump = NodeRow & { Services: ServiceRow[] | null; Checks: CheckRow[] | null };

const builder = new CatalogBuilder();
export const catalogFeed = new Feed<CatalogRow>({
  of: "internal/ui/catalog",
  poll: {
    path: "internal/ui/nodes",
    rows: ({ Services, Checks, ...node }: NodeDump) =>
      [node, ...(Services ?? []).map((service) => ({ ...service, Node: node.Node })), ...(Checks ?? [])].map(
        (row, at) => [`${at}/${node.Node}`, row],
      ),
  },
  changed: (before, after) => builder.change(before, after),
});
export const catalog = computed(() => ({ ...catalogFeed.state.value, ...builder.read() }));
export const services = computed(() => worstFirst(catalog.value.services.values()));
export const nodes = computed(() => worstFirst(catalog.value.nodes.values()));

const history = new History();
export const journalFeed = new Feed<JournalRow>({
  of: "changes",
  apply(changes, isWhole) {
    if (isWhole) history.reset();
    for (const row of changes) history.add(row as JournalRow);
  },
});
/** Never loaded from a Consul, which keeps no journal. */
export const journal = computed(() => ({ ...journalFeed.state.value, history }));
export const hasJournal = computed(() => journal.value.isLoaded);
export const lastChangeMs = (kind: string, name: string): number | undefined =>
  journal.value.history.lastMs(kind, name);

export const problems = computed(() =>
  problemsOf(catalog.value, ({ Node, CheckID }) => lastChangeMs("check", `${Node}/${CheckID}`)),
);
/** Maintenance is listed with the problems, but is not one. */
export const openProblems = computed(() => problems.value.filter(({ status }) => status !== "maintenance"));

export interface Session {
  ID: string;
  Name: string;
  Node: string;
  TTL: string;
  Behavior: string;
}
export const sessionFeed = new Feed<Session>({
  of: "session/list",
  poll: { path: "session/list", rows: (session: Session) => [[session.ID, session]] },
});
