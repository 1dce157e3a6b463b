// A datacenter that `init` and invitations set up: its machines, its calendar, and the person who adds machines.
import type { SimAgent } from "../sim-agent.ts";
import { START_MS } from "../node-clock.ts";
import { ask } from "../operator.ts";
import { between, chance, pick } from "../streams.ts";
import type { World } from "../world.ts";
import { type Issued, Ledger } from "./ledger.ts";
import { Machine } from "./machine.ts";
import { HANDSHAKE_PATH } from "./tls.ts";

export const DAY_MS: number = 24 * 3_600_000;
/** Sealed calls need clocks that agree within a minute, so the machines have a time service. */
const TIME_SERVICE_MS = 20_000;
const PAUSE_MS = 1000;
/** How often a person runs `init` with one invitation. */
const ATTEMPTS = 4;
const KILLED_SHARE = 0.3;
/** Without faults, `init` takes about the first. */
const KILLED_WITHIN_MS = [40, 100, 3000];

/** The body of a request for an invitation. */
export interface Terms {
  Server?: boolean;
  Node?: string;
  Uses?: number;
  TTL?: string;
}

export class SecureSite {
  readonly ledger: Ledger;
  /** Called for each new machine. */
  onMachine: ((machine: Machine) => void) | null = null;
  readonly #world: World;
  readonly #machines = new Map<SimAgent, Machine>();
  readonly #enrolling = new Set<Machine>();
  /** The time that has been skipped. */
  #skippedMs = 0;
  #isBootstrapped = false;

  constructor(world: World) {
    this.#world = world;
    this.ledger = new Ledger(world);
    world.network.tlsRefusal = (from, to, path) => {
      const caller = this.machineOf(from).tls;
      const called = this.machineOf(to).tls!;
      // Before it has an authority to trust, `init` only looks at the chain.
      return (path === HANDSHAKE_PATH ? called : caller!).refusal(called, path);
    };
    const serveTime = (): void => {
      this.setClocks();
      world.after(TIME_SERVICE_MS, serveTime);
    };
    world.after(TIME_SERVICE_MS, serveTime);
  }

  /** The true time. */
  get wallMs(): number {
    return START_MS + this.#world.now + this.#skippedMs;
  }

  /** Those that belong to the datacenter, or are about to. */
  get machines(): Machine[] {
    return this.#world.nodes.map((agent) => this.machineOf(agent));
  }

  machineOf(agent: SimAgent): Machine {
    let machine = this.#machines.get(agent);
    if (machine === undefined) {
      this.#machines.set(agent, (machine = new Machine(this.#world, agent)));
      agent.clock.setWall(this.wallMs);
      this.onMachine?.(machine);
    }
    return machine;
  }

  /** Moves all wall clocks on together. Simulating the gossip of so many days would take hours. */
  skip(ms: number): void {
    this.#world.trace(`${Math.round(ms / 3_600_000)} hours pass`);
    this.#skippedMs += ms;
    for (const { clock } of this.#machines.keys()) clock.jumpWall(ms);
  }

  /** Corrects the wall clocks, except those that a fault keeps wrong. */
  setClocks(): void {
    for (const { agent, wrongClocks } of this.#machines.values())
      if (wrongClocks === 0) agent.clock.setWall(this.wallMs);
  }

  /** Sets a machine up, however long that takes, and then starts its agent. The first one bootstraps the datacenter. */
  async enrol(machine: Machine): Promise<void> {
    if (this.#enrolling.has(machine)) return;
    this.#enrolling.add(machine);
    const world = this.#world;
    const { agent } = machine;
    if (!this.#isBootstrapped) {
      this.#isBootstrapped = true;
      const ending = await machine.init(null, null, () => {});
      if (ending !== "done") world.found("no error is thrown", `the first init failed: ${String(ending)}`);
    }
    while (!machine.isSetUp && !agent.retired) {
      const issued = await this.invite({ Server: agent.kind === "server", Node: agent.name });
      if (issued === null) await world.sleep(PAUSE_MS);
      // A use whose reply was lost holds the name, until its invitation is deleted.
      else if (!(await this.join(machine, issued))) while (!(await this.withdraw(issued))) await world.sleep(PAUSE_MS);
    }
    world.start(agent);
  }

  /** Null if the request failed. */
  async invite(terms: Terms): Promise<Issued | null> {
    const reply = await this.request("PUT", "/v1/operator/invitation", JSON.stringify(terms));
    return reply?.status === 200 ? this.ledger.issued(reply.body) : null;
  }

  /** True if the invitation is gone. */
  async withdraw(issued: Issued): Promise<boolean> {
    const reply = await this.request("DELETE", `/v1/operator/invitation/${issued.id}`);
    if (reply?.status === 200) issued.isWithdrawn = true;
    return reply?.status === 200 || reply?.status === 404;
  }

  /** Runs `init -join`, and repeats it if it is killed or finds no server that decides. True if it has joined. */
  async join(machine: Machine, issued: Issued): Promise<boolean> {
    const world = this.#world;
    const { name } = machine.agent;
    const random = world.random(`person at ${name}`);
    for (let attempts = 0; attempts < ATTEMPTS; attempts += 1) {
      const isKilled = !world.isHealing && chance(random, KILLED_SHARE);
      const killedAfterMs = isKilled ? between(random, 0, pick(random, KILLED_WITHIN_MS)) : null;
      const attempt = this.ledger.attempt(name, issued);
      const ending = await machine.init(issued.text, killedAfterMs, attempt.welcomed);
      world.trace(`init at ${name} with ${issued.id}: ${String(ending)}`);
      attempt.ended(ending);
      if (ending === "done") return true;
      if (ending !== "killed" && ending.code !== "unreachable") return false;
      await world.sleep(PAUSE_MS);
    }
    return false;
  }

  /** Asks any running agent. Null if none answers. */
  async request(method: string, target: string, body?: string): ReturnType<typeof ask> {
    const world = this.#world;
    const up = world.nodes.filter((agent) => agent.up && !agent.retired);
    return up.length === 0 ? null : ask(world, pick(world.random("inviter"), up), method, target, body);
  }
}
