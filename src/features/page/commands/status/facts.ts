// Reads what `status` needs, in the same few requests however large the catalog is. Only the catalog must answer.
import type { CatalogRow } from "../../../../causes/catalog.ts";
import type { ChangesRow } from "../../../../causes/changes.ts";
import { type AgentKind, type NodeDump, rowsOfNode } from "../../../../causes/overview.ts";
import type { Health } from "../../../../causes/servers.ts";
import type { CommandClient } from "../../../../client/command-client.ts";
import { ClientError, type Read, type ReadOptions } from "../../../../client/transport.ts";
import type { AlertStatus } from "../../../../types/alerts.ts";
import { errorMeans } from "../../../../types/error-phrases.ts";
import type { FailingCheck, JournalKind } from "../../../../types/journal.ts";
import type { RouteHealth } from "../../../../types/route-health.ts";

/** How long the agent may be silent. It is longer than an agent holds a request while there is no leader. */
const SILENCE_MS = 15_000;
const JOURNAL_ROWS = 400;
/** The leader gives the agents of a restored catalog this long to join. */
const RESTORED = "1m";

/** A reply, `lacking` if the agent has no such route, as with Consul, or `failed`. */
export type Extra<T> = T | "lacking" | "failed";

/** The reply, or undefined. */
export const known = <T extends object>(extra: Extra<T>): T | undefined =>
  typeof extra === "string" ? undefined : extra;

/** What the agent has said. */
export interface StatusFacts {
  readonly rows: readonly CatalogRow[];
  readonly hasLeader: boolean;
  /** ACLs hide rows, or may do so. */
  readonly isPartial: boolean;
  readonly agent: Extra<AgentKind>;
  readonly failing: Extra<FailingCheck[]>;
  readonly journal: Extra<ChangesRow[]>;
  /** The journal's rows about checks, which reach further back. */
  readonly checkRows: readonly ChangesRow[];
  /** A snapshot was restored within `RESTORED`. Only a token with operator:read or acl:read is told. */
  readonly isRestored: boolean;
  readonly routes: Extra<RouteHealth>;
  readonly alerts: Extra<AlertStatus>;
  readonly servers: Extra<Health>;
  /** The registered names. They are read only if the wanted one is not among them. */
  readonly names: readonly string[];
}

const extra = <T>(reading: Promise<T>): Promise<Extra<T>> =>
  reading.catch((error: unknown) => (error instanceof ClientError && error.status === 404 ? "lacking" : "failed"));

/** With a `name`, the rows are only that service's, with their nodes. @throws ClientError */
export async function readFacts(
  client: CommandClient,
  name: string | undefined,
  reads: ReadOptions,
): Promise<StatusFacts> {
  const options = { ...reads, silenceMs: SILENCE_MS };
  // Without a leader, an agent would hold each read for seconds. Asking for the leader first avoids that wait.
  const leader = await client.transport.read<string>("status/leader", { silenceMs: SILENCE_MS });
  try {
    if (leader.value !== "") return await readAll(client, name, options, true);
  } catch (error) {
    if (!errorMeans(error, "no-leader")) throw error;
  }
  return readAll(client, name, { ...options, consistency: "stale" }, false);
}

async function readAll(
  client: CommandClient,
  name: string | undefined,
  given: ReadOptions,
  hasLeader: boolean,
): Promise<StatusFacts> {
  const { transport, changes, history } = client;
  const over = new AbortController();
  const options = { ...given, signal: over.signal };
  const get = <T>(path: string): Promise<Extra<T>> =>
    extra(transport.read<T>(path, options).then(({ value }) => value));
  // An unhealthy cluster answers 429, with the same body.
  const readServers = async (): Promise<Health> =>
    JSON.parse(
      (await transport.ask({ method: "GET", path: "operator/autopilot/health", options, outcomes: [429] })).text,
    );
  const recent = (...kinds: JournalKind[]): Promise<Extra<ChangesRow[]>> =>
    extra(changes.recent({ ...options, kinds, limit: JOURNAL_ROWS }) as Promise<ChangesRow[]>);
  const [catalog, mayRead, agent, failing, journal, restores, routes, alerts, servers] = await Promise.all([
    readRows(client, name, options),
    mayReadAll(client, name, options),
    get<AgentKind>("internal/ui/self"),
    extra(changes.failing(options)),
    recent("kv", "config", "service", "check"),
    extra(history.all({ ...options, kinds: ["restore"], since: RESTORED, limit: 1 })),
    get<RouteHealth>("routes/health"),
    hasLeader ? get<AlertStatus>("alerts") : ("failed" as const),
    hasLeader && name === undefined ? extra(readServers()) : ("failed" as const),
  ]).catch((error: unknown) => {
    over.abort();
    throw error;
  });
  const isMissing = name !== undefined && catalog.value.length === 0;
  const names = isMissing ? Object.keys(known(await get<object>("catalog/services")) ?? {}) : [];
  // Many writes of keys may have pushed the rows about checks out of the limit, so those are then read separately.
  const isCrowded = (known(journal) ?? []).filter(({ Kind }) => Kind === "kv").length >= JOURNAL_ROWS / 2;
  const checkRows = known(isCrowded ? await recent("check") : journal) ?? [];
  return {
    rows: catalog.value,
    hasLeader: hasLeader && (given.consistency !== "stale" || catalog.knownLeader),
    isPartial: catalog.filteredByAcls || !mayRead,
    agent,
    failing,
    journal,
    checkRows,
    isRestored: !!known(restores)?.value.Rows.length,
    routes,
    alerts,
    servers,
    names,
  };
}

async function readRows(
  { transport, health }: CommandClient,
  name: string | undefined,
  options: ReadOptions,
): Promise<Read<CatalogRow[]>> {
  if (name === undefined) {
    const read = await transport.read<NodeDump[] | null>("internal/ui/nodes", options);
    return { ...read, value: (read.value ?? []).flatMap(rowsOfNode) };
  }
  const read = await health.service(name, options);
  const seen = new Set<string>();
  const value = read.value.flatMap(({ Node, Service, Checks }): CatalogRow[] => {
    const instance = { ...Service, Node: Node.Node };
    // Each entry repeats its node, and that node's checks.
    if (seen.has(Node.Node)) return [instance, ...Checks.filter(({ ServiceID }) => ServiceID !== "")];
    seen.add(Node.Node);
    return [Node, instance, ...Checks];
  });
  return { ...read, value };
}

/** A request without a token is not told that rows were hidden, and an old Consul tells nobody. */
function mayReadAll({ transport }: CommandClient, name: string | undefined, options: ReadOptions): Promise<boolean> {
  const questions = [
    { Resource: "service", Segment: name ?? "", Access: "read" },
    { Resource: "node", Segment: "", Access: "read" },
  ];
  return transport.write<{ Allow: boolean }[]>("POST", "internal/acl/authorize", options, {}, questions).then(
    (answers) => answers.every(({ Allow }) => Allow),
    (error: unknown) => errorMeans(error, "acls-disabled"),
  );
}
