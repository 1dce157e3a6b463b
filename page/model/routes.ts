// A service's discovery chain as a list of routes in words, and what its clients have accepted.
import { entry } from "../../src/causes/catalog.ts";
import type {
  ChainTarget,
  DiscoveryChain,
  HeaderEdits,
  ResolverNode,
  RouteDestination,
  ServiceRoute,
} from "../../src/types/discovery-chain.ts";
import type { XdsProblem, XdsServiceClient, XdsServiceStatus } from "../../src/types/xds.ts";
import { conditionsOf, requestsText } from "./requests.ts";
import { byName, count, numbers, someOf } from "./words.ts";

/** A share of a route's requests. The first target gets it, and the others are its failover. */
interface Share {
  readonly percent: number;
  readonly targets: readonly ChainTarget[];
  readonly note: string;
}

export interface PageRoute {
  readonly requests: string;
  readonly conditions: string;
  readonly shares: readonly Share[];
  /** Its timeouts, retries and changes to requests. */
  readonly note: string;
}

const sentences = (...all: unknown[]): string => all.filter(Boolean).join(" ");

/** Values are left out, because they may be credentials. */
function editsText({ RequestHeaders, ResponseHeaders }: HeaderEdits = {}): string {
  return sentences(
    ...[RequestHeaders, ResponseHeaders].map((edits, at) => {
      const names = [...Object.keys({ ...edits?.Add, ...edits?.Set }), ...(edits?.Remove ?? [])];
      return names.length && `Changes ${someOf(names)} in the ${at ? "response" : "request"}'s headers.`;
    }),
  );
}

function actionText(to: RouteDestination): string {
  const causes = [to.RetryOnConnectFailure && "connect-failure", to.RetryOn, to.RetryOnStatusCodes].flat();
  const on = causes.filter(Boolean).join(", ");
  return sentences(
    to.PrefixRewrite && `Rewrites the matched path to ${to.PrefixRewrite}.`,
    to.RequestTimeout && `Times out after ${to.RequestTimeout}.`,
    to.IdleTimeout && `Times out when idle for ${to.IdleTimeout}.`,
    (on || to.NumRetries) &&
      `Retries up to ${count(to.NumRetries || 1, "time")}${on ? ` on ${on}` : ", but only in edge clients, because it names no condition"}.`,
    editsText(to),
  );
}

/** The routes in the order in which they are tried. The last one matches everything. */
export function routesOf({ StartNode, Nodes, Targets, Protocol }: DiscoveryChain): PageRoute[] {
  const start = Nodes[StartNode]!;
  // A resolver's timeout applies only if no router or splitter comes before it.
  const nanoseconds = (start as Partial<ResolverNode>).Resolver?.RequestTimeout;
  const only: ServiceRoute = { Destination: { RequestTimeout: nanoseconds ? `${nanoseconds / 1e9}s` : "" } };
  const steps = start.Type === "router" ? start.Routes : [{ Definition: only, NextNode: StartNode }];
  return steps.map(({ Definition: { Match, Destination = {} }, NextNode }, at) => {
    const next = Nodes[NextNode]!;
    const match = Match?.HTTP ?? {};
    const splits = next.Type === "splitter" ? next.Splits : [{ Definition: {}, Weight: 100, NextNode }];
    const conditions = conditionsOf(match);
    return {
      requests:
        at < steps.length - 1
          ? requestsText(match).replace(/^r/, "R") +
            (conditions.length ? `, on ${count(conditions.length, "condition")}` : "")
          : `All ${at ? "other " : ""}${Protocol === "tcp" ? "connections" : "requests"}`,
      conditions: conditions.join(" "),
      note: actionText(Destination),
      shares: splits.map((split) => {
        const { Target, Failover, ConnectTimeout } = (Nodes[split.NextNode] as ResolverNode).Resolver;
        return {
          percent: split.Weight,
          targets: [Target, ...(Failover?.Targets ?? [])].map((id) => Targets[id]!),
          note: sentences(
            ConnectTimeout !== "5s" && `Connecting times out after ${ConnectTimeout}.`,
            editsText(split.Definition),
          ),
        };
      }),
    };
  });
}

/** A row of `/v1/health/service`. */
export interface InstanceRow {
  Service: { Weights?: { Warning: number } };
  Checks: { Status: string }[];
}

/** How many instances get traffic. One that warns does, unless its weight is then 0 or the subset forbids it. */
export const healthyIn = (rows: readonly InstanceRow[], { Subset }: ChainTarget): number =>
  rows.filter(({ Service, Checks }) =>
    Checks.every(
      ({ Status }) =>
        Status === "passing" || (Status === "warning" && !Subset?.OnlyPassing && Service.Weights?.Warning !== 0),
    ),
  ).length;

export type RoutedClient = XdsServiceClient & { Node: string };

/** What the agents have reported, with what needs attention first. */
export function proxiesOf({ Agents, NotAsked }: XdsServiceStatus) {
  const rank = ({ State, Errors }: RoutedClient): number =>
    State === "rejected" ? 0 : Errors.length ? 1 : State === "pending" ? 2 : 3;
  const clients = Agents.flatMap(({ Node, Clients }) =>
    Clients.map((client): RoutedClient => ({ ...client, Node })),
  ).sort((a, b) => rank(a) - rank(b) || byName(a.Name, b.Name));
  // Every client of a service has the same problem with its rules.
  const problems = new Map<string, XdsProblem & { names: string[] }>();
  for (const { Name, Problems } of clients)
    for (const { Effect, Message: written } of Problems) {
      // The page counts routes from 1.
      const Message = written.replace(/: Routes\[(\d+)]\./, (_, at) => `, route ${+at + 1}: `);
      entry(problems, Message, () => ({ Effect, Message, names: [] })).names.push(Name);
    }
  const gap = (status: string, why: string): string => {
    const names = Agents.filter(({ Status }) => Status === status).map(({ Node }) => Node);
    return names.length ? `The clients on ${someOf(names, "nodes")} are unknown, because ${why}.` : "";
  };
  return {
    clients,
    omitted: Agents.reduce((sum, { Omitted }) => sum + Omitted, 0),
    problems: [...problems.values()].sort((a, b) => byName(a.Effect, b.Effect)),
    gaps: sentences(
      gap("no-answer", "the agent did not answer"),
      NotAsked && `The datacenter is too large to ask ${numbers(NotAsked)} more of its agents.`,
    ),
  };
}
