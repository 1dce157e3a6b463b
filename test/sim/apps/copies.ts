// Copies of one application. Each registers itself, contends for the lead and increments a counter, with the real
// client.
import { ClientError, type Leadership, text, TimeoutError } from "../../../src/client/index.ts";
import type { Random } from "../../../src/util/random.ts";
import { between, chance, pick } from "../streams.ts";
import type { Sim, SimNode, Workload } from "../types.ts";
import { AppProcess } from "./process.ts";
import { COUNTER, LEADER, type Rules, SERVICE, STATE } from "./rules.ts";

const COPIES = 4;
/** They use only so many agents, so that their IDs collide. */
const AGENTS = 2;
const WRITE_MS = 2000;
const UPDATE_MS = 6000;
const BURST_MAX = 4;
const WAIT_MS_MAX = 30_000;
const LOOK_MS = 1000;
const quiet = { onError: (): void => {} };

export interface Copy {
  readonly name: string;
  readonly address: string;
  readonly node: SimNode;
  readonly process: AppProcess;
}

export class Copies implements Workload {
  readonly name = "apps";
  /** Those that are meant to run. */
  readonly running: Copy[] = [];
  /** Those that are shutting down. */
  readonly closing: Set<Copy> = new Set();
  readonly #sim: Sim;
  readonly #rules: Rules;
  readonly #random: Random;
  readonly #updating = new Set<Copy>();
  #made = 0;
  #isStopped = false;

  constructor(sim: Sim, rules: Rules) {
    this.#sim = sim;
    this.#rules = rules;
    this.#random = sim.random("workload apps");
  }

  start(): void {
    for (let count = 0; count < COPIES; count++) this.launch();
    this.#followMachines();
  }

  /** Starts a copy, in the place of `old` or at a new address. */
  launch(old?: Copy): void {
    const name = `app${++this.#made}`;
    const isBack = old !== undefined && this.#sim.nodes.includes(old.node);
    const node = isBack ? old.node : pick(this.#random, this.#sim.nodes.slice(0, AGENTS));
    const address = isBack ? old.address : `10.9.${this.#made >> 8}.${this.#made & 0xff}`;
    const copy = { name, address, node, process: new AppProcess(this.#sim, node, name) };
    this.#sim.trace(`${name} starts at ${address}, with ${node.name}`);
    this.running.push(copy);
    this.#guard(copy, this.#live(copy));
  }

  /** The leader in half of the cases, if there is one. */
  victim(random: Random): Copy {
    const leader = this.running.find((copy) => this.#rules.leaders.includes(copy));
    return chance(random, 0.5) && leader ? leader : pick(random, this.running);
  }

  crash(copy: Copy): void {
    this.#sim.trace(`${copy.name} crashes`);
    copy.process.isDead = true;
    this.#retire(copy);
  }

  close(copy: Copy): void {
    this.#sim.trace(`${copy.name} shuts down`);
    this.#retire(copy);
    this.closing.add(copy);
    const closed = copy.process.client.close().then(() => {
      copy.process.isDead = true;
      this.closing.delete(copy);
    });
    this.#guard(copy, closed);
  }

  stop(): void {
    this.#isStopped = true;
  }

  settled(): boolean {
    return this.running.every((copy) => !this.#updating.has(copy));
  }

  finish(): void {}

  #retire(copy: Copy): void {
    this.running.splice(this.running.indexOf(copy), 1);
  }

  /** A copy goes with its machine, and another takes its place. */
  #followMachines(): void {
    for (const copy of this.running.filter(({ node }) => !this.#sim.nodes.includes(node))) {
      this.crash(copy);
      this.launch();
    }
    this.#sim.after(LOOK_MS, () => this.#followMachines());
  }

  #guard({ name }: Copy, work: Promise<unknown>): void {
    work.catch((error: unknown) => this.#sim.found?.("the client outlasts outages", `${name}: ${String(error)}`));
  }

  async #live(copy: Copy): Promise<void> {
    const { client, clock } = copy.process;
    await client.register({ Name: SERVICE, Address: copy.address, Port: 80 }, { ...quiet, startAnyway: true });
    if (!this.running.includes(copy)) return;
    this.#guard(
      copy,
      client.lead(LEADER, (leadership) => this.#lead(copy, leadership), quiet),
    );
    while (this.running.includes(copy) && !this.#isStopped) {
      this.#updating.add(copy);
      await Promise.all(Array.from({ length: 1 + this.#random.below(BURST_MAX) }, () => this.#increment(copy)));
      this.#updating.delete(copy);
      await clock.sleep(between(this.#random, 0, 2 * UPDATE_MS));
    }
  }

  async #lead(copy: Copy, leadership: Leadership): Promise<void> {
    const { client, clock } = copy.process;
    const { signal, fence, guard } = leadership;
    const ended = this.#rules.leads(copy, leadership, () => !this.running.includes(copy));
    try {
      while (!signal.aborted) {
        // It ignores the signal, as a request that is on its way does.
        if (!this.#isStopped)
          client.txn([guard, { KV: { Verb: "set", Key: STATE, Value: `${fence}` } }]).catch(quiet.onError);
        await clock.sleep(WRITE_MS, signal);
        if (!this.#isStopped && chance(this.#random, 0.02)) throw new Error("the leader's work fails");
      }
    } finally {
      ended();
    }
  }

  async #increment({ name, process: { client, clock } }: Copy): Promise<void> {
    const id = this.#rules.newChange(name);
    const patience = new AbortController();
    const done = new AbortController();
    void clock.sleep(WAIT_MS_MAX, done.signal).then(() => done.signal.aborted || patience.abort());
    try {
      const counter = client.kv.entry(COUNTER, text);
      const next = (value: string | null): string => `${Number.parseInt(value ?? "0") + 1} ${id}`;
      this.#rules.updated(id, await counter.update(next, { signal: patience.signal }));
    } catch (error) {
      if (!(error instanceof ClientError || error instanceof TimeoutError) && !patience.signal.aborted) throw error;
    } finally {
      done.abort();
    }
  }
}
