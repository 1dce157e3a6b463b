// The first of three servers returns empty, and bootstraps a cluster alone. Once the leader of the others has listed it
// as a voter, nobody may take it for the cluster.
// Runner: 1 core
import assert from "node:assert/strict";
import { describe, test, type TestContext } from "node:test";
import { createClient } from "../../../src/client/index.ts";
import { HUNG_MS, pace } from "../../support/eventually.ts";
import type { ServerProcess } from "./group.ts";
import { clusterIdAt, fixedId, joining, MixedAgents, read, write } from "./mixed-agents.ts";
import { runTool } from "./tool.ts";

/** Each starts at one of two addresses, at random. */
const APPS = 12;
/** Otherwise autopilot removes the lost server, at a time of its own choosing. */
const KEEP_DEAD = ["-hcl", "autopilot { cleanup_dead_servers = false }"];

describe("a server that has bootstrapped a cluster alone, while another counts on it", { concurrency: 2 }, () => {
  const options = { timeout: HUNG_MS };
  test("is fenced under another name, until the other cluster removes it", options, async (t) => {
    const scene = await loseFirst(t);
    const stray = await scene.startFirst("-node=other");
    await assertFenced(scene, stray);
    await scene.agents.until("the lost server is removed", async () => {
      const path = `/v1/operator/raft/peer?address=${stray.serverAddress}`;
      return (await scene.others[0].send("DELETE", path)).status === 200;
    });
    await assertServes(scene, stray);
  });

  test("is fenced with a fixed node ID, even without the other cluster, until it is kept", options, async (t) => {
    const scene = await loseFirst(t, fixedId("s1"));
    let stray = await scene.startFirst();
    await assertFenced(scene, stray);
    for (const server of [...scene.others, stray]) await server.signal("SIGKILL");
    stray = await scene.startFirst();
    assert.match((await stray.send("PUT", "/v1/kv/misplaced", "x")).text, /join-as-new.*operator raft keep/);
    assert.match(await runTool(stray, "operator", "raft", "keep"), /now serves as a cluster of its own/);
    await assertServes(scene, stray);
  });

  test("is never fenced once its cluster has had several voters, even after a restart", options, async (t) => {
    const { agents, others, startFirst } = await loseFirst(t);
    for (const server of others) await server.signal("SIGKILL");
    let first = await startFirst();
    const partner = await agents.start("t2", "-server", joining(first));
    await agents.untilVoters(first, "s1", "t2");
    await partner.send("PUT", "/v1/agent/leave");
    await agents.untilVoters(first, "s1");
    await first.signal("SIGKILL");
    first = await startFirst();
    await agents.untilWritten(first, "own");
    const id = await clusterIdAt(first);

    for (const server of others) server.start();
    await agents.untilWritten(others[0], "back");
    await agents.until("s1 hears of the other cluster", () => first.log.includes("another cluster counts on"));
    assert.ok((await read<string[]>(others[0], "/v1/status/peers"))?.includes(first.serverAddress));
    // A server that may be a stray asks the other cluster each second.
    for (let round = 0; round < 15; round++, await pace(200)) {
      assert.ok(await write(first, "own"));
      assert.equal(await clusterIdAt(first), id);
    }
    assert.equal(await statusAt(first, "GET", "status/ready"), 200);
  });
});

interface Scene {
  readonly t: TestContext;
  readonly agents: MixedAgents;
  readonly others: ServerProcess[];
  /** The session that holds the key "lock". */
  readonly session: string;
  startFirst(this: void, ...more: string[]): Promise<ServerProcess>;
}

/** Forms the cluster, takes a lock, and destroys the first server with its disk. */
async function loseFirst(t: TestContext, ...words: string[]): Promise<Scene> {
  const agents = new MixedAgents(t);
  const startFirst = (...more: string[]) =>
    agents.start("s1", "-server", "-bootstrap-expect=1", ...KEEP_DEAD, ...words, ...more);
  const first = await startFirst();
  const others = await Promise.all(
    ["s2", "s3"].map((name) => agents.start(name, "-server", ...KEEP_DEAD, joining(first))),
  );
  for (const server of others) await agents.untilVoters(server, "s1", "s2", "s3");
  await agents.untilWritten(others[0], "before");
  await agents.until("s2 is in the catalog", () => read(others[0], "/v1/catalog/node/s2"));
  const { ID: session } = JSON.parse((await others[0].send("PUT", "/v1/session/create", '{"NodeChecks":[]}')).text);
  // The flags mark the key as a lock, for the typed client.
  assert.ok(await write(others[0], `lock?acquire=${session}&flags=3304740253564472344`));
  await first.signal("SIGKILL");
  agents.emptyDisk("s1");
  return { t, agents, others, session, startFirst };
}

const statusAt = async (agent: ServerProcess, method: string, path: string, body?: string): Promise<number> =>
  (await agent.send(method, `/v1/${path}`, body)).status;

async function assertFenced(scene: Scene, stray: ServerProcess): Promise<void> {
  const { agents, others, session } = scene;
  await agents.untilWritten(others[0], "meanwhile");
  await agents.until("the stray server is fenced, and logs the remedy", async () => {
    assert.ok(stray.isRunning, stray.log);
    return stray.log.includes("join-as-new") && (await statusAt(stray, "GET", "kv/before")) === 503;
  });
  for (const [method, path, body] of [
    ["GET", "status/ready"],
    ["GET", "kv/before?consistent"],
    ["GET", "health/service/consul"],
    ["PUT", "kv/misplaced", "x"],
    ["PUT", "txn", '[{"KV":{"Verb":"get-tree","Key":"before"}}]'],
    ["PUT", "session/create", "{}"],
    ["PUT", `kv/lock?acquire=${session}`, "x"],
  ])
    assert.equal(await statusAt(stray, method, path, body), 503, `${method} ${path}`);
  assert.equal(await statusAt(stray, "GET", "kv/before?stale"), 404);
  assert.equal(await statusAt(stray, "GET", "catalog/nodes?stale"), 200);
  assert.equal(await clusterIdAt(stray), null);
  await Promise.all([assertAppsPassOver(scene, stray), assertClientAgentPassesOver(scene, stray)]);
}

async function assertAppsPassOver({ t, others }: Scene, stray: ServerProcess): Promise<void> {
  for (let count = 0; count < APPS; count++) {
    const app = createClient({ addresses: [stray.base, others[0].base] });
    t.after(() => app.close());
    assert.notEqual(await app.kv.get("before"), null, "a new app misses a key");
    assert.equal(await app.lock("lock", { tryForMs: 50 }), null, "a new app gets a lock that is held");
    await app.close();
  }
}

/** A new client agent knows only the stray server at first. */
async function assertClientAgentPassesOver({ agents, others }: Scene, stray: ServerProcess): Promise<void> {
  const client = await agents.start("c1", joining(stray), "-hcl", 'performance { rpc_hold_timeout = "1s" }');
  await agents.until("the client agent has called the stray server", () =>
    /\(LAN\) (?:joined|couldn't join)/.test(client.log),
  );
  const finds = async (): Promise<boolean> => {
    const status = await statusAt(client, "GET", "kv/before");
    assert.notEqual(status, 404, "the client agent misses a key");
    return status === 200;
  };
  assert.ok(!(await finds()));
  assert.equal(await clusterIdAt(client), null);
  await agents.until("the client agent joins the others", async () => {
    return (await statusAt(client, "PUT", `agent/join/${others[0].serfAddress}`)) === 200;
  });
  await agents.until("the client agent finds the key", finds);
  assert.equal(await clusterIdAt(client), await clusterIdAt(others[0]));
  await client.signal("SIGKILL");
}

async function assertServes({ agents }: Scene, stray: ServerProcess): Promise<void> {
  await agents.until("it is ready again", async () => (await statusAt(stray, "GET", "status/ready")) === 200);
  await agents.untilWritten(stray, "own");
  assert.deepEqual(await read(stray, "/v1/kv/?keys"), ["own"]);
  assert.notEqual(await clusterIdAt(stray), null);
}
