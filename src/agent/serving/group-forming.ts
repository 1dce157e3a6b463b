// Builds and connects the parts by which a server gets into a Raft group and stays in the right one: forming, the
// cluster ID, stray servers, the format version and the witness. src/agent/DESIGN.md describes each.
import type { AgentConfig } from "../../config/config-types.ts";
import type { Configuration } from "../../raft/types.ts";
import type { Peer, PeerClient } from "../../rpc/wire/peer-calls.ts";
import type { ServerPart } from "../../server/server-part.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import type { Server } from "../../server/server.ts";
import { uuid } from "../../util/bytes.ts";
import { CLUSTER_ID_FORMAT } from "../../version.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { LanPools } from "../pool/choose-lan-pool.ts";
import { ClusterId } from "../pool/cluster-id.ts";
import { serversOf } from "../pool/known-servers.ts";
import { serverAddress, splitHostPort } from "../pool/member-address.ts";
import { catalogMember } from "../pool/member-tags.ts";
import { ServerSeeker } from "../pool/rejoin-without-server.ts";
import { BootstrapDirectory } from "./bootstrap-polling.ts";
import { groupOfOne, looksForGroup, memberToWaitFor } from "./dev-bootstrap.ts";
import { BootstrapState } from "./bootstrap-state.ts";
import { GroupFormat } from "./group-format.ts";
import { ServerCluster, smallestId } from "./server-cluster.ts";
import { StrayServers } from "./stray-servers.ts";
import { WitnessEnlistment } from "./witness-enlistment.ts";

/** The dependencies of `GroupForming`. */
export interface GroupFormingOptions extends Pick<ServerOptions, "log" | "failed">, AgentBasics {
  readonly client: PeerClient;
  readonly lan: LanPools;
  readonly server: Server;
  /** A first configuration that the program gives, in place of the settings. See `CoreOptions.bootstrap`. */
  readonly given: Configuration | undefined;
  tagsChanged(): void;
}

/** Those parts of one server. */
export class GroupForming implements ServerPart {
  readonly cluster: ServerCluster;
  readonly directory: BootstrapDirectory;
  readonly strays: StrayServers;
  readonly witness: WitnessEnlistment;
  readonly groupFormat: GroupFormat;
  /** This run of the server has started its cluster, without waiting for others. */
  hasBootstrapped = false;
  readonly #options: GroupFormingOptions;
  readonly #file: ClusterId;
  readonly #bootstrapState: BootstrapState;
  readonly #seeker: ServerSeeker;

  constructor(options: GroupFormingOptions) {
    const { config, platform, timers, server, lan, client, given, log } = options;
    const newId = (): string => uuid(platform.random(16));
    this.#options = options;
    const file = (this.#file = new ClusterId({
      blobs: platform.blobs,
      changed: options.tagsChanged,
      failed: (error) => log("error", "failed to write the cluster's id", { error }),
    }));
    const cluster = (this.cluster = new ServerCluster({ ...options, file }));
    const strays = (this.strays = new StrayServers({ ...options, cluster }));
    client.raftCluster = () => cluster.id;
    client.cluster = () => (server.fence === null ? cluster.value : "");
    client.misdirected = (peer) => void strays.check(peer);
    this.#bootstrapState = new BootstrapState(platform.raftFiles ?? platform.blobs);
    this.witness = new WitnessEnlistment({ ...options, address: config.witness?.address ?? null, cluster });
    const witnessFormatVersion = (address: string): Promise<number | null> => this.witness.formatVersion(address);
    this.groupFormat = new GroupFormat({ ...options, cluster, bootId: newId(), witnessFormatVersion });
    this.directory = new BootstrapDirectory({
      ...options,
      cluster,
      strays,
      newId,
      groupFormat: this.groupFormat,
      bootstrapState: this.#bootstrapState,
      self: () => catalogMember(lan.pool.self),
      address: serverAddress(config),
      permission: given === undefined && looksForGroup(config) ? "search" : "expect",
      expect: config.readReplica ? 0 : config.bootstrapExpect,
      isDev: config.dev && !config.readReplica,
      peers: () => this.peers,
      waitsFor: () => memberToWaitFor(lan.pool.members, config.nodeId),
      firstAlone: () => this.#first(groupOfOne(config)),
    });
    this.#seeker = new ServerSeeker({
      timers,
      isFound: () => this.#isWithLeader,
      seek: () => lan.seek([...this.#groupHosts, ...config.retryJoin.addresses]),
      turnedAway: () => {},
    });
  }

  /** Reads what is stored, before the server starts. */
  async load(): Promise<void> {
    await this.#file.load();
    await this.#bootstrapState.load();
    await this.strays.fence.load();
  }

  /** Applies `max_format_version`. */
  reload({ maxFormatVersion }: AgentConfig): void {
    if (maxFormatVersion === this.groupFormat.limit) return;
    this.groupFormat.limit = maxFormatVersion;
    this.#options.tagsChanged();
    this.directory.memberChanged();
  }

  /**
   * Called when the server opens an empty log. If the program or the settings already decide the first configuration,
   * returns it, and the server has a log before any of its parts starts. With null, forming-machine.ts decides.
   */
  firstAtStart(): Configuration | null {
    const { config, given } = this.#options;
    this.cluster.forget();
    if (given !== undefined) return given.servers.length === 0 ? null : this.#first(given);
    const isAlone = (config.dev && !looksForGroup(config)) || config.bootstrap || config.bootstrapExpect === 1;
    return isAlone ? this.#first(groupOfOne(config)) : null;
  }

  /**
   * Gives a cluster ID to a first configuration that did not come from promises. A lone server draws a random one.
   * Several servers that are given the same configuration must all arrive at the same ID, so they take a node ID.
   */
  #first(given: Configuration): Configuration {
    const isAlone = given.servers.length === 1;
    this.hasBootstrapped = true;
    const id = given.cluster ?? (isAlone ? uuid(this.#options.platform.random(16)) : smallestId(given));
    const isRecorded = isAlone ? this.groupFormat.own.max >= CLUSTER_ID_FORMAT : given.cluster !== undefined;
    return this.cluster.firstConfiguration(given, id, isRecorded);
  }

  started(): void {
    const { first, proposal } = this.#bootstrapState;
    // Below format version 6, only the file `cluster-id` has the ID. If that is lost, an initial server still finds
    // the ID beside its first configuration.
    if (first !== null && this.cluster.value === "" && this.#options.server.hasRaftState) this.cluster.adopt(proposal);
    this.cluster.groupChanged();
    this.directory.start();
    // Until the others are up, a DNS name in `retry_join` may resolve to this server only.
    if (!this.#isWithLeader) this.seek();
  }

  groupChanged(): void {
    this.cluster.groupChanged();
  }

  stop(): void {
    this.#seeker.stop();
  }

  /** Looks for the leader, which may be missing from the pool. */
  seek(): void {
    this.#seeker.lost();
  }

  /** The other servers of the pool that can be called. */
  get peers(): Peer[] {
    const { lan, config } = this.#options;
    return serversOf(lan.serverMembers, config.datacenter).filter(({ id }) => id !== config.nodeId);
  }

  /** True if this server leads, or the leader is a member of the pool. */
  get #isWithLeader(): boolean {
    const { leading, leaderPeer } = this.#options.server;
    return leading || (leaderPeer !== null && this.peers.some(({ id }) => id === leaderPeer.id));
  }

  /** The hosts of the group's servers. They usually all use the same gossip port. */
  get #groupHosts(): string[] {
    const { servers } = this.#options.server.raft.configuration;
    return servers.flatMap(({ address, witness }) => (witness === true ? [] : [splitHostPort(address).host]));
  }
}
