// A cluster on a virtual clock whose servers can be started as read replicas.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { Cluster, Node } from "../cluster.ts";

/** Voters and read replicas that find each other by gossip. */
export class ReplicaCluster extends Cluster {
  /** The servers that get `read_replica` at their next start. */
  readonly flagged: Set<Node>;

  constructor(t: TestContext) {
    const flagged = new Set<Node>();
    // Any write of a client agent makes its next read current, which would hide what a test looks for.
    super({ config: { disableCoordinates: true }, configOf: (node) => ({ readReplica: flagged.has(node) }) });
    this.flagged = flagged;
    t.after(() => this.stop());
  }

  /** Starts the servers, and waits until all are in the group and have caught up. */
  async begin(voters: number, replicas: number): Promise<{ voters: Node[]; replicas: Node[]; leader: Node }> {
    this.expect = voters;
    const made = { voters: this.make(voters, false), replicas: this.make(replicas, true) };
    const first = made.voters[0]!;
    const alone = { servers: [{ id: first.id, address: first.address, voter: true }] };
    for (const node of this.nodes) await node.start(voters === 1 && node === first ? alone : null);
    await this.untilGroup(made.voters, made.replicas);
    return { ...made, leader: this.leader! };
  }

  /** Adds servers without starting them. */
  make(count: number, isReadReplica: boolean): Node[] {
    return Array.from({ length: count }, () => {
      const node = new Node(this, this.nodes.length);
      this.nodes.push(node);
      if (isReadReplica) this.flagged.add(node);
      return node;
    });
  }

  /** Restarts a server with or without `read_replica`. */
  async restartAs(node: Node, isReadReplica: boolean): Promise<void> {
    await node.crash();
    if (isReadReplica) this.flagged.add(node);
    else this.flagged.delete(node);
    await node.restart();
  }

  /** Waits until the group is exactly this, and its running servers have caught up. */
  async untilGroup(voters: readonly Node[], others: readonly Node[]): Promise<void> {
    const wanted = [...voters.map(({ id }) => `${id} true`), ...others.map(({ id }) => `${id} false`)].sort().join();
    const isThere = ({ running, server }: Pick<Node, "running" | "server">): boolean =>
      running !== null &&
      server.reads.catchUp.isDone &&
      server.raft.configuration.servers.map(({ id, voter }) => `${id} ${voter}`).join() === wanted;
    const all = [...voters, ...others];
    await this.until(() => this.leader !== null && all.every((node) => node.running === null || isThere(node)), wanted);
  }

  async put(node: Node, key: string, value: string): Promise<void> {
    assert.equal((await this.run(node.fetch("PUT", `/v1/kv/${key}`, value))).text, "true");
  }

  /** The body of a GET. */
  async text(node: Node, path: string): Promise<string> {
    return (await this.run(node.fetch("GET", `/v1/${path}`))).text;
  }
}
