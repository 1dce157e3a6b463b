// Concurrent clients that put, delete, compare-and-set and read a few shared keys on every server, and record when each
// operation starts and ends. The history, including default reads, must be linearizable (test/sim/linearizability.ts).
// Each value is written only once, so indexes and values map one to one.
import { Random } from "../../../src/util/random.ts";
import { type Call, type Operation, REGISTER, Search, type Verdict } from "../../sim/linearizability.ts";
import { eventually, pace } from "../../support/eventually.ts";
import type { ServerProcess } from "./group.ts";
import { HttpConnection, type Received } from "./http-connection.ts";

/**
 * How many keys are in use, and for how long. Keys rotate because the check gets slower with more operations per key.
 */
const KEYS = 3;
const GENERATION_MS = 1200;
const PAUSE_MS_MAX = 25;
const RETRY_MS = 20;
const STEPS_MAX = 5_000_000;
/** The error for a request that timed out waiting for a leader, and so was not applied. */
const UNDONE = "No cluster leader";

type Target = Pick<ServerProcess, "name" | "host" | "httpPort">;

interface Seen {
  readonly value: string | null;
  readonly index: number;
}

export class History {
  readonly #clients: Client[] = [];
  readonly #calls = new Map<string, Call[]>();
  readonly #random: Random;
  readonly #fromMs = performance.now();
  /** The key prefix. No such keys may exist at the start. */
  readonly #prefix: string;
  readonly #pauseMsMax: number;
  #isOver = false;
  #ended: Promise<unknown> = Promise.resolve();

  /** @param pauseMsMax the longest that a client waits between two operations. */
  constructor(seed: number, pauseMsMax: number = PAUSE_MS_MAX) {
    this.#pauseMsMax = pauseMsMax;
    this.#random = new Random(seed);
    this.#prefix = `history/${Date.now()}-${seed}`;
  }

  /**
   * Starts `clients` clients on each server.
   * @param isConsistent makes every read `?consistent`. Consul does not promise that its default reads are
   * linearizable.
   */
  start(servers: readonly Target[], clients = 2, isConsistent = false): this {
    for (const server of servers)
      for (let n = 0; n < clients; n += 1)
        this.#clients.push(new Client(`${server.name}.${n}`, server, this.#random.next(), isConsistent));
    this.#ended = Promise.all(this.#clients.map((client) => this.#run(client)));
    return this;
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#ended;
    for (const client of this.#clients) client.close();
  }

  /** Reads every key once more, so that the loss of a key's last write is a fault too. Call it after `stop`. */
  async readAll(): Promise<void> {
    const client = this.#clients[0]!;
    for (const [key, calls] of this.#calls)
      calls.push(await eventually(`${key} is read`, () => client.one(key, { kind: "get", result: null })));
    client.close();
  }

  /** How many operations were answered. */
  get answered(): number {
    let count = 0;
    for (const calls of this.#calls.values()) for (const { returnedMs } of calls) if (returnedMs !== null) count += 1;
    return count;
  }

  /** How many writes have an unknown outcome. */
  get unknown(): number {
    let count = 0;
    for (const calls of this.#calls.values()) for (const { returnedMs } of calls) if (returnedMs === null) count += 1;
    return count;
  }

  /** The keys whose history is not linearizable or is too hard to check, with that history. */
  faults(): string[] {
    return [...this.#calls].flatMap(([key, calls]) => {
      const verdict = verdictOf(calls);
      if (verdict === "linearizable") return [];
      return `${key} ${verdict === null ? "is too hard to check" : "is not linearizable"}:\n${calls.map(print).join("\n")}`;
    });
  }

  async #run(client: Client): Promise<void> {
    while (!this.#isOver) {
      const generation = Math.floor((performance.now() - this.#fromMs) / GENERATION_MS);
      const key = `${this.#prefix}/${generation}/${this.#random.below(KEYS)}`;
      const call = await client.one(key);
      if (call !== null) {
        const calls = this.#calls.get(key);
        if (calls === undefined) this.#calls.set(key, [call]);
        else calls.push(call);
      }
      await pace(call?.returnedMs === null || call === null ? RETRY_MS : this.#random.below(this.#pauseMsMax));
    }
  }
}

class Client {
  readonly #name: string;
  readonly #server: Target;
  readonly #isConsistent: boolean;
  readonly #random: Random;
  #connection: HttpConnection;
  #sent = 0;
  #seen: { key: string; seen: Seen } | null = null;

  constructor(name: string, server: Target, seed: number, isConsistent: boolean) {
    this.#isConsistent = isConsistent;
    this.#name = name;
    this.#server = server;
    this.#random = new Random(seed);
    this.#connection = this.#connect();
  }

  close(): void {
    this.#connection.close();
  }

  /** Runs one operation. Returns null for a failed read, or a write that was definitely not applied. */
  async one(key: string, operation = this.#choose(key)): Promise<Call | null> {
    const calledMs = performance.now();
    try {
      const { status, text, json } = await this.#send(key, operation);
      const returnedMs = performance.now();
      if (operation.kind === "get") {
        if (status !== 200 && status !== 404) return null;
        const [entry] = status === 404 ? [] : (json() as { Value: string; ModifyIndex: number }[]);
        const value = entry === undefined ? null : Buffer.from(entry.Value, "base64").toString();
        this.#seen = { key, seen: { value, index: entry?.ModifyIndex ?? 0 } };
        return { operation: { kind: "get", result: value }, calledMs, returnedMs };
      }
      if (status !== 200) return text.includes(UNDONE) ? null : { operation, calledMs, returnedMs: null };
      if (operation.kind === "cas") return { operation: { ...operation, ok: text === "true" }, calledMs, returnedMs };
      return { operation, calledMs, returnedMs: text === "true" ? returnedMs : null };
    } catch (error) {
      this.#connection.close();
      this.#connection = this.#connect();
      const isUndone = operation.kind === "get" || (error as NodeJS.ErrnoException).code === "ECONNREFUSED";
      return isUndone ? null : { operation, calledMs, returnedMs: null };
    }
  }

  #choose(key: string): Operation {
    const dice = this.#random.below(10);
    const value = `${this.#name}-${++this.#sent}`;
    if (dice < 3) return { kind: "put", value };
    if (dice < 4) return { kind: "delete" };
    if (dice < 6 && this.#seen?.key === key) return { kind: "cas", expected: this.#seen.seen.value, value, ok: false };
    return { kind: "get", result: null };
  }

  #send(key: string, operation: Operation): Promise<Received> {
    const path = `/v1/kv/${key}`;
    switch (operation.kind) {
      case "put":
        return this.#connection.send("PUT", path, operation.value);
      case "delete":
        return this.#connection.send("DELETE", path);
      case "cas":
        return this.#connection.send("PUT", `${path}?cas=${this.#seen?.seen.index ?? 0}`, operation.value);
      default:
        return this.#connection.send(
          "GET",
          this.#isConsistent || this.#random.below(4) === 0 ? `${path}?consistent` : path,
        );
    }
  }

  #connect(): HttpConnection {
    return new HttpConnection(this.#server.httpPort, this.#server.host);
  }
}

/**
 * The search is exponential in the number of unknown outcomes, and an outage leaves dozens. Such an operation may never
 * have happened, so an order without it is a valid order. This first tries without those that no read has seen.
 */
function verdictOf(calls: readonly Call[]): Verdict {
  const read = new Set(calls.map(({ operation }) => (operation.kind === "get" ? operation.result : null)));
  const unseen = calls.filter(
    ({ operation, returnedMs }) => returnedMs === null && !("value" in operation && read.has(operation.value)),
  );
  const needed = calls.filter((call) => !unseen.includes(call));
  const deletes = unseen.filter(({ operation }) => operation.kind === "delete");
  for (const more of [[], ...unseen.map((call) => [call]), deletes])
    if (new Search(REGISTER, [...needed, ...more]).run(STEPS_MAX / 100) === "linearizable") return "linearizable";
  return new Search(REGISTER, calls).run(STEPS_MAX);
}

function print({ operation, calledMs, returnedMs }: Call): string {
  return `${calledMs.toFixed(1)}..${returnedMs?.toFixed(1) ?? "?"} ${JSON.stringify(operation)}`;
}
