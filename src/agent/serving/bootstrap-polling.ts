// Polls the other servers in the LAN pool for their state. A new group builds its first configuration from the replies
// (`bootstrap_expect`), and a leader uses them to add servers that join later.
//
// A group bootstraps when enough empty servers have made the same promise (bootstrap-rule.ts). The first to notice
// bootstraps, and the others adopt its configuration. An empty server that a running group lists as a voter has lost
// its disk, unless it saw all the others empty (bootstrap-state.ts). It gets no configuration and waits for an
// operator.
import { decode, encode } from "../../codec/value.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { isVoter, makeConfiguration } from "../../raft/configuration.ts";
import type { Configuration } from "../../raft/types.ts";
import type { Peer, PeerClient, PeerDispatcher } from "../../rpc/wire/peer-calls.ts";
import { NewServers } from "../../server/group/new-servers.ts";
import type { PoolMember } from "../../server/leader/member-to-catalog.ts";
import type { Server } from "../../server/server.ts";
import { emptiedAdvice, type EmptiedVoters } from "../../types/emptied-voters.ts";
import { OperationalError } from "../../types/error.ts";
import { BUILD, CLUSTER_ID_FORMAT, FORMAT_VERSIONS } from "../../version.ts";
import { emptiedVoters } from "./emptied-voters.ts";
import { agreedPeers, agreedId, counted, nextPromise, type Prospect, whyWaiting } from "./bootstrap-rule.ts";
import type { BootstrapState } from "./bootstrap-state.ts";
import type { GroupFormat } from "./group-format.ts";
import type { ServerCluster } from "./server-cluster.ts";
import { type Hello, isHello, isReadReplica } from "./server-hello.ts";
import type { StrayServers } from "./stray-servers.ts";

/** The path by which servers introduce themselves. */
const HELLO_PATH = "/rpc/1/hello";

const TIMEOUT_MS = 2000;
/** Poll intervals before and after the group has formed. */
const FORMING_MS = 250;
const FORMED_MS = 5000;
/** How often an empty server checks whether it has a new reason to wait. An ordinary start is over sooner. */
const WAITING_MS = 5000;

/** Dependencies of `BootstrapDirectory`. */
export interface BootstrapDirectoryOptions {
  readonly server: Server;
  readonly cluster: ServerCluster;
  readonly strays: Pick<StrayServers, "accepts" | "check">;
  /** Returns a random UUID. */
  newId(): string;
  readonly bootstrapState: BootstrapState;
  readonly groupFormat: GroupFormat;
  readonly client: PeerClient;
  readonly timers: Timers;
  /** This server, and the address on which it accepts calls. */
  self(): PoolMember;
  readonly address: string;
  /** The least number of servers in the first configuration. With 0, the other servers' values count. */
  readonly expect: number;
  /** This server runs with `-dev`. */
  readonly isDev?: boolean;
  /** The other servers of the pool. */
  peers(): readonly Peer[];
  log(level: "info" | "warn" | "error", message: string, fields?: Record<string, unknown>): void;
}

/** Limit on tracked servers, far above any real group size. */
const KNOWN_MAX = 256;

/** Tracks the other servers, bootstraps the group and adds new servers to it. */
export class BootstrapDirectory {
  /** A feature clears it while this server must not help to form a group. */
  mayPromise = true;
  readonly #options: BootstrapDirectoryOptions;
  readonly #known = new Map<string, Hello>();
  readonly #newServers: NewServers;
  /** Ids of the servers for which a refusal has already been logged. */
  readonly #refusals = new Set<string>();
  #timer: Timer | null = null;
  #stopped = true;
  #isAsking = false;
  #changing = false;
  /** The servers that did not answer in the last round. */
  #silent: readonly Peer[] = [];
  /** The ids of those that answered this server's latest call. */
  readonly #reached = new Set<string>();
  #waitingTimer: Timer | null = null;
  #saidWaiting = "";
  #saidLost = false;
  #saidEmptied = "";
  #saidOutdated = false;

  constructor(options: BootstrapDirectoryOptions) {
    const { cluster, groupFormat } = options;
    this.#options = options;
    this.#newServers = new NewServers({
      ...options,
      clusterId: () => cluster.value,
      formatVersion: () => groupFormat.needed,
    });
  }

  serve(dispatcher: PeerDispatcher): void {
    dispatcher.serve(HELLO_PATH, (_from, body) => {
      this.#note(decode(body) as Hello);
      return encode(this.#description());
    });
  }

  start(): void {
    this.#stopped = false;
    this.#explainLater();
    if (this.#options.peers().length > 0) void this.#round();
    else this.led();
  }

  stop(): void {
    this.#stopped = true;
    this.#options.timers.cancel(this.#timer);
    this.#options.timers.cancel(this.#waitingTimer);
  }

  /** Returns the address that a server last reported, or null if there is none. */
  addressOf(id: string): string | null {
    return this.#known.get(id)?.address ?? null;
  }

  /** Called on becoming leader. A lone server does not poll, so it must check here whether its address changed. */
  led(): void {
    if (this.#stopped) return;
    void this.#change(new Map());
    if (!this.#options.cluster.isInLog && this.#options.peers().length > 0) this.memberChanged();
  }

  /** Client agents use a new server only once it has the cluster's ID, so it asks as soon as it has been added. */
  groupChanged(): void {
    if (this.#options.cluster.value === "" && this.#options.peers().length > 0) this.memberChanged();
  }

  /** Called when a server changes in the pool. Schedules a poll. */
  memberChanged(): void {
    if (this.#stopped || this.#isAsking) return;
    const { timers } = this.#options;
    timers.cancel(this.#timer);
    this.#timer = timers.after(0, () => void this.#round());
  }

  async #round(): Promise<void> {
    const { peers, client, timers, server } = this.#options;
    const hello = encode(this.#description());
    const asked = peers();
    // It holds for the peers that were known when it was set.
    const { mayPromise } = this;
    const ids = new Set(asked.map(({ id }) => id));
    for (const id of this.#known.keys()) if (!ids.has(id)) this.#known.delete(id);
    for (const id of this.#reached) if (!ids.has(id)) this.#reached.delete(id);
    const answers = new Map<string, Hello>();
    const ask = async (peer: Peer): Promise<void> => {
      try {
        const answer = decode(await client.call(peer, HELLO_PATH, hello, TIMEOUT_MS)) as Hello;
        if (!this.#note(answer)) return void this.#reached.delete(peer.id);
        answers.set(answer.member.id, answer);
        this.#reached.add(answer.member.id);
      } catch (error) {
        // The next round tries again.
        this.#reached.delete(peer.id);
        this.#unanswered(peer, error);
      }
    };
    this.#isAsking = true;
    await Promise.all(asked.map(ask));
    this.#silent = asked.filter(({ id }) => !answers.has(id));
    await this.#stepToBootstrap(mayPromise && this.mayPromise);
    this.#sayIfEmptied();
    this.#isAsking = false;
    if (this.#stopped) return;
    void this.#change(answers);
    // A lone server needs no timer: `memberChanged` restarts polling.
    if (peers().length > 0)
      this.#timer = timers.after(server.hasRaftState ? FORMED_MS : FORMING_MS, () => void this.#round());
  }

  #description(): Hello {
    const { server, expect, address, bootstrapState } = this.#options;
    const { raft } = server;
    const state = !server.hasRaftState ? "empty" : raft.lastIndex === 1 && raft.term <= 1 ? "begun" : "working";
    const member = this.#options.self();
    return {
      member,
      address,
      ownExpect: expect,
      state,
      configuration: raft.configuration,
      first: raft.configurationIndex === 1 ? raft.configuration : bootstrapState.first,
      knows: bootstrapState.promisedPeers.map(({ id }) => id).sort(),
      ...(state === "empty" && { reached: [...this.#reached] }),
      cluster: this.#options.cluster.value,
      proposal: bootstrapState.proposal,
      isDev: this.#options.isDev === true && isReadReplica(member),
      hasHadLeader: raft.lastIndex > 1,
      levels: this.#options.groupFormat.own,
    };
  }

  get #hellos(): Hello[] {
    return [...this.#known.values()];
  }

  #prospect(): Prospect {
    const own = this.#description();
    const all = [own, ...this.#hellos];
    const empty = all.filter(
      ({ state, member, isDev }) => state === "empty" && (isDev === true || !isReadReplica(member)),
    );
    const { promisedPeers } = this.#options.bootstrapState;
    const candidates = empty.map(({ member: { id, name }, address, ownExpect, knows, reached, proposal, isDev }) => ({
      id,
      name,
      address,
      expect: ownExpect,
      promisedIds: knows,
      reached,
      proposal,
      isDev,
    }));
    return {
      ownId: own.member.id,
      promisedPeers,
      candidates: counted(candidates, promisedPeers),
      started: all.filter(({ state }) => state !== "empty").map(({ member }) => member.name),
      silent: this.#silent.filter((peer) => peer.isReadReplica !== true).map(({ address }) => address),
      isDev: own.isDev === true,
    };
  }

  /** Takes the next step towards a first configuration. Rounds never overlap, so the promise changes only here. */
  async #stepToBootstrap(mayPromise: boolean): Promise<void> {
    const { server, bootstrapState, log } = this.#options;
    try {
      if (server.raft.stableIndex > 0) await bootstrapState.forget();
      if (server.hasRaftState || this.#stopped) return;
      const prospect = this.#prospect();
      await bootstrapState.add(prospect.candidates.map(({ id }) => id).filter((id) => id !== prospect.ownId));
      const promisedPeers = mayPromise ? nextPromise(prospect) : null;
      if (promisedPeers !== null)
        await bootstrapState.promise(promisedPeers, bootstrapState.proposal || this.#options.newId());
      await this.#bootstrap();
    } catch (error) {
      log("error", "failed to save the list of founding servers", { error });
    }
  }

  /** Logs what an empty server waits for, whenever that has changed. */
  #explainLater(): void {
    const { server, timers, log } = this.#options;
    if (server.hasRaftState) return;
    this.#waitingTimer = timers.after(WAITING_MS, () => {
      if (server.hasRaftState || this.#saidLost) return;
      const why = this.#saidEmptied === "" ? whyWaiting(this.#prospect()) : "";
      if (why !== "" && why !== this.#saidWaiting) log("info", why);
      this.#saidWaiting = why;
      this.#explainLater();
    });
  }

  /** Logs a refusal once per server, since it will repeat until an operator intervenes. */
  #unanswered({ id, address }: Peer, error: unknown): void {
    if (!(error instanceof OperationalError) || error.code !== "refused" || this.#refusals.has(id)) return;
    this.#refusals.add(id);
    this.#options.log("warn", "another server refused this server's call", { address, error });
  }

  /** Returns false for a server of another cluster. */
  #note(hello: Hello): boolean {
    if (!isHello(hello)) throw new OperationalError("invalid-request", "a server's introduction is malformed");
    const { member, address, cluster, configuration } = hello;
    if (member.id === this.#options.self().id) return true;
    const { strays } = this.#options;
    const { servers, cluster: inLog } = configuration;
    if (
      !strays.accepts({ id: member.id, name: member.name, address, cluster, servers, isInLog: inLog !== undefined })
    ) {
      void strays.check({ address });
      this.#known.delete(member.id);
      return false;
    }
    if (!this.#known.has(member.id) && this.#known.size >= KNOWN_MAX)
      throw new OperationalError("refused", `there are ${KNOWN_MAX} servers already`);
    this.#known.set(member.id, hello);
    this.#sayIfLost(hello);
    this.#sayIfOutdated(hello);
    return true;
  }

  /** Logs an error if this version cannot read the group's log and snapshots. */
  #sayIfOutdated({ levels: { group }, address }: Hello): void {
    if (this.#saidOutdated || group <= FORMAT_VERSIONS.max) return;
    this.#saidOutdated = true;
    this.#options.log(
      "error",
      `the servers of this datacenter use format version ${group}, and version ${BUILD} supports only up to ${FORMAT_VERSIONS.max}: upgrade this server`,
      { said_by: address },
    );
  }

  /** The voters that have returned without their data. Null if there is none, or if this server knows a leader. */
  get emptied(): EmptiedVoters | null {
    if (this.#stopped || this.#options.server.leader !== null) return null;
    return emptiedVoters([this.#description(), ...this.#hellos.filter(({ member }) => this.#reached.has(member.id))]);
  }

  #sayIfEmptied(): void {
    const advice = emptiedAdvice(this.emptied);
    if (advice !== "" && advice !== this.#saidEmptied) this.#options.log("error", advice);
    this.#saidEmptied = advice;
  }

  /** True while the group counts on a log that this server no longer has. */
  get hasLostLog(): boolean {
    return this.#saidLost && !this.#options.server.hasRaftState;
  }

  /** Logs an error if this server lost its data. A server is never promoted to voter with an empty log. */
  #sayIfLost({ state, configuration, first, address }: Hello): void {
    const { server, self, bootstrapState, log } = this.#options;
    const { id } = self();
    if (this.#saidLost || state !== "working" || server.hasRaftState) return;
    // A server that joined later does not know the first configuration, so an initial server must tell.
    const mayBeYounger = first === null ? bootstrapState.promisedPeers.length > 0 : this.#isYounger(first);
    if (!isVoter(configuration, id) || mayBeYounger) return;
    this.#saidLost = true;
    log(
      "error",
      "this server is a voter but has no Raft state: its data was lost. It will not participate, since it may have forgotten " +
        `a vote or log entries. Either remove it with "proconsul operator raft remove-peer -id=${id}", and it will rejoin as a ` +
        "new server; or stop it, delete the file node-id in its data directory, and start it: it then joins under another id",
      { said_by: address },
    );
  }

  /**
   * Reports whether this server is an initial server that merely missed the bootstrap, because it was partitioned,
   * paused or restarting. Such a server is empty but has lost no data.
   */
  #isYounger(first: Configuration): boolean {
    const { self, bootstrapState } = this.#options;
    const { id: own } = self();
    // If no other initial server had held an election when this disk met it, there was no vote or entry to forget.
    const wasEarly = (id: string): boolean => bootstrapState.has(id) || this.#known.get(id)?.state === "begun";
    // A sole voter cannot have missed its own bootstrap.
    if (first.servers.length < 2) return false;
    return isVoter(first, own) && first.servers.every(({ id, voter }) => voter && (id === own || wasEarly(id)));
  }

  async #bootstrap(): Promise<void> {
    const {
      self,
      bootstrapState: { promisedPeers },
    } = this.#options;
    for (const { member, configuration, first, cluster, proposal } of this.#hellos) {
      // A server that was replaced in the promise may have begun a group that the others have given up.
      if (promisedPeers.length > 0 && !promisedPeers.some(({ id }) => id === member.id)) continue;
      if (first !== null && isVoter(configuration, self().id) && this.#isYounger(first))
        return this.#begin(first, cluster || proposal, "taking over the first configuration of the group", {
          from: member.name,
        });
    }
    const agreed = agreedPeers(this.#prospect())?.filter(({ isDev }) => isDev !== true) ?? [];
    if (!agreed.some(({ id }) => id === self().id)) return;
    const reports = [
      this.#description(),
      ...this.#hellos.filter(({ member }) => promisedPeers.some(({ id }) => id === member.id)),
    ];
    const first = makeConfiguration(
      agreed.map(({ id, address }) => ({ id, address, voter: true })),
      reports.every(({ levels }) => levels.max >= CLUSTER_ID_FORMAT) ? agreedId(agreed) : undefined,
    );
    const peers = agreed.flatMap(({ id, address }) => (id === self().id ? [] : [address])).join();
    return this.#begin(first, agreedId(agreed), "found expected number of peers, attempting bootstrap", { peers });
  }

  async #begin(
    first: Configuration,
    proposal: string,
    message: string,
    fields: Record<string, unknown>,
  ): Promise<void> {
    const { server, bootstrapState, cluster, log } = this.#options;
    await bootstrapState.keepFirst(first, proposal);
    if (this.#stopped || server.hasRaftState) return;
    log("info", message, fields);
    server.bootstrap(cluster.firstConfiguration(first, proposal, first.cluster !== undefined));
  }

  /** Hands the hellos to the parts that change a running group: its format version, and its list of servers. */
  async #change(answers: ReadonlyMap<string, Hello>): Promise<void> {
    const { groupFormat, log } = this.#options;
    if (this.#changing) return;
    this.#changing = true;
    try {
      await groupFormat.heard(answers);
      await this.#newServers.admit(this.#known.values());
    } catch (error) {
      log("warn", "failed to change the group", { error });
    } finally {
      this.#changing = false;
    }
  }
}
