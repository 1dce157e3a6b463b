// Polls the other servers in the LAN pool for their state. A new group builds its first configuration from the replies
// (`bootstrap_expect`), and a leader uses them to add servers that join later.
//
// A group bootstraps when enough empty servers have made the same pledge (founding-rule.ts). The first to notice
// bootstraps, and the others adopt its configuration. An empty server that a running group lists as a voter has lost
// its disk, unless it saw all the others empty (founding-servers.ts). It gets no configuration and waits for an
// operator.
// A read replica founds nothing, and joins once every voter knows what it is.
import { decode, encode } from "../../codec/value.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { isVoter, makeConfiguration } from "../../raft/configuration.ts";
import type { Configuration } from "../../raft/types.ts";
import type { Peer, PeerClient, PeerDispatcher } from "../../rpc/peer-calls.ts";
import type { Affiliation } from "../../rpc/which-cluster.ts";
import type { Member } from "../../server/leader/member-to-catalog.ts";
import type { Server } from "../../server/server.ts";
import { emptiedAdvice, type EmptiedVoters } from "../../types/emptied-voters.ts";
import { OperationalError } from "../../types/error.ts";
import { JOIN_AS_NEW } from "../../types/join-as-new.ts";
import { BUILD, LEVELS } from "../../version.ts";
import type { ClusterId } from "../pool/cluster-id.ts";
import { emptiedVoters } from "./emptied-voters.ts";
import { agreedFounders, agreedId, counted, nextPledge, type Prospect, whyWaiting } from "./founding-rule.ts";
import type { Founders } from "./founding-servers.ts";
import { type GroupLevel, spokenLevels, type SpokenLevels } from "./group-level.ts";
import { type Hello, isHello, isReadReplica, unwrapped, type WireHello } from "./server-hello.ts";

/** The path by which servers introduce themselves. */
const HELLO_PATH = "/rpc/1/hello";

const TIMEOUT_MS = 2000;
/** Poll intervals before and after the group has formed. */
const FORMING_MS = 250;
const FORMED_MS = 5000;
/** A new leader that needs a higher level polls this many times at the faster rate, because requests wait for it. */
const QUICK_ROUNDS = 8;
/** How often an empty server checks whether it has a new reason to wait. An ordinary start is over sooner. */
const WAITING_MS = 5000;

const OUTDATED = "a read replica cannot join while a voter runs version 0.2.0 or older: upgrade all servers";
const LEFT_OUT = `a server was not added, because a recovery left its node ID out. Remove node_id from its settings and flags, ${JOIN_AS_NEW}`;

/** Dependencies of `BootstrapDirectory`. */
export interface BootstrapDirectoryOptions {
  readonly server: Server;
  readonly cluster: ClusterId;
  /** As `StrayServers.accepts`. */
  accepts(other: Affiliation): boolean;
  /** Returns a random UUID. */
  newId(): string;
  readonly founders: Founders;
  readonly level: GroupLevel;
  /** Called after `level` has handled a round of polling. */
  levelsHeard?(): void;
  readonly client: PeerClient;
  readonly timers: Timers;
  /** This server, and the address on which it accepts calls. */
  self(): Member;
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
  readonly #options: BootstrapDirectoryOptions;
  readonly #known = new Map<string, { hello: Hello }>();
  /** Ids of the servers for which a refusal has already been logged. */
  readonly #refusals = new Set<string>();
  #timer: Timer | null = null;
  #quickRounds = 0;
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
    this.#options = options;
  }

  serve(dispatcher: PeerDispatcher): void {
    dispatcher.serve(HELLO_PATH, (_from, body) => {
      this.#note(unwrapped(decode(body)));
      return encode(this.#hello());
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
    return this.#known.get(id)?.hello.address ?? null;
  }

  /** Called on becoming leader. A lone server does not poll, so it must check here whether its address changed. */
  led(): void {
    if (!this.#stopped) void this.#change(new Map());
    if (!this.#options.level.isDue || this.#options.peers().length === 0) return;
    this.#quickRounds = QUICK_ROUNDS;
    this.memberChanged();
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
    const hello = encode(this.#hello());
    const asked = peers();
    const ids = new Set(asked.map(({ id }) => id));
    for (const id of this.#known.keys()) if (!ids.has(id)) this.#known.delete(id);
    for (const id of this.#reached) if (!ids.has(id)) this.#reached.delete(id);
    const levels = new Map<string, SpokenLevels>();
    const ask = async (peer: Peer): Promise<void> => {
      try {
        const answer = unwrapped(decode(await client.call(peer, HELLO_PATH, hello, TIMEOUT_MS)));
        if (!this.#note(answer)) return void this.#reached.delete(peer.id);
        levels.set(answer.member.id, spokenLevels(answer.levels));
        this.#reached.add(answer.member.id);
      } catch (error) {
        // The next round tries again.
        this.#reached.delete(peer.id);
        this.#unanswered(peer, error);
      }
    };
    this.#isAsking = true;
    await Promise.all(asked.map(ask));
    this.#silent = asked.filter(({ id }) => !levels.has(id));
    await this.#found();
    this.#sayIfEmptied();
    this.#isAsking = false;
    // A lone server needs no timer: `memberChanged` restarts polling.
    if (this.#stopped || peers().length === 0) return;
    void this.#change(levels);
    const isUrgent = server.isVirgin || (this.#options.level.isDue && this.#quickRounds-- > 0);
    this.#timer = timers.after(isUrgent ? FORMING_MS : FORMED_MS, () => void this.#round());
  }

  #hello(): WireHello {
    const hello = this.#description();
    return isReadReplica(hello.member) && !isVoter(hello.configuration, hello.member.id)
      ? { readReplica: hello }
      : hello;
  }

  #description(): Hello {
    const { server, expect, address, founders } = this.#options;
    const { raft } = server;
    const state = server.isVirgin ? "empty" : raft.lastIndex === 1 && raft.term <= 1 ? "begun" : "working";
    const member = this.#options.self();
    return {
      member,
      address,
      expect: expect === 0 && server.isVirgin ? this.#othersExpect : expect,
      ownExpect: expect,
      state,
      configuration: raft.configuration,
      first: raft.configurationIndex === 1 ? raft.configuration : founders.first,
      knows: founders.pledge.map(({ id }) => id).sort(),
      ...(state === "empty" && { reached: [...this.#reached] }),
      cluster: this.#options.cluster.value,
      proposal: founders.proposal,
      isDev: this.#options.isDev === true && isReadReplica(member),
      hasHadLeader: raft.lastIndex > 1,
      levels: this.#options.level.own,
    };
  }

  get #hellos(): Hello[] {
    return [...this.#known.values()].map(({ hello }) => hello);
  }

  /** The `bootstrap_expect` of a server that counts only those with the same value; 0 if there is none. */
  get #othersExpect(): number {
    return this.#hellos.find(({ ownExpect, expect }) => ownExpect === undefined && expect > 1)?.expect ?? 0;
  }

  #prospect(): Prospect {
    const own = this.#description();
    const all = [own, ...this.#hellos];
    const empty = all.filter(
      ({ state, member, isDev }) => state === "empty" && (isDev === true || !isReadReplica(member)),
    );
    const isOutdated = ({ ownExpect, expect }: Hello): boolean => ownExpect === undefined && expect < 2;
    const { pledge } = this.#options.founders;
    const candidates = empty
      .filter((hello) => !isOutdated(hello))
      .map(({ member: { id, name }, address, expect, ownExpect, knows, reached, proposal, isDev }) => ({
        id,
        name,
        address,
        expect: ownExpect ?? expect,
        pledged: knows,
        reached,
        proposal,
        isDev,
      }));
    return {
      ownId: own.member.id,
      pledge,
      candidates: counted(candidates, pledge),
      started: all.filter(({ state }) => state !== "empty").map(({ member }) => member.name),
      silent: this.#silent.filter((peer) => peer.isReadReplica !== true).map(({ address }) => address),
      outdated: empty.filter(isOutdated).map(({ member }) => member.name),
      isDev: own.isDev === true,
    };
  }

  /** Takes the next step towards a first configuration. Rounds never overlap, so the pledge changes only here. */
  async #found(): Promise<void> {
    const { server, founders, log } = this.#options;
    try {
      if (server.raft.stableIndex > 0) await founders.forget();
      if (!server.isVirgin || this.#stopped) return;
      const prospect = this.#prospect();
      await founders.add(prospect.candidates.map(({ id }) => id).filter((id) => id !== prospect.ownId));
      const pledge = nextPledge(prospect);
      if (pledge !== null) await founders.keep({ pledge, proposal: founders.proposal || this.#options.newId() });
      await this.#bootstrap();
    } catch (error) {
      log("error", "failed to save the list of founding servers", { error });
    }
  }

  /** Logs what an empty server waits for, whenever that has changed. */
  #explainLater(): void {
    const { server, timers, log } = this.#options;
    if (!server.isVirgin) return;
    this.#waitingTimer = timers.after(WAITING_MS, () => {
      if (!server.isVirgin || this.#saidLost) return;
      const why = this.#saidEmptied === "" ? whyWaiting(this.#prospect()) : "";
      if (why !== "" && why !== this.#saidWaiting) log("info", why);
      this.#saidWaiting = why;
      this.#explainLater();
    });
  }

  /** Logs a refusal once per server, since it will repeat until an operator intervenes. */
  #unanswered({ id, address }: Peer, error: unknown): void {
    if (!(error instanceof OperationalError) || this.#refusals.has(id)) return;
    const isOutdated = error.code === "invalid-request" && isReadReplica(this.#options.self());
    if (error.code !== "refused" && !isOutdated) return;
    this.#refusals.add(id);
    if (isOutdated) this.#options.log("warn", OUTDATED, { address });
    else this.#options.log("warn", "another server refused this server's call", { address, error });
  }

  /** Returns false for a server of another cluster. */
  #note(hello: Hello): boolean {
    if (!isHello(hello)) throw new OperationalError("invalid-request", "a server's introduction is malformed");
    const { member, address, cluster, configuration } = hello;
    if (member.id === this.#options.self().id) return true;
    if (
      !this.#options.accepts({ id: member.id, name: member.name, address, cluster, servers: configuration.servers })
    ) {
      this.#known.delete(member.id);
      return false;
    }
    if (!this.#known.has(member.id) && this.#known.size >= KNOWN_MAX)
      throw new OperationalError("refused", `there are ${KNOWN_MAX} servers already`);
    this.#known.set(member.id, { hello });
    this.#options.level.note(spokenLevels(hello.levels));
    this.#sayIfLost(hello);
    this.#sayIfOutdated(hello);
    return true;
  }

  /** Logs an error if this version cannot read the group's log and snapshots. */
  #sayIfOutdated({ levels, address }: Hello): void {
    const { group } = spokenLevels(levels);
    if (this.#saidOutdated || group <= LEVELS.max) return;
    this.#saidOutdated = true;
    this.#options.log(
      "error",
      `the servers of this datacenter use format version ${group}, and version ${BUILD} supports only up to ${LEVELS.max}: upgrade this server`,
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
    return this.#saidLost && this.#options.server.isVirgin;
  }

  /** Logs an error if this server lost its data. A server is never promoted to voter with an empty log. */
  #sayIfLost(hello: Hello): void {
    const { state, configuration, address } = hello;
    const { server, self, log } = this.#options;
    const { id } = self();
    if (this.#saidLost || state !== "working" || !server.isVirgin) return;
    const first = this.#firstOf(hello);
    if (!isVoter(configuration, id) || first === null || this.#isYounger(first)) return;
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
   * Reports whether this server is a founder that merely missed the bootstrap, because it was partitioned, paused or
   * restarting. Such a server is empty but has lost no data.
   */
  #isYounger(first: Configuration): boolean {
    const { self, founders } = this.#options;
    const { id: own } = self();
    // If no other founder had held an election when this disk met it, there was no vote or entry to forget.
    const wasEarly = (id: string): boolean => founders.has(id) || this.#known.get(id)?.hello.state === "begun";
    // A sole voter cannot have missed its own bootstrap.
    if (first.servers.length < 2) return false;
    return isVoter(first, own) && first.servers.every(({ id, voter }) => voter && (id === own || wasEarly(id)));
  }

  /** The first configuration of a server's group. Null if it joined later, so that a founder must tell. */
  #firstOf({ first, configuration: { servers } }: Hello): Configuration | null {
    const { server, founders } = this.#options;
    if (first || (first === null && founders.pledge.length > 0)) return first;
    // Versions up to 0.4.0 keep none. Read replicas joined after the bootstrap.
    return { servers: servers.filter(({ id, voter }) => voter || founders.has(id) || !server.group.isReadReplica(id)) };
  }

  async #bootstrap(): Promise<void> {
    const {
      self,
      founders: { pledge },
    } = this.#options;
    for (const hello of this.#hellos) {
      const { member, configuration, cluster, proposal = "" } = hello;
      // A server that was replaced in the pledge may have begun a group that the others have given up.
      if (pledge.length > 0 && !pledge.some(({ id }) => id === member.id)) continue;
      const first = isVoter(configuration, self().id) ? this.#firstOf(hello) : null;
      if (first !== null && this.#isYounger(first))
        return this.#begin(first, cluster || proposal, "taking over the first configuration of the group", {
          from: member.name,
        });
    }
    const agreed = agreedFounders(this.#prospect())?.filter(({ isDev }) => isDev !== true) ?? [];
    if (!agreed.some(({ id }) => id === self().id)) return;
    const first = makeConfiguration(agreed.map(({ id, address }) => ({ id, address, voter: true })));
    const peers = agreed.flatMap(({ id, address }) => (id === self().id ? [] : [address])).join();
    return this.#begin(first, agreedId(agreed), "found expected number of peers, attempting bootstrap", { peers });
  }

  async #begin(
    first: Configuration,
    proposal: string,
    message: string,
    fields: Record<string, unknown>,
  ): Promise<void> {
    const { server, founders, log } = this.#options;
    await founders.keep({ first, proposal });
    if (this.#stopped) return;
    log("info", message, fields);
    server.bootstrap(first);
  }

  /**
   * On the leader, adds new servers as non-voters for autopilot to promote (server/group/autopilot.ts). Also updates
   * changed addresses, including the leader's own, since followers forward requests to it.
   */
  async #change(levels: ReadonlyMap<string, SpokenLevels>): Promise<void> {
    const { server, self, address, level, log } = this.#options;
    if (this.#changing) return;
    this.#changing = true;
    try {
      await level.heard(levels);
      this.#options.levelsHeard?.();
      if (!server.leading) return;
      const { raft, group } = server;
      const configured = new Map(raft.configuration.servers.map((each) => [each.id, each]));
      const own = configured.get(self().id);
      if (own !== undefined && own.address !== address) await group.change({ kind: "add", id: own.id, address });
      for (const { hello } of this.#known.values()) {
        const { id } = hello.member;
        const known = configured.get(id);
        if (group.recovery.isDropped(id) && hello.state === "empty") this.#turnAway(hello, LEFT_OUT);
        if (group.recovery.isDropped(id) || group.recovery.isUnchecked(id)) continue;
        const { max, unheld = max } = spokenLevels(hello.levels);
        if (known === undefined && unheld < level.needed) this.#turnAway(hello);
        else if (known === undefined && isReadReplica(hello.member) && group.hasOutdatedVoter)
          this.#turnAway(hello, OUTDATED);
        else if (known === undefined && (hello.state === "empty" || this.#isOfThisGroup(hello))) {
          log("info", "adding server to the group", { id, address: hello.address });
          await group.change({ kind: "add", id, address: hello.address });
        } else if (known !== undefined && known.address !== hello.address) {
          await group.change({ kind: "add", id, address: hello.address });
        }
      }
    } catch (error) {
      log("warn", "failed to change the group", { error });
    } finally {
      this.#changing = false;
    }
  }

  #turnAway(
    { member: { id, name }, address }: Hello,
    why: string = "a server's version is too old for this datacenter, so it was not added: upgrade it",
  ): void {
    if (this.#refusals.has(id)) return;
    this.#refusals.add(id);
    const { level, log } = this.#options;
    log("warn", why, { name, address, level: level.needed });
  }

  /**
   * Reports whether a server holds an older log of this group, as when it was removed while away. A server with another
   * group's log is not added, since that log would be discarded.
   */
  #isOfThisGroup({ configuration }: Hello): boolean {
    const { servers } = this.#options.server.raft.configuration;
    return configuration.servers.some(({ id }) => servers.some((server) => server.id === id));
  }
}
