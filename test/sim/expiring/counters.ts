// Clients that increment, read and take one counter at a time. Its TTL outlasts any jump of a clock.
import type { Model } from "../linearizability.ts";
import type { Sim, SimReply } from "../types.ts";
import { Clients, Histories, type KVRow, rowsOf, textOf } from "../workload/clients.ts";

const CLIENTS = 4;
const OPERATIONS_MAX = 40;

/** `result` is the count that the caller got. Null means absent. */
type Operation = { kind: "increment" | "take" | "get"; by: number; result: number | null };

const COUNTER: Model<number | null, Operation> = {
  initial: null,
  step(count, { kind, by, result }, isKnown) {
    const shown = kind === "increment" ? (count ?? 0) + by : count;
    return isKnown && result !== shown ? [] : [kind === "take" ? null : shown];
  },
  isRead: ({ kind, result }) => kind === "get" || (kind === "take" && result === null),
  key: String,
};

/** The entries in the reply to a transaction. There are none if it failed. */
export const resultsOf = ({ body }: SimReply): KVRow[] =>
  (JSON.parse(body) as { Results: { KV: KVRow }[] | null }).Results?.map(({ KV }) => KV) ?? [];

/** The body of a transaction that takes a key. */
export const taking = (Key: string): string => JSON.stringify(["get", "delete"].map((Verb) => ({ KV: { Verb, Key } })));

export class Counters extends Clients {
  readonly name = "counter";
  readonly #histories = new Histories("counter", COUNTER);
  #operations = 0;

  constructor(pauseMs: number) {
    super(CLIENTS, pauseMs);
  }

  protected override async turn(): Promise<void> {
    const Key = `counter/${Math.floor(this.#operations++ / OPERATIONS_MAX)}`;
    const kind = this.pick(["increment", "increment", "increment", "take", "get"] as const);
    const by = this.pick([1, 10, -100]);
    const call = this.#histories.begin(Key, { kind, by, result: 0 }, this.moment());
    const body = kind === "take" ? taking(Key) : JSON.stringify([{ KV: { Verb: kind, Key, By: by, TTL: "8760h" } }]);
    const outcome = await (kind === "get"
      ? this.ask(this.anyNode(), "GET", `/v1/kv/${Key}`)
      : this.ask(this.anyNode(), "PUT", "/v1/txn", body));
    if (outcome === "undone" || (outcome === "unknown" && kind === "get")) return this.#histories.drop(Key, call);
    if (outcome === "unknown") return;
    const [entry] = kind === "get" ? rowsOf(outcome) : resultsOf(outcome);
    call.operation = { kind, by, result: entry === undefined ? null : Number(textOf(entry.Value)) };
    call.returnedMs = this.moment();
    this.sim.trace(`${Key} ${kind} ${call.operation.result}`);
  }

  override finish(sim: Sim): void {
    this.#histories.finish(sim);
  }
}
