// The first server returns empty, and is fenced. Whatever fails next, it must serve nobody until an operator keeps it.
import type { SimAgent } from "../sim-agent.ts";
import type { Setup } from "./cases.ts";
import { AWAY_MS, type Machines, WITNESS } from "./machines.ts";

/** The stray server's disk has the fence by then. */
const SAVED_MS = 100;

const othersOf = ({ agents }: Machines): SimAgent[] => [...agents.values()].filter(({ name }) => name !== "s1");

function restart(machines: Machines, name: string, kind?: "client"): void {
  machines.at(name).crash();
  machines.restart(name, kind);
}

function returnEmpty(machines: Machines, { name }: SimAgent): void {
  machines.at(name).crash();
  machines.start(name);
}

async function loseFile(machines: Machines, name: string): Promise<void> {
  machines.at(name).crash();
  await machines.at(name).disk.lose("cluster-id");
  machines.restart(name);
}

const FAILURES: Record<string, (machines: Machines) => unknown> = {
  "s2 stops": (machines) => machines.at("s2").crash(),
  "s2 freezes": (machines) => machines.at("s2").freeze(),
  "s2 leaves": (machines) => machines.at("s2").running!.leave(),
  "s2 is cut off": (machines) => machines.cutOff("s2"),
  "s2 returns empty": (machines) => returnEmpty(machines, machines.at("s2")),
  "s2 returns as a client agent": (machines) => restart(machines, "s2", "client"),
  "s2 loses cluster-id": (machines) => loseFile(machines, "s2"),
  "all others stop": (machines) => othersOf(machines).map((each) => each.crash()),
  "all others return empty": (machines) => othersOf(machines).map((each) => returnEmpty(machines, each)),
  "s1 is cut off": (machines) => machines.cutOff("s1"),
  "s1 loses cluster-id": (machines) => loseFile(machines, "s1"),
  "s1 is removed": (machines) =>
    machines.demand("s1 cannot be removed", async () => {
      const path = `/v1/operator/raft/peer?address=${machines.at("s1").host}:8300`;
      return (await machines.at("s2").request("DELETE", path)).status === 200;
    }),
};

export interface StrayCase extends Setup {
  readonly hasFixedIds: boolean;
  /** A key of `FAILURES`. */
  readonly failure: string;
}

export const STRAY_PART = "a fenced stray";

function* cases(): Generator<StrayCase> {
  for (const hasWitness of [false, true])
    for (const way of ["expect-1", "bootstrap"] as const)
      for (const hasFixedIds of [true, false])
        for (const isHeld of [false, true])
          for (const failure of Object.keys(FAILURES)) {
            const kinds = Array.from({ length: hasWitness ? 2 : 3 }, () => "durable" as const);
            const shape = hasWitness ? "two servers and a witness" : "three servers";
            const setup = [shape, way, hasFixedIds ? "fixed IDs" : "new IDs", isHeld ? "format 5" : "newest format"];
            const title = `${setup.join(", ")}: s1 is fenced, ${failure}`;
            yield { title, part: STRAY_PART, kinds, way, hasWitness, isHeld, hasFixedIds, failure };
          }
}

export const STRAY_CASES: readonly StrayCase[] = [...cases()];

export class StrayRun {
  readonly #case: StrayCase;
  readonly #machines: Machines;
  #isKept = false;

  constructor(given: StrayCase, machines: Machines) {
    this.#case = given;
    this.#machines = machines;
  }

  async play(): Promise<void> {
    const machines = this.#machines;
    const { events } = machines;
    await this.#form();
    const { id } = machines.at("s1");
    machines.at("s1").crash();
    machines.start("s1", this.#case.hasFixedIds ? { id } : {});
    await machines.demand("no fence: s1 serves beside its old cluster", () => Boolean(machines.at("s1").server?.fence));
    void this.#keepAsking();
    await events.sleep(SAVED_MS);
    await FAILURES[this.#case.failure]!(machines);
    await events.sleep(AWAY_MS);
    restart(machines, "s1");
    await events.sleep(AWAY_MS);

    this.#isKept = true;
    if ((await this.#status("PUT", "operator/raft/keep")) !== 200) throw new Error("not kept: s1 refuses the command");
    for (const when of ["after the command", "after a restart"]) {
      await events.sleep(5000);
      if ((await this.#status("PUT", "kv/own")) !== 200) throw new Error(`not kept: s1 does not serve ${when}`);
      restart(machines, "s1");
    }
  }

  async #form(): Promise<void> {
    const machines = this.#machines;
    const { serverNames } = machines;
    for (const name of [...(this.#case.hasWitness ? [WITNESS] : []), ...serverNames]) machines.start(name);
    await machines.demand("no cluster forms", () =>
      serverNames.every((name) => machines.at(name).server?.group.servers.filter(({ voter }) => voter).length === 3),
    );
    await machines.events.sleep(5000);
  }

  async #keepAsking(): Promise<void> {
    const { events, problems } = this.#machines;
    const ask = async (method: string, path: string): Promise<void> => {
      const status = await this.#status(method, path);
      if ([200, 404].includes(status) && !this.#isKept) problems.push(`open fence: s1 answers ${method} ${path}`);
    };
    for (; !this.#isKept; await events.sleep(250))
      void Promise.all([ask("GET", "status/ready"), ask("GET", "kv/a"), ask("PUT", "kv/a")]);
  }

  /** 0 if the stray server does not answer. */
  #status(method: string, path: string): Promise<number> {
    const reply = this.#machines.at("s1").request(method, `/v1/${path}`, method === "PUT" ? "" : undefined);
    return reply.then(({ status }) => status).catch(() => 0);
  }
}
