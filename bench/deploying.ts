// Times `status`, `run`, `services drain` and the rate limiter at a client agent of three secured servers, with a small
// catalog and a large one. A tenth of all instances belongs to the service that is deployed.
//
//   npm run build && node bench/deploying.ts [--runtimes node,bun,deno] [--instances 500,20000] [--rounds 5]
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { createClient, createRateLimiter } from "../src/client/index.ts";
import { USER_ENVIRONMENT } from "../test/support/environment.ts";
import { commandOf } from "./measured.ts";
import { cpuMsOf, type Datacenter, secure, startDatacenter } from "./ordinary/datacenter.ts";
import { sidesOf, TURN_FLAGS, Turns } from "./turns.ts";

const INSTANCES_PER_NODE = 10;
const HITS = 300;
const CALLERS = 16;

const { values: flags } = parseArgs({
  options: {
    ...TURN_FLAGS,
    rounds: { type: "string", default: "5" },
    instances: { type: "string", default: "500,20000" },
  },
});

interface Side {
  readonly command: readonly string[];
  readonly datacenter: Datacenter;
  readonly address: string;
}

const times = <T>(count: number, make: (n: number) => T): T[] => Array.from({ length: count }, (_, n) => make(n));

async function inCrowd(count: number, work: (n: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  await Promise.all(
    times(CALLERS, async () => {
      while (next < count) await work(next++);
    }),
  );
}

/** One instance in a hundred fails. */
function fill({ leader }: Datacenter, instances: number): Promise<void> {
  return inCrowd(instances / INSTANCES_PER_NODE, (n) => {
    const Node = `n${n}`;
    const instance = (k: number): object[] => {
      const ID = k === 0 ? "web" : `svc-${(n * INSTANCES_PER_NODE + k) % (instances / 10)}`;
      const Check = { Node, CheckID: ID, Name: "up", ServiceID: ID, Status: k === n % 100 ? "critical" : "passing" };
      return [{ Service: { Verb: "set", Node, Service: { ID, Service: ID } } }, { Check: { Verb: "set", Check } }];
    };
    const node = { Node: { Verb: "set", Node: { Node, Address: `127.1.${n >> 7}.${1 + (n & 127)}` } } };
    return leader.ask("PUT", "/v1/txn", [node, ...times(INSTANCES_PER_NODE, instance).flat()]);
  });
}

function start({ command: [program, ...first], address }: Side, words: string): ChildProcess {
  const env = { ...USER_ENVIRONMENT, CONSUL_HTTP_ADDR: address };
  return spawn(program!, [...first, ...words.split(" ")], { env, stdio: ["ignore", "ignore", "pipe"] });
}

async function ended(child: ChildProcess, expected: number): Promise<void> {
  const [code] = (await once(child, "exit")) as [number];
  if (code !== expected) throw new Error(`${child.spawnargs.join(" ")} has ended with ${code}, not ${expected}`);
}

async function said(child: ChildProcess, words: string): Promise<void> {
  for await (const line of createInterface(child.stderr!)) if (line.includes(words)) return void child.stderr!.resume();
  throw new Error(`${child.spawnargs.join(" ")} never said "${words}"`);
}

/** The time of `work`, and the CPU time of all agents meanwhile. */
async function timed(row: string, { datacenter }: Side, work: () => Promise<unknown>): Promise<Record<string, number>> {
  const before = { cpuMs: cpuMsOf(datacenter), ms: performance.now() };
  await work();
  return {
    [`${row}, ms`]: performance.now() - before.ms,
    [`${row}, agents' CPU ms`]: cpuMsOf(datacenter) - before.cpuMs,
  };
}

async function deployment(side: Side): Promise<Record<string, number>> {
  const command = (row: string, words: string, code = 0): Promise<Record<string, number>> =>
    timed(row, side, () => ended(start(side, words), code));
  const program = start(side, "run -name=web -id=web-new -grace=0s -- sleep 600");
  try {
    return {
      ...(await timed("run, until healthy", side, () => said(program, "is registered as healthy"))),
      ...(await command("version", "version")),
      ...(await command("status", "status", 2)),
      ...(await command("status of a service", "status web", 2)),
      ...(await command("drain", "services drain -id=web-new -grace=0s")),
      ...(await command("drain -end", "services drain -id=web-new -end")),
      ...(await timed("run, its stop", side, () => (program.kill(), ended(program, 143)))),
    };
  } finally {
    program.kill();
  }
}

async function compare(instances: number): Promise<void> {
  const sides = new Map<string, Side>();
  for (const [name, words] of sidesOf(flags)) {
    const command = commandOf(name, words, "dist/cli.js");
    const datacenter = await startDatacenter(command);
    sides.set(name, { command, datacenter, address: `http://127.0.0.1:${datacenter.client!.ports.http}` });
    await fill(datacenter, instances);
  }
  console.log(`\n${instances} instances, and as many names in the limiter`);
  const turns = new Turns(sides, Number(flags.rounds));
  await turns.compare(deployment);

  const limiters = new Map<Side, ReturnType<typeof createRateLimiter>>();
  for (const side of sides.values()) {
    const options = { prefix: "limits/", limit: 1000, windowMs: 3_600_000, timeoutMs: 20_000 };
    const limiter = createRateLimiter(createClient({ address: side.address }), options);
    limiters.set(side, limiter);
    await inCrowd(instances, (n) => limiter.hit(`name-${n}`));
  }
  const hit = async (side: Side): Promise<void> => {
    const { allowed, local } = await limiters.get(side)!.hit(`name-${Math.floor(Math.random() * instances)}`);
    if (!allowed || local) throw new Error("A hit was not counted in the datacenter.");
  };
  await turns.compare((side) => timed(`${HITS} hits`, side, () => inCrowd(HITS, () => hit(side))));
  await Promise.all([...sides.values()].flatMap(({ datacenter }) => datacenter.all.map((each) => each.kill())));
}

secure(commandOf("node", null, "dist/cli.js"));
for (const instances of flags.instances.split(",")) await compare(Number(instances));
