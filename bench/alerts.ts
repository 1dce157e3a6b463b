// Fails a rack of 100 nodes among 50,000 instances. It counts the chat messages, and prints the longest stall of the
// leader in CPU time. A stall is at least one turn of its event loop. It needs Linux.
//   node bench/alerts.ts [--runtimes node,bun] [--off]
// With --off there are no receivers, which shows the stalls that alerts do not cause.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { eventually } from "../test/support/eventually.ts";
import { type AgentProcess, startAgentProcess } from "../test/support/process.ts";
import { transact } from "./cluster/fill.ts";
import { send, stallOf } from "./incoming/stall.ts";
import { commandOf } from "./measured.ts";

const { values: flags } = parseArgs({
  options: { runtimes: { type: "string", default: "node,bun" }, off: { type: "boolean", default: false } },
});
const NODES = 5000;
const INSTANCES = 50_000;
const SERVICES = 500;
const RACK = 100;
/** Longer than a chat message waits for further alerts. */
const QUIET_MS = 7000;

const chat: string[] = [];
const receiver = createServer((request, response) => {
  void text(request).then((body) => response.end(void chat.push(JSON.parse(body).text)));
});
await once(receiver.listen(0, "127.0.0.1"), "listening");
const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`;
const alerts = { after: "3s", clear_after: "3s", receivers: [{ name: "chat", format: "slack", url }] };

async function fill(server: AgentProcess): Promise<void> {
  const nodeOf = (at: number): string => `node-${at % NODES}`;
  await transact(server, NODES, (at) => ({ Node: { Verb: "set", Node: { Node: nodeOf(at), Address: "192.0.2.1" } } }));
  await transact(server, NODES, (at) => ({ Check: { Verb: "set", Check: nodeCheck(at, "passing") } }));
  // Each service has 100 instances on different nodes, and the rack has two of them.
  await transact(server, INSTANCES, (at) => {
    const Service = `service-${(at + 50 * Math.floor(at / NODES)) % SERVICES}`;
    return { Service: { Verb: "set", Node: nodeOf(at), Service: { ID: `i-${at}`, Service } } };
  });
  await transact(server, INSTANCES, (at) => {
    const Check = { Node: nodeOf(at), CheckID: `c-${at}`, ServiceID: `i-${at}`, Status: "passing" };
    return { Check: { Verb: "set", Check } };
  });
}

const nodeCheck = (at: number, Status: string): object => ({ Node: `node-${at}`, CheckID: "up", Name: "up", Status });

/** Gossip notices the nodes one after another, so each is a write of its own. */
async function setRack(server: AgentProcess, status: string): Promise<void> {
  for (let at = 0; at < RACK; at++) {
    const body = { Node: `node-${at}`, SkipNodeUpdate: true, Check: nodeCheck(at, status) };
    assert.equal((await send(server, "PUT", "/v1/catalog/register", body)).status, 200);
    await sleep(20);
  }
}

/** Prints one result. @param messages how many the work must cause */
async function row(name: string, server: AgentProcess, messages: number, work: () => Promise<unknown>): Promise<void> {
  const wanted = flags.off ? 0 : messages;
  chat.length = 0;
  const stallMs = await stallOf(server, async () => {
    await work();
    await eventually("a chat message", () => chat.length >= wanted);
    await sleep(QUIET_MS);
  });
  console.log(`${name.padEnd(40)} chat messages: ${chat.length}, longest stall: ${stallMs} ms`);
  for (const message of chat) console.log(`  ${message.replace(/\n.*\n/s, " … ")}`);
  if (chat.length !== wanted) process.exitCode = 1;
}

async function measure(runtime: string): Promise<void> {
  const program = commandOf(runtime);
  const config = { log_level: "warn", performance: { raft_multiplier: 10 }, ...(flags.off ? {} : { alerts }) };
  const servers: AgentProcess[] = [];
  const start = async (node: string, word: string): Promise<AgentProcess> => {
    servers.push(await startAgentProcess(program, { role: "client", node, args: ["-server", word], config }));
    return servers.at(-1)!;
  };
  try {
    const first = await start("s1", "-bootstrap-expect=1");
    const second = await start("s2", `-retry-join=127.0.0.1:${first.ports["serf-lan"]}`);
    await fill(first);
    const voters = async (): Promise<boolean> =>
      (await send(first, "GET", "/v1/operator/raft/configuration")).text.split('"Voter":true').length === 3;
    await eventually("two voters", voters);
    // The snapshot that follows the filling is not part of any result.
    await sleep(QUIET_MS);
    await row(`${runtime}: nothing happens`, first, 0, async () => {});
    await row(`${runtime}: the rack fails`, first, 1, () => setRack(first, "critical"));
    await row(`${runtime}: a new leader reads the catalog`, second, 0, async () => {
      assert.equal((await send(first, "POST", "/v1/operator/raft/transfer-leader")).status, 200);
    });
    assert.ok((await send(first, "GET", "/v1/status/leader")).text.includes(`:${second.ports["server"]}`));
    await row(`${runtime}: the rack recovers`, second, 1, () => setRack(second, "passing"));
  } finally {
    for (const server of servers) await server.stop();
  }
}

for (const runtime of flags.runtimes.split(",")) await measure(runtime);
receiver.close().closeAllConnections();
