// What the web UI's first view and the command `status` say about a whole datacenter.
import type { FailingCheck } from "../types/journal.ts";
import type { RouteProblem } from "../types/route-health.ts";
import {
  type CatalogRow,
  type CheckRow,
  type CatalogGroup,
  isFailure,
  type NodeRow,
  type ServiceRow,
  tagsOf,
} from "./catalog.ts";
import type { HealthProblem } from "./problems.ts";
import { count, someOf } from "./words.ts";

/** An item of /v1/internal/ui/nodes. */
export type NodeDump = NodeRow & { Services: Omit<ServiceRow, "Node">[] | null; Checks: CheckRow[] | null };

/** The node, its instances and its checks. */
export const rowsOfNode = ({ Services, Checks, ...node }: NodeDump): CatalogRow[] => [
  node,
  ...(Services ?? []).map((service) => ({ ...service, Node: node.Node })),
  ...(Checks ?? []),
];

/** The fields of /v1/internal/ui/self that show whether the agent is a Worker, and which node it is. */
export interface AgentKind {
  Datacenter: string;
  Node?: string;
  Sleeps: boolean;
}

/** Whether a node is the Durable Object of a Worker. It is no machine, so its address and Serf check mean nothing. */
export const isObjectOf = (agent: AgentKind | null, node: string | undefined): boolean =>
  !!agent?.Sleeps && node === (agent.Node ?? `${agent.Datacenter}-object`);

/** A Worker registers itself as a node with the service "consul", at an address and a port where nothing listens. */
export const isObjectItself = (agent: AgentKind | null, row?: Partial<ServiceRow & CheckRow> | null): boolean =>
  isObjectOf(agent, row?.Node) && (row?.ID === "consul" || row?.CheckID === "serfHealth");

/** Whether nothing but the servers' own service is registered. */
export const hasNoOwnService = (services: readonly CatalogGroup[]): boolean =>
  services.every(({ name }) => name === "consul");

/** A row of /v1/watch/health/since. */
export type SinceRow = Pick<FailingCheck, "Since" | "TroubleSince"> & { readonly Status: string };

/**
 * When a failing check got its status. Undefined if the row is missing, or is about another status than the check has.
 */
export const failingSinceMs = ({ Status }: CheckRow, row: SinceRow | undefined): number | undefined =>
  row?.Since && row.Status === Status ? Date.parse(row.Since) : undefined;

/** When the trouble began that the check is part of. That is the age of a problem. */
export const troubleSinceMs = (check: CheckRow, row: SinceRow | undefined): number | undefined =>
  failingSinceMs(check, row?.TroubleSince === undefined ? row : { ...row, Since: row.TroubleSince });

/** Maintenance and new instances are listed with the problems, but are none. */
export const isOpen = ({ status }: HealthProblem): boolean => isFailure(status);

/**
 * "2 problems".
 * @param isSure false if something could not be checked.
 * @param stopped the number of services that get no traffic. Without a problem, maintenance has done that.
 */
export function headlineOf(open: number, isSure: boolean, stopped: number): string {
  if (open > 0) return count(open, "problem");
  if (stopped > 0) return `${count(stopped, "service gets", "services get")} no traffic`;
  return isSure ? "No problems" : "No known problems";
}

/** ACLs filter lists silently. */
export const MAY_BE_HIDDEN = "Your token cannot read all services and nodes, so some may be missing here.";

/** The services whose routes are in a state, as a phrase. Empty if there are none. */
export function routedWith(routes: readonly RouteProblem[], state: RouteProblem["State"]): string {
  const rows = routes.filter(({ State }) => State === state);
  return someOf([...new Set(rows.flatMap(({ Routed }) => Routed))], "services");
}

/** What a list of services says beside one: its routes' trouble, its dead nodes, or else its tags. */
export function remarkOn(service: CatalogGroup, gap: string): string {
  if (service.routeNote) return service.routeNote;
  const lost = new Set(service.instances.filter(({ status }) => status === "hit").map(({ node }) => node));
  return lost.size > 0
    ? `${someOf([...lost])} ${lost.size > 1 ? "are" : "is"} down`
    : tagsOf(service).slice(0, 20).join(gap);
}
