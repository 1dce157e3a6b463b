// A server's view of other datacenters, which feeds the router. It combines the WAN pool of all datacenters' servers
// with the gateways (gateways.ts). Joining one server is enough: it joins the other servers of its LAN pool, at the WAN
// port in their tags (Consul's flood join).
// https://developer.hashicorp.com/consul/docs/architecture/gossip#wan-gossip-pool
import type { AgentMember } from "../../client/types.ts";
import type { RemoteDatacenter } from "../../config/config-types.ts";
import type { MemberView, Tags } from "../../gossip/types.ts";
import type { Timer } from "../../host/timers.ts";
import { traitsOf } from "../../host/traits.ts";
import type { Peers } from "../../platform.ts";
import { DatacenterRouter, type RouterOptions, type KnownDatacenter } from "../../rpc/route/datacenter-router.ts";
import type { KnownServer } from "../../rpc/servers/datacenter-servers.ts";
import type { PeerClient } from "../../rpc/wire/peer-calls.ts";
import { OperationalError } from "../../types/error.ts";
import type { Coordinate, UserMap } from "../../types/records.ts";
import type { Counter, Labels, Meter } from "../../util/metric-instruments.ts";
import { joinHostPort } from "../../util/ip-address.ts";
import type { Random } from "../../util/random.ts";
import { distance, HEIGHT_MIN, ORIGIN } from "../../util/vivaldi.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { GossipPool } from "../pool/gossip-pool.ts";
import { poolSettings } from "../pool/gossip-settings.ts";
import { splitHostPort } from "../pool/member-address.ts";
import { serverTags, shownMember } from "../pool/member-tags.ts";
import type { PoolConstructors } from "../pool/pool-constructors.ts";
import type { JoinResult } from "../pool/retry-join.ts";
import type { Logs } from "../telemetry/logger.ts";
import { Gateways } from "./gateways.ts";
import { MovedServers } from "./moved-servers.ts";
import { ReconnectWait } from "./reconnect-wait.ts";

/** Dependencies of `Wan`. */
export interface WanOptions extends AgentBasics {
  /** Null disables the WAN pool, regardless of the configuration. */
  readonly ways: PoolConstructors | null;
  readonly peers: Peers;
  readonly client: PeerClient;
  readonly random: Random;
  readonly logs: Logs;
  readonly meter: Meter;
  readonly slowLink?: RouterOptions["slowLink"];
  /** The members of the LAN pool. */
  lanMembers(): readonly MemberView[];
  /** Called when the known datacenters or their servers change. */
  changed(): void;
  /** The agent must stop. */
  stop(): void;
  failed(error: unknown): void;
}

/** The coordinates of one datacenter's servers, as returned by /v1/coordinate/datacenters. */
export interface WanCoordinates {
  readonly Datacenter: string;
  readonly AreaID: string;
  readonly Coordinates: readonly { readonly Node: string; readonly Segment: string; readonly Coord: Coordinate }[];
}

/** Interval between checks that all LAN servers are in the WAN pool. */
const FLOOD_MS = 60_000;
/** Delay after a LAN change. A new server may not be listening yet, and several often join together. */
const FLOOD_SOON_MS = 1000;
const MS_PER_SECOND = 1000;
/** The node name of a gateway in the coordinate list. */
const GATEWAY_NODE = "gateway";

/** One server's connection to other datacenters. */
export class Wan {
  readonly router: DatacenterRouter;
  /**
   * Further datacenters, which a feature reaches in its own way and which may sleep. The feature sets this, and calls
   * `changed` when they change.
   */
  more: () => readonly KnownDatacenter[] = () => [];
  readonly #options: WanOptions;
  /** Null if the WAN pool is disabled. */
  readonly #pool: GossipPool | null;
  readonly #gateways: Gateways;
  readonly #moved: MovedServers;
  /** Only a Worker has it. */
  readonly #reconnect: ReconnectWait | null;
  #timer: Timer | null = null;
  readonly #asked = new Map<string, { answered: Counter; failed: Counter }>();
  #isFlooding = false;
  #isStopped = false;

  constructor(options: WanOptions) {
    this.#options = options;
    const { ways, config, platform, client, timers, random, logs } = options;
    this.#moved = new MovedServers(timers);
    this.#pool = config.gossipWan === null || ways === null ? null : this.#makePool(ways);
    this.#gateways = new Gateways({
      datacenters: config.remoteDatacenters,
      isSleeper: traitsOf(platform).sleeps,
      client,
      timers,
      random,
      logger: logs.logger("agent.server"),
      now: () => platform.now(),
      changed: () => this.changed(),
    });
    this.#reconnect = traitsOf(platform).sleeps ? new ReconnectWait(timers, platform.blobs, () => this.others()) : null;
    this.router = new DatacenterRouter({
      datacenter: config.datacenter,
      client,
      timers,
      random,
      now: () => platform.now(),
      asked: (datacenter, isAnswered) => this.#counters(datacenter)[isAnswered ? "answered" : "failed"].add(1),
      others: () => this.others(),
      slowLink: options.slowLink,
      isBilled: (datacenter) => this.sleeps(datacenter) || this.#gateways.isBilled(datacenter),
      untilConnected: (datacenter) => this.#reconnect?.until(datacenter),
    });
  }

  /** Called when the known datacenters or their servers have changed. */
  changed(): void {
    this.router.changed();
    this.#reconnect?.changed();
    this.#options.changed();
  }

  /** Returns a datacenter's counters. Called only for known datacenters, so the map stays small. */
  #counters(datacenter: string): { answered: Counter; failed: Counter } {
    let counters = this.#asked.get(datacenter);
    if (counters === undefined) {
      const { meter } = this.#options;
      const labels: Labels = [["datacenter", datacenter]];
      counters = {
        answered: meter.counter("rpc.cross-dc", "Counts requests that another datacenter has answered", labels),
        failed: meter.counter(
          "rpc.cross-dc.failed",
          "Counts requests that another datacenter has not answered",
          labels,
        ),
      };
      this.#asked.set(datacenter, counters);
    }
    return counters;
  }

  #makePool(ways: PoolConstructors): GossipPool {
    const { config, platform, peers, timers, logs, meter, stop, failed } = this.#options;
    return ways.gossip({
      ...poolSettings(config, "wan"),
      platform,
      peers,
      timers,
      logs,
      meter,
      module: "agent.server.serf",
      listener: {
        member: () => this.changed(),
        secondAddress: (name, address) => {
          this.#moved.note(this.#pool as GossipPool, name, address);
          this.changed();
        },
        userEvent: () => {},
        nameLost: stop,
        joinExhausted: stop,
        failed,
      },
    });
  }

  /** @param tags this server's member tags. */
  async start(tags?: Tags): Promise<void> {
    this.#gateways.start();
    if (this.#pool === null) return;
    await this.#pool.start(tags);
    this.#floodIn(FLOOD_SOON_MS);
  }

  /** Updates this server's tags. @throws OperationalError if the pool is leaving or has stopped. */
  async setTags(tags: Tags): Promise<void> {
    await this.#pool?.setTags(tags);
  }

  async leave(): Promise<void> {
    this.#options.timers.cancel(this.#timer);
    await this.#pool?.leave();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#gateways.stop();
    this.#options.timers.cancel(this.#timer);
    await this.#pool?.stop();
  }

  /** Applies a reloaded `remote_datacenters`. */
  setRemoteDatacenters(datacenters: readonly RemoteDatacenter[]): void {
    this.#gateways.set(datacenters);
  }

  /** The WAN pool; null when there is none. */
  get pool(): GossipPool | null {
    return this.#pool;
  }

  /** The path of calls to the WAN pool. */
  get path(): string | null {
    return this.#pool?.path ?? null;
  }

  /** Handles a call from the member at IP address `from`. */
  handle(from: string, bytes: Uint8Array): Promise<Uint8Array> {
    return (this.#pool as GossipPool).handle(from, bytes);
  }

  loopDelay(ms: number): void {
    this.#pool?.loopDelay(ms);
  }

  /** Called when a server changes in the LAN pool. */
  lanChanged(): void {
    if (this.#pool !== null) this.#floodIn(FLOOD_SOON_MS);
  }

  /** Joins the WAN pool through these addresses. @throws OperationalError if the WAN pool is disabled. */
  async join(addresses: readonly string[], ignoreOld: boolean): Promise<JoinResult> {
    if (this.#pool === null) throw noWan();
    return this.#pool.join(addresses, ignoreOld);
  }

  /** Marks a failed member as left. The datacenter suffix defaults to this one. Returns false if it is unknown. */
  async forceLeave(node: string, prune: boolean): Promise<boolean> {
    const { datacenter } = this.#options.config;
    if (this.#pool === null) return false;
    if (await this.#pool.forceLeave(node, prune)) return true;
    return this.#pool.forceLeave(`${node}.${datacenter}`, prune);
  }

  /** All members of the WAN pool. */
  get members(): AgentMember[] {
    return this.#pool?.members.map(shownMember) ?? [];
  }

  /** A section of `info`; null without a WAN pool. */
  statistics(isEncrypted: boolean): UserMap | null {
    return this.#pool?.statistics(isEncrypted) ?? null;
  }

  /** Returns the server coordinates of each known datacenter, starting with this one. */
  coordinates(): WanCoordinates[] {
    const { datacenter } = this.#options.config;
    const byDatacenter = new Map<string, { Node: string; Segment: string; Coord: Coordinate }[]>([[datacenter, []]]);
    for (const member of this.#pool?.members ?? []) {
      const server = serverTags(member);
      const Coord = this.#coordinateOf(member.name);
      if (server === null || Coord === null || member.status === "left") continue;
      const known = byDatacenter.getOrInsert(server.datacenter, []);
      known.push({ Node: shortName(member.name, server.datacenter), Segment: "", Coord });
    }
    for (const { name, servers } of this.#gateways.datacenters)
      for (const { distanceMs } of servers) {
        if (distanceMs === null) continue;
        const known = byDatacenter.getOrInsert(name, []);
        known.push({ Node: GATEWAY_NODE, Segment: "", Coord: this.#coordinateAt(distanceMs) });
      }
    return [...byDatacenter].map(([Datacenter, Coordinates]) => ({ Datacenter, AreaID: "wan", Coordinates }));
  }

  /** Makes up a coordinate `distanceMs` from this server. A gateway has a ping time but no gossiped coordinate. */
  #coordinateAt(distanceMs: number): Coordinate {
    const own = (this.#pool?.coordinate ?? ORIGIN) as Coordinate;
    // With equal vectors, the distance is the sum of both heights and adjustments.
    const height = distanceMs / MS_PER_SECOND - own.Height - own.Adjustment;
    return { Vec: [...own.Vec], Error: own.Error, Adjustment: 0, Height: Math.max(HEIGHT_MIN, height) };
  }

  #coordinateOf(name: string): Coordinate | null {
    const pool = this.#pool as GossipPool;
    return (name === pool.self.name ? pool.coordinate : pool.coordinateOf(name)) as Coordinate | null;
  }

  /** Reports whether this agent hibernates when idle, or the given datacenter is configured to. */
  sleeps(datacenter: string): boolean {
    return (
      traitsOf(this.#options.platform).sleeps ||
      this.#gateways.sleeps(datacenter) ||
      this.more().some(({ name }) => name === datacenter)
    );
  }

  /** Lists the other datacenters, from the pool, the gateways and `more`. */
  others(): KnownDatacenter[] {
    const pool = this.#pool;
    const own = pool?.coordinate ?? null;
    const others = new Map<string, KnownDatacenter & { servers: KnownServer[] }>();
    for (const each of this.#gateways.datacenters) others.set(each.name, { ...each, servers: [...each.servers] });
    for (const member of pool?.members ?? []) {
      const server = serverTags(member);
      if (server === null || server.datacenter === this.#options.config.datacenter || member.status === "left")
        continue;
      const { id, address, datacenter } = server;
      const coordinate = own === null ? null : this.#coordinateOf(member.name);
      const known = others.getOrInsert(datacenter, { name: datacenter, servers: [] });
      const second = this.#moved.secondAddressOf(member);
      known.servers.push({
        peer: { id, address, datacenter },
        ...(second !== null && {
          secondAddress: joinHostPort(splitHostPort(second).host, splitHostPort(address).port),
        }),
        name: member.name,
        isAlive: member.status === "alive",
        distanceMs: own === null || coordinate === null ? null : distance(own, coordinate) * MS_PER_SECOND,
      });
    }
    return [...others.values(), ...this.more().filter(({ name }) => !others.has(name))];
  }

  #floodIn(ms: number): void {
    const { timers } = this.#options;
    if (this.#isStopped || this.#isFlooding || this.#pool?.hasLeft === true) return;
    if (this.#timer?.pending === true && this.#timer.at <= this.#options.platform.now() + ms) return;
    timers.cancel(this.#timer);
    this.#timer = timers.after(ms, () => void this.#flood());
  }

  /** Joins the LAN servers that are missing from the WAN pool. A lone server sets no further timer. */
  async #flood(): Promise<void> {
    const { lanMembers, config, logs } = this.#options;
    const pool = this.#pool as GossipPool;
    let isAlone = true;
    this.#isFlooding = true;
    for (const member of lanMembers()) {
      const server = member.status === "alive" ? serverTags(member) : null;
      if (server === null || server.id === config.nodeId || server.wanJoinPort === 0) continue;
      isAlone = false;
      const status = pool.member(`${member.name}.${config.datacenter}`)?.status;
      if (status === "alive" || status === "leaving") continue;
      const address = joinHostPort(splitHostPort(member.address).host, server.wanJoinPort);
      try {
        const { contacted } = await pool.join([address], true);
        if (contacted > 0)
          logs
            .logger("agent.server")
            .debug("Successfully performed flood-join for server", { server: member.name, address });
      } catch {
        // The pool has stopped.
        this.#isStopped = true;
      }
    }
    this.#isFlooding = false;
    if (!isAlone) this.#floodIn(FLOOD_MS);
  }
}

const noWan = (): OperationalError =>
  new OperationalError("refused", "this server is not in a WAN pool: ports.serf_wan is off");

/** A member's name without its datacenter. */
const shortName = (name: string, datacenter: string): string =>
  name.endsWith(`.${datacenter}`) ? name.slice(0, -datacenter.length - 1) : name;
