// The seam between the core and its optional features. The core never imports one: see src/features/DESIGN.md.
import type { Agent } from "../agent/agent.ts";
import type { Part } from "../agent/agent-part.ts";
import type { AgentConfig } from "../config/config-types.ts";
import type { AnyEndpoint } from "../rpc/request.ts";
import type { GuardedFeature } from "./gateway-guard.ts";
import type { Reply } from "./reply.ts";
import type { HttpRequest } from "./request.ts";
import type { RouteRow } from "./route-table.ts";
import type { WatchRoute } from "./watch/routes.ts";

/** What the core or a feature serves. */
export interface Api {
  readonly routes?: readonly RouteRow[];
  readonly watches?: readonly WatchRoute[];
  /** The queries, commands and actions that other agents may call by name. Each replaces an earlier one of its name. */
  readonly endpoints?: readonly AnyEndpoint[];
  /** The actions that any member of the LAN pool may call on any other. They return nothing. */
  readonly memberActions?: readonly AnyEndpoint[];
}

/** An optional part of the product. `O` holds the options of `createAgent` that only it reads. */
export interface Feature<O = object> extends Api, GuardedFeature {
  /**
   * More routes and endpoints, in a module of their own. An agent in a browser or a Worker starts without them, and
   * loads them on the first request that it does not know.
   */
  rest?(): Promise<readonly Api[]>;
  /** Checks its settings, before an agent is built and for `proconsul validate`. @throws OperationalError */
  validate?(config: AgentConfig): void | Promise<void>;
  /**
   * Runs when the agent is built, and before it starts. It may load more code first, and may add a part to the server.
   * @returns null if the agent has nothing to tell it.
   * @throws OperationalError to refuse the start.
   */
  attach?(agent: Agent, options: O): FeaturePart | null | Promise<FeaturePart | null>;
}

/** A feature on one agent. */
export interface FeaturePart extends Part {
  /** Returns the handler to use for a route, which may answer in the store's place. Called before its first request. */
  wrap?(row: RouteRow): RouteRow["handle"];
  /** Answers a request for a path outside the API. Returns null to leave it to the routes. */
  answer?(request: HttpRequest, path: string): Promise<Reply> | null;
}
