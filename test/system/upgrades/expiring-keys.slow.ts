// Expiring keys and counters during a rolling upgrade from 0.3.0, which would keep a key with a TTL for ever.
// Runner: 1 core, every change
import assert from "node:assert/strict";
import { test } from "node:test";
import { toolFile } from "../../support/built.ts";
import { eventually } from "../../support/eventually.ts";
import { launchAgent, temporaryDir } from "../../support/process.ts";
import { GroupProcesses, type ServerProcess } from "../clusters/group.ts";
import { releasedTool } from "./released.ts";

const OLD = releasedTool("0.3.0");
const INCREMENT = JSON.stringify([{ KV: { Verb: "increment", Key: "n", By: 1, TTL: "1h" } }]);

const said = async (reply: Promise<{ status: number; text: string }>) =>
  reply.then(({ status, text }) => `${status} ${text}`);
const read = async (server: ServerProcess, path: string) => JSON.parse((await server.send("GET", path)).text);

test("a TTL is refused until the last server is upgraded, and an old client agent then sees the key expire", async (t) => {
  const group = await GroupProcesses.start(["node", "node", "node"], { tool: OLD });
  t.after(() => group.stop());
  await group.settled();
  const [first, second, last] = group.servers as [ServerProcess, ServerProcess, ServerProcess];
  const upgrade = async (server: ServerProcess) => {
    await server.signal("SIGKILL");
    server.tool = toolFile();
    server.start();
    await group.settled();
  };
  const lead = async (server: ServerProcess) => {
    const { NodeID } = (await read(server, "/v1/agent/self")).Config;
    const ask = () => server.send("POST", `/v1/operator/raft/transfer-leader?id=${NodeID}`);
    await eventually("a new leader", async () => (await group.leader()) === server || (await ask(), false));
    await group.settled();
  };
  const put = () => said(first.send("PUT", "/v1/kv/code?ttl=1h", "x"));
  const count = () => said(first.send("PUT", "/v1/txn", INCREMENT));
  await upgrade(first);
  await upgrade(second);

  await lead(last);
  assert.match(await put(), /^501 .*too old for expiring keys: upgrade the servers/);
  assert.match(await count(), /^409 [^]*unknown KV operation: increment/);
  await lead(second);
  for (const write of [put, count])
    await eventually("a refusal that names the old server", async () => {
      const reply = await write();
      // On a busy machine, that server may also be late with its answer.
      assert.match(reply, /^503 /);
      return reply.includes(`the server ${last.name} runs an older version`);
    });
  assert.equal(await said(first.send("PUT", "/v1/kv/plain", "x")), "200 true");
  assert.deepEqual(await read(first, "/v1/kv/?keys"), ["plain"]);
  assert.equal((await read(second, "/v1/agent/self")).Stats.consul.level, "1");

  await upgrade(last);
  await eventually("the first TTL", async () => (await put()) === "200 true");
  assert.match(await count(), /^200 /);

  const dir = temporaryDir();
  const args = ["-server=false", "-bootstrap-expect=0", `-retry-join=${first.serfAddress}`];
  const client = await launchAgent({ tool: OLD, dataDir: dir.path, args });
  t.after(() => client.kill9().then(() => dir.remove()));
  const ask = (path: string) =>
    eventually(`an answer to ${path}`, async () => {
      const reply = await client.send("GET", path).catch(() => null);
      return reply !== null && reply.status < 500 && reply;
    });
  const before = await ask("/v1/kv/code?raw");
  assert.deepEqual([before.status, before.text], [200, "x"]);
  await first.send("PUT", "/v1/txn", JSON.stringify([{ KV: { Verb: "expire", Key: "code", TTL: "1s" } }]));
  let index = before.headers.get("x-consul-index");
  await eventually("the watcher to see the deletion", async () => {
    const reply = await ask(`/v1/kv/code?index=${index}&wait=10s`);
    index = reply.headers.get("x-consul-index");
    return reply.status === 404;
  });
  for (const { log, name } of group.servers) assert.doesNotMatch(log, /this is a bug|newer version|diverged/, name);
});
