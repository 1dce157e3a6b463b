// Clients that write, prolong, read and take one-time codes with short TTLs, and the rules for their deadlines.
import type { Committed, Reference } from "../check/reference.ts";
import type { SimAgent } from "../sim-agent.ts";
import type { Checker, Sim } from "../types.ts";
import { Clients, type KVRow, rowsOf, textOf } from "../workload/clients.ts";
import type { World } from "../world.ts";
import { resultsOf, taking } from "./counters.ts";

const CLIENTS = 4;
const NAMES = ["a", "b", "c", "d", "e", "f", "g", "h"];
const PREFIX = "codes/";

/** A stale read, with the lowest time that its server's clock has shown since it was sent. */
interface OpenRead {
  readonly node: SimAgent;
  lowestMs: number;
}

export class Codes extends Clients implements Checker {
  readonly name = "codes";
  readonly #world: World;
  readonly #reads = new Set<OpenRead>();
  readonly #taken = new Set<string>();
  /** The deadlines that each committed value has had. */
  readonly #deadlines = new Map<string, number[]>();
  #values = 0;

  constructor(world: World, reference: Reference, pauseMs: number) {
    super(CLIENTS, pauseMs);
    this.#world = world;
    reference.onCommitted((committed, sim) => this.#committed(committed, sim));
  }

  step(): void {
    for (const read of this.#reads) read.lowestMs = Math.min(read.lowestMs, read.node.clock.wall());
  }

  protected override async turn(): Promise<void> {
    const Key = PREFIX + this.pick(NAMES);
    const TTL = this.pick(["1s", "2500ms", "8s"]);
    const choice = this.random.below(10);
    if (choice < 3) await this.#write(`${Key}?ttl=${TTL}${this.pick(["", "&cas=0"])}`);
    else if (choice < 4) await this.#transact(JSON.stringify([{ KV: { Verb: "expire", Key, TTL } }]));
    else if (choice < 5) await this.#take(Key);
    else await this.#read(this.pick([`${Key}?stale`, `${PREFIX}?recurse&stale`]));
  }

  async #write(target: string): Promise<void> {
    const value = String(++this.#values);
    const outcome = await this.ask(this.anyNode(), "PUT", `/v1/kv/${target}`, value);
    if (typeof outcome === "string" || outcome.body !== "true") return;
    const said = Date.parse(outcome.headers.get("x-proconsul-expires-at") ?? "");
    if (this.#deadlines.get(value)?.[0] !== said)
      this.sim.fail(
        "a write reports its deadline",
        `${target} reported ${said}, not ${this.#deadlines.get(value)?.[0]}`,
      );
  }

  async #transact(body: string): Promise<KVRow[]> {
    const outcome = await this.ask(this.anyNode(), "PUT", "/v1/txn", body);
    return typeof outcome === "string" ? [] : resultsOf(outcome);
  }

  async #take(key: string): Promise<void> {
    for (const { Value } of await this.#transact(taking(key))) {
      if (this.#taken.has(textOf(Value))) this.sim.fail("a code is taken once", `${key} gave ${textOf(Value)} twice`);
      this.#taken.add(textOf(Value));
      this.#world.fire("code-taken");
    }
  }

  async #read(target: string): Promise<void> {
    const node = this.pick(this.#world.servers);
    // Until it has caught up, a server lets the leader answer, by another clock.
    const server = node.server?.reads.catchUp.isDone === true ? node.server : null;
    const read = { node, lowestMs: node.clock.wall() };
    this.#reads.add(read);
    const outcome = await this.ask(node, "GET", `/v1/kv/${target}`);
    this.#reads.delete(read);
    if (typeof outcome === "string" || server === null || node.server !== server) return;
    for (const { Key, ExpiresAt } of rowsOf(outcome) as (KVRow & { ExpiresAt?: string })[])
      if (!(Date.parse(ExpiresAt ?? "") > read.lowestMs))
        this.sim.fail("an overdue key is absent", `${node.name} showed ${Key} until ${ExpiresAt} at ${read.lowestMs}`);
  }

  #committed({ command, changes }: Committed, sim: Sim): void {
    const atMs = command?.atMs ?? NaN;
    for (const change of changes) {
      if (change.table !== "kv") continue;
      const { key, before, after } = change;
      const isOverdue = (before?.ExpiresAtMs ?? Infinity) <= atMs;
      if (command?.type === "kv.expire") {
        if (!isOverdue) sim.fail("the sweep deletes only overdue keys", `${key} was deleted at ${atMs}`);
        this.#world.fire("key-swept");
      } else if (isOverdue && (after === null || after.CreateIndex === before!.CreateIndex))
        sim.fail("an overdue key is absent", `${key} was taken or prolonged at ${atMs}, after ${before!.ExpiresAtMs}`);
      if (after === null || !key.startsWith(PREFIX)) continue;
      const value = new TextDecoder().decode(after.Value);
      this.#deadlines.set(value, [...(this.#deadlines.get(value) ?? []), after.ExpiresAtMs!]);
    }
  }

  override finish(): void {}
}
