// Tells the clusters of one run apart by their data, and checks that they never mix. It does not trust their IDs: a
// disk belongs to the cluster whose acknowledged key it held first, for good.
import { CLUSTER_HEADER, CLUSTER_PARAM } from "../../../src/types/cluster-pin.ts";
import type { SimDisk } from "../disk.ts";
import type { SimAgent } from "../sim-agent.ts";
import type { SimReply } from "../types.ts";
import { type Machines, WITNESS } from "./machines.ts";

export interface Cluster {
  /** "cluster 1" is the first that acknowledged a write. */
  readonly name: string;
  /** The keys that it has acknowledged. */
  readonly keys: string[];
  /** The ID that its servers show. Null until one does. */
  id: string | null;
  mayChangeId: boolean;
  /** By applied index, the state hash of the first server that was seen there. */
  readonly hashes: Map<number, string>;
}

export class Clusters {
  readonly all: Cluster[] = [];
  readonly #machines: Machines;
  readonly #ofDisk = new Map<SimDisk, Cluster>();
  readonly #ofKey = new Map<string, Cluster>();
  /** The node IDs of the voters in each disk's Raft configuration. */
  readonly #voters = new Map<SimDisk, string[]>();
  #writes = 0;

  constructor(machines: Machines) {
    this.#machines = machines;
  }

  of({ disk }: SimAgent): Cluster | undefined {
    return this.#ofDisk.get(disk);
  }

  get servers(): SimAgent[] {
    return this.#machines.serverNames.flatMap((name) => this.#machines.agents.get(name) ?? []);
  }

  /** The servers that have its disks now. */
  serversOf(cluster: Cluster): SimAgent[] {
    return this.servers.filter((agent) => this.of(agent) === cluster);
  }

  votersAt({ disk }: SimAgent): readonly string[] {
    return this.#voters.get(disk) ?? [];
  }

  /** A server that has stopped by itself counts, because it must not take a quorum with it. */
  hasQuorum(cluster: Cluster): boolean {
    const members = [...this.#machines.agents.values()].filter((agent) => this.of(agent) === cluster);
    return this.serversOf(cluster).some((agent) => {
      const voters = this.votersAt(agent);
      return 2 * members.filter(({ id }) => voters.includes(id)).length > voters.length;
    });
  }

  /** Writes a new key at a server. Returns the cluster that has acknowledged it, if any. */
  async write(agent: SimAgent): Promise<Cluster | undefined> {
    const key = `key-${++this.#writes}`;
    if ((await ask(agent, "PUT", `kv/${key}`))?.status !== 200) return undefined;
    this.inspect();
    const holders = this.servers.filter(({ server }) => server?.state.kvGet(key).value);
    // The leader was killed just after it replied.
    if (holders.length === 0) return undefined;
    const cluster = holders.map((each) => this.of(each)).find(Boolean) ?? this.#add();
    cluster.keys.push(key);
    this.#ofKey.set(key, cluster);
    for (const each of holders) this.#holds(each, cluster);
    const own = this.of(agent) ?? cluster;
    if (own !== cluster) this.#fail(`mixed data: ${agent.name} of ${own.name} passes a write to ${cluster.name}`);
    return cluster;
  }

  /** Lists the keys at a server, as a program would, and checks the reply. Returns whether it was served. */
  async read(agent: SimAgent): Promise<boolean> {
    const cluster = this.of(agent);
    const owed = [...(cluster?.keys ?? [])];
    const reply = await ask(agent, "GET", `kv/?keys&${CLUSTER_PARAM}=`);
    if (reply === null || cluster === undefined) return false;
    this.#shows(agent, cluster, reply.headers.get(CLUSTER_HEADER.toLowerCase()));
    if (reply.status !== 200 && reply.status !== 404) return false;
    const keys = new Set<string>(reply.status === 200 ? JSON.parse(reply.body) : []);
    const lost = owed.filter((key) => !keys.has(key)).length;
    if (lost > 0) this.#fail(`lost keys: ${agent.name} lacks ${lost} of the ${owed.length} keys of ${cluster.name}`);
    const foreign = [...keys].filter((key) => (this.#ofKey.get(key) ?? cluster) !== cluster).length;
    if (foreign > 0) this.#fail(`foreign keys: ${agent.name} of ${cluster.name} serves ${foreign} of another cluster`);
    return true;
  }

  /** The ID that a server shows now. */
  async idAt(agent: SimAgent): Promise<string | undefined> {
    return (await ask(agent, "GET", `agent/members?${CLUSTER_PARAM}=`))?.headers.get(CLUSTER_HEADER.toLowerCase());
  }

  /** Looks at each running server's store and configuration. */
  inspect(): void {
    const witness = this.#machines.agents.get(WITNESS);
    for (const agent of this.servers) {
      const { server, disk, name } = agent;
      if (server === null) continue;
      const { servers } = server.group;
      this.#voters.set(
        disk,
        servers.flatMap(({ id, voter }) => (voter ? [id] : [])),
      );
      for (const { Key } of server.state.kvList("").value) this.#holds(agent, this.#ofKey.get(Key));
      const cluster = this.of(agent);
      if (cluster === undefined) continue;
      if (witness !== undefined && servers.some(({ id }) => id === witness.id)) this.#enlists(cluster, witness);
      const hash = server.state.hash();
      if ((cluster.hashes.get(server.appliedIndex) ?? hash) !== hash)
        this.#fail(`diverged state: ${name} differs from ${cluster.name} at index ${server.appliedIndex}`);
      cluster.hashes.set(server.appliedIndex, hash);
    }
  }

  #add(): Cluster {
    const name = `cluster ${this.all.length + 1}`;
    this.all.push({ name, keys: [], id: null, mayChangeId: false, hashes: new Map() });
    return this.all.at(-1)!;
  }

  #holds(agent: SimAgent, cluster: Cluster | undefined): void {
    if (cluster === undefined) return;
    const own = this.of(agent) ?? cluster;
    this.#ofDisk.set(agent.disk, own);
    if (own !== cluster) this.#fail(`foreign keys: ${agent.name} of ${own.name} holds keys of ${cluster.name}`);
  }

  #enlists(cluster: Cluster, witness: SimAgent): void {
    const own = this.of(witness) ?? cluster;
    this.#ofDisk.set(witness.disk, own);
    if (own !== cluster) this.#fail(`foreign witness: that of ${own.name} joins ${cluster.name}`);
  }

  #shows({ name }: SimAgent, cluster: Cluster, id: string | undefined): void {
    if (id === undefined) return;
    const other = this.all.find((each) => each !== cluster && each.id === id);
    if (cluster.id === null || cluster.mayChangeId) cluster.id = id;
    if (other !== undefined) this.#fail(`mixed ID: ${name} of ${cluster.name} shows the ID of ${other.name}`);
    else if (id !== cluster.id) this.#fail(`changed ID: ${name} shows a new one for ${cluster.name}`);
  }

  #fail(problem: string): void {
    if (!this.#machines.problems.includes(problem)) this.#machines.problems.push(problem);
  }
}

/** Null if the server does not answer, or has ended meanwhile. */
async function ask(agent: SimAgent, method: string, path: string): Promise<SimReply | null> {
  if (!agent.up) return null;
  const reply = await agent.request(method, `/v1/${path}`, method === "PUT" ? "x" : undefined).catch(() => null);
  // The next agent at its address may have answered.
  return agent.up ? reply : null;
}
