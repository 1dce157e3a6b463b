// The one difference between a server and a client agent, as the rest of the agent sees it.
import type { MemberEventKind, MemberView, Tags } from "../gossip/types.ts";
import type { Upstream } from "../rpc/route/route-dependencies.ts";
import type { Successor } from "../rpc/servers/which-cluster.ts";
import type { Server } from "../server/server.ts";
import type { Part } from "./agent-part.ts";
import type { Wan } from "./wan/wan.ts";

/** How long an agent keeps answering pending requests after it has handed over or left. */
export const LAST_ANSWERS_MS = 200;

/** The server role or the client role. */
export interface AgentRole extends Part {
  /** Both are null on a client agent. */
  readonly server: Server | null;
  readonly wan: Wan | null;
  readonly upstream: Upstream;
  /** On a client agent: the addresses of its cluster's servers, also of those that are not in the pool. */
  readonly rememberedServers?: readonly string[];
  /**
   * On a client agent: moves to a rebuilt cluster that replaces its own. False if one of its own servers still answers.
   */
  follow?(successor: Successor): Promise<boolean>;
  /** Loads the stored cluster id. Returns the member tags, unless they are the configured ones. */
  loadTags(): Promise<Tags | undefined>;
  /** Runs once the LAN pool has started. */
  open(): Promise<void>;
  /** Runs after `handOver` if the agent leaves, before the pools are told. */
  leave?(): Promise<void>;
  /** Runs last, once the pools and the local services have stopped. */
  close?(): void;
  memberChanged(event: MemberEventKind, member: MemberView): void;
  /** A hub has accepted this agent. */
  attached?(): void;
}
