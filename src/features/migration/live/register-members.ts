// A machine that has moved to a Proconsul agent is not in Consul's pool, but its services need a node in Consul. So the
// leader registers its own pool's members there, with a check that follows their health. After the switch it also
// copies their services, for clients that still read from Consul.
import { catalogMember } from "../../../agent/pool/member-tags.ts";
import { ChangeSignal } from "../../../rpc/servers/change-signal.ts";
import { type PoolMember, SERF_HEALTH } from "../../../server/leader/member-to-catalog.ts";
import { fold } from "../../../state/row-key.ts";
import { OperationalError } from "../../../types/error.ts";
import type { HealthCheck, NodeService, UserMap } from "../../../types/records.ts";
import { reasonOf } from "../../../util/error-reason.ts";
import { register } from "./catalog-json.ts";
import { bodyOf } from "./consul-api.ts";
import { MOVED_CHECK, MOVED_CHECK_NAME, SERVER_SERVICE } from "./compare-rows.ts";
import type { Task } from "./leader-task.ts";
import { each } from "./waiting.ts";

const TICK_MS = 200;
const RETRY_MS = 1000;
/** How often the members are compared with Consul if the pool has not changed. */
const FULL_PASS_MS = 10_000;
/** How long a request waits for its node to be registered in Consul. */
const ADMIT_MS = 10_000;
/** How long to wait for Consul to remove the node of an agent that its pool was told to forget. */
const PRUNE_MS = 5000;
/**
 * How long a moved machine may be missing from our pool before it counts as failed. A new leader may not know all
 * members yet.
 */
const ABSENT_GRACE_MS = 60_000;
/**
 * How long the status reports that Consul has removed a node. Consul's leader compares its pool with the catalog once a
 * minute, so a node that lasts this long is safe.
 */
const REMOVED_SHOWN_MS = 180_000;
const SERF_ALIVE = 1;
const CHECKS = `/v1/health/state/any?filter=${encodeURIComponent(`CheckID == "${MOVED_CHECK}" or CheckID == "${SERF_HEALTH}"`)}`;

const removedText = (node: string): string =>
  `Consul removed the node of the moved machine ${node}: run "consul force-leave -prune ${node}" on each of Consul's servers`;

/** What Consul knows of one node. */
interface Known {
  /** Its status in Consul's pool. */
  member?: number;
  serf?: HealthCheck;
  moved?: HealthCheck;
}

/** Runs for one epoch of the phases `front` and `lead`. */
export class ConsulMembers {
  /** Why the last pass failed, or "". */
  error = "";
  readonly #task: Task;
  readonly #changes: ChangeSignal;
  /** The live members that are registered. */
  readonly #ready = new Set<string>();
  /** The index of each node's rows that were copied last. */
  readonly #copied = new Map<string, number>();
  readonly #absentSinceMs = new Map<string, number>();
  /** When the node of a registered member was last found missing. */
  readonly #removedAtMs = new Map<string, number>();

  constructor(task: Task) {
    this.#task = task;
    this.#changes = new ChangeSignal(task.agent.timers);
    task.signal.addEventListener("abort", () => this.#changes.tell());
    void this.#run();
  }

  /** Waits until a node is registered. Returns false if the epoch ends first. @throws OperationalError on timeout. */
  async untilReady(node: string): Promise<boolean> {
    const { agent, signal } = this.#task;
    const untilMs = agent.timers.now + ADMIT_MS;
    while (!this.#ready.has(node) && !signal.aborted) {
      if (agent.timers.now >= untilMs)
        throw new OperationalError(
          "refused",
          `Node ${node} is not registered in Consul yet: stop any Consul agent with that name, and see "proconsul migrate status"`,
        );
      await this.#changes.untilChange(untilMs - agent.timers.now);
    }
    return !signal.aborted;
  }

  /** Says which nodes Consul has removed lately. Its leader does that every minute if gossip has lost our prune. */
  removals(): string[] {
    const { now } = this.#task.agent.timers;
    return [...this.#removedAtMs].flatMap(([node, atMs]) => (now - atMs < REMOVED_SHOWN_MS ? [removedText(node)] : []));
  }

  /**
   * Returns a function for later. It lists the folded names of the nodes that were fully copied to Consul at this call,
   * and have not changed since.
   */
  settled(): () => Set<string> {
    const { server } = this.#task.agent;
    const copied = [...this.#copied];
    const indexOf = (node: string): number =>
      Math.max(server.state.nodeServices(node).index, server.state.nodeChecks(node).index);
    return () => new Set(copied.filter(([node, index]) => indexOf(node) === index).map(([node]) => fold(node)));
  }

  async #run(): Promise<void> {
    const task = this.#task;
    const { lan, timers, log } = task.agent;
    for (let seen = "", dueMs = 0; !task.signal.aborted; await task.sleep(this.error === "" ? TICK_MS : RETRY_MS)) {
      const { members } = lan.pool;
      const now = members.map(({ name, status }) => `${name} ${status}`).join();
      try {
        if (now !== seen || timers.now >= dueMs) {
          await this.#pass(members.map(catalogMember));
          const isWaiting = members.some(({ name, status }) => status === "alive" && !this.#ready.has(name));
          seen = now;
          dueMs = timers.now + (isWaiting ? RETRY_MS : FULL_PASS_MS);
        }
        if (task.record.Phase === "lead") await each([...this.#ready], (name) => this.#copyServices(name));
        this.error = "";
      } catch (error) {
        if (!task.signal.aborted && this.error === "")
          log.warn("failed to register moved machines in Consul", { error });
        this.error = reasonOf(error);
      }
    }
  }

  async #pass(members: readonly PoolMember[]): Promise<void> {
    const { consul } = this.#task;
    const known = new Map<string, Known>();
    const note = (name: string, fact: Known): unknown => known.set(fold(name), { ...known.get(fold(name)), ...fact });
    for (const { Name, Status } of await consul.get<{ Name: string; Status: number }[]>("/v1/agent/members"))
      note(Name, { member: Status });
    for (const check of await consul.get<HealthCheck[]>(CHECKS))
      note(check.Node, check.CheckID === MOVED_CHECK ? { moved: check } : { serf: check });
    const all = [...members, ...this.#absent(members, known)];
    await each(all, (member) => this.#reconcile(member, known.get(fold(member.name)) ?? {}));
  }

  /** Moved machines that the pool does not know. They count as failed, and later as left. */
  *#absent(members: readonly PoolMember[], known: ReadonlyMap<string, Known>): Generator<PoolMember> {
    const { timers, config, datacenter } = this.#task.agent;
    const names = new Set(members.map(({ name }) => fold(name)));
    for (const name of names) this.#absentSinceMs.delete(name);
    for (const [name, { moved }] of known) {
      if (moved === undefined || names.has(name)) continue;
      const absentMs = timers.now - this.#absentSinceMs.getOrInsert(name, timers.now);
      const status = absentMs >= config.gossipLan.reconnectTimeoutMs ? "left" : "failed";
      if (absentMs >= ABSENT_GRACE_MS)
        yield { name: moved.Node, id: "", address: "", datacenter, status, server: null };
    }
  }

  async #reconcile(member: PoolMember, known: Known): Promise<void> {
    const { name: Node, status } = member;
    const { consul, agent } = this.#task;
    const { moved, serf } = known;
    if (status === "alive" && this.#ready.has(Node) && (known.member ?? moved ?? serf) === undefined) {
      this.#removedAtMs.set(Node, agent.timers.now);
      agent.log.warn(removedText(Node));
    }
    if (status !== "alive" || known.member !== undefined || serf !== undefined || moved?.Status !== "passing") {
      this.#ready.delete(Node);
      this.#copied.delete(Node);
      // The machine has not left Consul yet, or has returned to it.
      if (known.member === SERF_ALIVE) return;
      if (status !== "alive") {
        if (moved === undefined || serf !== undefined) return;
        if (status === "left") await consul.put("/v1/catalog/deregister", { Node });
        if (status === "failed" && moved.Status !== "critical") await this.#register(member);
        return;
      }
      if (known.member !== undefined) await this.#prune(member);
      else if (serf !== undefined) await consul.put("/v1/catalog/deregister", { Node, CheckID: SERF_HEALTH });
      await this.#register(member);
    }
    this.#ready.add(Node);
    this.#changes.tell();
  }

  #register({ id: ID, name: Node, address: Address, status }: PoolMember): Promise<void> {
    const health =
      status === "alive"
        ? { Status: "passing", Output: "Agent alive and reachable" }
        : { Status: "critical", Output: "Agent not live or unreachable" };
    const Check = { CheckID: MOVED_CHECK, Name: MOVED_CHECK_NAME, ...health };
    return this.#task.consul.put("/v1/catalog/register", { ID, Node, Address, SkipNodeUpdate: true, Check });
  }

  /**
   * Makes Consul's pool forget an agent. Otherwise Consul's leader would remove its node once a minute. It removes the
   * node one last time, so this waits for a placeholder to disappear.
   */
  async #prune({ name: Node, address: Address }: PoolMember): Promise<void> {
    const task = this.#task;
    const { consul, agent } = task;
    const name = encodeURIComponent(Node);
    await consul.put("/v1/catalog/register", { Node, Address, SkipNodeUpdate: true });
    await consul.put(`/v1/agent/force-leave/${name}?prune`, null);
    const untilMs = agent.timers.now + PRUNE_MS;
    while (agent.timers.now < untilMs && (await consul.get(`/v1/catalog/node/${name}`)) !== null)
      await task.sleep(TICK_MS);
    // A failed agent is removed twice: when it is marked as left, and when it is forgotten.
    await task.sleep(TICK_MS);
  }

  async #copyServices(Node: string): Promise<void> {
    const { consul, agent } = this.#task;
    const found = agent.server.state.nodeServices(Node);
    const own = agent.server.state.nodeChecks(Node);
    const index = Math.max(found.index, own.index);
    const since = this.#copied.get(Node) ?? 0;
    if (found.value === null || index === since) return;
    const services = found.value.Services.filter(({ ID }) => ID !== SERVER_SERVICE);
    for (const service of [null, ...services]) {
      const checks = own.value.filter(
        ({ CheckID, ServiceID }) => CheckID !== SERF_HEALTH && ServiceID === (service?.ID ?? ""),
      );
      const { Node: node } = found.value;
      if ([service ?? node, ...checks].some(({ ModifyIndex }) => ModifyIndex > since))
        bodyOf(await register({ node, service, checks, skipNodeUpdate: false }, (call) => consul.send(call)));
    }
    const name = encodeURIComponent(Node);
    const theirs = await consul.get<{ Services: UserMap<NodeService> | null } | null>(`/v1/catalog/node/${name}`);
    for (const ServiceID of Object.keys(theirs?.Services ?? {}))
      if (!services.some(({ ID }) => ID === ServiceID)) await consul.put("/v1/catalog/deregister", { Node, ServiceID });
    for (const { CheckID } of await consul.get<HealthCheck[]>(`/v1/health/node/${name}`))
      if (CheckID !== MOVED_CHECK && !own.value.some((check) => check.CheckID === CheckID))
        await consul.put("/v1/catalog/deregister", { Node, CheckID });
    this.#copied.set(Node, index);
  }
}
