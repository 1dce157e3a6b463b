// What a load balancer's probe sees of a real agent.
import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:http";
import { connect, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { type RuntimeName, RUNTIMES, startAgentProcess, toolCommand } from "../../support/process.ts";
import { requestBytes } from "../../support/raw-http.ts";

async function start(t: TestContext, runtime: RuntimeName) {
  const config = { limits: { http_max_conns_per_client: 8 }, performance: { shutdown_delay: "1h" } };
  const args = ["-server", "-bootstrap"];
  const agent = await startAgentProcess(toolCommand(runtime), { role: "server", node: "n1", args, config });
  t.after(() => agent.stop());
  /** Each request has a new connection. */
  const status = (method: string, path: string) =>
    new Promise((resolve, reject) => {
      request(`${agent.base}/v1/${path}`, { method, agent: false }, (reply) => resolve(reply.resume().statusCode))
        .on("error", reject)
        .end();
    });
  await eventually("it is ready", async () => (await status("GET", "status/ready")) === 200);
  return { agent, status };
}

for (const runtime of RUNTIMES)
  test(`on ${runtime}, the probe passes the limit on connections, and fails while a stop is delayed`, async (t) => {
    const { agent, status } = await start(t, runtime);
    const index = (await fetch(`${agent.base}/v1/kv/a`)).headers.get("x-consul-index");
    const held: Socket[] = [];
    while ((await status("GET", "kv/a")) !== 429) {
      const socket = connect(Number(new URL(agent.base).port), "127.0.0.1").on("error", () => {});
      socket.write(requestBytes("GET", `/v1/kv/a?index=${index}`));
      held.push(socket);
      await once(socket, "connect");
    }
    for (const method of ["GET", "HEAD"])
      for (const query of ["", "?stale"]) assert.equal(await status(method, `status/ready${query}`), 200);
    for (const socket of held) socket.destroy();
    await eventually("other routes refuse HEAD", async () => (await status("HEAD", "status/leader")) === 405);

    process.kill(agent.pid!, "SIGTERM");
    await eventually("it is not ready", async () => (await status("HEAD", "status/ready")) === 503);
    for (let i = 0; i < 20; i++) assert.equal(await status("PUT", "kv/a"), 200);
    // The second signal, from `stop`, ends the delay.
  });
