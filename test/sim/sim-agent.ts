// One simulated machine, with its disk, clocks and agent. The agent is the real one (`createAgent`), and sees only the
// platform built here. A "life" is one run of its process.
import type { AgentConfig } from "../../src/config/agent-config.ts";
import type { HttpRequest } from "../../src/http/request.ts";
import type { Reply, RunningAgent } from "../../src/index.ts";
import { Timers } from "../../src/host/timers.ts";
import type {
  ArchivePlace,
  HttpProbeAnswer,
  HttpProbeRequest,
  LogEvent,
  Platform,
  ReportEvent,
} from "../../src/platform.ts";
import type { Configuration } from "../../src/raft/types.ts";
import type { Server } from "../../src/server/server.ts";
import { OperationalError } from "../../src/types/error.ts";
import { concat, text, utf8 } from "../../src/util/bytes.ts";
import type { Random } from "../../src/util/random.ts";
import { loadAllLazy } from "../../src/util/lazy.ts";
import type { SimDisk } from "./disk.ts";
import type { EventQueue } from "./event-queue.ts";
import { streamTransport } from "./links/transport.ts";
import { copyOf, type Knock, type Network, type OpenCall } from "./network.ts";
import { NodeClock } from "./node-clock.ts";
import { agentMaker, forReleased } from "./releases.ts";
import { SimWitness } from "./sim-witness.ts";
import type { SeamNode, SimReply } from "./types.ts";
import { MANAGEMENT_TOKEN } from "./acl-settings.ts";

// The module loader takes real time, which a virtual clock does not wait for.
await loadAllLazy();

/** What a start takes from the files of `init`. */
export interface Opened extends Pick<Platform, "tls" | "cipher"> {
  readonly config: AgentConfig;
}

/** A machine's dependencies and settings. */
export interface SimAgentOptions {
  readonly name: string;
  /** The node id: it belongs to the disk. */
  readonly id: string;
  readonly host: string;
  readonly datacenter: string;
  /** True if there are other datacenters, so that it accepts WAN gossip. */
  readonly isFederated: boolean;
  /** What kind of agent runs here. */
  readonly kind: "server" | "client" | "witness";
  readonly disk: SimDisk;
  readonly events: EventQueue;
  readonly network: Network;
  readonly random: Random;
  readonly turnRows?: number | undefined;
  /** Its transport has streams, and reports the progress of calls. */
  readonly hasStreams: boolean;
  /** Called whenever the agent runs. */
  touched(agent: SimAgent): void;
  /** Returns the configuration for the next start. */
  config(): AgentConfig;
  /** On a machine that `init` set up: reads its files, which decide the configuration and TLS. */
  open?: ((config: AgentConfig, blobs: Platform["blobs"]) => Promise<Opened>) | undefined;
  archive(): ArchivePlace;
  /** Answers the agent's own HTTP requests. Without it, no host exists. */
  http?: ((life: number, asked: HttpProbeRequest) => Promise<HttpProbeAnswer>) | undefined;
  /** Called when the agent stops by itself or fails to start. */
  stopped(agent: SimAgent, why: string): void;
  /** The agent reported that it has a bug. */
  bug(agent: SimAgent, text: string): void;
}

/** How many recent log lines are kept. */
const LOG_LINES = 30;
const RPC_PORT = 8300;
const SERF_PORT = 8301;
export const WAN_PORT = 8302;

export class SimAgent implements SeamNode {
  readonly name: string;
  readonly id: string;
  readonly host: string;
  readonly datacenter: string;
  readonly address: string;
  readonly serfAddress: string;
  readonly wanAddress: string;
  readonly kind: "server" | "client" | "witness";
  readonly disk: SimDisk;
  readonly clock: NodeClock;
  readonly log: LogEvent[] = [];
  /** Increases on each start and stop. Callbacks from an earlier life are dropped. */
  life = 0;
  running: RunningAgent | null = null;
  #witness: SimWitness | null = null;
  #witnessTimers: Timers | null = null;
  /** The process was started and has not ended. */
  started = false;
  /** Marked for removal from the cluster, and never restarted automatically. */
  retired = false;
  /** Runs the released version from its next start. */
  isReleased = false;
  /** As that version, it holds the format version from its next start. */
  isHeld = false;
  /** Has `read_replica` from its next start. */
  isReadReplica = false;
  /** It is leaving gracefully. */
  departing = false;
  /** Its ends of streams. */
  readonly connections: Set<OpenCall> = new Set();
  readonly knocks: Set<Knock> = new Set();
  readonly #options: SimAgentOptions;
  /** Callbacks that are queued while the process is frozen. */
  #frozen: (() => void)[] | null = null;
  readonly #calls = new Set<OpenCall>();

  constructor(options: SimAgentOptions) {
    const { name, id, host, datacenter, kind, disk, events } = options;
    this.#options = options;
    this.name = name;
    this.id = id;
    this.host = host;
    this.address = `${host}:${RPC_PORT}`;
    this.datacenter = datacenter;
    this.serfAddress = `${host}:${SERF_PORT}`;
    this.wanAddress = `${host}:${WAN_PORT}`;
    this.kind = kind;
    this.disk = disk;
    this.clock = new NodeClock(events, () =>
      this.run(this.life, () => {
        this.running?.wake();
        this.#witnessTimers?.wake();
      }),
    );
  }

  get up(): boolean {
    return this.running !== null || this.#witness !== null;
  }

  get witness(): SeamNode["witness"] {
    return this.#witness?.witness.raft ?? null;
  }

  get frozen(): boolean {
    return this.#frozen !== null;
  }

  get gracePeriodMs(): number {
    return this.running?.agent.config.raft.heartbeatTimeoutMs ?? 0;
  }

  get server(): Server | null {
    return this.kind === "server" ? (this.running?.agent.server ?? null) : null;
  }

  /** Every agent listens on its LAN gossip port. Servers also listen on the RPC and WAN gossip ports. */
  listens(address: string): boolean {
    if (this.kind === "witness") return this.up && address === this.address;
    if (!this.up || address === this.serfAddress || this.kind !== "server")
      return this.up && address === this.serfAddress;
    return address === this.address || (address === this.wanAddress && this.#options.isFederated);
  }

  /**
   * Starts the process.
   * @param group a new group's first configuration, null to resume or join, or undefined to follow the settings.
   */
  start(group: Configuration | null | undefined): void {
    if (this.started) return;
    const { disk, config, open, stopped } = this.#options;
    const life = ++this.life;
    this.started = true;
    const stores = disk.open((then) => this.run(life, then));
    const platform = new LifePlatform(this, life, this.#options, stores);
    if (this.kind === "witness") {
      this.#startWitness(life, platform);
      return;
    }
    const make = ({ config: given, ...secure }: Opened): Promise<RunningAgent> =>
      agentMaker(this.isReleased)({
        config: given,
        platform: Object.assign(platform, secure),
        ...(group !== undefined && { bootstrap: group ?? { servers: [] } }),
        stopped: (exitCode) => this.run(life, () => this.#ended(`it stopped by itself with exit code ${exitCode}`)),
      });
    (open === undefined ? make({ config: config() }) : open(config(), stores.blobs).then(make)).then(
      (running) =>
        this.run(life, () => {
          this.running = running;
          // It started, so the lost or damaged blob was not needed.
          disk.isSuspect = false;
          running.wake();
        }),
      (error: unknown) =>
        this.run(life, () => {
          this.crash();
          stopped(this, `it could not start: ${String(error)}`);
        }),
    );
  }

  #startWitness(life: number, platform: Platform): void {
    const { id, datacenter } = this;
    const timers = new Timers(platform);
    this.#witnessTimers = timers;
    const failed = (error: unknown): void =>
      this.run(life, () => {
        if (!(error instanceof OperationalError)) this.#options.bug(this, errorText(error));
        this.#ended(String(error));
      });
    const trailingEntries = this.#options.config().raft.trailingLogs;
    SimWitness.start({ id, datacenter, trailingEntries, platform, timers, failed }).then(
      (witness) => this.run(life, () => (this.#witness = witness)),
      failed,
    );
  }

  #ended(why: string): void {
    const last = this.log.findLast(({ level }) => level === "error");
    this.crash();
    this.#options.stopped(this, `${why}: ${last?.message ?? ""} ${String(last?.fields?.["error"] ?? "")}`);
  }

  /** Kills the process and breaks its open connections. */
  crash(): void {
    this.departing = false;
    if (!this.started) return;
    this.#options.touched(this);
    this.started = false;
    this.running = null;
    this.#witness = null;
    this.#witnessTimers = null;
    this.life += 1;
    this.#frozen = null;
    this.clock.wakeAt(null);
    this.disk.crash();
    for (const call of [...this.connections, ...this.#calls]) call.broken();
    this.connections.clear();
    this.knocks.clear();
    this.#calls.clear();
  }

  /** Pauses the process until `thaw`. Its clocks keep running. */
  freeze(): void {
    this.#frozen ??= [];
  }

  thaw(): void {
    const waiting = this.#frozen ?? [];
    this.#frozen = null;
    // Run each as a separate event, so that promises settle in between, as in a real process.
    for (const then of waiting) this.#options.events.after(0, then);
  }

  /** Runs a callback now, or after a thaw if frozen. Drops it if that life has ended. */
  run(life: number, then: () => void): void {
    if (life !== this.life) return;
    if (this.#frozen === null) {
      this.#options.touched(this);
      then();
    } else this.#frozen.push(() => this.run(life, then));
  }

  /** Answers a call of another agent. */
  serve(
    call: OpenCall,
    path: string,
    bytes: Uint8Array,
    from: string,
    answer: (reply: Uint8Array<ArrayBuffer>) => void,
  ): void {
    const { life } = this;
    this.#calls.add(call);
    this.run(life, () => {
      void (this.running ?? this.#witness)?.peer(path, bytes, from).then((reply) => {
        if (this.#calls.delete(call)) answer(copyOf(reply));
      });
    });
  }

  /** Answers a client. */
  serveRequest(
    call: OpenCall,
    method: string,
    target: string,
    body: string | undefined,
    answer: (reply: SimReply) => void,
  ): void {
    this.#calls.add(call);
    this.run(this.life, () => {
      void this.#handle(method, target, body).then((reply) => {
        if (!this.#calls.delete(call)) return;
        if (reply === null) call.broken();
        else answer(reply);
      });
    });
  }

  /** Null if the reply broke off, as a long list does when one of its pages is lost. */
  async #handle(method: string, target: string, body: string | undefined): Promise<SimReply | null> {
    const running = this.running as RunningAgent;
    const token = running.agent.config.acl.enabled ? MANAGEMENT_TOKEN : null;
    const reply = await running.handle(new SimRequest(method, target, body, token));
    const headers = new Map<string, string>();
    for (let at = 0; at < reply.headers.length; at += 2)
      headers.set((reply.headers[at] as string).toLowerCase(), reply.headers[at + 1] as string);
    try {
      return { status: reply.status, headers, body: await textOf(reply) };
    } catch (error) {
      if (error instanceof OperationalError) return null;
      throw error;
    }
  }

  /** Answers a DNS message, over TCP; null when it does not. */
  async resolve(packet: Uint8Array): Promise<Uint8Array | null> {
    return (await this.running?.dns(packet, "tcp", "127.0.0.1")) ?? null;
  }

  /** A client's request, over the network. */
  request(method: string, target: string, body?: string): Promise<SimReply> {
    return this.#options.network.request(this, method, target, body);
  }

  /** Handles an event that the agent reports. */
  reported(event: ReportEvent): void {
    if (event.type !== "log") return;
    this.log.push(event);
    if (this.log.length > LOG_LINES) this.log.shift();
    if (event.level === "error" && event.message.includes("this is a bug"))
      this.#options.bug(this, `${event.message}: ${errorText(event.fields?.["error"])}`);
  }
}

const errorText = (error: unknown): string => (error instanceof Error ? (error.stack ?? error.message) : String(error));

async function textOf({ body }: Reply): Promise<string> {
  if (body === null) return "";
  if (typeof body === "string") return body;
  if (body instanceof Uint8Array) return text(body);
  const chunks: Uint8Array[] = [];
  for await (const chunk of body) chunks.push(chunk);
  return text(concat(chunks));
}

const NO_BYTES = new Uint8Array(0);

/** A request as a runtime would hand it in. */
export class SimRequest implements HttpRequest {
  readonly method: string;
  readonly target: string;
  readonly remoteAddress = "127.0.0.1";
  readonly #bytes: Uint8Array;
  readonly #token: string | null;

  constructor(method: string, target: string, body: string | Uint8Array | undefined, token: string | null) {
    this.#token = token;
    this.method = method;
    this.target = target;
    this.#bytes = typeof body === "string" ? utf8(body) : (body ?? NO_BYTES);
  }

  header(name: string): string | null {
    if (name === "x-consul-token") return this.#token;
    if (name === "host") return "127.0.0.1:8500";
    return name === "content-length" && this.#bytes !== NO_BYTES ? String(this.#bytes.length) : null;
  }

  async body(): Promise<Uint8Array> {
    return this.#bytes;
  }

  onGone(): () => void {
    return () => {};
  }
}

/** The platform for one life. It goes silent when that life ends. */
class LifePlatform implements Platform {
  readonly log: Platform["log"];
  readonly blobs: Platform["blobs"];
  readonly peers: Platform["peers"];
  readonly knock: NonNullable<Platform["knock"]>;
  readonly turnRows?: number;
  readonly http?: NonNullable<Platform["http"]>;
  readonly openArchive: () => Promise<ArchivePlace>;
  readonly #agent: SimAgent;
  readonly #life: number;
  readonly #random: Random;

  constructor(
    agent: SimAgent,
    life: number,
    { network, random, archive, turnRows, http, hasStreams }: SimAgentOptions,
    stores: Pick<Platform, "log" | "blobs">,
  ) {
    this.#agent = agent;
    this.#life = life;
    if (turnRows !== undefined) this.turnRows = turnRows;
    if (http !== undefined) this.http = { request: (asked) => http(life, asked) };
    this.openArchive = async () => archive();
    this.#random = random;
    const own = agent.isReleased ? forReleased : <T>(part: T): T => part;
    this.log = own(stores.log);
    this.blobs = own(stores.blobs);
    this.knock = (address, holdMs, told) => {
      if (agent.life === life) network.knock(agent, address, holdMs, told);
    };
    const streams = hasStreams ? streamTransport(network, agent) : null;
    this.peers = own({
      call(address, path, body, timeoutMs, _sending, _datacenter, tracker) {
        // A dead process neither sends nor receives.
        if (agent.life !== life) return new Promise(() => {});
        if (streams === null || tracker === undefined) return network.call(agent, address, path, body, timeoutMs);
        return streams.call(address, path, body, timeoutMs, undefined, undefined, tracker);
      },
    });
  }

  now(): number {
    return this.#agent.clock.now();
  }

  wall(): number {
    return this.#agent.clock.wall();
  }

  wakeAt(at: number | null): void {
    if (this.#agent.life === this.#life) this.#agent.clock.wakeAt(at);
  }

  random(length: number): Uint8Array<ArrayBuffer> {
    return Uint8Array.from({ length }, () => this.#random.next() & 0xff);
  }

  fetch(request: Request): Promise<Response> {
    return Promise.reject(new TypeError(`fetch failed: ${request.url}: no such host in the simulation`));
  }

  report(event: ReportEvent): void {
    if (this.#agent.life === this.#life) this.#agent.reported(event);
  }
}
