// The machines of one small cluster, on the simulator's clock, network and disks. Their agents get only the flags that
// a user would type.
import assert from "node:assert/strict";
import { uuid } from "../../../src/util/bytes.ts";
import { testConfig } from "../../support/agent.ts";
import { SimDisk } from "../disk.ts";
import { EventQueue } from "../event-queue.ts";
import { Network } from "../network.ts";
import { SimAgent } from "../sim-agent.ts";
import { Streams } from "../streams.ts";
import { Trace } from "../trace.ts";
import type { Kind, Setup } from "./cases.ts";

const FLAGS = {
  durable: ["-server", "-data-dir=data"],
  dev: ["-dev"],
  "dev-disk": ["-dev", "-data-dir=data"],
  client: ["-data-dir=data"],
};

/** Gossip has then missed a member, and has tried to reconnect. */
export const AWAY_MS = 40_000;
const RESUME_MS = 45_000;
const PAUSE_MS = 500;

export const WITNESS = "w1";

const hostOf = (name: string): string => `10.0.${"scw".indexOf(name[0]!)}.${name.slice(1)}`;

export class Machines {
  readonly events: EventQueue = new EventQueue();
  /** By name, the latest agent of each machine. */
  readonly agents: Map<string, SimAgent> = new Map();
  readonly serverNames: readonly string[];
  /** What has gone wrong. */
  readonly problems: string[] = [];
  /** The agents that have stopped by themselves because another cluster has their node ID. */
  readonly resigned: Set<SimAgent> = new Set();
  readonly streams: Streams;
  readonly #case: Setup;
  readonly #network: Network;

  constructor(given: Setup, seed: number) {
    this.#case = given;
    this.serverNames = given.kinds.map((_, at) => `s${at + 1}`);
    this.streams = new Streams(seed);
    this.#network = new Network({
      events: this.events,
      random: this.streams.of("network"),
      trace: new Trace(false),
      latencyMs: [0.2, 3],
      linkMs: [],
      agentAt: (host) => [...this.agents.values()].find((agent) => agent.host === host),
      fired: () => {},
    });
  }

  at(name: string): SimAgent {
    return this.agents.get(name)!;
  }

  kindOf(name: string): Kind | "client" {
    return this.#case.kinds[this.serverNames.indexOf(name)] ?? "client";
  }

  /** Starts an agent again, with whatever outlasts its process. */
  restart(name: string, kind: Kind | "client" = this.kindOf(name)): void {
    const { id, disk } = this.at(name);
    this.start(name, this.kindOf(name) === "dev" ? { kind } : { kind, id, disk });
  }

  /** Starts an agent. By default it has an empty disk and a new node ID. */
  start(name: string, kept: { id?: string; disk?: SimDisk; kind?: Kind | "client" } = {}): void {
    const { events } = this;
    const random = this.streams.of(name);
    const {
      id = uuid(Uint8Array.from({ length: 16 }, () => random.below(256))),
      disk = new SimDisk({ events, random, syncMs: [0.5, 5], fired: () => {} }),
      kind = this.kindOf(name),
    } = kept;
    const host = hostOf(name);
    const flags = [`-node=${name}`, `-node-id=${id}`, `-bind=${host}`, "-serf-wan-port=-1", ...this.#flags(name, kind)];
    const report = (_agent: SimAgent, text: string): void => void this.problems.push(`${name}: ${text}`);
    const { hasWitness, isHeld } = this.#case;
    // The setting would count as 6. This stands in for a server of 0.8.0 that holds the group.
    const hold = isHeld ? { maxFormatVersion: 5 } : {};
    // The setting takes only a URL, which the simulator's network does not know.
    const config = hasWitness ? { witness: { address: `${hostOf(WITNESS)}:8300`, token: "" } } : {};
    const agent = new SimAgent({
      name,
      id,
      host,
      disk,
      events,
      random,
      datacenter: "dc1",
      isFederated: false,
      kind: name === WITNESS ? "witness" : kind === "client" ? "client" : "server",
      network: this.#network,
      hasStreams: false,
      config: () => testConfig({ flags, config: { ...hold, ...config } }),
      archive: () => assert.fail("a small cluster has no backups"),
      touched: () => {},
      stopped: (which, why) =>
        void (why.includes("its node ID still belongs") ? this.resigned.add(which) : report(which, why)),
      bug: report,
    });
    this.agents.set(name, agent);
    agent.start(undefined);
  }

  /** From now on, no message of another agent reaches that machine, or leaves it. */
  cutOff(name: string): void {
    const host = hostOf(name);
    const others = [...this.agents.keys()].filter((each) => each !== name).map(hostOf);
    const applies = (from: string, to: string): boolean =>
      (from === host && others.includes(to)) || (to === host && others.includes(from));
    this.#network.add({ kind: "partition", loss: 1, applies });
  }

  /** Waits until a condition holds. If it does not in time, that is the run's problem. */
  async demand(problem: string, holds: () => boolean | Promise<boolean>, withinMs: number = RESUME_MS): Promise<void> {
    const { events, problems } = this;
    const deadline = events.after(withinMs, () => problems.push(problem));
    while (!(await holds())) await events.sleep(PAUSE_MS);
    events.cancel(deadline);
  }

  #flags(name: string, kind: Kind | "client"): string[] {
    const { way, kinds } = this.#case;
    const isFirst = name === "s1" && kind !== "client";
    const joinsAll = way === "bootstrap" || way === "expect-all" || kind !== this.kindOf(name);
    const joined = (joinsAll ? this.serverNames : ["s1"]).filter((other) => other !== name);
    const flags = [...FLAGS[kind], ...joined.map((other) => `-retry-join=${hostOf(other)}`)];
    if (way === "bootstrap") return isFirst ? [...flags, "-bootstrap"] : flags;
    const expects = kind === "durable" && (isFirst || way === "expect-all");
    return expects ? [...flags, `-bootstrap-expect=${way === "expect-1" ? 1 : kinds.length}`] : flags;
  }
}
