// A real server at its first start after an upgrade, beside stand-ins for agents from before 0.8.0.
import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { listenGossip } from "../../../runtimes/node/peers/gossip-listener.ts";
import { OLDER, olderReply, startOlder } from "../../agent/pool/older-stand-ins.ts";
import { PoolNetwork } from "../../agent/pool/pool-network.ts";
import { freePorts } from "../../support/ports.ts";
import { type AgentOptions, eventually, startAgent, temporaryDir } from "../../support/process.ts";
import { releasedTool } from "../../system/upgrades/released.ts";

/** Returns the address of a member that is alone in its pool. */
async function member(t: TestContext, kind: "lan" | "wan", levels: string | null): Promise<string> {
  const old = new PoolNetwork().member("old", { server: true }, kind);
  await startOlder(old, levels);
  const [port] = (await freePorts(1)) as [number];
  const at = { address: "127.0.0.1", port, path: old.pool.path };
  const listener = await listenGossip((_path, bytes, from) => old.pool.handle(from, bytes), at);
  t.after(() => listener.close());
  return `127.0.0.1:${port}`;
}

async function url(t: TestContext, answer: RequestListener): Promise<string> {
  const server = createServer(answer).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const older: RequestListener = (request, response) => void response.end(olderReply(request.url!));

function scratch(t: TestContext): string {
  const { path, remove } = temporaryDir();
  t.after(remove);
  return path;
}

async function runRelease(dataDir: string): Promise<void> {
  const agent = await startAgent({ dataDir, tool: releasedTool() });
  await agent.send("PUT", "/v1/kv/kept", "x");
  await agent.terminate();
}

/** A data directory as 0.8.0 leaves it, which has made its own check. */
async function earlierData(t: TestContext): Promise<{ dataDir: string }> {
  const dataDir = scratch(t);
  await runRelease(dataDir);
  return { dataDir };
}

const filesIn = (dataDir: string): unknown[] =>
  readdirSync(dataDir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /raft|serf|cluster-id/.test(join(entry.parentPath, entry.name)))
    .map(({ parentPath, name }) => [name, readFileSync(join(parentPath, name))]);

async function serves(t: TestContext, options: AgentOptions) {
  const agent = await startAgent(options);
  t.after(() => agent.kill());
  return agent;
}

test("it stops for each kind of older agent, names it, and leaves its data as it was", async (t) => {
  const { dataDir } = await earlierData(t);
  const address = await url(t, older);
  const stops = async (who: string, config: Record<string, unknown>): Promise<void> => {
    const before = filesIn(dataDir);
    await assert.rejects(serves(t, { dataDir, config }), (error: Error) => {
      assert.ok(error.message.includes(`${who} ${OLDER}`), error.message);
      return true;
    });
    assert.deepEqual(filesIn(dataDir), before);
  };
  await stops("Member 'old'", { retry_join: [await member(t, "lan", null)] });
  await stops("Member 'old.dc1'", { retry_join_wan: [await member(t, "wan", "1-5")] });
  await stops(`Datacenter 'edge' at ${address}`, { remote_datacenters: [{ name: "edge", address }] });
  await stops(`The witness at ${address}/witness/dc1`, { witness: { address, token: "a-token-of-the-witness" } });
  appendFileSync(join(dataDir, "serf%2Flocal.snapshot"), `alive: old ${await member(t, "lan", "1-5")}\n`);
  await stops("Member 'old'", {});
});

test("it starts beside 0.8.0 and silent peers, and after that an older agent cannot stop it", async (t) => {
  const { dataDir } = await earlierData(t);
  const silent = { remote_datacenters: [{ name: "edge", address: await url(t, () => {}) }] };
  const first = await serves(t, { dataDir, config: { ...silent, retry_join_wan: [await member(t, "wan", "1-6")] } });
  assert.equal((await first.send("GET", "/v1/kv/kept?raw")).text, "x");
  await first.terminate();
  rmSync(join(dataDir, "serf%2Fremote.snapshot"), { force: true });
  const later = await serves(t, { dataDir, config: { retry_join: [await member(t, "lan", "1-5")] } });
  await eventually("it logs the refusal", () => later.log().includes(`Member 'old' ${OLDER}`));
  assert.equal((await later.send("GET", "/v1/agent/members")).json().length, 1);
});

test("it checks again after a downgrade, in which an older agent may have joined", async (t) => {
  const { dataDir } = await earlierData(t);
  await (await serves(t, { dataDir })).terminate();
  await runRelease(dataDir);
  const config = { retry_join: [await member(t, "lan", "1-5")] };
  await assert.rejects(serves(t, { dataDir, config }), new RegExp(`Member 'old' ${OLDER}`));
});

test("a new server only refuses an older datacenter", async (t) => {
  const dataDir = scratch(t);
  const agent = await serves(t, {
    dataDir,
    config: { remote_datacenters: [{ name: "edge", address: await url(t, older) }] },
  });
  await eventually("it logs the refusal", () => agent.log().includes(`Datacenter 'edge' ${OLDER}`));
});
