// Plays one case of disk-cases.ts, while programs read and write at every server. clusters.ts checks what they see.
import { JOIN_AS_NEW } from "../../../src/types/join-as-new.ts";
import { FORMAT_VERSIONS } from "../../../src/version.ts";
import type { SimAgent } from "../sim-agent.ts";
import { between } from "../streams.ts";
import { type Cluster, Clusters } from "./clusters.ts";
import type { DiskCase } from "./disk-cases.ts";
import { AWAY_MS, type Machines, WITNESS } from "./machines.ts";

const FIRST_KEYS = 60;
/** The time between two starts after an outage. The earlier servers have then met, and held elections. */
const APART_MS = 15_000;
/** Each restart of a lone server raises its term, until that is above the others'. */
const LONE_RESTARTS = 5;

export class DiskRun {
  readonly #case: DiskCase;
  readonly #machines: Machines;
  readonly #clusters: Clusters;
  /** The agents that have logged the remedy. */
  readonly #advised = new Set<SimAgent>();

  constructor(given: DiskCase, machines: Machines) {
    this.#case = given;
    this.#machines = machines;
    this.#clusters = new Clusters(machines);
  }

  async play(): Promise<void> {
    const machines = this.#machines;
    const { hasWitness, rebuild } = this.#case;
    if (hasWitness) machines.start(WITNESS);
    void this.#keepAsking();
    await this.#form(hasWitness === true);
    await this.#age();
    const old = new Map(machines.agents);
    if (rebuild !== null) {
      for (const server of this.#clusters.servers) server.crash();
      const isReset = rebuild === "rebuilt with a reset witness";
      if (isReset) {
        machines.at(WITNESS).crash();
        machines.start(WITNESS);
      }
      await this.#form(isReset);
    }
    await this.#strike(old);
    await machines.events.sleep(AWAY_MS);
    for (const cluster of this.#clusters.all) if (this.#mustServe(cluster)) await this.#demandService(cluster);
  }

  /** Starts all servers empty, and waits until they are the voters of one new cluster. */
  async #form(withWitness: boolean): Promise<void> {
    const machines = this.#machines;
    const clusters = this.#clusters;
    const { length } = clusters.all;
    for (const name of machines.serverNames) {
      this.#startEmpty(name);
      await this.#pause(1000);
    }
    const count = machines.serverNames.length + Number(withWitness);
    await machines.demand("no leader: the empty servers form no cluster", () =>
      clusters.servers.every((each) => {
        const cluster = clusters.of(each);
        return cluster?.id && cluster === clusters.all[length] && clusters.votersAt(each).length >= count;
      }),
    );
    const format = this.#case.isHeld ? 5 : FORMAT_VERSIONS.max;
    await machines.demand(`the format version is not ${format}`, () =>
      clusters.servers.every(({ server }) => server?.state.formatVersion === format),
    );
  }

  /** Gives the first cluster a longer log than its successor's. In half of the runs, its term is higher too. */
  async #age(): Promise<void> {
    const first = this.#machines.at("s1");
    const transfers = this.#machines.serverNames.length > 1 ? 3 * this.#machines.streams.of("terms").below(2) : 0;
    for (let done = 0; done < transfers; done++) {
      await first.request("POST", "/v1/operator/raft/transfer-leader");
      await this.#machines.events.sleep(1000);
    }
    for (let done = 0; done < FIRST_KEYS; done++) await this.#clusters.write(first);
    await this.#machines.events.sleep(1000);
  }

  /** @param old the agents from before the rebuild */
  async #strike(old: ReadonlyMap<string, SimAgent>): Promise<void> {
    const machines = this.#machines;
    const { victims, isOutage } = this.#case;
    const names = [...new Set([...Object.keys(victims), ...(isOutage ? machines.serverNames : [])])];
    for (const name of names) machines.at(name).crash();
    for (const name of names) {
      const mishap = victims[name] ?? "";
      const before = mishap.includes("old disk") ? old.get(name)! : machines.at(name);
      const { id, disk } = before;
      if (mishap.endsWith("cluster-id")) await this.#loseFile(before);
      if (mishap === "returns empty") this.#startEmpty(name);
      else machines.start(name, { id, disk });
      if (isOutage && mishap === "returns empty" && name === names[0]) await this.#restartAlone(name);
      await (isOutage ? machines.events.sleep(APART_MS) : this.#pause(1000));
    }
  }

  async #restartAlone(name: string): Promise<void> {
    for (let done = 0; done < LONE_RESTARTS; done++) {
      await this.#machines.events.sleep(2000);
      this.#machines.at(name).crash();
      this.#machines.restart(name);
    }
  }

  /** Below format 6, a leader chooses a new ID if no server has the file, or if a second one lacks it too. */
  async #loseFile(agent: SimAgent): Promise<void> {
    const { isHeld, victims } = this.#case;
    const cluster = this.#clusters.of(agent)!;
    const isLast = this.#clusters.serversOf(cluster).every(({ name }) => name in victims);
    const isOneOfTwo = Object.values(victims).filter((mishap) => mishap === "loses cluster-id").length === 2;
    if (isHeld && (isLast || isOneOfTwo)) cluster.mayChangeId = true;
    await agent.disk.lose("cluster-id");
  }

  #startEmpty(name: string): void {
    const id = this.#machines.agents.get(name)?.id;
    this.#machines.start(name, this.#case.hasFixedIds && id !== undefined ? { id } : {});
  }

  /** A lone server may be fenced in favour of a cluster that counts on it. */
  #mustServe(cluster: Cluster): boolean {
    const clusters = this.#clusters;
    const isLone = clusters.serversOf(cluster).every((each) => clusters.votersAt(each).length === 1);
    const hasRival = clusters.all.some((other) => other !== cluster && clusters.hasQuorum(other));
    return clusters.hasQuorum(cluster) && !(isLone && hasRival);
  }

  async #demandService(cluster: Cluster): Promise<void> {
    const machines = this.#machines;
    const clusters = this.#clusters;
    const own = clusters.serversOf(cluster);
    for (const agent of own) {
      const serves = async (): Promise<boolean> => (await clusters.write(agent)) === cluster && clusters.read(agent);
      await machines.demand(`no leader: ${agent.name} does not serve, though ${cluster.name} has a quorum`, serves);
    }
    await machines.demand(`no ID: the servers of ${cluster.name} do not all show one ID`, async () =>
      (await Promise.all(own.map((agent) => clusters.idAt(agent)))).every((id) => id === cluster.id),
    );
    const witness = machines.agents.get(WITNESS);
    if (witness !== undefined && clusters.of(witness) === cluster && own.length === 2 && !cluster.mayChangeId)
      await machines.demand(`no witness: ${cluster.name} cannot lose a server`, async () => {
        const { status, body } = await own[0]!.request("GET", "/v1/operator/autopilot/health");
        return status === 200 && JSON.parse(body).FailureTolerance === 1;
      });
    const voters = clusters.votersAt(own[0]!);
    for (const agent of clusters.servers)
      if ((clusters.of(agent) ?? cluster) !== cluster && voters.includes(agent.id))
        await machines.demand(`no remedy: ${agent.name} is not told that it is in the wrong cluster`, () =>
          this.#advised.has(agent),
        );
  }

  async #keepAsking(): Promise<void> {
    const clusters = this.#clusters;
    for (;;) {
      clusters.inspect();
      for (const agent of clusters.servers) {
        if (agent.log.some(namesRemedy)) this.#advised.add(agent);
        void Promise.all([clusters.read(agent), clusters.write(agent)]);
      }
      await this.#pause(3000);
    }
  }

  #pause(maxMs: number): Promise<void> {
    return this.#machines.events.sleep(between(this.#machines.streams.of("pauses"), 0, maxMs));
  }
}

const namesRemedy = ({ message, fields }: SimAgent["log"][number]): boolean =>
  `${message} ${String(fields?.["error"])}`.includes(JOIN_AS_NEW);
