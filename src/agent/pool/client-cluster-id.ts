// A client agent's cluster id. It is learned from the servers, stored in the data directory and advertised in a tag. If
// a saved address now belongs to another cluster, that cluster refuses the agent, which falls back to `retry_join`. The
// id is cleared when all known agents refuse this one, or after two minutes without a server.
import type { MemberView, Tags } from "../../gossip/types.ts";
import type { Timer } from "../../host/timers.ts";
import type { Random } from "../../util/random.ts";
import type { AgentBasics } from "../agent-options.ts";
import { CLUSTER_TAG, ClusterId } from "./cluster-id.ts";
import { formerServerAddresses } from "./known-servers.ts";
import type { LanPools } from "./choose-lan-pool.ts";
import type { Logger } from "../telemetry/logger.ts";
import { DEV_TAG, memberTags, serverTags } from "./member-tags.ts";
import { clientPauseMs, ServerSeeker } from "./rejoin-without-server.ts";

/** The parts of the agent that `ClientCluster` uses. */
export interface ClusteredAgent extends AgentBasics {
  readonly log: Logger;
  readonly lan: LanPools;
  readonly random: Random;
  readonly moreTags: ReadonlyMap<string, string>;
}

const ALONE_MS = 120_000;

/** Tracks a client agent's cluster id and reconnects it to its servers. */
export class ClientCluster {
  readonly #agent: ClusteredAgent;
  readonly #id: ClusterId;
  readonly #seeker: ServerSeeker;
  #timer: Timer | null = null;

  /** @param isFound reports whether a server is available. */
  constructor(agent: ClusteredAgent, isFound: () => boolean) {
    this.#agent = agent;
    const { platform, timers, log, lan, config } = agent;
    this.#id = new ClusterId({
      blobs: platform.blobs,
      // The pool may have stopped.
      changed: () => void lan.pool.setTags(this.#tags).catch(() => {}),
      failed: (error) => log.error("failed to write the cluster's id", { error }),
    });
    this.#seeker = new ServerSeeker({
      timers,
      isFound,
      seek: () => lan.seek([...formerServerAddresses(lan.serverMembers), ...config.retryJoin.addresses]),
      turnedAway: () => this.#forget("all known agents refuse it"),
      pauseMs: () => clientPauseMs(lan.size, agent.random),
    });
  }

  /** This agent's member tags. */
  get #tags(): Tags {
    const tags = memberTags(this.#agent.config, this.#agent.moreTags);
    if (this.#id.value !== "") tags[CLUSTER_TAG] = this.#id.value;
    return tags;
  }

  /** Loads the stored id and starts looking for servers. Returns the tags, unless they are the configured ones. */
  async start(): Promise<Tags | undefined> {
    await this.#id.load();
    this.lost();
    if (this.#id.value === "") return this.#agent.moreTags.size === 0 ? undefined : this.#tags;
    this.#sync();
    return this.#tags;
  }

  /** Called when no server is available. */
  lost(): void {
    this.#seeker.lost();
  }

  /** Called when a server joins, leaves, fails or changes its tags. */
  serversChanged(): void {
    // A leaf only ever joins its anchor, so it needs no cluster id.
    if (this.#agent.lan.gossip !== null) this.#sync();
  }

  #sync(): void {
    const { timers, lan } = this.#agent;
    const isServer = (member: MemberView): boolean => member.status === "alive" && serverTags(member) !== null;
    const servers = lan.serverMembers.filter(isServer);
    if (servers.length > 0) {
      timers.cancel(this.#timer);
      // A cluster in memory ends with its servers. Its id would only make them wait for it after their restart.
      const lasting = servers.filter(({ tags }) => tags[DEV_TAG] !== "memory");
      const [said] = lasting.flatMap(({ tags }) => tags[CLUSTER_TAG] ?? []).sort();
      if (said !== undefined && said !== this.#id.value) this.#id.take(said);
    } else if (this.#timer?.pending !== true)
      this.#timer = timers.after(ALONE_MS, () => this.#forget("no server was seen for two minutes"));
  }

  #forget(why: string): void {
    if (this.#id.value === "") return;
    this.#agent.log.warn("this client's cluster is gone: it may now join another with the same datacenter name", {
      why,
    });
    this.#id.take("");
  }

  stop(): void {
    this.#seeker.stop();
    this.#agent.timers.cancel(this.#timer);
  }
}
