// The host of the machine that forms a cluster (forming-machine.ts). The machine makes the decisions. This file makes
// its calls, writes its files, and hands its first configuration to Raft.
//
// Servers learn of each other through gossip, but gossip does not say who has a log. So each server regularly calls the
// others with a hello, which describes itself, and gets theirs in reply. That goes on after the cluster has formed, and
// other parts use the hellos too: a leader adds new servers by them, and Raft finds a server whose address has changed.
import { decode, encode } from "../../codec/value.ts";
import { MachineHost } from "../../host/machine-host.ts";
import type { Timers } from "../../host/timers.ts";
import type { Configuration } from "../../raft/types.ts";
import { noLeader } from "../../rpc/errors.ts";
import type { Peer, PeerClient, PeerDispatcher } from "../../rpc/wire/peer-calls.ts";
import { NewServers } from "../../server/group/new-servers.ts";
import type { PoolMember } from "../../server/leader/member-to-catalog.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import type { Server } from "../../server/server.ts";
import type { EmptiedVoters } from "../../types/emptied-voters.ts";
import { OperationalError } from "../../types/error.ts";
import type { BootstrapState } from "./bootstrap-state.ts";
import { FormingMachine } from "./forming-machine.ts";
import type { FormingEffect, FormingEvent, FormingTask, OwnState, FormingPermission } from "./forming-types.ts";
import type { GroupFormat } from "./group-format.ts";
import type { ServerCluster } from "./server-cluster.ts";
import { type Hello, isHello, isReadReplica } from "./server-hello.ts";
import type { StrayServers } from "./stray-servers.ts";

/** The path by which servers introduce themselves. */
const HELLO_PATH = "/rpc/1/hello";

const TIMEOUT_MS = 2000;
/** Limit on tracked servers, far above any real group size. */
const KNOWN_MAX = 256;

/** Dependencies of `BootstrapDirectory`. */
export interface BootstrapDirectoryOptions extends Pick<ServerOptions, "log" | "failed"> {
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
  /** What the settings allow this server to do while it is empty. */
  readonly permission: FormingPermission;
  /** The least number of servers in the first configuration. With 0, the other servers' values count. */
  readonly expect: number;
  /** This server runs with `-dev`. */
  readonly isDev?: boolean;
  /** The other servers of the pool. */
  peers(): readonly Peer[];
  /** As `OwnState.waitsFor`. It reads the whole pool. */
  waitsFor(): string | null;
  /** Returns the first configuration of a new cluster that consists of this server. */
  firstAlone(): Configuration;
}

/** Runs one server's `FormingMachine`, and tells the rest of the agent what that has heard of the other servers. */
export class BootstrapDirectory {
  readonly #options: BootstrapDirectoryOptions;
  readonly #machine = new FormingMachine();
  readonly #newServers: NewServers;
  /** Null before the start, when the log is not open yet, and after the stop. */
  #host: MachineHost<FormingEvent, FormingEffect> | null = null;
  #firstPermission: FormingPermission;
  /** A server that refuses a call goes on doing so until an operator acts, so each is logged only once. */
  readonly #refusing = new Set<string>();
  #isChangingGroup = false;

  constructor(options: BootstrapDirectoryOptions) {
    const { cluster, groupFormat } = options;
    this.#options = options;
    this.#firstPermission = options.permission;
    this.#newServers = new NewServers({
      ...options,
      clusterId: () => cluster.value,
      formatVersion: () => groupFormat.needed,
    });
  }

  serve(dispatcher: PeerDispatcher): void {
    dispatcher.serve(HELLO_PATH, (_from, body) => {
      if (!this.#options.server.isOpen) throw noLeader();
      const hello = this.#checked(decode(body));
      if (hello !== null) this.#host?.dispatch({ type: "hello", hello });
      return encode(this.#hello());
    });
  }

  /** Lets a feature replace the permission of the settings. Call it before the server starts. */
  startWith(permission: FormingPermission): void {
    this.#firstPermission = permission;
  }

  /** Lets a feature change the permission while the server runs. A promise that it has made still holds. */
  permit(permission: "expect" | "join"): void {
    this.#host?.dispatch({ type: "permit", permission });
  }

  /** Call it once the log is open. */
  start(): void {
    const { timers, failed } = this.#options;
    const machine = this.#machine;
    this.#host = new MachineHost<FormingEvent, FormingEffect>({
      // An event may wait in the host's queue, so the server's state is read only when its step begins.
      machine: {
        step: (now, event) => machine.step(now, { ...event, local: this.#local() }),
        get deadline() {
          return machine.deadline;
        },
      },
      platform: { now: () => timers.now },
      timers,
      timeout: { type: "timeout" },
      perform: (effect) => this.#perform(effect),
      failed,
    });
    this.#host.dispatch({ type: "start", permission: this.#firstPermission });
  }

  stop(): void {
    this.#host?.stop();
    this.#host = null;
  }

  /** Called on becoming leader. A lone server does not poll, so it must check here whether its address changed. */
  led(): void {
    if (this.#host === null) return;
    void this.#changeGroup(new Map());
    // The format version rises only on the evidence of two rounds, so a leader that has a rise to make begins at once.
    if (!this.#options.cluster.isInLog && this.#options.peers().length > 0) this.memberChanged();
  }

  /** Client agents use a new server only once it has the cluster's ID, so it asks as soon as it has been added. */
  groupChanged(): void {
    if (this.#options.cluster.value === "" && this.#options.peers().length > 0) this.memberChanged();
  }

  /** Called when a server changes in the pool. Schedules a poll. */
  memberChanged(): void {
    this.#host?.dispatch({ type: "poll" });
  }

  /** Returns the address that a server last reported, or null if there is none. */
  addressOf(id: string): string | null {
    return this.#machine.hellos.get(id)?.address ?? null;
  }

  /** The voters that have returned without their data. Null if there is none, or if this server knows a leader. */
  get emptied(): EmptiedVoters | null {
    if (this.#host === null || this.#options.server.leader !== null) return null;
    return this.#machine.emptied(this.#hello());
  }

  /** True while the group counts on a log that this server no longer has. */
  get hasLostLog(): boolean {
    return this.#machine.wasLogLost && !this.#options.server.hasRaftState;
  }

  #local(): OwnState {
    const { server, bootstrapState, peers, waitsFor } = this.#options;
    return {
      hello: this.#hello(),
      seenEmpty: bootstrapState.seenEmpty,
      promisedPeers: bootstrapState.promisedPeers,
      isLogDurable: server.raft.stableIndex > 0,
      knowsLeader: server.leader !== null,
      peers: peers(),
      waitsFor: this.#machine.isSearching ? waitsFor() : null,
    };
  }

  /** What this server says of itself now, in a call or an answer. */
  #hello(): Hello {
    const { server, cluster, groupFormat, bootstrapState, expect, address, isDev, self } = this.#options;
    const { raft } = server;
    const state = !server.hasRaftState ? "empty" : raft.lastIndex === 1 && raft.term <= 1 ? "begun" : "working";
    const member = self();
    return {
      member,
      address,
      ownExpect: expect,
      state,
      configuration: raft.configuration,
      first: raft.configurationIndex === 1 ? raft.configuration : bootstrapState.first,
      knows: bootstrapState.promisedPeers.map(({ id }) => id).sort(),
      ...(state === "empty" && { reached: this.#machine.reached }),
      cluster: cluster.value,
      proposal: bootstrapState.proposal,
      isDev: isDev === true && isReadReplica(member),
      hasHadLeader: raft.lastIndex > 1,
      levels: groupFormat.own,
    };
  }

  #perform(effect: FormingEffect): void {
    const { server, firstAlone, log } = this.#options;
    switch (effect.type) {
      case "ask": {
        const body = encode(effect.hello);
        for (const peer of effect.peers) void this.#ask(peer, body);
        return;
      }
      case "bootstrap-alone":
        return server.bootstrap(firstAlone());
      case "polled":
        return void this.#changeGroup(effect.answers);
      case "log":
        return log(effect.level, effect.message, effect.fields);
      default:
        return void this.#carryOut(effect).then(
          () => this.#host?.dispatch({ type: "done" }),
          (error: unknown) => {
            log("error", "failed to save the list of founding servers", { error });
            this.#host?.dispatch({ type: "failed" });
          },
        );
    }
  }

  async #carryOut(task: FormingTask): Promise<void> {
    const { server, cluster, bootstrapState, newId } = this.#options;
    switch (task.type) {
      case "save-promise":
        await bootstrapState.add(task.seenEmpty);
        // With its first promise, a server proposes an ID for the cluster.
        if (task.promisedPeers !== null)
          await bootstrapState.promise(task.promisedPeers, bootstrapState.proposal || newId());
        return;
      case "save-first":
        return bootstrapState.keepFirst(task.first, task.clusterId);
      case "bootstrap":
        return server.bootstrap(
          cluster.firstConfiguration(task.first, task.clusterId, task.first.cluster !== undefined),
        );
      case "forget":
        return bootstrapState.forget();
    }
  }

  async #ask(peer: Peer, body: Uint8Array): Promise<void> {
    const { client, log } = this.#options;
    let hello: Hello | null = null;
    try {
      hello = this.#checked(decode(await client.call(peer, HELLO_PATH, body, TIMEOUT_MS)));
    } catch (error) {
      // Any other failure may pass by itself, and the next round tries again.
      if (error instanceof OperationalError && error.code === "refused" && !this.#refusing.has(peer.id)) {
        this.#refusing.add(peer.id);
        log("warn", "another server refused this server's call", { address: peer.address, error });
      }
    }
    this.#host?.dispatch({ type: "answer", peerId: peer.id, hello });
  }

  /**
   * Returns a received hello if the machine may use it, or null if it comes from a server of another cluster.
   * @throws OperationalError if it is malformed, or if too many servers are known.
   */
  #checked(hello: unknown): Hello | null {
    if (!isHello(hello)) throw new OperationalError("invalid-request", "a server's introduction is malformed");
    const { strays, self } = this.#options;
    const { address, cluster, configuration } = hello;
    const { id, name } = hello.member;
    if (id === self().id) return hello;
    const isInLog = configuration.cluster !== undefined;
    if (!strays.accepts({ id, name, address, cluster, servers: configuration.servers, isInLog })) {
      void strays.check({ address });
      this.#host?.dispatch({ type: "foreign", id });
      return null;
    }
    const { hellos } = this.#machine;
    if (!hellos.has(id) && hellos.size >= KNOWN_MAX)
      throw new OperationalError("refused", `there are ${KNOWN_MAX} servers already`);
    return hello;
  }

  /** Hands the hellos to the parts that change a running group: its format version, and its list of servers. */
  async #changeGroup(answers: ReadonlyMap<string, Hello>): Promise<void> {
    const { groupFormat, log } = this.#options;
    if (this.#isChangingGroup) return;
    this.#isChangingGroup = true;
    try {
      await groupFormat.heard(answers);
      await this.#newServers.admit(this.#machine.hellos.values());
    } catch (error) {
      log("warn", "failed to change the group", { error });
    } finally {
      this.#isChangingGroup = false;
    }
  }
}
