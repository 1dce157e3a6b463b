// Events, snapshots, keys and the list of datacenters cross every kind of link between this version and 0.8.0.
// Runner: every change
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { toolFile } from "../../support/built.ts";
import { eventually } from "../../support/eventually.ts";
import { LOOPBACK, ServerProcess } from "../clusters/group.ts";
import { freePorts } from "../../support/ports.ts";
import { releasedTool } from "./released.ts";

const keyOf = (byte: number) => Buffer.alloc(32, byte).toString("base64");

async function until(agent: ServerProcess, path: string, wanted: RegExp) {
  let last = { status: 0, text: "" };
  await eventually(
    () => `${agent.name}: ${path}: ${last.status} ${last.text}\n${agent.log.slice(-4000)}`,
    async () => {
      last = await agent.send("GET", path).catch((error: Error) => ({ status: 0, text: error.message }));
      return wanted.test(last.text);
    },
  );
}

/** Runs each action at `agent` for a datacenter, and checks its effect at a server there. */
async function tryActions(agent: ServerProcess, dc: string, there: ServerProcess) {
  const name = `${agent.name}-${dc}`;
  await until(agent, "/v1/catalog/datacenters", /^(?=.*dc1)(?=.*dc2)/);
  await until(agent, `/v1/status/leader?dc=${dc}`, /^"127/);
  assert.equal((await agent.send("PUT", `/v1/event/fire/${name}?dc=${dc}`, "x")).status, 200, name);
  await until(there, `/v1/event/list?name=${name}`, /"Payload":"eA=="/);
  await there.send("PUT", "/v1/kv/a", name);
  const url = `${agent.base}/v1/snapshot?dc=${dc}`;
  const body = await (await fetch(url)).arrayBuffer();
  await there.send("PUT", "/v1/kv/a", "later");
  const restored = await fetch(url, { method: "PUT", body });
  assert.deepEqual([restored.status, await restored.text()], [200, ""], name);
  assert.equal((await there.send("GET", "/v1/kv/a?raw")).text, name);
}

for (const [title, own, other] of [
  ["an old leader", releasedTool(), toolFile()],
  ["a new leader", toolFile(), releasedTool()],
] as const)
  test(`agent operations work between ${title} and agents of the other version`, async (t) => {
    const dir = mkdtempSync(join(tmpdir(), "proconsul-actions-"));
    const agents: ServerProcess[] = [];
    t.after(async () => {
      await Promise.all(agents.map((agent) => agent.signal("SIGKILL")));
      rmSync(dir, { recursive: true });
    });
    const start = async (name: string, tool: string, more: string) => {
      const [http, server, serf, wan] = (await freePorts(4)) as [number, number, number, number];
      const ports = `-http-port=${http} -server-port=${server} -serf-lan-port=${serf} -serf-wan-port=${wan}`;
      const words = `agent -dns-port=-1 -bind=127.0.0.1 -node=${name} -encrypt=${keyOf(1)} ${ports} ${more}`.split(" ");
      const agent = new ServerProcess(
        name,
        "node",
        LOOPBACK,
        { http, server, serf },
        [...words, `-data-dir=${join(dir, name)}`],
        null,
        tool,
      );
      agents.push(agent);
      agent.start();
      await until(agent, "/v1/status/leader", /^"127/);
      return [agent, wan] as const;
    };
    const [leader, wan] = await start("leader", own, "-server -bootstrap");
    const [far] = await start("far", other, `-server -bootstrap -datacenter=dc2 -retry-join-wan=127.0.0.1:${wan}`);
    const [client] = await start("client", other, `-retry-join=${leader.serfAddress}`);
    await tryActions(client, "dc1", leader);
    await tryActions(client, "dc2", far);
    await tryActions(far, "dc1", leader);
    const current = own === toolFile() ? leader : client;
    const old = current === leader ? client : leader;
    // Version 0.8.0 passes on the request's token, and knows no tickets. An old leader sets its own mode.
    const asked = await current.send("PUT", `/v1/agent/maintenance?enable=true&node=${old.name}`);
    assert.match(`${asked.status} ${asked.text}`, old === leader ? /^200/ : /^501 .*Run "proconsul maint"/);
    if (old === leader) await until(leader, "/v1/health/node/leader", /_node_maintenance/);
    await until(current, `/v1/history/kv/a?dc=${old === leader ? "dc1" : "dc2"}`, /"Index"/);
    const installed = await client.send("POST", "/v1/operator/keyring", JSON.stringify({ Key: keyOf(2) }));
    assert.deepEqual(installed, { status: 200, text: "" });
    const pools = JSON.parse((await far.send("GET", "/v1/operator/keyring")).text) as {
      Keys: Record<string, number>;
    }[];
    assert.deepEqual(
      pools.map(({ Keys }) => Keys[keyOf(2)]),
      [2, 1, 2],
    );
    const [follower] = await start("follower", other, `-server -retry-join=${leader.serfAddress}`);
    await tryActions(follower, "dc1", leader);
    if (current === client) {
      assert.equal((await follower.send("PUT", "/v1/agent/maintenance?enable=true&node=client")).status, 200);
      await until(leader, "/v1/health/node/client", /_node_maintenance/);
    }
    for (const { name, log } of agents) assert.doesNotMatch(log, /this is a bug/, name);
  });
