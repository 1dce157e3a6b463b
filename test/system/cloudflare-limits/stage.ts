// A Worker, its datacenter object and the world around them, all inside one real object and on a virtual clock.
import type { BoundBucket, ObjectState, ObjectStub } from "../../../runtimes/cloudflare/object-state.ts";
import type { ExportedObject, ObjectClass } from "../../../runtimes/cloudflare/worker/lazy-object.ts";
import type { Environment } from "../../../runtimes/cloudflare/worker-variables.ts";
import { Account, type Limits } from "./account.ts";
import { Connections } from "./connections.ts";
import { deliver, fallBackTo, type Network, type Scope } from "./scope.ts";
import { HANGS, HOOKS, START_MS, TOKEN } from "./stage-constants.ts";
import { StagedObject } from "./staged-object.ts";
import { VirtualTime } from "./virtual-time.ts";
import type { Front } from "./with-limits.ts";

/** The exports of a built Worker. */
export interface Product {
  readonly default: Front;
  readonly DatacenterObject: ObjectClass;
  readonly ReplicaObject: ObjectClass;
}

/** How a stage is set. */
export interface StageOptions {
  readonly variables: Record<string, string>;
  readonly limits: Limits;
  /** Null if the object never loses its memory. */
  readonly sleepsAfterMs: number | null;
}

/** A request that the datacenter has sent to `HOOKS`. */
export interface Delivery {
  readonly atMs: number;
  readonly path: string;
  readonly body: string;
}

const ROUND_TRIP_MS = 40;

/** One run of a scenario. */
export class Stage {
  readonly time: VirtualTime = new VirtualTime(START_MS);
  readonly account: Account = new Account();
  readonly object: StagedObject;
  /** What each host answers. The default is 200. */
  readonly statuses: Map<string, number> = new Map();
  /** How often each host was called. */
  readonly calls: Map<string, number> = new Map();
  readonly deliveries: Delivery[] = [];
  readonly bucket: MemoryBucket = new MemoryBucket();
  readonly #state: ObjectState;
  readonly #worker: Front;
  readonly #environment: Environment;
  readonly #network: Network = {
    fetch: (request) => this.#answer(request),
    connect: ({ hostname }) => ({ opened: this.#answer(new Request(`https://${hostname}`)), close: async () => {} }),
  };

  constructor(state: ObjectState, product: Product, { variables, limits, sleepsAfterMs }: StageOptions) {
    const { account, time } = this;
    const stub = { fetch: (request: Request) => this.object.send("request", (object) => object.fetch(request)) };
    const DATACENTER = { idFromName: (name: string) => name, get: () => stub };
    // A replica stores nothing and has no alarm. Its requests are not counted.
    let replica: ExportedObject | undefined;
    const replicaAt = (name: unknown): ObjectStub => ({
      fetch: async (request) =>
        (replica ??= new product.ReplicaObject({ id: { name } } as ObjectState, environment)).fetch(request),
    });
    const REPLICA = { idFromName: (name: string) => name, get: replicaAt };
    const environment: Environment = { PROCONSUL_TOKEN: TOKEN, ...variables, DATACENTER, REPLICA, BACKUP: this.bucket };
    const around = { state, environment, account, time, network: this.#network };
    account.limits = limits;
    this.#state = state;
    this.#worker = product.default;
    this.#environment = environment;
    this.object = new StagedObject(product.DatacenterObject, { ...around, sleepsAfterMs: sleepsAfterMs ?? Infinity });
    fallBackTo(this.#scope());
  }

  /** Sends a request to the Worker. */
  readonly fetch = (input: string | URL | Request, init?: RequestInit): Promise<Response> => {
    this.account.usage.workerRequests += 1;
    return deliver(this.#scope(), () => this.#worker.fetch(new Request(input, init), this.#environment));
  };

  /** The number of rows in each of the object's stored tables. Counting them uses no quota. */
  storedRows(): Record<string, number> {
    return Object.fromEntries(this.#state.storage.sql.exec("SELECT t, count(*) FROM state GROUP BY t").raw());
  }

  /** Waits on the virtual clock. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.time.after(Math.max(0, ms), resolve));
  }

  /** Moves the time until `scenario` has ended. @throws if it waits for something that will never happen */
  async run<T>(scenario: Promise<T>): Promise<T> {
    const progress = { hasEnded: false };
    const ended = scenario.finally(() => (progress.hasEnded = true));
    ended.catch(() => {});
    for (;;) {
      await this.time.settle();
      if (progress.hasEnded) return ended;
      this.object.look();
      if (!this.time.step()) throw new Error("The scenario waits, and no timer is set.");
      this.object.look();
    }
  }

  #scope(): Scope {
    return { clock: this.time, connections: new Connections(this.account), network: this.#network };
  }

  async #answer(request: Request): Promise<Response> {
    const { hostname, pathname: path } = new URL(request.url);
    const status = this.statuses.get(hostname) ?? 200;
    this.calls.set(hostname, (this.calls.get(hostname) ?? 0) + 1);
    if (hostname === HOOKS && status === 200)
      this.deliveries.push({ atMs: this.time.now() - START_MS, path, body: await request.text() });
    await new Promise((resolve, reject) => {
      request.signal.addEventListener("abort", () => reject(request.signal.reason));
      if (status !== HANGS) void this.sleep(ROUND_TRIP_MS).then(resolve);
    });
    return new Response(`status ${status}`, { status });
  }
}

/** An R2 bucket that counts its writes. */
class MemoryBucket implements BoundBucket {
  writes = 0;
  readonly #objects = new Map<string, Uint8Array>();

  async get(key: string): ReturnType<BoundBucket["get"]> {
    const bytes = this.#objects.get(key);
    return bytes === undefined ? null : { arrayBuffer: async () => bytes.slice().buffer };
  }

  async head(key: string): Promise<object | null> {
    return this.#objects.has(key) ? {} : null;
  }

  async put(key: string, value: Uint8Array, options?: { onlyIf: Headers }): Promise<object | null> {
    this.writes += 1;
    if (options?.onlyIf.get("if-none-match") === "*" && this.#objects.has(key)) return null;
    this.#objects.set(key, value.slice());
    return {};
  }

  async delete(keys: string[]): Promise<void> {
    for (const key of keys) this.#objects.delete(key);
  }
}
