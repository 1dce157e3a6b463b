// Polls the other servers in the LAN pool for their state. A new group builds its first configuration from the replies
// (`bootstrap_expect`), and a leader uses them to add servers that join later.
//
// A group bootstraps when exactly the expected number of empty servers all know each other. The first to notice
// bootstraps, and the others adopt its configuration. An empty server that a running group lists as a voter has lost
// its disk, unless it saw all the others empty (founding-servers.ts). It gets no configuration and waits for an
// operator.
// A read replica founds nothing, and joins once every voter knows what it is.
import { decode, encode } from "../../codec/value.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { isConfiguration, isVoter, makeConfiguration } from "../../raft/configuration.ts";
import type { Configuration } from "../../raft/types.ts";
import type { Peer, PeerClient, PeerDispatcher } from "../../rpc/peer-calls.ts";
import type { Member } from "../../server/leader/member-to-catalog.ts";
import type { Server } from "../../server/server.ts";
import { OperationalError } from "../../types/error.ts";
import { isUuid } from "../../util/bytes.ts";
import { BUILD, LEVELS } from "../../version.ts";
import type { ClusterId } from "../pool/cluster-id.ts";
import type { Founders } from "./founding-servers.ts";
import { type GroupLevel, spokenLevels, type SpokenLevels } from "./group-level.ts";

/** The path by which servers introduce themselves. */
const HELLO_PATH = "/rpc/1/hello";

const TIMEOUT_MS = 2000;
/** Poll intervals before and after the group has formed. */
const FORMING_MS = 250;
const FORMED_MS = 5000;
/** A new leader that needs a higher level polls this many times at the faster rate, because requests wait for it. */
const QUICK_ROUNDS = 8;

const OUTDATED = "a read replica cannot join while a voter runs version 0.2.0 or older: upgrade all servers";

/** A server's description of itself. */
interface Hello {
  member: Member;
  /** The `host:port` on which it accepts calls. */
  address: string;
  expect: number;
  /** "empty": no Raft state. "begun": only the first configuration, with no election yet. "working": anything more. */
  state: "empty" | "begun" | "working";
  configuration: Configuration;
  /** Sorted ids of the empty servers that it knows, including itself. */
  knows: readonly string[];
  /** Its cluster id; "" if unknown. */
  cluster: string;
  /** `SpokenLevels`. Version 0.1.0 does not send it. */
  levels?: unknown;
}

/**
 * A read replica without a vote wraps its description. Versions up to 0.2.0 then find it malformed, so they never add a
 * server that they would promote.
 */
type WireHello = Hello | { readReplica: Hello };

const unwrapped = (said: unknown): Hello => ((said as { readReplica?: Hello } | null)?.readReplica ?? said) as Hello;
const isReadReplica = ({ server }: Member): boolean => server?.meta["read_replica"] === "true";

/** Dependencies of `BootstrapDirectory`. */
export interface BootstrapDirectoryOptions {
  readonly server: Server;
  readonly cluster: ClusterId;
  readonly founders: Founders;
  readonly level: GroupLevel;
  /** Called after `level` has handled a round of polling. */
  levelsHeard?(): void;
  readonly client: PeerClient;
  readonly timers: Timers;
  /** This server, and the address on which it accepts calls. */
  self(): Member;
  readonly address: string;
  /** The number of servers in the first configuration. 0 or 1 disables bootstrapping here. */
  readonly expect: number;
  /** The other servers of the pool. */
  peers(): readonly Peer[];
  log(level: "info" | "warn" | "error", message: string, fields?: Record<string, unknown>): void;
}

/** Limit on tracked servers, far above any real group size. */
const KNOWN_MAX = 256;

/** Validates a received `Hello`. */
function isHello(hello: unknown): hello is Hello {
  if (typeof hello !== "object" || hello === null) return false;
  const { member, address, state, configuration, knows, cluster } = hello as Record<string, unknown>;
  const isKnown = state === "empty" || state === "begun" || state === "working";
  // An empty server sends an empty configuration, which `isConfiguration` rejects.
  const { servers } = (configuration ?? {}) as { servers?: unknown };
  const isEmpty = Array.isArray(servers) && servers.length === 0;
  return (
    isKnown &&
    isMember(member) &&
    typeof address === "string" &&
    typeof cluster === "string" &&
    (isEmpty || isConfiguration(configuration)) &&
    Array.isArray(knows) &&
    knows.every((id) => typeof id === "string")
  );
}

function isMember(member: unknown): member is Member {
  if (typeof member !== "object" || member === null) return false;
  const { name, id, address, datacenter, status, server } = member as Record<string, unknown>;
  if (![name, id, address, datacenter].every((text) => typeof text === "string" && text !== "")) return false;
  // A server always reports itself as alive.
  if (status !== "alive" || !isUuid(id as string)) return false;
  if (server === null) return true;
  if (typeof server !== "object") return false;
  const { port, meta } = server as Record<string, unknown>;
  if (!Number.isInteger(port) || typeof meta !== "object" || meta === null || Array.isArray(meta)) return false;
  return Object.values(meta).every((text) => typeof text === "string");
}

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
  #warned = false;
  #saidLost = false;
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
    if (this.#options.peers().length > 0) void this.#round();
    else this.led();
  }

  stop(): void {
    this.#stopped = true;
    this.#options.timers.cancel(this.#timer);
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
    const levels = new Map<string, SpokenLevels>();
    const ask = async (peer: Peer): Promise<void> => {
      try {
        const answer = unwrapped(decode(await client.call(peer, HELLO_PATH, hello, TIMEOUT_MS)));
        this.#note(answer);
        levels.set(answer.member.id, spokenLevels(answer.levels));
      } catch (error) {
        // The next round tries again.
        this.#unanswered(peer, error);
      }
    };
    this.#isAsking = true;
    await Promise.all(asked.map(ask));
    await this.#keepFounders();
    this.#isAsking = false;
    // A lone server needs no timer: `memberChanged` restarts polling.
    if (this.#stopped || peers().length === 0) return;
    this.#bootstrap();
    void this.#change(levels);
    const isUrgent = server.isVirgin || (this.#options.level.isDue && this.#quickRounds-- > 0);
    this.#timer = timers.after(isUrgent ? FORMING_MS : FORMED_MS, () => void this.#round());
  }

  #hello(): WireHello {
    const { server, expect, address } = this.#options;
    const { raft } = server;
    const state = server.isVirgin ? "empty" : raft.lastIndex === 1 && raft.term <= 1 ? "begun" : "working";
    const hello: Hello = {
      member: this.#options.self(),
      address,
      expect,
      state,
      configuration: raft.configuration,
      knows: this.#empty(),
      cluster: this.#options.cluster.value,
      levels: this.#options.level.own,
    };
    return isReadReplica(hello.member) && !isVoter(raft.configuration, hello.member.id)
      ? { readReplica: hello }
      : hello;
  }

  async #keepFounders(): Promise<void> {
    const { server, founders, log } = this.#options;
    const empty = [...this.#known.values()].filter(
      ({ hello }) => hello.state === "empty" && !isReadReplica(hello.member),
    );
    try {
      if (server.raft.stableIndex > 0) await founders.forget();
      else if (server.isVirgin) await founders.add(empty.map(({ hello }) => hello.member.id));
    } catch (error) {
      log("error", "failed to save the list of founding servers", { error });
    }
  }

  /** Returns the sorted ids of the empty servers with the same `expect`, including this one. */
  #empty(): string[] {
    const { server, self, expect, founders } = this.#options;
    const own = server.isVirgin ? [self().id] : [];
    const others = [...this.#known.values()].filter(
      ({ hello }) => hello.state === "empty" && hello.expect === expect && founders.has(hello.member.id),
    );
    return [...own, ...others.map(({ hello }) => hello.member.id)].sort();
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

  #note(hello: Hello): void {
    if (!isHello(hello)) throw new OperationalError("invalid-request", "a server's introduction is malformed");
    const { member } = hello;
    if (member.id === this.#options.self().id) return;
    if (!this.#known.has(member.id) && this.#known.size >= KNOWN_MAX)
      throw new OperationalError("refused", `there are ${KNOWN_MAX} servers already`);
    this.#known.set(member.id, { hello });
    const { servers } = this.#options.server.raft.configuration;
    const isOfOne = (id: string): boolean => servers.some((each) => each.id === id);
    if (isOfOne(member.id) && isOfOne(this.#options.self().id)) this.#options.cluster.heard(hello.cluster);
    this.#options.level.note(spokenLevels(hello.levels));
    this.#sayIfLost(hello);
    this.#sayIfOutdated(hello);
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

  /** True while the group counts on a log that this server no longer has. */
  get hasLostLog(): boolean {
    return this.#saidLost && this.#options.server.isVirgin;
  }

  /** Logs an error if this server lost its data. A server is never promoted to voter with an empty log. */
  #sayIfLost({ state, configuration, address }: Hello): void {
    const { server, self, log } = this.#options;
    const { id } = self();
    if (this.#saidLost || state !== "working" || !server.isVirgin) return;
    if (!isVoter(configuration, id) || this.#isYounger(configuration)) return;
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
  #isYounger(configuration: Configuration): boolean {
    const { self, founders } = this.#options;
    const { id: own } = self();
    const { servers } = this.#founded(configuration);
    const wasThere = servers.every(({ id, voter }) => voter && (id === own || founders.has(id)));
    return wasThere && servers.some(({ id }) => id === own);
  }

  /** A configuration without the read replicas, which joined after the bootstrap. */
  #founded({ servers }: Configuration): Configuration {
    const { server, founders } = this.#options;
    return { servers: servers.filter(({ id, voter }) => voter || founders.has(id) || !server.group.isReadReplica(id)) };
  }

  #bootstrap(): void {
    const { server, expect, self, address, log } = this.#options;
    if (!server.isVirgin || expect < 2) return;
    const { id } = self();
    for (const { hello } of this.#known.values()) {
      if (hello.state === "working" && !this.#isYounger(hello.configuration)) return;
      if (hello.state === "empty" || !hello.configuration.servers.some((each) => each.id === id)) continue;
      log("info", "taking over the first configuration of the group", { from: hello.member.name });
      server.bootstrap(this.#founded(hello.configuration));
      return;
    }
    const ids = this.#empty();
    if (ids.length > expect && !this.#warned) {
      this.#warned = true;
      log(
        "error",
        "more servers than bootstrap_expect are waiting to form a group: stop the others, or set it to their number",
        { expect, found: ids.length },
      );
    }
    if (ids.length !== expect) return;
    const same = ids.join();
    const others = ids.filter((other) => other !== id).map((other) => this.#known.get(other)?.hello as Hello);
    if (!others.every(({ knows }) => knows.join() === same)) return;
    log("info", "found expected number of peers, attempting bootstrap", {
      peers: others.map((other) => other.address).join(),
    });
    server.bootstrap(
      makeConfiguration([
        { id, address, voter: true },
        ...others.map((other) => ({ id: other.member.id, address: other.address, voter: true })),
      ]),
    );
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
