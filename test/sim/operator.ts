// A simulated human operator, who uses the public API. It replaces servers that lost their disk with empty ones under
// new ids, and removes retired servers. It also vetoes faults that exceed what Raft can survive.
import { isVoter } from "../../src/raft/configuration.ts";
import { HELD_FORMAT } from "./releases.ts";
import type { SimAgent } from "./sim-agent.ts";
import { pick } from "./streams.ts";
import type { World } from "./world.ts";

const LOOK_MS = 500;
const WAIT_MS_MAX = 5000;

export class Operator {
  readonly #world: World;
  /** The servers to remove, and whether to replace each. */
  readonly #leaving = new Map<SimAgent, { replaced: boolean; asking: boolean }>();
  #sweeping = false;

  constructor(world: World) {
    this.#world = world;
  }

  begin(): void {
    const look = (): void => {
      for (const agent of this.#leaving.keys()) this.#remove(agent);
      if (this.isIdle) this.#sweep();
      this.#upgrade();
      this.#world.events.after(LOOK_MS, look);
    };
    look();
  }

  /** Nothing is left to do. */
  get isIdle(): boolean {
    return this.#leaving.size === 0;
  }

  /**
   * True if another voter can lose its data or leave while a majority stays intact. False during a membership change,
   * or while a voter is down and might be removed.
   */
  get maySpare(): boolean {
    const voters = this.#world.group.servers.filter(({ voter }) => voter);
    const { witness } = this.#world;
    const agents = voters.map(({ id }) => (id === witness?.id ? witness : this.#world.agentOf(id)));
    if (!agents.every((agent) => agent !== undefined && agent.up && !agent.departing)) return false;
    // Autopilot is about to take that vote away.
    if (agents.some((agent) => agent?.isReadReplica)) return false;
    const whole = agents.filter((agent) => agent !== undefined && !agent.disk.isLost && !agent.retired).length;
    return this.isIdle && this.#isSettled && whole - 1 > voters.length / 2;
  }

  /** True if all running servers have the same configuration, and the leader knows that it is committed. */
  get #isSettled(): boolean {
    const { leader, nodes } = this.#world;
    const led = leader?.server?.raft;
    if (led === undefined || led.configurationIndex > led.commitIndex) return false;
    return nodes.every(({ server }) => server === null || server.raft.configurationIndex === led.configurationIndex);
  }

  /** Replaces a server that has lost its disk. */
  replace(agent: SimAgent): void {
    if (this.#leaving.has(agent) || !this.#world.nodes.includes(agent)) return;
    agent.retired = true;
    agent.crash();
    this.#leaving.set(agent, { replaced: true, asking: false });
    this.#world.trace(`the operator replaces ${agent.name}`);
  }

  /** Removes a server permanently. It keeps running until it has left the group. */
  retire(agent: SimAgent): void {
    if (this.#leaving.has(agent)) return;
    agent.retired = true;
    this.#leaving.set(agent, { replaced: false, asking: false });
    this.#world.trace(`the operator retires ${agent.name}`);
  }

  /** A server that was outside the group when its format version rose may still have the hold, which comes too late. */
  #upgrade(): void {
    const world = this.#world;
    if (world.scenario.upgradeFrom !== HELD_FORMAT || world.formatVersion <= HELD_FORMAT) return;
    if (!world.fired.has("format-rise")) world.fire("format-rise");
    for (const agent of world.servers) {
      if (agent.isHeld && isVoter(world.group, agent.id))
        world.fail("the format rises only when no voter holds it", `${agent.name} has max_format_version`);
      agent.isHeld = false;
    }
  }

  /** Removes deleted servers again if their removal was rolled back with a leader's log. */
  #sweep(): void {
    const world = this.#world;
    const ghost = world.group.servers.find(({ id, witness }) => witness !== true && world.agentOf(id) === undefined);
    const asked = world.leader;
    if (ghost === undefined || asked === null || this.#sweeping) return;
    this.#sweeping = true;
    void ask(world, asked, "DELETE", `/v1/operator/raft/peer?id=${ghost.id}`).then(() => (this.#sweeping = false));
  }

  #remove(agent: SimAgent): void {
    const world = this.#world;
    const task = this.#leaving.get(agent);
    if (task === undefined || task.asking) return;
    const others = world.running.filter((other) => other !== agent);
    if (others.length === 0) return;
    task.asking = true;
    const asked = pick(world.random("operator"), others);
    void ask(world, asked, "DELETE", `/v1/operator/raft/peer?id=${agent.id}`).then((reply) => {
      task.asking = false;
      world.trace(`the operator asked ${asked.name} to remove ${agent.name}: ${reply?.status} ${reply?.body ?? ""}`);
      if (reply === null || (reply.status !== 200 && !reply.body.includes("was not found"))) return;
      if (this.#leaving.get(agent) !== task) return;
      this.#leaving.delete(agent);
      world.remove(agent);
      if (!task.replaced) return;
      const fresh = world.addServer(agent.isReadReplica);
      world.trace(`${fresh.name} takes the place of ${agent.name}`);
      world.start(fresh);
    });
  }
}

/** Asks an agent; null when no answer comes in time. */
export function ask(
  world: World,
  agent: SimAgent,
  method: string,
  target: string,
  body?: string,
): Promise<{ status: number; body: string } | null> {
  return Promise.race([
    agent.request(method, target, body).catch(() => null),
    world.sleep(WAIT_MS_MAX).then(() => null),
  ]);
}
