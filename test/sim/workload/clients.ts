// Simulated clients. Each repeatedly sends a request to an agent, and waits for the reply or gives up. A workload is a
// set of clients with shared state.
import type { Random } from "../../../src/util/random.ts";
import { type Call, checkAll, type Model, Search } from "../linearizability.ts";
import type { Sim, SimNode, SimReply, Workload } from "../types.ts";

/** Longer than an agent holds a request while there is no leader. */
const WAIT_MS_MAX = 12_000;
/** Errors that guarantee that the request was not applied, locally or in another datacenter. */
const NOTHING_DONE =
  /^No cluster leader(?: in datacenter '[^']*')?$|^No path to datacenter$|\. Nothing was done there\. /;
/** Success, not found, and a rolled-back transaction. */
const ANSWERS = new Set([200, 404, 409]);
/** Caps the mean pause, because a pausing client delays the end of the run. */
const PAUSE_MS = 15_000;
const STEPS_AT_ONCE = 20_000;
const STEPS_MAX = 500_000;

/** A reply, `undone` if the request was definitely not applied, or `unknown` if it may have been or may still be. */
export type Outcome = SimReply | "undone" | "unknown";

/** The base class for workloads. */
export abstract class Clients implements Workload {
  abstract readonly name: string;
  readonly #clients: number;
  readonly #pauseMs: number;
  #order = 0;
  #working = 0;
  #sim: Sim | null = null;
  #random: Random | null = null;
  protected isStopped = false;
  /** Operations that were answered. */
  answered = 0;
  /** The last error, for failure messages. */
  protected refusal = "";

  /** @param pauseMs the mean of the pauses between two turns of a client. */
  constructor(clients: number, pauseMs: number) {
    this.#clients = clients;
    this.#pauseMs = Math.min(pauseMs, PAUSE_MS);
  }

  /** Runs one turn of a client to completion. */
  protected abstract turn(client: number): Promise<void>;

  /** Runs the final checks. */
  abstract finish(sim: Sim): void;

  start(sim: Sim): void {
    this.#sim = sim;
    for (let client = 0; client < this.#clients; client += 1) this.run(() => this.#live(client));
  }

  stop(): void {
    this.isStopped = true;
  }

  settled(): boolean {
    return this.#working === 0;
  }

  protected get sim(): Sim {
    return this.#sim as Sim;
  }

  protected get random(): Random {
    return (this.#random ??= this.sim.random(`workload ${this.name}`));
  }

  /** A logical clock, which orders operations even within one millisecond. */
  protected moment(): number {
    this.#order += 1;
    return this.#order;
  }

  protected pick<T>(list: readonly T[]): T {
    return list[this.random.below(list.length)] as T;
  }

  protected anyNode(): SimNode {
    return this.pick(this.sim.entryPoints ?? this.sim.nodes);
  }

  /** Runs a task concurrently with the clients. */
  protected run(work: () => Promise<void>): void {
    this.#working += 1;
    const done = (): void => {
      this.#working -= 1;
    };
    work().then(done, (error: unknown) => {
      done();
      // A violation has already ended the run. Any other error is a bug in the workload.
      fail(this.sim, this.name, error);
    });
  }

  async #live(client: number): Promise<void> {
    // Stagger the clients' starts.
    await this.pause();
    while (!this.isStopped) {
      await this.turn(client);
      await this.pause();
    }
  }

  protected pause(): Promise<void> {
    return this.sim.sleep(this.random.float() * 2 * this.#pauseMs);
  }

  /** Sends a request. A refusal means that nothing was applied, and a timeout leaves the outcome unknown. */
  protected async ask(
    node: SimNode,
    method: string,
    target: string,
    body?: string,
    gracePeriodMs: number = WAIT_MS_MAX,
  ): Promise<Outcome> {
    const { sim } = this;
    const outcome = await new Promise<Outcome>((resolve) => {
      const cancel = sim.after(gracePeriodMs, () => resolve("unknown"));
      void answer(sim, node, method, target, body, (text) => (this.refusal = text)).then((answered) => {
        cancel();
        resolve(answered);
      });
    });
    if (typeof outcome !== "string") this.answered += 1;
    return outcome;
  }
}

async function answer(
  sim: Sim,
  node: SimNode,
  method: string,
  target: string,
  body: string | undefined,
  refused: (text: string) => void,
): Promise<Outcome> {
  try {
    const reply = await node.request(method, target, body);
    // A transaction reports a denial as 409. Even the management token is denied until ACLs are set up.
    const isDenied = reply.status === 409 && reply.body.includes("Permission denied");
    if (ANSWERS.has(reply.status) && !isDenied) return reply;
    // The request is valid, so no fault between agents may turn it into a 400.
    if (reply.status === 400)
      sim.found?.("nobody is blamed", `${node.name}: ${method} ${target}: ${reply.status} ${reply.body}`);
    refused(`${reply.status} ${reply.body}`);
    return NOTHING_DONE.test(reply.body) ? "undone" : "unknown";
  } catch (error) {
    refused(String(error));
    return isRefused(error) ? "undone" : "unknown";
  }
}

/** The connection was refused, so nothing was sent. */
function isRefused(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "unreachable" && error.message.includes("refused");
}

/** Ends the run with what was thrown, unless a violation has ended it already. */
function fail(sim: Sim, name: string, error: unknown): void {
  try {
    sim.fail(name, error instanceof Error ? (error.stack ?? error.message) : String(error));
  } catch {
    // The violation has been recorded.
  }
}

/** The histories of independent objects. Each is checked when it is complete. */
export class Histories<S, O> {
  readonly #name: string;
  readonly #model: Model<S, O>;
  readonly #open = new Map<string, Call<O>[]>();
  /** Searches that did not finish within their first budget. */
  readonly #hard = new Map<string, { search: Search<S, O>; history: readonly Call<O>[] }>();
  /** Operations checked, and histories whose search was inconclusive. */
  checked = 0;
  undecided = 0;

  constructor(name: string, model: Model<S, O>) {
    this.#name = name;
    this.#model = model;
  }

  /** Records the start of an operation. Its outcome is unknown until the caller fills in the returned `Call`. */
  begin(object: string, operation: O, calledMs: number): Call<O> {
    const call: Call<O> = { operation, calledMs, returnedMs: null };
    const history = this.#open.get(object);
    if (history === undefined) this.#open.set(object, [call]);
    else history.push(call);
    return call;
  }

  /** Removes an operation that had no effect. */
  drop(object: string, call: Call<O>): void {
    const history = this.#open.get(object) ?? [];
    const at = history.lastIndexOf(call);
    if (at >= 0) history.splice(at, 1);
  }

  size(object: string): number {
    return this.#open.get(object)?.length ?? 0;
  }

  /** Closes an object's history and checks it. */
  end(sim: Sim, object: string): void {
    const history = this.#open.get(object) ?? [];
    this.#open.delete(object);
    this.checked += history.length;
    const search = new Search(this.#model, history);
    const verdict = search.run(STEPS_AT_ONCE);
    if (verdict === "violation") this.#fail(sim, object, history);
    if (verdict === null) this.#hard.set(object, { search, history });
  }

  finish(sim: Sim): void {
    for (const object of Array.from(this.#open.keys())) this.end(sim, object);
    const searches = new Map([...this.#hard].map(([object, { search }]) => [object, search]));
    const { violations, undecided } = checkAll(searches, STEPS_MAX);
    for (const object of violations) this.#fail(sim, object, this.#hard.get(object)!.history);
    this.undecided += undecided.length;
    this.#hard.clear();
  }

  #fail(sim: Sim, object: string, history: readonly Call<O>[]): never {
    const lines = history.map(
      ({ operation, calledMs, returnedMs }) => `  ${calledMs}..${returnedMs ?? "?"} ${JSON.stringify(operation)}`,
    );
    return sim.fail("linearizability", `${this.#name} ${object} has no order that explains it:\n${lines.join("\n")}`);
  }
}

/** The rows of a KV answer. */
export interface KVRow {
  Key: string;
  Value: string | null;
  ModifyIndex: number;
  LockIndex: number;
  Session?: string;
}

export function rowsOf(reply: SimReply): KVRow[] {
  return reply.status === 404 ? [] : (JSON.parse(reply.body) as KVRow[]);
}

/** The text of a KV value. */
export function textOf(value: string | null): string {
  return value === null ? "" : atob(value);
}

/** The index of an answer. */
export function indexOf(reply: SimReply): number {
  return Number(reply.headers.get("x-consul-index") ?? 0);
}
