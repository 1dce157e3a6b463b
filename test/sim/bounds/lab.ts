// A simulated cluster without faults, in which a trial measures times and bytes. Its links are perfect at first.
import type { Reply } from "../../../src/index.ts";
import { concat, text, utf8 } from "../../../src/util/bytes.ts";
import { hasRealWork, quietTurn } from "../../support/real-work.ts";
import { rest } from "../event-queue.ts";
import type { LinkSettings } from "../links/host-links.ts";
import type { Scenario, Settings } from "../scenario.ts";
import { type SimAgent, SimRequest } from "../sim-agent.ts";
import { World } from "../world.ts";

/** The checker of every bound. Any other failure of a trial has another. */
export const BOUND = "a bound holds";
const ENDS = "a trial ends well";
/** The most that a link may carry, with headers, repeats, heartbeats and gossip, as a multiple of the payload. */
const OVERHEAD_MAX = 1.25;
/** The same for large messages alone. */
const LARGE_OVERHEAD_MAX = 1.15;
const TRIAL_MS_MAX = 400_000;
const LOOK_MS = 50;
const VALUE_BYTES = 50_000;

/** The timings of Raft and gossip are about an agent's defaults. */
const SETTINGS: Settings = {
  hasStreams: true,
  joining: false,
  latencyMs: [0.1, 0.1],
  syncMs: [1, 1],
  electionTimeoutMs: 500,
  patience: 10,
  gossipStretch: 10,
  wanStretch: 30,
  snapshotThreshold: 10_000,
  snapshotIntervalMs: 1000,
  trailingLogs: 10_000,
};
export const SHORT_LOG: Partial<Settings> = { snapshotThreshold: 50, trailingLogs: 10 };

/** A host's link, with the round trip to a host whose link is perfect. 0 kbit/s is no limit. */
export const link = (kbits: number, roundTripMs: number, queueMs: number = 200): LinkSettings => ({
  kbits,
  queueMs,
  distanceMs: roundTripMs / 2,
});
/** The thinnest link that the manual names. */
export const THINNEST: LinkSettings = link(256, 600);

export const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));

export interface Trial {
  readonly title: string;
  /** The default is one server. */
  readonly cluster?: Partial<Pick<Scenario, "servers" | "clients" | "datacenters" | "witness">>;
  readonly settings?: Partial<Settings>;
  /** The planted bugs under which it must exceed a bound. */
  readonly finds: readonly [string, ...string[]];
  run(lab: Lab): Promise<void>;
}

/** Runs a trial to its end or its first violation. */
export async function runTrial({ cluster, settings, run }: Trial): Promise<Lab> {
  const lab = new Lab({
    seed: 1,
    servers: 1,
    clients: 0,
    ...cluster,
    chaosMs: 0,
    opsPerSecond: 0,
    faults: [],
    settings: { ...SETTINGS, ...settings },
    slowLinks: { links: [link(0, 0)], transfers: [] },
  });
  const { world } = lab;
  let isOver = false;
  lab
    .start()
    .then(() => run(lab))
    .then(
      () => (isOver = true),
      (error: Error) => world.found(ENDS, error.stack ?? error.message),
    );
  for (;;) {
    await rest();
    // The clock stands still while a snapshot is compressed.
    if (hasRealWork()) await quietTurn();
    if (isOver || world.violation !== null) return lab;
    if (!world.events.step(TRIAL_MS_MAX)) world.found(ENDS, "it does not end");
  }
}

export class Lab {
  readonly world: World;
  /** What was measured, beside each bound. */
  readonly figures: string[] = [];

  constructor(scenario: Scenario) {
    this.world = new World(scenario, false);
  }

  async start(): Promise<void> {
    const { datacenters = 1, servers, witness } = this.world.scenario;
    const worlds = this.world.federate(datacenters);
    for (const world of worlds) world.populate();
    for (const world of worlds) world.begin();
    const voters = servers + (witness ? 1 : 0);
    for (const world of worlds) {
      await this.until(() => world.group.servers.filter(({ voter }) => voter).length === voters);
      for (const agent of world.nodes) await this.untilWorks(() => this.ask(agent, "PUT", "kv/small?dc=dc1", "x"));
    }
  }

  get leader(): SimAgent {
    return this.world.leader!;
  }

  get followers(): [SimAgent, ...SimAgent[]] {
    return this.world.servers.filter((server) => server !== this.leader) as [SimAgent];
  }

  /** The last agent: a client agent, or the server of another datacenter. */
  get outsider(): SimAgent {
    return this.world.datacenters.at(-1)!.nodes.at(-1)!;
  }

  connect(agents: readonly SimAgent[], settings: LinkSettings): void {
    for (const { host } of agents) this.world.network.links!.change(host, settings);
  }

  /** Drops an agent's packets until the result is called. */
  cut({ host }: SimAgent): () => void {
    return this.world.network.add({ kind: "trial", loss: 1, applies: (from, to) => from === host || to === host });
  }

  async until(holds: () => boolean | Promise<boolean>): Promise<void> {
    while (!(await holds())) await this.world.sleep(LOOK_MS);
  }

  untilWorks(work: () => Promise<unknown>): Promise<void> {
    return this.until(() =>
      work().then(
        () => true,
        () => false,
      ),
    );
  }

  /** Waits until all servers have applied what is committed now. */
  untilCaughtUp(): Promise<void> {
    const { commitIndex } = this.leader.server!.raft;
    return this.until(() => this.world.servers.every(({ server }) => (server?.appliedIndex ?? 0) >= commitIndex));
  }

  /** Returns the body of a reply. @throws Error unless its status is 200 */
  async ask(agent: SimAgent, method: string, path: string, body?: string | Uint8Array): Promise<Uint8Array> {
    const reply = await agent.running!.handle(new SimRequest(method, `/v1/${path}`, body, null));
    const bytes = await bytesOf(reply);
    if (reply.status !== 200) throw new Error(`${method} ${path} at ${agent.name}: ${reply.status} ${text(bytes)}`);
    return bytes;
  }

  async get<T>(agent: SimAgent, path: string): Promise<T> {
    return JSON.parse(text(await this.ask(agent, "GET", path))) as T;
  }

  /** Bytes that no compression shrinks. */
  noise(bytes: number): Uint8Array {
    const random = this.world.random("noise");
    return new Uint8Array(new Uint32Array(bytes / 4).map(() => random.next()).buffer);
  }

  /** Writes values under `fill/`, which gzip shrinks to `noiseShare` of their size. */
  async fill(bytes: number, noiseShare: number = 1): Promise<void> {
    for (let at = 0; at < bytes / VALUE_BYTES; at += 1) {
      const value = new Uint8Array(VALUE_BYTES);
      value.set(this.noise(VALUE_BYTES * noiseShare));
      await this.ask(this.leader, "PUT", `kv/fill/${at}`, value);
    }
  }

  /** Writes until a server or witness has dropped all present entries. It needs `SHORT_LOG`. */
  async cutLog(agent: SimAgent = this.leader): Promise<void> {
    const { lastIndex } = this.leader.server!.raft;
    await this.until(async () => {
      await this.ask(this.leader, "PUT", "kv/small", "x");
      return (agent.witness ?? agent.server!.raft).baseIndex > lastIndex;
    });
  }

  async timeOf(work: () => Promise<unknown>): Promise<number> {
    const startMs = this.world.now;
    await work();
    return this.world.now - startMs;
  }

  bound(what: string, figure: number, least: number, most: number): void {
    const line = `${what}: ${Number(figure.toPrecision(4))}, and may be ${least} to ${most}`;
    this.figures.push(line);
    if (!(figure >= least && figure <= most)) this.world.fail(BOUND, line);
  }

  /** Starts to count the bytes that reach an agent. The result reads the count. */
  meter({ host }: SimAgent, count: "bytes" | "largeBytes" = "bytes"): () => number {
    const { down } = this.world.network.links!.of(host)!;
    const before = down[count];
    return () => down[count] - before;
  }

  /** Bounds what reaches an agent during `work`, which need not end once that is too much. */
  async carries(
    to: SimAgent,
    payloadBytes: number,
    work: () => Promise<unknown>,
    most: number = OVERHEAD_MAX,
  ): Promise<void> {
    const carried = this.meter(to);
    const large = this.meter(to, "largeBytes");
    let isOver = false;
    await Promise.race([
      work().finally(() => (isOver = true)),
      this.until(() => isOver || carried() > most * payloadBytes),
    ]);
    this.bound("bytes for each byte of payload", carried() / payloadBytes, 0.9, most);
    this.bound("those of large messages", large() / payloadBytes, 0.9, LARGE_OVERHEAD_MAX);
  }

  async withoutElection(work: () => Promise<unknown>): Promise<void> {
    const term = (): number => Math.max(...this.world.running.map(({ server }) => server!.raft.term));
    const before = term();
    await work();
    this.bound("elections", term() - before, 0, 0);
  }
}

async function bytesOf({ body }: Reply): Promise<Uint8Array> {
  if (body === null || typeof body === "string") return utf8(body ?? "");
  return body instanceof Uint8Array ? body : concat(await Array.fromAsync(body));
}
