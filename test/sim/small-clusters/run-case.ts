// Forms one small cluster, lets one thing happen to one member, and watches what the client agent answers.
import { setImmediate } from "node:timers/promises";
import { utf8 } from "../../../src/util/bytes.ts";
import { crc32c } from "../../../src/util/crc32c.ts";
import type { SimDisk } from "../disk.ts";
import { rest } from "../event-queue.ts";
import { guardGlobals } from "../guards.ts";
import type { SimAgent } from "../sim-agent.ts";
import { between } from "../streams.ts";
import { type Case, CASES } from "./cases.ts";
import { DISK_CASES, type DiskCase } from "./disk-cases.ts";
import { DiskRun } from "./disk-run.ts";
import { AWAY_MS, Machines } from "./machines.ts";
import { STRAY_CASES, type StrayCase, StrayRun } from "./stray-run.ts";

/** Autopilot has then given and taken its votes. */
const SETTLE_MS = 20_000;

type AnyCase = Case | DiskCase | StrayCase;

export const ALL_CASES: readonly AnyCase[] = [...CASES, ...DISK_CASES, ...STRAY_CASES];

function runOf(given: AnyCase, machines: Machines): Run | DiskRun | StrayRun {
  if ("victim" in given) return new Run(given, machines);
  return "failure" in given ? new StrayRun(given, machines) : new DiskRun(given, machines);
}

/** Returns what went wrong, with the agents' last log lines, or null. */
export async function runCase(given: AnyCase, seed: number): Promise<string | null> {
  await setImmediate();
  const own = "victim" in given ? CASES.indexOf(given) : crc32c(utf8(given.title)) >>> 8;
  const machines = new Machines(given, seed * CASES.length + own);
  const { events, problems, agents } = machines;
  const release = guardGlobals();
  try {
    const ends: unknown[] = [];
    const run = runOf(given, machines);
    run.play().then(
      () => ends.push(null),
      (error: unknown) => problems.push(String(error)),
    );
    do await rest();
    while (ends.length + problems.length === 0 && events.step(600_000));
    if (ends.length + problems.length === 0) problems.push("the run hangs");
  } finally {
    release();
  }
  if (problems.length === 0) return null;
  const logs = [...agents.values()].flatMap(({ name, log }) =>
    log.filter(({ level }) => level !== "debug").map(({ message }) => `  ${name}: ${message}`),
  );
  return [`${problems[0]} (after ${Math.round(events.now / 1000)} s)`, ...logs].join("\n");
}

class Run {
  readonly #case: Case;
  readonly #machines: Machines;
  /** The disks, or memories, that have the data. */
  readonly #copies = new Set<SimDisk>();
  #writes = 0;

  constructor(given: Case, machines: Machines) {
    this.#case = given;
    this.#machines = machines;
  }

  async play(): Promise<void> {
    const machines = this.#machines;
    const { events, serverNames, streams } = machines;
    for (const name of [...serverNames, "c1"]) {
      machines.start(name);
      await events.sleep(between(streams.of("starts"), 0, 1000));
    }
    await machines.demand("no cluster forms", async () => (await this.#status("PUT", "first")) === 200);
    await machines.demand("a server does not join", () => serverNames.every((name) => has(machines.at(name), "first")));
    await events.sleep(SETTLE_MS);
    for (const { log } of machines.agents.values())
      if (log.some(({ message }) => /without data|another cluster/.test(message))) throw new Error("a false alarm");
    for (const name of serverNames) this.#copies.add(machines.at(name).disk);
    void this.#keepAsking();
    await this.#strike();
    await this.#untilWritable("writes do not resume");
    await events.sleep(AWAY_MS);
    await this.#untilWritable("writes stop again");
    await this.#leave("c1");
    machines.restart("c1");
    await this.#untilWritable("writes do not resume after the client agent's restart");
    await events.sleep(10_000);
  }

  async #strike(): Promise<void> {
    const machines = this.#machines;
    const { victim, fault } = this.#case;
    const { id, disk } = machines.at(victim);
    if (fault === "leaves") await this.#leave(victim);
    else machines.at(victim).crash();
    if (fault.startsWith("returns") || machines.kindOf(victim) === "dev") this.#copies.delete(disk);
    if (fault === "stops" || fault === "leaves" || fault === "returns empty later") {
      const away = machines.events.sleep(AWAY_MS);
      // A server that leaves must not take the quorum with it, if another may take over.
      const isOwed = (fault === "leaves" && this.#heirs.length > 0) || this.#hasQuorum;
      if (victim !== "c1") await this.#untilWritable("writes do not resume while it is away", isOwed);
      await away;
    } else await machines.events.sleep(between(machines.streams.of("starts"), 0, 1000));
    if (fault === "returns as a client agent") return this.#returnAsClient(id);
    if (fault.startsWith("returns")) machines.start(victim, fault.endsWith("node ID") ? { id } : {});
    else machines.restart(victim);
  }

  async #returnAsClient(id: string): Promise<void> {
    const { victim } = this.#case;
    this.#machines.restart(victim, "client");
    const hasForgotten = ({ server }: SimAgent): boolean =>
      server!.state.instance(victim, "consul") === null && !server!.group.servers.some((each) => each.id === id);
    if (this.#hasQuorum)
      await this.#machines.demand("it stays a server", () => this.#holders.every(hasForgotten), 30_000);
  }

  async #leave(name: string): Promise<void> {
    const agent = this.#machines.at(name);
    await agent.running!.leave();
    agent.crash();
  }

  /** The running servers that have the data. */
  get #holders(): SimAgent[] {
    return [...this.#machines.agents.values()].filter(({ started, disk }) => started && this.#copies.has(disk));
  }

  /** A cluster on a disk moves into the memory of no server but the one that began it. */
  get #heirs(): SimAgent[] {
    const isInMemory = (name: string): boolean => this.#machines.kindOf(name) === "dev";
    return this.#holders.filter(
      ({ name, running }) =>
        isInMemory(this.#case.victim) || !isInMemory(name) || running!.agent.serverRole.forming.hasBootstrapped,
    );
  }

  get #hasQuorum(): boolean {
    const holders = this.#holders;
    return holders.some(({ server }) => {
      const voters = server?.group.servers.filter(({ voter }) => voter) ?? [];
      return 2 * voters.filter(({ id }) => holders.some((each) => each.id === id)).length > voters.length;
    });
  }

  /** The only server has returned empty, so the client agent must follow it. */
  get #isRebuilt(): boolean {
    return this.#copies.size === 0 && this.#machines.at("s1").kind === "server";
  }

  async #untilWritable(problem: string, isOwed: boolean = this.#hasQuorum || this.#isRebuilt): Promise<void> {
    if (isOwed) await this.#machines.demand(problem, () => this.#write());
  }

  async #keepAsking(): Promise<void> {
    const { events, problems } = this.#machines;
    const read = async (key: string): Promise<void> => {
      if ((await this.#status("GET", key)) === 404 && this.#copies.size > 0) problems.push("an existing key got 404");
    };
    for (;;) {
      void Promise.all([read("first"), read("first?stale"), this.#write()]);
      await events.sleep(between(this.#machines.streams.of("requests"), 0, 3000));
    }
  }

  async #write(): Promise<boolean> {
    const key = `key-${++this.#writes}`;
    if ((await this.#status("PUT", key)) !== 200) return false;
    const { agents, problems } = this.#machines;
    const stray = [...agents.values()].find((agent) => has(agent, key) && !has(agent, "first"));
    if (stray !== undefined && this.#copies.size > 0) problems.push("a write went to a server without the data");
    return true;
  }

  /** 0 if the client agent does not answer. */
  #status(method: string, key: string): Promise<number> {
    const reply = this.#machines.at("c1").request(method, `/v1/kv/${key}`, method === "PUT" ? "x" : undefined);
    return reply.then(({ status }) => status).catch(() => 0);
  }
}

const has = ({ server }: SimAgent, key: string): boolean => server !== null && server.state.kvGet(key).value !== null;
