// Two server processes with a Worker as the third voter. Writes continue if any one of the three is killed.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { before, test, type TestContext } from "node:test";
import { decode, encode } from "../../../src/codec/value.ts";
import { Timers } from "../../../src/host/timers.ts";
import type { Peers } from "../../../src/platform.ts";
import { PeerClient } from "../../../src/rpc/wire/peer-calls.ts";
import { RequestIds } from "../../../src/rpc/forward/deduplicate-commands.ts";
import { type WitnessOrder, WITNESS_PATH } from "../../../src/server/witness/witness-orders.ts";
import { eventuallyWorks } from "../../support/eventually.ts";
import { GroupProcesses, type ServerProcess } from "../../system/clusters/group.ts";
import { bundle, LocalWorker, type WorkerCode } from "./local-worker.ts";

const TOKEN = "a-token-of-the-worker";

interface Health {
  Healthy: boolean;
  FailureTolerance: number;
  Servers: { Name: string; Voter: boolean; Healthy: boolean; Address: string }[];
}

let code: WorkerCode;
before(async () => {
  code = await bundle();
});

const startWorker = (port: number = 0): Promise<LocalWorker> =>
  LocalWorker.start({ code, bindings: { WITNESS_FOR: "dc1", PROCONSUL_TOKEN: TOKEN }, port });

const settings = (address: string): string[] => [
  "-hcl",
  `witness { address = "${address}" token = "${TOKEN}" }`,
  "-hcl",
  'autopilot { server_stabilization_time = "1s" }',
];

async function healthOf(server: ServerProcess): Promise<Health> {
  return JSON.parse((await server.send("GET", "/v1/operator/autopilot/health")).text) as Health;
}

test("a Worker acts as a witness only for listed datacenters with its secret, and can be reset", async (t) => {
  const worker = await startWorker();
  t.after(() => worker.stop());
  const headers = { Authorization: `Bearer ${TOKEN}` };
  const peers: Peers = {
    async call(address, path, body) {
      const init = { method: "POST", headers, body: body as Uint8Array<ArrayBuffer> };
      return new Uint8Array(await (await worker.fetch(address + path, init)).arrayBuffer());
    },
  };
  const client = new PeerClient(
    { id: "a", datacenter: "dc1", address: "" },
    peers,
    new RequestIds(() => new Uint8Array(16)),
    new Timers({ now: () => 0, wakeAt: () => {} }),
  );
  const enlist = async (cluster: string): Promise<string> => {
    const order: WitnessOrder = { type: "enlist", cluster };
    client.raftCluster = () => cluster;
    const answer = await client.call({ id: "", address: "/witness/dc1" }, WITNESS_PATH, encode(order), 0);
    return (decode(answer) as { id: string }).id;
  };

  const first = await enlist("one");
  assert.equal(await enlist("one"), first);
  await assert.rejects(enlist("two"), /belongs to another cluster \(one\)/);
  assert.equal((await worker.fetch("/witness/dc1", { method: "DELETE" })).status, 403);
  assert.match(await worker.text("/witness/dc1", { method: "DELETE", headers }), /^forgotten/);
  assert.notEqual(await enlist("two"), first);

  const other = await worker.fetch("/witness/dc2/raft/1/witness", { method: "POST", headers });
  assert.deepEqual(
    [other.status, await other.text()],
    [404, "This Worker has no witness for a datacenter 'dc2': name it in WITNESS_FOR\n"],
  );
  assert.equal((await worker.fetch("/witness/dc1", { headers })).status, 405);
});

/** Waits until the group can survive the loss of any of its three members. */
async function whole(group: GroupProcesses): Promise<ServerProcess> {
  await eventuallyWorks("all three are healthy voters", async () => {
    const { FailureTolerance, Servers } = await healthOf(group.servers[0] as ServerProcess);
    return FailureTolerance === 1 && Servers.length === 3 && Servers.every(({ Healthy, Voter }) => Healthy && Voter);
  });
  return group.settled();
}

/** Writes to one server until stopped. Records the acknowledged keys and the longest gap between them. */
class Writer {
  readonly acknowledged: string[] = [];
  longestMs = 0;
  #isOver = false;
  readonly #ended: Promise<void>;

  constructor(server: ServerProcess, prefix: string) {
    this.#ended = this.#run(server, prefix);
  }

  async #run(server: ServerProcess, prefix: string): Promise<void> {
    let lastMs = performance.now();
    for (let i = 0; !this.#isOver; i += 1) {
      const key = `${prefix}${i}`;
      const { status = 0, text = "" } = await server.send("PUT", `/v1/kv/${key}`, key).catch(() => ({}) as never);
      if (status !== 200 || text !== "true") continue;
      this.acknowledged.push(key);
      this.longestMs = Math.max(this.longestMs, performance.now() - lastMs);
      lastMs = performance.now();
    }
  }

  async more(count: number): Promise<void> {
    const wanted = this.acknowledged.length + count;
    await eventuallyWorks(`${count} more writes`, async () => this.acknowledged.length >= wanted);
  }

  stop(): Promise<void> {
    this.#isOver = true;
    return this.#ended;
  }
}

async function lostAt(server: ServerProcess, prefix: string, acknowledged: readonly string[]): Promise<string[]> {
  const { text } = await server.send("GET", `/v1/kv/${prefix}?keys`);
  const there = new Set(JSON.parse(text) as string[]);
  return acknowledged.filter((key) => !there.has(key));
}

test("two servers and a witness lose no write when they are killed one at a time", async (t: TestContext) => {
  const worker = await startWorker();
  t.after(() => worker.stop());
  const group = await GroupProcesses.start(["node", "node"], { words: settings(worker.base) });
  t.after(() => group.stop());
  for (const prefix of ["first-", "second-"]) {
    const leader = await whole(group);
    const other = group.servers.find((server) => server !== leader) as ServerProcess;
    const writer = new Writer(other, prefix);
    await writer.more(50);
    await leader.signal("SIGKILL");
    await writer.more(50);
    await writer.stop();
    t.diagnostic(`the leader was killed: no write for ${Math.round(writer.longestMs)} ms`);
    assert.deepEqual(await lostAt(other, prefix, writer.acknowledged), []);
    // Writes committed with only the witness must reach the first server when it returns.
    leader.start();
    await eventuallyWorks(`${leader.name} is back`, async () => (await leader.raft()) !== null);
    await group.settled();
    assert.deepEqual(await lostAt(leader, prefix, writer.acknowledged), []);
  }

  const leader = await whole(group);
  const witness = (await healthOf(leader)).Servers.find(({ Name }) => Name === "witness");
  assert.equal(witness?.Address, `${worker.base}/witness/dc1`);
  const writer = new Writer(leader, "third-");
  await writer.more(50);
  await worker.stop();
  await writer.more(50);
  await eventuallyWorks("the witness is not healthy", async () => (await healthOf(leader)).FailureTolerance === 0);
  // An empty witness at the same address replaces it.
  const next = await startWorker(Number(new URL(worker.base).port));
  t.after(() => next.stop());
  await whole(group);
  await writer.stop();
  t.diagnostic(`the witness was killed: no write for ${Math.round(writer.longestMs)} ms`);
  assert.deepEqual(await lostAt(leader, "third-", writer.acknowledged), []);
});
