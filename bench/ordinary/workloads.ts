// Ordinary work on changing data. Each workload makes a fixed number of operations, so all sides store the same.
import { randomBytes } from "node:crypto";
import { type Caller, dnsCaller, etcdCaller, HttpCaller, KeyedCaller, type KvCaller } from "./callers.ts";
import type { Datacenter, Program } from "./datacenter.ts";

export interface Workload {
  /** The operations of one round. */
  readonly count: number;
  readonly runsOnEtcd: boolean;
  readonly isAtClient: boolean;
  /** Stores what the operations read. It runs once for each datacenter. */
  readonly prepare?: ((datacenter: Datacenter) => Promise<void>) | undefined;
  /** Makes the next `count` operations. */
  run(datacenter: Datacenter, count: number): Promise<void>;
  /** Closes the connections that `run` has opened. */
  end(datacenter: Datacenter): void;
}

interface Operation<C> {
  connect(at: Program, datacenter: Datacenter): C;
  /** @param n counts this workload's operations in this datacenter. */
  run(caller: C, n: number, datacenter: Datacenter): Promise<unknown>;
  prepare?: Workload["prepare"];
}

const times = <T>(count: number, make: (n: number) => T): T[] => Array.from({ length: count }, (_, n) => make(n));
const below = (count: number): number => Math.floor(Math.random() * count);
const http = (at: Program): HttpCaller => new HttpCaller(at);
const kv = (at: Program, { client }: Datacenter): KvCaller => (client === null ? etcdCaller(at) : http(at));

function load<C extends Caller>(at: "leader" | "client", callers: number, count: number, of: Operation<C>): Workload {
  // A slice is so short that opening its connections would be a large part of it.
  const crowds = new WeakMap<Program, C[]>();
  const made = new WeakMap<Datacenter, number>();
  return {
    count,
    runsOnEtcd: at === "leader" && (of.connect as unknown) === kv,
    isAtClient: at === "client",
    prepare: of.prepare,
    async run(datacenter, more) {
      const agent = datacenter[at]!;
      let n = made.get(datacenter) ?? 0;
      const end = n + more;
      made.set(datacenter, end);
      const call = async (caller: C): Promise<void> => {
        while (n < end) await of.run(caller, n++, datacenter);
      };
      const connect = (): C[] => times(callers, () => of.connect(agent, datacenter));
      await Promise.all(crowds.getOrInsertComputed(agent, connect).map(call));
    },
    end({ all }) {
      for (const agent of all) for (const caller of crowds.get(agent) ?? []) caller.close();
    },
  };
}

const WORDS = "timeout retries region enabled weight upstream canary limit owner checkout search billing".split(" ");
const word = (): string => WORDS[below(WORDS.length)]!;
const setting = (id: number): object => ({
  id,
  name: `${word()}-${below(1e4)}`,
  url: `/${word()}/${below(2 ** 32).toString(16)}`,
  [word()]: below(1000),
  enabled: below(2) === 0,
});
const JSON_POOL = Buffer.from(JSON.stringify(times(250_000, setting)));
const RANDOM_POOL = randomBytes(32e6);

/** Each value is another part of a large pool, so that no compressor finds it again. */
function value(bytes: number, pool: Buffer = JSON_POOL): Buffer {
  const at = below(pool.length - bytes);
  return pool.subarray(at, at + bytes);
}

const put = (bytes: number, keys: number, pool?: Buffer): Operation<KvCaller> => ({
  connect: kv,
  run: (caller, n) => caller.put(`put/${bytes}/${n % keys}`, value(bytes, pool)),
});

const lockCycle: Operation<HttpCaller> = {
  connect: http,
  async run(caller, n) {
    const { body } = await caller.ask("PUT", "/v1/session/create", '{"TTL":"60s","NodeChecks":[]}');
    const { ID } = JSON.parse(body) as { ID: string };
    for (const step of ["acquire", "release"]) await caller.put(`lock/${n}?${step}=${ID}`, value(2));
    await caller.ask("PUT", `/v1/session/destroy/${ID}`);
  },
};

const filling = load("leader", 8, 1000, {
  connect: kv,
  run: (caller, n) => caller.putMany(times(100, (key) => [`many/${100 * n + key}`, value(200)])),
});

const get: Operation<KvCaller> = {
  connect: kv,
  run: (caller) => caller.get(`many/${below(100_000)}`),
  async prepare(datacenter) {
    await filling.run(datacenter, filling.count);
    filling.end(datacenter);
  },
};

/** 300 nodes, 1,000 services of three instances, and the service `wide` of 100. */
async function fillCatalog({ leader }: Datacenter): Promise<void> {
  for (let n = 0; n < 300; n++) {
    const Node = `n${n}`;
    const instance = (ID: string): object[] => {
      const Service = { ID, Service: ID, Port: 8000, Tags: ["v1", "http"], Meta: { version: "1.2.3" } };
      const Check = { Node, CheckID: ID, Name: "up", Status: "passing", ServiceID: ID, Output: "HTTP GET: 200 OK" };
      return [{ Service: { Verb: "set", Node, Service } }, { Check: { Verb: "set", Check } }];
    };
    const services = [...times(10, (k) => `svc-${(10 * n + k) % 1000}`), ...(n < 100 ? ["wide"] : [])];
    const node = { Node: { Verb: "set", Node: { Node, Address: `127.1.${n >> 7}.${1 + (n & 127)}` } } };
    await leader.ask("PUT", "/v1/txn", [node, ...services.flatMap(instance)]);
  }
}

const changes = new WeakMap<Datacenter, number>();

/** Changes a check of one node, and so the health of its ten services and of `wide`. */
function changeCheck(datacenter: Datacenter): Promise<unknown> {
  const n = changes.get(datacenter) ?? 0;
  changes.set(datacenter, n + 1);
  const Check = { Node: `n${n % 100}`, CheckID: "disk", Name: "disk", Status: n % 200 < 100 ? "warning" : "passing" };
  return datacenter.leader.ask("PUT", "/v1/txn", [{ Check: { Verb: "set", Check } }]);
}

/** There is one change for 100 reads, so that a slow side does not pay for more of them. */
const lookUp = <C>(connect: (at: Program) => C, read: (caller: C, name: string) => Promise<unknown>): Operation<C> => ({
  connect,
  prepare: fillCatalog,
  async run(caller, n, datacenter) {
    if (n % 100 === 0) await changeCheck(datacenter);
    await read(caller, `svc-${below(1000)}`);
  },
});
const health = lookUp(http, (caller, name) => caller.ask("GET", `/v1/health/service/${name}`));
const dns = lookUp(dnsCaller, (caller, name) => caller.lookUp(`${name}.service.consul`));

const indexes = new WeakMap<HttpCaller, string>();

async function nextHealth(caller: HttpCaller): Promise<void> {
  const { head } = await caller.ask("GET", `/v1/health/service/wide?index=${indexes.get(caller) ?? 1}&wait=5s`);
  indexes.set(caller, /x-consul-index: (\d+)/i.exec(head)![1]!);
}

const watch: Operation<HttpCaller> = {
  connect: http,
  prepare: fillCatalog,
  async run(caller, _n, datacenter) {
    if (!indexes.has(caller)) await nextHealth(caller);
    await Promise.all([nextHealth(caller), changeCheck(datacenter)]);
  },
};

const keyedPut = (method: "put" | "putWithHeader" | "putInSlot"): Operation<KeyedCaller> => ({
  connect: (at) => new KeyedCaller(at),
  run: (caller, n) => caller[method](`put/200/${n % 5000}`, value(200)),
});

/** The load of `put-200`, with each form of idempotency key. */
export const KEY_FORMS: Readonly<Record<string, Workload>> = {
  plain: load("leader", 32, 5000, keyedPut("put")),
  header: load("leader", 32, 5000, keyedPut("putWithHeader")),
  strict: load("leader", 32, 5000, keyedPut("putInSlot")),
};

/** Each group runs in new datacenters. */
export const GROUPS: Readonly<Record<string, Readonly<Record<string, Workload>>>> = {
  writes: {
    "put-200": load("leader", 32, 5000, put(200, 5000)),
    "put-client": load("client", 32, 3000, put(200, 5000)),
    "put-serial": load("leader", 1, 600, put(200, 5000)),
    "lock-cycle": load("client", 8, 400, lockCycle),
    "put-4k": load("leader", 32, 2400, put(4000, 1000)),
    "put-40k": load("leader", 32, 900, put(40_000, 100)),
    "put-400k": load("leader", 8, 120, put(400_000, 20)),
    "put-40k-random": load("leader", 32, 900, put(40_000, 100, RANDOM_POOL)),
  },
  reads: {
    health: load("leader", 32, 5000, health),
    dns: load("leader", 32, 8000, dns),
    "health-client": load("client", 32, 3000, health),
    "dns-client": load("client", 32, 4000, dns),
    "watch-client": load("client", 1, 100, watch),
    get: load("leader", 32, 12_000, get),
    "get-client": load("client", 32, 6000, get),
    "get-client-serial": load("client", 1, 1000, get),
  },
};
