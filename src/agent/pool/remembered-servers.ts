// The servers of a client agent's cluster, and what it has last heard of each. The list is stored, so that a restart
// does not leave the agent with nothing but `retry_join`, which may lead to a server that has lost its data.
import { hideJoinSecrets } from "../../config/cloud-join.ts";
import type { MemberView } from "../../gossip/types.ts";
import { CLUSTER_WAIT_MS } from "../../types/cluster-pin.ts";
import { text, utf8 } from "../../util/bytes.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { Logger } from "../telemetry/logger.ts";
import { CLUSTER_TAG } from "./cluster-id.ts";
import { withPort } from "./member-address.ts";
import { DEV_TAG, serverTags } from "./member-tags.ts";

const BLOB = "cluster-servers";
const SERVERS_MAX = 64;

interface StoredServer {
  /** Its node ID. */
  readonly id: string | undefined;
  readonly name: string;
  /** Its server port, as `host:port`. */
  readonly address: string;
  readonly gossipAddress: string;
  /** Its data ends with its process. */
  readonly isInMemory: boolean;
}

/** A server, and what this run has heard of it. */
export interface RememberedServer extends StoredServer {
  /** When it was last known to be in the cluster. Infinity while the pool says so. */
  heardMs: number;
  /** It is known not to have the cluster's data any more. */
  isGone: boolean;
}

interface Stored {
  readonly cluster: string;
  readonly datacenter: string;
  /** The `retry_join` with which the agent found them. */
  readonly joins: readonly string[];
  readonly servers: readonly StoredServer[];
}

const isStoredServer = ({ name, address, gossipAddress }: StoredServer): boolean =>
  [name, address, gossipAddress].every((each) => typeof each === "string");

/** Null if the file is damaged. The agent then learns its servers again. */
function parse(written: string): Stored | null {
  try {
    const stored = JSON.parse(written) as Stored;
    return typeof stored.cluster === "string" && Array.isArray(stored.joins) && stored.servers.every(isStoredServer)
      ? stored
      : null;
  } catch {
    return null;
  }
}

/** The list of one client agent. */
export class RememberedServers {
  /** The ID of their cluster; "" if the agent has none. */
  cluster = "";
  all: readonly RememberedServer[] = [];
  readonly #agent: AgentBasics & { readonly log: Logger };
  #written = "";
  #writing: Promise<void> = Promise.resolve();

  constructor(agent: AgentBasics & { readonly log: Logger }) {
    this.#agent = agent;
  }

  /**
   * Loads the list, unless the operator has pointed the agent elsewhere since.
   * @param cluster the stored ID; "" if the agent had already waited for these servers in vain.
   */
  async load(cluster: string): Promise<void> {
    const { platform, timers } = this.#agent;
    this.cluster = cluster;
    this.#written = text((await platform.blobs.read(BLOB)) ?? new Uint8Array(0));
    const stored = parse(this.#written);
    if (stored === null || this.#isPointedElsewhere(stored) || (cluster !== "" && cluster !== stored.cluster)) return;
    const heardMs = cluster === "" ? -Infinity : timers.now;
    this.cluster = stored.cluster;
    this.all = stored.servers.slice(0, SERVERS_MAX).map((server) => ({ ...server, heardMs, isGone: false }));
  }

  has(name: string): boolean {
    return this.all.some((server) => server.name === name);
  }

  /** Starts again, with no server. */
  reset(cluster: string): void {
    this.cluster = cluster;
    this.all = [];
    this.#save();
  }

  /** Follows the servers of the pool. None is dropped while no other is alive. */
  update(members: readonly MemberView[]): void {
    const { now } = this.#agent.timers;
    const live = members.flatMap((member): RememberedServer[] => {
      const { name, address: gossipAddress, status, tags } = member;
      const address = status === "alive" && tags[CLUSTER_TAG] === this.cluster && serverTags(member)?.address;
      const isInMemory = tags[DEV_TAG] === "memory";
      return address
        ? [{ id: tags.id, name, address, gossipAddress, isInMemory, heardMs: Infinity, isGone: false }]
        : [];
    });
    const absent = this.all.filter(({ name }) => !live.some((each) => each.name === name));
    for (const server of absent) server.heardMs = Math.min(server.heardMs, now);
    const mayReturn = ({ name, heardMs }: RememberedServer): boolean => {
      const member = members.find((each) => each.name === name);
      return member === undefined ? now - heardMs < CLUSTER_WAIT_MS : member.status !== "left";
    };
    this.all = [...live, ...(live.length === 0 ? absent : absent.filter(mayReturn))].slice(0, SERVERS_MAX);
    if (live.length > 0) this.#save();
  }

  /** Waits for the write in progress. */
  saved(): Promise<void> {
    return this.#writing;
  }

  get #joins(): string[] {
    return this.#agent.config.retryJoin.addresses.map(hideJoinSecrets);
  }

  /**
   * Whether the operator has moved the agent to another cluster. An edit of `retry_join` counts only if none of its
   * addresses is one that the agent has used before.
   */
  #isPointedElsewhere({ datacenter, joins, servers }: Stored): boolean {
    const { config } = this.#agent;
    const full = (address: string): string => withPort(address, config.ports.serfLan);
    const had = new Set([...joins.map(String).map(full), ...servers.map(({ gossipAddress }) => gossipAddress)]);
    const isNew = (address: string): boolean => !had.has(full(address));
    return datacenter !== config.datacenter || (this.#joins.length > 0 && this.#joins.every(isNew));
  }

  #save(): void {
    const { config, platform, log } = this.#agent;
    this.#writing = this.#writing.then(async () => {
      const servers = this.all
        .map(({ id, name, address, gossipAddress, isInMemory }) => ({ id, name, address, gossipAddress, isInMemory }))
        .sort((a, b) => (a.name < b.name ? -1 : 1));
      const written = JSON.stringify({
        cluster: this.cluster,
        datacenter: config.datacenter,
        joins: this.#joins,
        servers,
      } satisfies Stored);
      try {
        if (written !== this.#written) await platform.blobs.write(BLOB, utf8(written));
        this.#written = written;
      } catch (error) {
        log.error("failed to write the list of this agent's servers", { error });
      }
    });
  }
}
