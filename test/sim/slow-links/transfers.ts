// Runs a scenario's transfers. Without faults, each must succeed, with small requests beside it and no election. Among
// faults they are only a load, and the servers must catch up in the end.
import type { Random } from "../../../src/util/random.ts";
import type { SimAgent } from "../sim-agent.ts";
import { pick } from "../streams.ts";
import type { Checker, Workload } from "../types.ts";
import { Violation, type World } from "../world.ts";
import { Payloads } from "./payloads.ts";
import type { SlowLinks, Transfer } from "./plan.ts";
import { SmallRequests } from "./small-requests.ts";

/** The rule that transfers end, and end well. */
export const ENDS = "every transfer ends";
const LOOK_MS = 100;
/** The time allowed for anything, on top of `SLOWNESS` times what its bytes need on the thinnest link. */
const STEP_MS = 120_000;
const SLOWNESS = 4;
/** Links count as quiet after this long without a large message. */
const QUIET_MS = 5000;
/** Among faults, a request may never be answered. */
const WAIT_MS_MAX = 20_000;
/** A value's key and other fields, and the size of an entry that has hardly a value. */
const ROW_BYTES = 100;
const SMALL_ENTRY_BYTES = 200;
const TXN_BYTES = 256_000;
const TXN_OPERATIONS = 64;
const SMALL_WRITES_AT_ONCE = 50;
const BITS = 8;

/** A request's method, target without the datacenter, and body. */
type Asked = readonly [method: string, target: string, body?: string];

export class Transfers implements Workload, Checker {
  readonly name = "bulk data causes no election";
  readonly everyMs: number = LOOK_MS;
  readonly #world: World;
  readonly #plan: SlowLinks;
  readonly #isStrict: boolean;
  readonly #payloads: Payloads;
  readonly #small: SmallRequests;
  /** Each datacenter's term before the first transfer. */
  readonly #terms = new Map<World, number>();
  #writtenBytes = 0;
  #answered = 0;
  /** What it is waiting for, or null once all is done. */
  doing: string | null = "the start";

  constructor(world: World, plan: SlowLinks) {
    this.#world = world;
    this.#plan = plan;
    this.#isStrict = world.scenario.faults.length === 0;
    this.#payloads = new Payloads(world);
    this.#small = new SmallRequests(world);
  }

  get answered(): number {
    return this.#answered + this.#small.answered;
  }

  start(): void {
    (this.#isStrict ? this.#runChecked() : this.#runAmongFaults()).then(
      () => (this.doing = null),
      (error: unknown) => error instanceof Violation || this.#world.found("no error is thrown", String(error)),
    );
  }

  stop(): void {}

  settled(): boolean {
    return this.doing === null;
  }

  finish(): void {}

  step(): void {
    for (const [world, term] of this.#terms)
      for (const { name, server } of world.running)
        if (server!.raft.term > term) world.fail(this.name, `${name} is in a new term, during ${this.doing}`);
  }

  async #runChecked(): Promise<void> {
    const { datacenters, streams } = this.#world;
    await this.#untilFormed();
    for (const world of datacenters) this.#terms.set(world, world.leader!.server!.raft.term);
    this.#small.start();
    for (const transfer of this.#plan.transfers) {
      const random = streams.fork(transfer.seed);
      const world = pick(random, datacenters);
      await this.#run(transfer, world, random);
      await this.#ask(world.leader!, world, ["DELETE", "/v1/kv/large/?recurse"]);
      await this.#untilCaughtUp(0);
      this.#world.fire(`transfer-${transfer.kind}`);
    }
    await this.#pauseSmall();
  }

  async #runAmongFaults(): Promise<void> {
    const first = this.#world;
    const random = first.random("transfers");
    while (!first.isHealing) {
      const transfer = pick(random, this.#plan.transfers);
      const world = pick(random, first.datacenters);
      const requests: Asked[] = transfer.kind === "list" ? [["GET", "/v1/kv/large/?recurse"]] : puts(transfer);
      const agent = pick(random, this.#agents);
      await Promise.race([
        Promise.all(requests.map((each) => this.#ask(agent, world, each))),
        first.sleep(WAIT_MS_MAX),
      ]);
      if (transfer.kind !== "list") this.#writtenBytes += bytesOf(transfer);
      await first.sleep(random.float() * WAIT_MS_MAX);
    }
    await this.#untilCaughtUp(this.#writtenBytes);
  }

  async #run(transfer: Transfer, world: World, random: Random): Promise<void> {
    const { kind, values, valueBytes } = transfer;
    const bytes = bytesOf(transfer);
    const leader = world.leader!;
    const what = `${values} values of ${valueBytes} bytes in ${world.datacenter}, led by ${leader.name}`;
    if (kind === "log" || kind === "snapshot") return this.#catchUp(what, transfer, world, random);
    const writer = kind === "list" ? leader : pick(random, this.#agents);
    await this.#measured(`${writer.name} writes ${what}`, bytes, world, async () => {
      await this.#all(writer, world, kind === "list" ? transactions(transfer) : puts(transfer), bytes);
    });
    if (kind !== "list") return;
    const clients = this.#agents.filter((agent) => agent.kind === "client");
    const reader = pick(random, clients);
    await this.#measured(`${reader.name} lists ${what}`, bytes, null, async () => {
      const [body] = await this.#all(reader, world, [["GET", "/v1/kv/large/?recurse"]], bytes);
      const { length } = JSON.parse(body!) as unknown[];
      if (length !== values) world.fail(ENDS, `${reader.name} got ${length} rows of ${what}`);
    });
  }

  async #catchUp(what: string, transfer: Transfer, world: World, random: Random): Promise<void> {
    const small = this.#small;
    const leader = world.leader!;
    const followers = world.servers.filter((agent) => agent !== leader);
    const follower = pick(random, followers);
    const { raft } = leader.server!;
    const isBySnapshot = transfer.kind === "snapshot";
    const { trailingLogs, snapshotThreshold } = world.scenario.settings;
    const bytes = bytesOf(transfer) + (isBySnapshot ? (trailingLogs + snapshotThreshold) * SMALL_ENTRY_BYTES : 0);
    // The crash is a fault, so it must meet no request.
    await this.#pauseSmall();
    const missedFrom = raft.lastIndex;
    world.crash(follower, null);
    small.away = follower;
    await world.sleep(QUIET_MS);
    small.isPaused = false;
    await this.#measured(`${follower.name} gets by ${transfer.kind} ${what}`, bytes, world, async () => {
      await this.#all(leader, world, puts(transfer), bytes);
      const filler = Array.from({ length: SMALL_WRITES_AT_ONCE }, (): Asked => ["PUT", "/v1/kv/small", "x"]);
      if (isBySnapshot) {
        const index = raft.lastIndex + trailingLogs + snapshotThreshold;
        while (raft.lastIndex < index) await this.#all(leader, world, filler, bytes);
        await this.#until("the log is cut", 0, () => raft.baseIndex > missedFrom);
      }
      world.start(follower);
      await this.#until(`${follower.name} finds its leader`, bytes, () => follower.server?.leader === leader.id);
      await this.#until("it finds the other datacenters", 0, () => world.datacenters.every((one) => world.knows(one)));
      small.away = null;
    });
  }

  /** Does some work, waits until every server has its result and the links are quiet, and checks what they carried. */
  async #measured(what: string, bytes: number, written: World | null, work: () => Promise<void>): Promise<void> {
    const world = this.#world;
    const startedMs = world.now;
    world.trace(`transfer: ${what}`);
    this.doing = what;
    this.#payloads.begin();
    if (written !== null) this.#writtenBytes += bytes;
    await work();
    await this.#untilCaughtUp(bytes);
    world.trace(`transfer took ${Math.round(world.now - startedMs)} ms: ${what}`);
    let carried = { bytes: -1, atMs: 0 };
    await this.#until("the links are quiet", this.#writtenBytes, () => {
      const { carriedBytes } = this.#payloads;
      if (carriedBytes !== carried.bytes) carried = { bytes: carriedBytes, atMs: world.now };
      return world.now - carried.atMs > QUIET_MS;
    });
    this.#payloads.check(what, bytes, written, this.#writtenBytes);
  }

  /** Waits until all servers vote, and every agent has reached every datacenter. */
  async #untilFormed(): Promise<void> {
    const { datacenters } = this.#world;
    const votes = ({ group, servers }: World): boolean =>
      group.servers.filter(({ voter }) => voter).length === servers.length;
    await this.#until("the cluster forms", 0, () => datacenters.every(votes));
    let left = this.#agents.length * datacenters.length;
    const reach = (agent: SimAgent, world: World): void =>
      void agent.request("PUT", `/v1/kv/small?dc=${world.datacenter}`, "x").then(
        ({ status }) => (status === 200 ? (left -= 1) : world.after(LOOK_MS, () => reach(agent, world))),
        () => reach(agent, world),
      );
    for (const agent of this.#agents) for (const world of datacenters) reach(agent, world);
    await this.#until("every agent can write", 0, () => left === 0);
    await this.#world.sleep(QUIET_MS);
  }

  /** Waits until all servers have applied what has been written, and under faults until there is a leader. */
  async #untilCaughtUp(bytes: number): Promise<void> {
    for (const world of this.#world.datacenters) {
      await this.#until(`${world.datacenter} has a leader`, bytes, () => world.leader?.server!.leading === true);
      const { commitIndex, lastIndex } = world.leader!.server!.raft;
      // A large write that failed may still be in the log, and every later write waits for it.
      const index = this.#isStrict ? commitIndex : lastIndex;
      await this.#until(`the servers of ${world.datacenter} catch up`, bytes, () =>
        world.servers.every(({ server, retired }) => retired || (server?.appliedIndex ?? 0) >= index),
      );
    }
  }

  async #pauseSmall(): Promise<void> {
    this.#small.isPaused = true;
    await this.#until("the small requests end", 0, () => this.#small.underWay === 0);
  }

  /** Sends requests at once, and returns the bodies of their replies. */
  async #all(agent: SimAgent, world: World, requests: readonly Asked[], bytes: number): Promise<string[]> {
    const bodies: string[] = [];
    for (const each of requests) void this.#ask(agent, world, each).then((body) => bodies.push(body));
    await this.#until(`${agent.name} replies`, bytes, () => bodies.length === requests.length);
    return bodies;
  }

  async #ask(agent: SimAgent, world: World, [method, path, body]: Asked): Promise<string> {
    const target = `${path}${path.includes("?") ? "&" : "?"}dc=${world.datacenter}`;
    const startedMs = world.now;
    const reply = await agent
      .request(method, target, body)
      .catch((error: unknown) => ({ status: 0, body: String(error) }));
    this.#answered += 1;
    if (reply.status !== 200 && this.#isStrict) {
      const failure = `after ${Math.round(world.now - startedMs)} ms: ${reply.status} ${reply.body}`;
      world.found(ENDS, `${this.doing}: ${method} ${target} ${failure}`);
    }
    return reply.body;
  }

  /** @param bytes what may have to cross the thinnest link meanwhile, once for each server */
  async #until(what: string, bytes: number, holds: () => boolean): Promise<void> {
    const world = this.#world;
    const kbits = Math.min(...this.#plan.links.map((link) => link.kbits || Infinity));
    const withinMs = Math.round(STEP_MS + (SLOWNESS * world.servers.length * bytes * BITS) / kbits);
    for (const endMs = world.now + withinMs; !holds(); await world.sleep(LOOK_MS))
      if (world.now > endMs) world.fail(ENDS, `${this.doing}: not within ${withinMs} ms: ${what}`);
  }

  get #agents(): SimAgent[] {
    return this.#world.datacenters.flatMap(({ nodes }) => nodes);
  }
}

const bytesOf = ({ values, valueBytes }: Transfer): number => values * (valueBytes + ROW_BYTES);

function puts({ values, valueBytes }: Transfer): Asked[] {
  const value = "v".repeat(valueBytes);
  return Array.from({ length: values }, (_, at) => ["PUT", `/v1/kv/large/${at}`, value]);
}

function transactions({ values, valueBytes }: Transfer): Asked[] {
  const Value = btoa("v".repeat(valueBytes));
  const each = Math.max(1, Math.min(TXN_OPERATIONS, Math.floor(TXN_BYTES / valueBytes)));
  const operations = Array.from({ length: values }, (_, at) => ({ KV: { Verb: "set", Key: `large/${at}`, Value } }));
  return Array.from({ length: Math.ceil(values / each) }, (_, at) => [
    "PUT",
    "/v1/txn",
    JSON.stringify(operations.slice(at * each, (at + 1) * each)),
  ]);
}
