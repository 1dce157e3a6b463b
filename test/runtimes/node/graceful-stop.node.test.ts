// An agent that is told to stop answers the requests that it has begun.
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, type TestContext, test } from "node:test";
import { connect as connectTls } from "node:tls";
import { certificate } from "../../support/certificate.ts";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { type RuntimeName, RUNTIMES, startAgent, startAgentProcess, toolCommand } from "../../support/process.ts";
import { requestBytes } from "../../support/raw-http.ts";
import { GroupProcesses } from "../../system/clusters/group.ts";

const HOST = "127.0.0.1";
const TIME_IS_UP = /requests have not ended/;
const dir = temporaryDir();
after(() => dir.remove());
const { key, cert } = certificate();
const files = { key_file: join(dir.path, "key.pem"), cert_file: join(dir.path, "cert.pem") };
writeFileSync(files.key_file, key);
writeFileSync(files.cert_file, cert);
const trust = { ca: cert, servername: "svc.test" };

async function start(t: TestContext, runtime: RuntimeName, config: object = {}) {
  const [https = 0] = await freePorts(1);
  const agent = await startAgent({ runtime, config: { ports: { https }, tls: { https: files }, ...config } });
  t.after(() => agent.kill());
  return { agent, https };
}

const untilRefused = (port: number) =>
  eventually("the port is closed", () => {
    const socket = connect(port, HOST);
    return once(socket, "connect").then(
      () => void socket.destroy(),
      () => true,
    );
  });

/** Sends bytes on a connection that the agent has answered once. `reply` is all that follows, up to the close. */
async function begin(socket: Socket, bytes: string) {
  let received = "";
  socket.on("data", (piece) => (received += piece)).on("error", () => {});
  socket.write(requestBytes("GET", "/v1/catalog/datacenters"));
  await eventually("the first reply", () => received.includes("]"));
  received = "";
  await new Promise((sent) => socket.write(bytes, sent));
  return { socket, reply: new Promise<string>((resolve) => socket.once("close", () => resolve(received))) };
}

for (const runtime of RUNTIMES)
  test(`on ${runtime}, uploads, queries and streams end well over HTTP, HTTPS and HTTP/2`, async (t) => {
    const { agent, https } = await start(t, runtime);
    const events = `/v1/event/list?index=${(await agent.send("GET", "/v1/event/list")).headers.get("x-consul-index")}`;
    const dials = [() => connect(agent.ports.http, HOST), () => connectTls(https, HOST, trust)];
    const onEach = (...all: string[]) => Promise.all(dials.flatMap((dial) => all.map((bytes) => begin(dial(), bytes))));
    // The header and the size choose between the two parsers.
    const gets = (target: string) =>
      onEach(requestBytes("GET", target), requestBytes("GET", target, "", ["TE: trailers"]));
    const uploads = await onEach(
      ...[10, 50_000].map((size) => requestBytes("PUT", "/v1/kv/a", "x".repeat(size)).slice(0, -1)),
    );
    const queries = await gets(events);
    const streams = await gets("/v1/watch/kv/b");
    const idle = await onEach("");
    const unused = dials.map((dial) =>
      dial()
        .on("error", () => {})
        .resume(),
    );
    const session = connectHttp2(`https://${HOST}:${https}`, trust).on("error", () => {});
    const goaway = once(session, "goaway");
    const upload = session.request({ ":method": "PUT", ":path": "/v1/kv/a" });
    const query = session.request({ ":path": events });
    const stream = session.request({ ":path": "/v1/watch/kv/b" });
    const bodies = Promise.all([text(upload), text(query), text(stream)]);
    await once(stream, "response");

    const stopped = agent.terminate();
    await Promise.all([untilRefused(agent.ports.http), untilRefused(https)]);
    for (const { socket } of uploads) socket.write("x");
    upload.end("x");
    for (const { reply } of [...uploads, ...queries]) assert.match(await reply, /^HTTP.1.1 200 .*connection: close/is);
    for (const { reply } of streams) assert.match(await reply, /^HTTP.1.1 200 .*\r\n0\r\n\r\n$/s);
    for (const { reply } of idle) assert.equal(await reply, "");
    assert.match((await bodies).join("|"), /^true\s*\|\[\]\s*\|event: /);
    await goaway;
    assert.equal(await stopped, 0);
    assert.doesNotMatch(agent.log(), TIME_IS_UP);
    for (const socket of unused) socket.destroy();
  });

for (const signals of [1, 2])
  test(`a stalled upload is cut ${signals === 1 ? "when the time is up" : "by a second signal"}`, async (t) => {
    const pidFile = join(dir.path, "pid");
    const { agent } = await start(t, "node", { pid_file: pidFile });
    const { reply } = await begin(connect(agent.ports.http, HOST), requestBytes("PUT", "/v1/kv/a", "xx").slice(0, -1));
    const stopped = agent.terminate();
    await untilRefused(agent.ports.http);
    if (signals === 2) process.kill(agent.pid, "SIGTERM");
    assert.deepEqual([await reply, await stopped, existsSync(pidFile)], ["", 0, false]);
    assert.equal(TIME_IS_UP.test(agent.log()), signals === 1);
  });

/** Writes and reads on four connections until `end`, which returns all failures except refused connections. */
async function load(base: string) {
  const failures: string[] = [];
  const state = { calls: 0, isOver: false };
  const loops = ["PUT", "PUT", "PUT", "GET"].map(async (method) => {
    for (; !state.isOver; state.calls++)
      try {
        const reply = await fetch(`${base}/v1/kv/load`, { method });
        const body = await reply.text();
        if (reply.status > 404) failures.push(`${method} ${body}`);
      } catch (error) {
        const { code } = (error as Error).cause as { code: string };
        if (code === "ECONNREFUSED") return;
        failures.push(`${method} ${code}`);
      }
  });
  await eventually("the load runs", () => state.calls > 50);
  return async (): Promise<string[]> => {
    state.isOver = true;
    await Promise.all(loops);
    return failures;
  };
}

test("no request fails at any agent while servers restart or leave, or a client agent stops", async (t) => {
  const group = await GroupProcesses.start(RUNTIMES);
  t.after(() => group.stop());
  const args = group.servers.map(({ serfAddress }) => `-retry-join=${serfAddress}`);
  const client = await startAgentProcess(toolCommand("node"), { role: "client", node: "c1", args });
  t.after(() => client.stop());
  const during = async (stop: () => Promise<unknown>): Promise<void> => {
    const agents = [client, ...group.servers.filter(({ isRunning }) => isRunning)];
    const ends = await Promise.all(agents.map(({ base }) => load(base)));
    await stop();
    assert.deepEqual(
      await Promise.all(ends.map((end) => end())),
      agents.map(() => []),
    );
  };
  await group.settled();
  for (const server of group.servers) {
    await during(() => server.signal("SIGTERM"));
    server.start();
    await group.settled();
  }
  const leader = await group.leader();
  await during(async () => {
    assert.equal((await leader.send("PUT", "/v1/agent/leave")).status, 200);
    await eventually("it has stopped", () => !leader.isRunning);
  });
  await fetch(`${client.base}/v1/kv/a`, { method: "PUT", body: "current" });
  const index = (await fetch(`${client.base}/v1/kv/a`)).headers.get("x-consul-index");
  const port = Number(new URL(client.base).port);
  const { reply } = await begin(connect(port, HOST), requestBytes("GET", `/v1/kv/a?raw&index=${index}&wait=5m`));
  await during(async () => {
    process.kill(client.pid!, "SIGTERM");
    assert.match(await reply, /^HTTP.1.1 200 .*current$/s);
  });
});

test("a blocking query that no server can answer gets a 503, and does not hold up the stop", async (t) => {
  const { agent } = await start(t, "node");
  const args = [`-retry-join=${HOST}:${agent.ports["serf-lan"]}`];
  const config = { leave_on_terminate: false, performance: { rpc_hold_timeout: "5m" } };
  const client = await startAgentProcess(toolCommand("node"), { role: "client", node: "c1", args, config });
  t.after(() => client.stop());
  const socket = connect(Number(new URL(client.base).port), HOST);
  const { reply } = await begin(socket, requestBytes("GET", "/v1/kv/a?index=1000"));
  await agent.kill();
  process.kill(client.pid!, "SIGTERM");
  assert.match(await reply, /^HTTP.1.1 503 .*shutting down$/s);
});
