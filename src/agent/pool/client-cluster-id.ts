// Which cluster a client belongs to: that of its servers, kept in its data directory and told in a tag as they do. Addresses that it
// remembers may be another cluster's by now, which then refuses it, and it goes on to those of `retry_join`. It forgets its cluster
// when that is not there any more: when all whom it knows refuse it, or when it has seen no server for two minutes.
import type { AgentConfig } from "../../config/config-types.ts";
import type { MemberView, Tags } from "../../gossip/types.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import { CLUSTER_TAG, ClusterId } from "./cluster-id.ts";
import { serversOfBefore } from "./known-servers.ts";
import type { LanPools } from "./choose-lan-pool.ts";
import type { Logger } from "../telemetry/logs.ts";
import { memberTags, serverTags } from "./member-tags.ts";
import { ServerSeeker } from "./server-seeker.ts";

/** What of its agent it uses. */
export interface ClusteredAgent {
  readonly config: AgentConfig;
  readonly platform: Platform;
  readonly timers: Timers;
  readonly log: Logger;
  readonly lan: LanPools;
}

const ALONE_MS = 120_000;

/** The one of this client, and the way back to it. */
export class ClientCluster {
  readonly #agent: ClusteredAgent;
  readonly #id: ClusterId;
  readonly #seeker: ServerSeeker;
  #timer: Timer | null = null;

  /** @param isFound there is a server to use. */
  constructor(agent: ClusteredAgent, isFound: () => boolean) {
    this.#agent = agent;
    const { platform, timers, log, lan, config } = agent;
    this.#id = new ClusterId({
      blobs: platform.blobs,
      // The pool may have ended.
      changed: () => void lan.pool.setTags(this.#tags).catch(() => {}),
      failed: (error) => log.error("failed to write the cluster's id", { error }),
    });
    this.#seeker = new ServerSeeker({
      timers,
      isFound,
      seek: () => lan.seek([...serversOfBefore(lan.pool.members), ...config.retryJoin.addresses]),
      turnedAway: () => this.#forget("all whom it knows refuse it"),
    });
  }

  /** What this agent says of itself. */
  get #tags(): Tags {
    const tags = memberTags(this.#agent.config);
    if (this.#id.value !== "") tags[CLUSTER_TAG] = this.#id.value;
    return tags;
  }

  /** Reads what is kept, and looks for its servers. Gives what to say of itself when that is more than the settings do. */
  async start(): Promise<Tags | undefined> {
    await this.#id.load();
    this.lost();
    if (this.#id.value === "") return undefined;
    this.#look();
    return this.#tags;
  }

  /** There is no server. */
  lost(): void {
    this.#seeker.lost();
  }

  /** A server has come, gone, or says something else. */
  serversChanged(): void {
    // Who is a leaf of an address of the web joins nobody else.
    if (this.#agent.lan.gossip !== null) this.#look();
  }

  #look(): void {
    const { timers, lan } = this.#agent;
    const isServer = (member: MemberView): boolean => member.status === "alive" && serverTags(member) !== null;
    const servers = lan.pool.members.filter(isServer);
    if (servers.length > 0) {
      timers.cancel(this.#timer);
      const [said] = servers.flatMap(({ tags }) => tags[CLUSTER_TAG] ?? []).sort();
      if (said !== undefined && said !== this.#id.value) this.#id.take(said);
    } else if (this.#timer?.pending !== true)
      this.#timer = timers.after(ALONE_MS, () => this.#forget("no server was seen for two minutes"));
  }

  #forget(why: string): void {
    if (this.#id.value === "") return;
    this.#agent.log.warn("this client's cluster is not there any more: it may join another of the same datacenter", {
      why,
    });
    this.#id.take("");
  }

  stop(): void {
    this.#seeker.stop();
    this.#agent.timers.cancel(this.#timer);
  }
}
