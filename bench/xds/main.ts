// One agent with many xDS streams, each on its own HTTP/2 connection: how soon a changed instance reaches the last one,
// the longest turn in CPU time, and the memory. It needs Linux.
//
//   node bench/xds/main.ts [--streams 1000] [--runtimes node,bun] [--only sidecars] [--tool dist/cli.js]
//   node bench/xds/main.ts --intentions 10                gives the service of each sidecar ten intentions
//   node bench/xds/main.ts --idle ../before/agent.ts      compares an agent without streams with another version
import { parseArgs } from "node:util";
import { within } from "../../test/support/eventually.ts";
import { freePorts } from "../../test/support/ports.ts";
import type { AgentProcess } from "../../test/support/process.ts";
import { send } from "../incoming/stall.ts";
import { quantile, TURN_FLAGS, Turns } from "../turns.ts";
import { cpuMs, here, memoryOf, put, start, TOKEN, turnOf, untilIdle } from "./agent.ts";
import { BenchClient } from "./client.ts";

const { values: flags } = parseArgs({
  options: {
    ...TURN_FLAGS,
    streams: { type: "string", default: "1000" },
    tool: { type: "string", default: here("../../agent.ts") },
    intentions: { type: "string", default: "0" },
    idle: { type: "string" },
  },
});
const STREAMS = Number(flags.streams);
const ROUNDS = Number(flags.rounds);
const INSTANCES = 20;
const WAIT_MS_MAX = 600_000;

/** An instance of `api`, or its sidecar. The round decides its port. */
function instance(at: number, round: number, isProxy: boolean): object {
  const proxy = { Service: "api-proxy", Kind: "connect-proxy", Proxy: { DestinationServiceName: "api" } };
  return {
    Node: `node-${at}`,
    Address: `10.0.0.${at + 1}`,
    Service: { Service: "api", Port: 1000 + round, ...(isProxy && proxy) },
  };
}

/** Returns the token and the proxy ID of one more client. A sidecar has a service of its own, and three upstreams. */
async function enrol(agent: AgentProcess, row: string, at: number): Promise<[string, string | null]> {
  if (row === "grpc-one-token") return [TOKEN, null];
  const Name = `app-${at}`;
  const { SecretID } = JSON.parse(await put(agent, "acl/token", { ServiceIdentities: [{ ServiceName: Name }] }));
  if (row === "grpc-own-tokens") return [SecretID, null];
  const Sources = Array.from({ length: Number(flags.intentions) }, (_, n) => ({ Name: `from-${n}`, Action: "allow" }));
  if (Sources.length > 0) await put(agent, "config", { Kind: "service-intentions", Name, Sources });
  const Upstreams = ["api", "db", "cache"].map((DestinationName, n) => ({ DestinationName, LocalBindPort: 9000 + n }));
  const Proxy = { DestinationServiceName: Name, LocalServicePort: 80, Upstreams };
  await put(agent, "agent/service/register", {
    Name: `${Name}-proxy`,
    Kind: "connect-proxy",
    Port: 20_000 + at,
    Proxy,
  });
  return [SecretID, `${Name}-proxy`];
}

async function measure(runtime: string, row: string): Promise<void> {
  const [port] = (await freePorts(1)) as [number];
  const agent = await start(runtime, flags.tool, port);
  const clients: BenchClient[] = [];
  try {
    const isProxy = row === "sidecars";
    for (let at = 0; at < INSTANCES; at++) await put(agent, "catalog/register", instance(at, 0, isProxy));
    const who: [string, string | null][] = [];
    while (who.length <= STREAMS) {
      const length = Math.min(50, STREAMS + 1 - who.length);
      who.push(...(await Promise.all(Array.from({ length }, (_, at) => enrol(agent, row, who.length + at)))));
    }
    const connect = async (some: typeof who): Promise<void> => {
      clients.push(...some.map(([token, proxy]) => new BenchClient(port, token, proxy)));
      const isServed = ({ counts }: BenchClient): boolean => counts.endpoints > 0 && (!isProxy || counts.secret > 0);
      await within(WAIT_MS_MAX, "all are served", () => clients.every(isServed));
    };
    const isAccepted = async (): Promise<boolean> =>
      !(await send(agent, "GET", "/v1/agent/xds/clients")).text.includes('"pending"');
    const untilAccepted = (): Promise<unknown> => within(WAIT_MS_MAX, "all have accepted everything", isAccepted);
    // The first stream loads the code, which is no cost of each stream.
    await connect(who.splice(0, 1));
    await untilAccepted();
    const before = await memoryOf(agent);
    const connectTurn = await turnOf(agent, () => connect(who));
    await untilAccepted();
    const statusTurn = await turnOf(agent, isAccepted);
    const after = await memoryOf(agent);
    const rounds = { last: [] as number[], cpu: [] as number[], turn: [] as number[] };
    for (let round = 1; round <= ROUNDS; round++) {
      let left = clients.length;
      const all = Promise.withResolvers<number>();
      for (const client of clients) client.onResponse = () => void (--left === 0 && all.resolve(performance.now()));
      const usedMs = cpuMs(agent);
      const change = async (): Promise<void> => {
        const startedMs = performance.now();
        await put(agent, "catalog/register", instance(0, round, isProxy));
        rounds.last.push((await all.promise) - startedMs);
      };
      rounds.turn.push(await turnOf(agent, change));
      rounds.cpu.push(cpuMs(agent) - usedMs);
    }
    const intention = { cpu: [] as number[], turn: [] as number[] };
    for (let round = 1; round <= (isProxy ? ROUNDS : 0); round++) {
      const applied = Promise.withResolvers<void>();
      const usedMs = cpuMs(agent);
      for (const client of clients) client.onResponse = (kind) => void (kind === "extension" && applied.resolve());
      const create = async (): Promise<void> => {
        await put(agent, `connect/intentions/exact?source=caller-${round}&destination=app-1`, { Action: "allow" });
        await applied.promise;
        // The reads of other sidecars may wake later.
        await untilIdle(agent);
      };
      intention.turn.push(await turnOf(agent, create));
      intention.cpu.push(cpuMs(agent) - usedMs);
    }
    const times = [quantile(rounds.last, 0.5), Math.max(...rounds.last), quantile(rounds.cpu, 0.5)];
    const sizes = [(after.live - before.live) / STREAMS, (after.resident - before.resident) / STREAMS];
    const cells = [...times, Math.max(...rounds.turn), connectTurn, statusTurn, ...sizes];
    console.log(`${runtime} ${row}`.padEnd(24) + cells.map((cell) => cell.toFixed(0).padStart(13)).join(""));
    if (isProxy)
      console.log(
        `  one new intention: ${quantile(intention.cpu, 0.5).toFixed(0)} ms of CPU time, longest turn ${Math.max(...intention.turn).toFixed(0)} ms`,
      );
  } finally {
    for (const client of clients) client.close();
    await agent.stop();
  }
}

async function compareIdle(runtime: string, other: string): Promise<void> {
  const tools = new Map([
    [`${runtime}, other`, other],
    [`${runtime}, this`, flags.tool],
  ]);
  await new Turns(tools, ROUNDS).compare(async (tool) => {
    const agent = await start(runtime, tool, tool === other ? -1 : (await freePorts(1))[0]!);
    try {
      const startMs = cpuMs(agent);
      const { live, resident } = await memoryOf(agent);
      const usedMs = cpuMs(agent);
      for (let at = 0; at < 200; at++) {
        await put(agent, "catalog/register", instance(at % INSTANCES, at, false));
        await send(agent, "GET", "/v1/health/service/api");
      }
      const workMs = cpuMs(agent) - usedMs;
      return { "start, CPU ms": startMs, "live KB": live, "resident KB": resident, "400 requests, CPU ms": workMs };
    } finally {
      await agent.stop();
    }
  });
}

const HEADS = ["last, ms", "worst, ms", "CPU, ms", "turn, ms", "at connect", "at status", "live KB", "resident KB"];
if (flags.idle === undefined) console.log("".padEnd(24) + HEADS.map((head) => head.padStart(13)).join(""));
for (const runtime of flags.runtimes.split(","))
  if (flags.idle !== undefined) await compareIdle(runtime, flags.idle);
  else
    for (const row of ["grpc-one-token", "grpc-own-tokens", "sidecars"])
      if (row.includes(flags.only)) await measure(runtime, row);
