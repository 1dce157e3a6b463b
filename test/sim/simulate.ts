// Runs one simulation. The cluster starts, runs under faults and is healed. It must then make progress, converge, and
// pass the checks on its clients' histories. The same scenario always gives the same run.
import { setImmediate } from "node:timers/promises";
import { RAFT_DEFAULTS } from "../../src/raft/options.ts";
import { federationProblem } from "./check/federation.ts";
import { membersProblem } from "./check/members.ts";
import { hasRoles } from "./check/read-replicas.ts";
import { type Resolving, servicesProblem } from "./check/services.ts";
import { rest, whenRested } from "./event-queue.ts";
import type { EndFault, FaultKind } from "./faults/fault-kind.ts";
import { faultKinds } from "./faults/table.ts";
import { guardGlobals } from "./guards.ts";
import { ask } from "./operator.ts";
import type { FaultInstance, Scenario } from "./scenario.ts";
import { useModelPki } from "./setup/cryptography.ts";
import type { SimAgent } from "./sim-agent.ts";
import { siteOf } from "./network.ts";
import { prepareReleased } from "./releases.ts";
import { chance, pick } from "./streams.ts";
import type { Checker, Workload } from "./types.ts";
import { Violation, World } from "./world.ts";
import { CALM_AFTER_MS } from "./check/access.ts";

/** The result of a run. */
export interface Outcome {
  readonly hash: string;
  readonly violation: Violation | null;
  /** Virtual milliseconds. */
  readonly simulatedMs: number;
  readonly wallMs: number;
  readonly events: number;
  readonly operations: number;
  /** How often each kind of fault actually had an effect. */
  readonly fired: ReadonlyMap<string, number>;
  /** From the end of the faults to the first write that was acknowledged. */
  readonly recoveryMs: number;
  /** The readable trace, if requested. */
  readonly lines: readonly string[] | null;
}

/** Something that must come true in time. */
export interface Demand {
  readonly checker: string;
  readonly withinMs: number;
  begin?(): void;
  /** Describes what is still wrong, or returns null. */
  problem(): string | null;
}

/** When demands are made: as the faults end, once a write has succeeded, and once everything agrees. */
type Stage = "healed" | "writable" | "converged";

/** A run's workloads and checkers. Checkers run in order. */
export interface Parties {
  readonly workloads: readonly Workload[];
  readonly checkers: readonly Checker[];
  /** Describes what still differs between datacenters, or returns null. */
  difference?(): string | null;
  readonly demands?: Readonly<Record<Stage, readonly Demand[]>>;
  /** Runs after all other checks. */
  epilogue?(): Promise<void>;
  /** Requests answered so far. */
  operations(): number;
}

export interface SimulateOptions {
  /** Keeps readable lines. */
  readonly traced?: boolean;
  /** Called once per run. @param worlds one world per datacenter. */
  parties(scenario: Scenario, worlds: readonly World[]): Parties;
}

/** The time allowed from healing to the first acknowledged write: ten election timeouts plus a process start. */
const PROGRESS_TIMEOUTS = 10;
const START_MS = 1000;
/** Clients keep running for this long afterwards. */
const CALM_MS = 5000;
/** Longer with several datacenters, so that there is a period in which everything is healthy. */
const CALM_FAR_MS = 20_000;
/** The time allowed for cross-datacenter writes once local ones work. Silent servers are retried every two seconds. */
const LINK_MS = 10_000;
/** Extra time for WAN pools to rejoin, if datacenters restarted while their link was down. */
const STRANGERS_MS = 30_000;
/** How long an operation may wait for its reply. */
const SETTLE_MS = 45_000;
/** How long lagging or replaced servers have to catch up. */
const AGREE_MS = 60_000;
/** The time allowed for replication to converge. Failed links are retried within a minute. */
const REPLICATED_MS = 150_000;
/**
 * The time allowed for gossip and the catalog to converge: suspicions expire, failed members are retried, and the
 * leader reconciles them all. Slower gossip gets more time.
 */
const MEMBERS_MS = 120_000;
const MEMBERS_STRETCH_MS = 60_000;
/** Two rounds of anti-entropy with their jitter, plus one failed round. */
const SERVICES_MS = 120_000;
/** The WAN pool has timings of its own. */
const FEDERATION_MS = 300_000;
const LOOK_MS = 1000;
const PROBE_MS = 250;
/** Yield to the real event loop after this many events. */
const EVENTS_PER_BREATH = 50_000;

/** Runs a scenario to its end, or to the first violation. */
export async function simulate(scenario: Scenario, options: SimulateOptions): Promise<Outcome> {
  const startedAt = performance.now();
  if ((scenario.upgradeFrom ?? scenario.oldAgent ?? scenario.oldServers) !== undefined) await prepareReleased();
  const restorePki = scenario.setup === true ? await useModelPki() : undefined;
  const run = new Run(scenario, options);
  const violation = await run.toEnd().finally(restorePki);
  const { world, recoveryMs } = run;
  return {
    hash: world.record.hash,
    violation,
    simulatedMs: world.now,
    wallMs: performance.now() - startedAt,
    events: world.events.count,
    operations: run.operations,
    fired: world.fired,
    recoveryMs,
    lines: world.record.lines,
  };
}

/** A write that is retried until it succeeds, and its last error. */
interface Written {
  ms: number | null;
  /** The last time that the sender's servers did not know the target datacenter. */
  strangersMs: number;
  refusal: string;
}

class Run {
  /** The first datacenter's world, which holds the shared clock and network. */
  readonly world: World;
  readonly worlds: readonly World[];
  recoveryMs = 0;
  readonly #scenario: Scenario;
  readonly #workloads: readonly Workload[];
  /** The steps run after every event. Other checkers run at intervals. */
  readonly #steps: readonly ((world: World) => void)[];
  readonly #checkers: readonly Checker[];
  readonly #operations: () => number;
  readonly #difference: () => string | null;
  readonly #epilogue: Parties["epilogue"];
  readonly #demands: Parties["demands"];
  readonly #active = new Set<() => void>();
  readonly #isTraced: boolean;
  #release: () => void = () => {};

  constructor(scenario: Scenario, { traced, parties }: SimulateOptions) {
    this.#scenario = scenario;
    this.#isTraced = traced === true;
    // Commit in small batches on even seeds, to expose the intermediate states that a restart with a long log has.
    RAFT_DEFAULTS.limits.maxEntriesPerCommit = scenario.seed % 2 === 0 ? 2 : 1024;
    this.world = new World(scenario, this.#isTraced);
    this.worlds = this.world.federate(scenario.datacenters ?? 1);
    const { workloads, checkers, operations, difference, epilogue, demands } = parties(scenario, this.worlds);
    this.#demands = demands;
    this.#difference = difference ?? ((): null => null);
    this.#epilogue = epilogue;
    this.#workloads = workloads;
    this.#checkers = checkers;
    this.#operations = operations;
    this.#steps = checkers.flatMap((checker) =>
      checker.step === undefined || (checker.everyMs ?? 0) > 0 ? [] : [(world: World) => checker.step?.(world)],
    );
  }

  get operations(): number {
    return this.#operations();
  }

  async toEnd(): Promise<Violation | null> {
    // Bun's very first `nextTick` does not wait for promises.
    await rest();
    await setImmediate();
    this.#release = guardGlobals(this.#isTraced);
    try {
      await this.#phases();
    } catch (error) {
      const { world } = this;
      if (!(error instanceof Violation)) {
        const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
        world.found("no error is thrown", text);
      }
    } finally {
      this.#release();
    }
    return this.world.violation;
  }

  async #phases(): Promise<void> {
    const { world } = this;
    const { chaosMs, faults, acl } = this.#scenario;
    for (const each of this.worlds) each.populate();
    for (const each of this.worlds) each.begin();
    for (const everyMs of new Set(this.#checkers.map((checker) => checker.everyMs ?? 0)))
      if (everyMs > 0) this.#every(everyMs);
    for (const fault of faults) world.at(fault.atMs, () => this.#begin(fault));
    for (const workload of this.#workloads) workload.start(world);
    await this.#pass(chaosMs, () => false);
    this.#heal();
    await this.#stage("healed");
    await this.#progress();
    await this.#stage("writable");
    await this.#pass(world.now + (this.worlds.length > 1 ? Math.min(CALM_FAR_MS, chaosMs) : CALM_MS), () => false);
    // The time limits of ACLs are strictest in calm times, so every run has some.
    if (acl !== undefined) await this.#pass(world.now + 2 * CALM_AFTER_MS + acl.ttlMs, () => false);
    for (const workload of this.#workloads) workload.stop();
    const open = (): readonly Workload[] => this.#workloads.filter((each) => !each.settled());
    await this.#demand(
      SETTLE_MS,
      "every operation ends",
      () => this.#workloads.every((each) => each.settled()),
      () =>
        open()
          .map(({ name }) => name)
          .join(),
    );
    await this.#demand(AGREE_MS, "all servers come to agree", () => this.worlds.every((world) => this.#agree(world)));
    await this.#demand(
      REPLICATED_MS,
      "datacenters come to hold the same of what is replicated",
      () => this.#difference() === null,
      () => this.#difference() ?? "",
    );
    for (const world of this.worlds) {
      await this.#members(world, world.nodes, membersProblem, "members agree", MEMBERS_MS);
      await this.#members(world, world.nodes, servicesProblem, "services agree", SERVICES_MS);
    }
    const all = this.worlds.flatMap(({ nodes }) => nodes);
    if (this.worlds.length > 1)
      await this.#members(this.world, all, federationProblem, "datacenters agree", FEDERATION_MS);
    await this.#stage("converged");
    for (const each of this.worlds) each.touchAll();
    for (const checker of this.#checkers) {
      checker.step?.(world);
      checker.healed?.(world);
    }
    for (const workload of this.#workloads) workload.finish(world);
    await this.#epilogue?.();
  }

  async #stage(stage: Stage): Promise<void> {
    const { world } = this;
    for (const demand of this.#demands?.[stage] ?? []) {
      demand.begin?.();
      await this.#pass(world.now + demand.withinMs, () => demand.problem() === null);
      const problem = demand.problem();
      if (problem !== null) world.fail(demand.checker, `not within ${demand.withinMs} ms: ${problem}`);
    }
  }

  /** Checkers with the same interval share one event. */
  #every(everyMs: number): void {
    const { world } = this;
    const checkers = this.#checkers.filter((checker) => checker.everyMs === everyMs);
    const look = (): void => {
      for (const checker of checkers) checker.step?.(world);
      world.events.after(everyMs, look);
    };
    world.events.after(everyMs, look);
  }

  #begin(fault: FaultInstance): void {
    const { worlds } = this;
    const world = worlds[fault.site ?? 0] ?? this.world;
    if (world.isHealing) return;
    const kind = faultKinds.find(({ name }) => name === fault.kind);
    if (kind === undefined) throw new Error(`no kind of fault is named ${fault.kind}`);
    const where = kind.isFar === true || worlds.length === 1 ? "" : ` in ${world.datacenter}`;
    world.trace(`fault ${fault.kind}${where} for ${fault.forMs} ms`);
    world.touchAll();
    const end =
      worlds.length === 1 ? kind.begin(world, world.streams.fork(fault.seed), fault) : begun(world, kind, fault);
    if (end === null) return;
    const once = (): void => {
      if (!this.#active.delete(once)) return;
      world.trace(`end of ${fault.kind}${where}`);
      end();
      world.touchAll();
    };
    this.#active.add(once);
    world.events.after(fault.forMs, once);
  }

  /** Ends all faults and starts all agents. */
  #heal(): void {
    const { world } = this;
    world.trace("all faults end");
    for (const end of this.#active) end();
    for (const each of this.worlds) {
      each.isHealing = true;
      for (const agent of each.nodes) {
        agent.disk.heal();
        agent.thaw();
        agent.clock.setRate(1);
        each.start(agent);
      }
      each.witness?.disk.heal();
      each.witness?.start(null);
    }
  }

  /** Requires a write to succeed soon in each datacenter, and then between each pair. */
  async #progress(): Promise<void> {
    const healedAt = this.world.now;
    const limitMs = PROGRESS_TIMEOUTS * this.#slowestElectionMs + START_MS;
    const written = this.worlds.map((world) => this.#written(world, world));
    await this.#demand(limitMs, "a write is acknowledged after the faults end", () =>
      written.every(({ ms }) => ms !== null),
    );
    this.recoveryMs = Math.max(...written.map(({ ms }) => ms ?? 0)) - healedAt;
    const across = this.worlds.flatMap((from) =>
      this.worlds.filter((to) => to !== from).map((to) => this.#written(from, to)),
    );
    if (across.length > 0)
      await this.#demand(
        STRANGERS_MS,
        "a write in another datacenter is acknowledged",
        () => across.every(({ ms, strangersMs }) => ms !== null || this.world.now - strangersMs > LINK_MS),
        () => across.flatMap(({ ms, refusal }) => (ms === null ? [refusal] : [])).join("; "),
      );
    for (const { ms, refusal } of across)
      if (ms === null)
        this.world.fail(
          "progress",
          `no write in another datacenter ${LINK_MS} ms after they know each other: ${refusal}`,
        );
  }

  /** Retries a write from one datacenter's agents to a target datacenter, and records when it succeeds. */
  #written(from: World, to: World): Written {
    const written: Written = { ms: null, strangersMs: from.now, refusal: `no answer from ${from.datacenter}` };
    const target = from === to ? "/v1/kv/sim/progress" : `/v1/kv/sim/progress?dc=${to.datacenter}`;
    const probe = (): void => {
      const up = from.nodes.filter(({ up, retired }) => up && !retired);
      if (written.ms !== null) return;
      from.events.after(PROBE_MS, probe);
      if (up.length === 0) return;
      void ask(from, pick(from.random("probe"), up), "PUT", target, "x").then((reply) => {
        if (!from.knows(to)) written.strangersMs = from.now;
        if (reply?.status === 200) written.ms ??= from.now;
        else if (reply !== null) written.refusal = `${from.datacenter} to ${to.datacenter}: ${reply.body}`;
      });
    };
    probe();
    return written;
  }

  get #slowestElectionMs(): number {
    const changed = this.worlds.map(({ raftChanges }) => raftChanges.electionTimeoutMs ?? 0);
    return Math.max(this.#scenario.settings.electionTimeoutMs, ...changed);
  }

  /** True if all of the group's servers are running and caught up, and the operator is idle. */
  #agree(world: World): boolean {
    if (!world.operator.isIdle || (this.#scenario.readReplicas !== undefined && !hasRoles(world))) return false;
    const servers = world.group.servers.filter(({ witness }) => witness !== true);
    // A pair of servers must have its witness back.
    const ordinary = servers.filter(({ id }) => world.agentOf(id)?.isReadReplica !== true);
    const isPair = world.witness !== null && ordinary.length === 2;
    if (isPair && !world.group.servers.some(({ witness, voter }) => witness === true && voter)) return false;
    const applied = servers.map(({ id }) => world.agentOf(id)?.server?.appliedIndex);
    if (applied.some((index) => index === undefined || index !== applied[0])) return false;
    const hashes = new Set(servers.map(({ id }) => world.agentOf(id)?.server?.state.hash()));
    if (hashes.size > 1) world.fail("equal state", `at index ${applied[0]}: ${[...hashes].join()}`);
    return true;
  }

  async #members(
    world: World,
    agents: readonly SimAgent[],
    problemOf: (present: readonly Resolving[]) => Promise<string | null>,
    checker: string,
    leastMs: number,
  ): Promise<void> {
    let problem: string | null = "nobody was asked";
    const look = async (): Promise<void> => {
      const present = agents.map((agent) => ({
        name: agent.name,
        datacenter: agent.datacenter,
        kind: agent.kind === "server" ? ("server" as const) : ("client" as const),
        ask: (target: string) => ask(world, agent, "GET", target),
        resolve: (packet: Uint8Array) => agent.resolve(packet),
      }));
      problem = await problemOf(present);
      if (problem !== null) world.events.after(LOOK_MS, () => void look());
    };
    void look();
    const withinMs = leastMs + MEMBERS_STRETCH_MS * (this.#scenario.settings.gossipStretch ?? 1);
    const untilMs = world.now + withinMs;
    await this.#pass(untilMs, () => problem === null);
    if (problem !== null) world.fail(checker, `not within ${withinMs} ms: ${problem}`);
  }

  async #demand(withinMs: number, what: string, holds: () => boolean, left: () => string = () => ""): Promise<void> {
    const { world } = this;
    const untilMs = world.now + withinMs;
    // An idle world has no events, so schedule one to make time advance.
    world.at(untilMs, () => {});
    await this.#pass(untilMs, holds);
    if (!holds()) world.fail("progress", `${what}: not within ${withinMs} ms ${left()}`);
  }

  /** Runs events until the deadline, or until the condition holds. @throws Violation */
  async #pass(untilMs: number, holds: () => boolean): Promise<void> {
    const { events } = this.world;
    await rest();
    while (!(await this.#stretch(untilMs, holds))) if (events.count % EVENTS_PER_BREATH === 0) await this.#breathe();
  }

  /** Like `#pass`, but returns false when it is time to yield to the real event loop. */
  #stretch(untilMs: number, holds: () => boolean): Promise<boolean> {
    const { world } = this;
    const { events } = world;
    return new Promise((resolve, reject) => {
      const next = (): void => {
        if (holds()) resolve(true);
        else if (events.step(untilMs)) whenRested(rested);
        else {
          events.now = untilMs;
          resolve(true);
        }
      };
      const rested = (): void => {
        try {
          this.#look();
          if (events.count % EVENTS_PER_BREATH === 0) resolve(false);
          else next();
        } catch (error) {
          reject(error as Error);
        }
      };
      next();
    });
  }

  /** Runs the checkers on everything that happened since the last call. @throws Violation */
  #look(): void {
    const { world } = this;
    for (const step of this.#steps) step(world);
    for (const each of this.worlds) each.touched.clear();
    if (world.violation !== null) throw world.violation;
  }

  async #breathe(): Promise<void> {
    this.#release();
    await setImmediate();
    this.#release = guardGlobals(this.#isTraced);
  }
}

/**
 * Starts a fault in one of several datacenters. Its network rules affect that datacenter's internal messages, and
 * sometimes also its incoming and outgoing ones.
 */
function begun(world: World, kind: FaultKind, fault: FaultInstance): EndFault {
  const { network, weather, streams, datacenter } = world;
  const random = streams.fork(fault.seed);
  if (kind.isFar === true) return kind.begin(world, random, fault);
  const own = world.datacenters.indexOf(world);
  const isWide = chance(streams.fork(~fault.seed), WIDE_SHARE);
  network.scope = (from, to) => {
    const a = siteOf(from);
    const b = siteOf(to);
    return isWide ? a === own || b === own : (a === own || a < 0) && (b === own || b < 0);
  };
  weather.begin(datacenter);
  const end = kind.begin(world, random, fault);
  network.scope = null;
  if (end === null) weather.end(datacenter);
  return end === null
    ? null
    : () => {
        end();
        weather.end(datacenter);
      };
}
const WIDE_SHARE = 0.3;
