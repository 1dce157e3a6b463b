// Node IDs and addresses can outlast a cluster's data. The logs of two clusters must still never mix.
// test/sim/small-clusters has many more such cases, on a virtual clock.
// Runner: 1 core
import assert from "node:assert/strict";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { bundle, LocalWorker } from "../../runtimes/cloudflare/local-worker.ts";
import { HUNG_MS } from "../../support/eventually.ts";
import type { ServerProcess } from "./group.ts";
import { clusterIdAt, fixedId, joining, MixedAgents, read, write } from "./mixed-agents.ts";

const TOKEN = "a-token-of-the-worker";
const NAMES = ["s1", "s2", "s3"];

describe("two clusters with the same node IDs", { concurrency: 2 }, () => {
  const options = { timeout: HUNG_MS };
  test("a stray server with a higher term takes over no server, even one without cluster-id", options, strayInOutage);
  test("a witness refuses its rebuilt servers until it is reset", options, rebuiltWithWitness);
  test("a disk from before a rebuild is refused, and the remedy works", options, oldDisk);
});

/** Starts servers with fixed IDs, which expect each other. */
async function startAll(agents: MixedAgents, names: string[], ...words: string[]): Promise<ServerProcess[]> {
  const own = (name: string): string[] => ["-server", `-bootstrap-expect=${names.length}`, fixedId(name), ...words];
  const first = await agents.start(names[0], ...own(names[0]));
  const others = names.slice(1).map((name) => agents.start(name, ...own(name), joining(first)));
  return [first, ...(await Promise.all(others))];
}

const killAll = (servers: ServerProcess[]) => Promise.all(servers.map((server) => server.signal("SIGKILL")));

/** Returns the keys, in order. */
async function writeKeys(agents: MixedAgents, server: ServerProcess, prefix: string, count: number): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, at) => `${prefix}/${at}`).toSorted();
  for (const key of keys) await agents.untilWritten(server, key);
  return keys;
}

/** Waits until a server answers, and compares all of its keys. */
async function assertKeys(agents: MixedAgents, server: ServerProcess, wanted: string[]): Promise<void> {
  await agents.until(`${server.name} lists its keys`, async () => {
    const reply = await server.send("GET", "/v1/kv/?keys").catch(() => null);
    if (reply?.status !== 200 && reply?.status !== 404) return false;
    assert.deepEqual(JSON.parse(reply.text || "[]"), wanted.toSorted(), `the keys at ${server.name}`);
    return true;
  });
}

const termOf = async (server: ServerProcess): Promise<number> => Number((await server.raft())?.term);

async function strayInOutage(t: TestContext): Promise<void> {
  const agents = new MixedAgents(t);
  const startFirst = () => agents.start("s1", "-server", "-bootstrap-expect=1", fixedId("s1"));
  let first = await startFirst();
  const startOther = (name: string) => agents.start(name, "-server", fixedId(name), joining(first));
  const others = await Promise.all(["s2", "s3"].map(startOther));
  for (const server of others) await agents.untilVoters(server, ...NAMES);
  const keys = await writeKeys(agents, first, "good", 20);
  for (const server of others) await assertKeys(agents, server, keys);
  const id = await clusterIdAt(first);
  const term = await termOf(first);

  await killAll([first, ...others]);
  agents.emptyDisk("s1");
  rmSync(join(agents.dataDir("s2"), "cluster-id"), { force: true });
  // Its log then beats theirs, in term and in length.
  do {
    await first.signal("SIGKILL");
    first = await startFirst();
    await writeKeys(agents, first, "stray", 40);
  } while ((await termOf(first)) <= term + 1);

  const second = await startOther("s2");
  await agents.until("s2 has met the stray server", async () => {
    const members = await read<{ Name: string }[]>(second, "/v1/agent/members");
    return members?.some(({ Name }) => Name === "s1") || second.log.includes("another cluster");
  });
  const third = await startOther("s3");
  await agents.untilWritten(third, "later");
  for (const server of [second, third]) {
    await assertKeys(agents, server, [...keys, "later"]);
    assert.equal(await clusterIdAt(server), id);
  }
}

async function rebuiltWithWitness(t: TestContext): Promise<void> {
  const bindings = { WITNESS_FOR: "dc1", PROCONSUL_TOKEN: TOKEN };
  const worker = await LocalWorker.start({ code: await bundle(), bindings });
  t.after(() => worker.stop());
  const agents = new MixedAgents(t);
  const start = () =>
    startAll(agents, ["s1", "s2"], "-hcl", `witness { address = "${worker.base}" token = "${TOKEN}" }`);
  const untilWitnessVotes = (server: ServerProcess) => agents.untilVoters(server, "s1", "s2", "witness");
  const old = await start();
  await untilWitnessVotes(old[0]);
  // With a higher term, the witness would win the new cluster's elections.
  await agents.until("the term has risen", async () => {
    await old[0].send("POST", "/v1/operator/raft/transfer-leader");
    return (await termOf(old[0])) >= 5;
  });
  await writeKeys(agents, old[0], "wiped", 60);
  await killAll(old);
  for (const { name } of old) agents.emptyDisk(name);

  const servers = await start();
  const peers = async () => (await read<string[]>(servers[0], "/v1/status/peers")) ?? [];
  await agents.until("the witness refuses, and names the remedy", async () => {
    assert.ok((await peers()).length <= 2, "the witness has joined");
    return servers.some(({ log }) => /witness belongs to another cluster.*reset it/.test(log));
  });
  await agents.untilWritten(servers[0], "new");
  for (const server of servers) await assertKeys(agents, server, ["new"]);
  await agents.untilVoters(servers[0], "s1", "s2");

  await worker.text("/witness/dc1", { method: "DELETE", headers: { "X-Consul-Token": TOKEN } });
  await untilWitnessVotes(servers[1]);
  await servers[0].signal("SIGKILL");
  await assertKeys(agents, servers[1], ["new"]);
}

async function oldDisk(t: TestContext): Promise<void> {
  const agents = new MixedAgents(t);
  const old = await startAll(agents, NAMES);
  const oldKeys = await writeKeys(agents, old[2], "old", 30);
  await agents.until("s3 has them", () => read(old[2], `/v1/kv/${oldKeys.at(-1)}?stale`));
  const oldId = await clusterIdAt(old[2]);
  await killAll(old);
  renameSync(agents.dataDir("s3"), agents.dataDir("shelf"));
  for (const name of ["s1", "s2"]) agents.emptyDisk(name);

  const [s1, s2, s3] = await startAll(agents, NAMES);
  const keys = await writeKeys(agents, s1, "new", 10);
  const id = await clusterIdAt(s1);
  assert.notEqual(id, oldId);
  await s3.signal("SIGKILL");
  agents.emptyDisk("s3");
  renameSync(agents.dataDir("shelf"), agents.dataDir("s3"));

  const returned = await agents.start("s3", "-server", "-bootstrap-expect=3", fixedId("s3"), joining(s1));
  await agents.until("s3 logs the remedy", async () => {
    const seen = (await read<string[]>(returned, "/v1/kv/?keys&stale")) ?? [];
    assert.ok(!seen.some((key) => key.startsWith("new")), "s3 has taken entries of the new cluster");
    assert.ok(!(await write(returned, "misplaced")), "s3 takes a write");
    return /cluster.*join-as-new/.test(returned.log);
  });
  keys.push(...(await writeKeys(agents, s2, "newer", 5)));
  for (const server of [s1, s2]) {
    await assertKeys(agents, server, keys);
    assert.equal(await clusterIdAt(server), id);
  }
  assert.doesNotMatch(returned.log, /state of this server differs/);

  await returned.signal("SIGKILL");
  writeFileSync(join(agents.dataDir("s3"), "join-as-new"), "");
  const repaired = await agents.start("s3", "-server", joining(s1));
  await assertKeys(agents, repaired, keys);
  assert.equal(await clusterIdAt(repaired), id);
}
