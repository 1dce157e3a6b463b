// Rehearses docs/operating/moving-from-consul.md with real processes, under load, while servers are killed.
import assert from "node:assert/strict";
import { globSync, statSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Random } from "../../../../src/util/random.ts";
import { eventually, eventuallyWorks } from "../../../support/eventually.ts";
import { History } from "../../../system/clusters/history.ts";
import { Clients } from "./clients.ts";
import { type Lab, type LabAgent } from "./lab.ts";
import { APP_TOKEN, fillKeys, ROOT_TOKEN } from "./sample.ts";

export interface RehearsalOptions {
  agents: number;
  keys: number;
  /** How often to go back and over again with a leader killed in the middle of each step. */
  rounds: number;
  seed: number;
  print(line: string): void;
}

type Step = "switch" | "back";

const SERVERS = 3;

const many = (count: number, start: (number: number) => Promise<LabAgent>) =>
  Promise.all(Array.from({ length: count }, (_, at) => start(at + 1)));
const ready = (agents: readonly LabAgent[]) => Promise.all(agents.map((agent) => agent.ready()));
const joining = (agents: readonly LabAgent[]) => ({
  retry_join: agents.map(({ gossipAddress }) => gossipAddress),
  retry_interval: "1s",
});
const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
const filesOf = (dir: string) => [dir, ...globSync(`${dir}/**/*`).sort()].map((path) => [path, statSync(path).mtimeMs]);

/** Repeats `attempt` until it stops throwing. */
async function insist<T>(attempt: () => Promise<T>): Promise<T> {
  return (await eventuallyWorks(String(attempt), async () => ({ result: await attempt() }))).result;
}

function leaderOf(servers: readonly LabAgent[]): Promise<LabAgent> {
  return insist(async () => {
    for (const server of servers.filter(({ isRunning }) => isRunning))
      if ((await server.ask("GET", "/v1/agent/self")).Stats.raft.state === "Leader") return server;
    throw new Error(`${servers[0]!.program} has no leader`);
  });
}

export class Rehearsal {
  readonly #lab: Lab;
  readonly #options: RehearsalOptions;
  readonly #random: Random;
  readonly #clients = new Clients();
  readonly #old: LabAgent[] = [];
  readonly #new: LabAgent[] = [];
  readonly #killed = new Set<LabAgent>();
  /** How long each step held writes when nothing disturbed it. */
  readonly #heldMs = { switch: 0, back: 0 };
  /** The Consul agents beside the new servers. */
  #links: LabAgent[] = [];
  #machines: LabAgent[] = [];

  constructor(lab: Lab, options: RehearsalOptions) {
    this.#lab = lab;
    this.#options = options;
    this.#random = new Random(options.seed);
  }

  /** Returns the longest pause in writes at an undisturbed switch, in milliseconds. @throws Error at the first fault. */
  async run(): Promise<number> {
    const { seed, rounds, print } = this.#options;
    const clients = this.#clients;
    await this.#startConsul();
    await this.#startProconsul();
    const targets = this.#machines.map(({ name, ports }) => ({ name, host: "127.0.0.1", httpPort: ports.http }));
    // About 50 operations a second, whatever the number of machines.
    const history = new History(seed, 40 * targets.length).start(targets, 1, true);
    // A new agent takes the ports of the old one, so these clients stay as they are.
    for (const { name, ask } of this.#machines) clients.write(name, ask);
    clients.watch(this.#machines[0]!.base);
    await clients.lock("external", this.#machines[0]!.ask, { Node: "external", Checks: [], NodeChecks: [] });

    await this.#stage("copy", "consul", () => this.#migrate("copy"));
    await this.#stage("front", "consul", () => this.#migrate("front"));
    await assert.rejects(this.#migrate("switch"), /Consul agent/, "no switch before all machines have moved");
    for (const at of this.#machines.keys()) await this.#moveMachine(at);
    await this.#killLeaders("consul");
    const firstMs = await this.#step("switch");
    await this.#killLeaders("proconsul");
    await this.#step("back");
    await this.#killLeaders("consul");
    const secondMs = await this.#step("switch");
    for (let round = 0; round < rounds; round++)
      for (const step of ["back", "switch"] as const)
        await this.#disturbedStep(step, round % 2 ? this.#old : this.#new);
    await this.#stage("finish, and Consul is turned off", "proconsul", async () => {
      await this.#migrate("finish");
      await Promise.all([...this.#old, ...this.#links].map((agent) => agent.kill()));
    });

    await Promise.all([history.stop(), clients.stop(this.#new[0]!.ask)]);
    await history.readAll();
    assert.deepEqual([...history.faults(), ...clients.faults], []);
    assert.ok(history.answered > history.unknown && clients.counts.lockTurns > 0, "the clients did their work");
    assert.equal((await this.#new[0]!.ask("GET", "/v1/kv/bulk/?keys")).length, this.#options.keys);
    print(`Linearizable: ${history.answered} operations, and ${history.unknown} more with an unknown outcome.`);
    print(`None of ${clients.acknowledged.length} acknowledged writes is lost.`);
    print(`No lock was lost, and none had two holders in ${clients.counts.lockTurns} turns.`);
    return Math.max(firstMs, secondMs);
  }

  async #startServers(program: LabAgent["program"], into: LabAgent[], more: (at: number) => object): Promise<void> {
    for (let at = 0; at < SERVERS; at++) {
      // A killed server comes back, so autopilot must not remove it.
      const settings = { server: true, bootstrap_expect: SERVERS, autopilot: { cleanup_dead_servers: false } };
      into.push(await this.#lab.start(program, `${program}-${at + 1}`, { ...settings, ...joining(into), ...more(at) }));
    }
    await ready(into);
  }

  async #startConsul(): Promise<void> {
    const { agents, keys } = this.#options;
    await this.#startServers("consul", this.#old, () => ({ performance: { raft_multiplier: 3 } }));
    const { ask } = this.#old[0]!;
    const Rules = ["key", "session", "service", "node"]
      .map((kind) => `${kind}_prefix "" { policy = "write" }`)
      .join("\n");
    await insist(() => ask("PUT", "/v1/acl/policy", { Name: "app", Rules }));
    await ask("PUT", "/v1/acl/token", { SecretID: APP_TOKEN, Policies: [{ Name: "app" }] });
    await ask("PUT", "/v1/catalog/register", { Node: "external", Address: "192.0.2.1" });
    const link = { ...joining(this.#old), node_meta: { proconsul: "link" } };
    this.#links = await many(SERVERS, (number) => this.#lab.start("consul", `link-${number}`, link));
    this.#machines = await many(agents, (number) => this.#lab.start("consul", `app-${number}`, joining(this.#old)));
    await fillKeys(ask, keys);
    await ready([...this.#links, ...this.#machines]);
    for (const machine of this.#machines) {
      const Checks = [
        { CheckID: "beat", TTL: "24h" },
        { TCP: machine.gossipAddress, Interval: "10s" },
      ];
      await machine.ask("PUT", "/v1/agent/token/default", { Token: APP_TOKEN });
      await machine.ask("PUT", "/v1/agent/service/register", { Name: "web", Checks }, APP_TOKEN);
      await machine.ask("PUT", "/v1/agent/check/pass/beat");
    }
  }

  #startProconsul(): Promise<void> {
    return this.#startServers("proconsul", this.#new, (at) => ({
      // All the processes share one machine, so heartbeats can be late.
      performance: { raft_multiplier: 10 },
      migration: { consul_address: this.#links[at]!.base, consul_token: ROOT_TOKEN },
    }));
  }

  async #moveMachine(at: number): Promise<void> {
    const old = this.#machines[at]!;
    const { name, ports, dataDir } = old;
    const nodeId = (await old.ask("GET", "/v1/agent/self")).Config.NodeID;
    const leavingMs = performance.now();
    await old.run("consul", "leave");
    await eventually("the Consul agent has ended", () => !old.isRunning);
    // As in the manual. A server refuses the name if gossip has told it to forget that already.
    for (const server of this.#old.filter(({ isRunning }) => isRunning))
      await server.ask("PUT", `/v1/agent/force-leave/${name}?prune`).catch((error: Error) => {
        if (!error.message.includes("No node found")) throw error;
      });
    const files = filesOf(dataDir);
    const startMs = performance.now();
    const agent = await this.#lab.start("proconsul", name, joining(this.#new), {
      ports,
      flags: [`-take-over=${dataDir}`],
    });
    this.#machines[at] = agent;
    await this.#allHealthy([agent, this.#old[0]!]);
    this.#options.print(
      `${name}: Consul left in ${seconds(startMs - leavingMs)}, healthy again ${seconds(performance.now() - startMs)} later`,
    );
    assert.equal((await agent.ask("GET", "/v1/agent/self")).Config.NodeID, nodeId);
    assert.deepEqual(filesOf(dataDir), files, "Consul's data directory is unchanged");
    await this.#clients.lock(name, agent.ask);
  }

  async #allHealthy(viewers: readonly LabAgent[]): Promise<void> {
    for (const { name, ask } of viewers.filter(({ isRunning }) => isRunning))
      await insist(async () => {
        const passing = await ask("GET", "/v1/health/service/web?passing");
        assert.equal(passing.length, this.#machines.length, `${name} sees ${passing.length} healthy instances`);
      });
  }

  /** On a busy machine an election can interrupt a step. It is then repeated, as its error advises. */
  async #migrate(step: string, repeatsLeft = 2): Promise<string> {
    try {
      return await this.#new.find(({ isRunning }) => isRunning)!.run("proconsul", "migrate", step);
    } catch (error) {
      if (repeatsLeft === 0 || !/leader changed|leadership lost|lost contact with the server/.test(String(error)))
        throw error;
      this.#options.print(`  An unplanned election interrupted "${step}".`);
      return this.#migrate(step, repeatsLeft - 1);
    }
  }

  /** Runs `act`, then checks the side that is now the source of truth. Returns the longest pause in writes. */
  async #stage(title: string, truth: LabAgent["program"], act: () => Promise<unknown>): Promise<number> {
    const clients = this.#clients;
    const startMs = performance.now();
    const failedBefore = clients.counts.failedRequests;
    await act();
    const pauseMs = await clients.longestPauseMs(startMs);
    const failed = clients.counts.failedRequests - failedBefore;
    this.#options.print(`${title}: writes stood still for ${seconds(pauseMs)}, ${failed} requests failed`);
    for (const servers of [this.#old, this.#new])
      if (servers.some(({ isRunning }) => isRunning)) await this.#revive(servers);
    await clients.verify((truth === "consul" ? this.#old : this.#new)[0]!.ask);
    assert.deepEqual([...clients.faults], []);
    await this.#allHealthy([this.#machines[0]!, this.#old[0]!]);
    return pauseMs;
  }

  async #revive(servers: readonly LabAgent[]): Promise<void> {
    for (const server of servers) {
      if (server.isRunning) continue;
      assert.ok(this.#killed.delete(server), `${server.name} ended by itself`);
      server.start();
      await server.ready();
    }
  }

  async #kill(server: LabAgent): Promise<void> {
    this.#killed.add(server);
    await server.kill();
  }

  async #killLeaders(truth: LabAgent["program"]): Promise<void> {
    for (const servers of [this.#new, this.#old]) {
      const leader = await leaderOf(servers);
      await this.#stage(`kill ${leader.name}`, truth, () => this.#kill(leader));
    }
  }

  #step(step: Step): Promise<number> {
    return this.#stage(step, step === "back" ? "consul" : "proconsul", async () => {
      const [line, held] = /.*held for ([\d.]+) s.*/.exec(await this.#migrate(step))!;
      this.#options.print(`  ${line}`);
      this.#heldMs[step] = Number(held) * 1000;
    });
  }

  /** Kills a leader while writes are held, and then repeats the step as an operator would. */
  async #disturbedStep(step: Step, servers: readonly LabAgent[]): Promise<void> {
    const victim = await leaderOf(servers);
    const leader = await leaderOf(this.#new);
    await this.#stage(`${step}, with ${victim.name} killed`, step === "back" ? "consul" : "proconsul", async () => {
      let outcome = "";
      const logged = leader.log.length;
      const attempt = leader.ask("PUT", `/v1/operator/migration/${step}`).then(
        () => (outcome = "succeeded"),
        (error: Error) => (outcome = `failed (${error.message})`),
      );
      const isHolding = () => /phase=(?:switching|returning)/.test(leader.log.slice(logged));
      await eventually("writes are held", () => outcome !== "" || isHolding());
      await sleep(this.#random.float() * this.#heldMs[step] * 0.7);
      const when = outcome === "" ? "during" : "after";
      await this.#kill(victim);
      this.#options.print(`  The kill came ${when} the first attempt, which ${await attempt}.`);
      await leaderOf(servers);
      await this.#revive(servers);
      await insist(() => this.#migrate(step));
    });
  }
}
