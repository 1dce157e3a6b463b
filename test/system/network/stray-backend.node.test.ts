// An app has one address, a real balancer. One of its three backends is a server of another cluster.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { createClient } from "../../../src/client/index.ts";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { RUNTIMES, startAgentProcess, toolCommand } from "../../support/process.ts";
import { joining, MixedAgents, read } from "../clusters/mixed-agents.ts";

const missing = ["haproxy", "nginx"].find((program) => spawnSync(program, ["-v"]).status !== 0);
const skip = missing !== undefined && `${missing} is not installed`;
const INCREMENTS = 200;

const haproxy = (mode: string, balance: string) => (port: number, backends: string[]) =>
  `defaults\n mode ${mode}\n timeout connect 5s\n timeout client 1m\n timeout server 1m
listen app\n bind 127.0.0.1:${port}\n balance ${balance}\n${backends.map((each, at) => ` server s${at} ${each}\n`).join("")}`;
const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`);
const nginx = (port: number, backends: string[]) =>
  `daemon off; master_process off; user root; pid nginx.pid; error_log stderr; events {}
  http { access_log off; ${folders.join(" ")} upstream all { ${backends.map((each) => `server ${each};`).join(" ")} keepalive 8; }
  server { listen 127.0.0.1:${port}; location / { proxy_pass http://all; proxy_http_version 1.1;
  proxy_set_header Connection ""; proxy_set_header Host $http_host; proxy_buffering off; } } }`;
const BALANCERS = {
  "HAProxy, by request": haproxy("http", "roundrobin"),
  "HAProxy, at random": haproxy("http", "random(1)"),
  "HAProxy, by connection": haproxy("tcp", "roundrobin"),
  nginx,
};

/** Returns the function that stops it. */
async function balancer(t: TestContext, name: keyof typeof BALANCERS, port: number, backends: string[]) {
  const dir = temporaryDir();
  const file = join(dir.path, "balancer.conf");
  writeFileSync(file, BALANCERS[name](port, backends));
  const child =
    name === "nginx"
      ? spawn("nginx", ["-p", dir.path, "-c", file], { stdio: "ignore" })
      : spawn("haproxy", ["-db", "-n", "200", "-f", file], { stdio: "ignore" });
  const ended = once(child, "exit").finally(dir.remove);
  const stop = () => (child.kill("SIGKILL"), ended);
  t.after(stop);
  const probe = () => fetch(`http://127.0.0.1:${port}/v1/status/leader`, { headers: { Connection: "close" } });
  await eventually(`${name} answers`, () => probe().then((reply) => reply.text(), Boolean.bind(null, false)));
  return stop;
}

test("an app keeps its cluster, its lock and every increment, and sees no error", { skip }, async (t) => {
  const agents = new MixedAgents(t);
  const s1 = await agents.start("s1", "-server", "-bootstrap-expect=1");
  const c1 = await agents.start("c1", joining(s1));
  const stray = await agents.start("stray", "-server", "-bootstrap-expect=1");
  for (const agent of [c1, stray]) await agents.untilWritten(agent, "up");
  const [first, second, third] = [s1, c1, stray].map(({ httpPort }) => `127.0.0.1:${httpPort}`) as [
    string,
    string,
    string,
  ];
  for (const [at, name] of (Object.keys(BALANCERS) as (keyof typeof BALANCERS)[]).entries())
    await t.test(name, async (inner) => {
      const [port] = (await freePorts(1)) as [number];
      let refusals = 0;
      let skippedMs = 0;
      const app = createClient({
        addresses: [`127.0.0.1:${port}`],
        clock: { now: () => performance.now() + skippedMs },
        async fetch(url, init) {
          const reply = await fetch(url, init);
          if (reply.status === 421) refusals++;
          return reply;
        },
      });
      const key = `count${at}`;
      const stop = await balancer(inner, name, port, [first]);
      await app.kv.get(key);
      await stop();
      // Node's fetch repeats a 421 once by itself, which would hide a single one.
      await balancer(inner, name, port, [third, third, third, third, first, second]);
      // The app has been idle.
      skippedMs += 600_000;
      await app.kv.increment(key);
      const lock = await app.lock(`lock${at}`);
      const some = async () => {
        for (let count = 0; count < INCREMENTS / 4; count++) await app.kv.increment(key);
      };
      await Promise.all([some(), some(), some(), some()]);
      assert.equal(await read(s1, `/v1/kv/${key}?raw`), INCREMENTS + 1);
      assert.equal(lock.lost.aborted, false);
      await lock.release();
      await app.close();
      assert.deepEqual(await read(stray, "/v1/kv/?keys"), ["up"]);
      assert.ok(refusals > 0);
    });

  await t.test("and follows the balancer to another cluster only after two minutes", async (inner) => {
    const [port] = (await freePorts(1)) as [number];
    let skippedMs = 0;
    const clock = { now: () => performance.now() + skippedMs };
    const app = createClient({ addresses: [`127.0.0.1:${port}`], clock });
    const stop = await balancer(inner, "nginx", port, [first]);
    await app.kv.get("moved");
    await stop();
    await balancer(inner, "nginx", port, [third]);
    await assert.rejects(app.kv.put("moved", "1", { silenceMs: 2000 }));
    assert.equal(await read(stray, "/v1/kv/moved"), null);
    skippedMs += 120_000;
    await app.kv.put("moved", "2");
    assert.equal(await read(stray, "/v1/kv/moved?raw"), 2);
  });
});

test("apps keep their cluster when its first server returns empty, and new ones find it", { skip }, async (t) => {
  const agents = new MixedAgents(t);
  const start = () => agents.start("s1", "-server", "-bootstrap-expect=1");
  const s1 = await start();
  const others = [await agents.start("s2", "-server", joining(s1)), await agents.start("s3", "-server", joining(s1))];
  await agents.untilVoters(s1, "s1", "s2", "s3");
  const backends = [s1, ...others].map(({ httpPort }) => `127.0.0.1:${httpPort}`);
  const ports = await freePorts(2);
  await balancer(t, "HAProxy, by connection", ports[0]!, backends);
  await balancer(t, "nginx", ports[1]!, backends);
  // Clients with their own clock share no pin.
  const newApps = () => ports.map((port) => createClient({ addresses: [`127.0.0.1:${port}`], clock: {} }));
  let acknowledged = 0;
  const count = async (apps: ReturnType<typeof newApps>, times: number): Promise<void> => {
    for (const app of apps)
      for (let at = 0; at < times; at++) assert.equal((await app.kv.increment("count")).value, ++acknowledged);
  };
  const old = newApps();
  await count(old, 3);
  await s1.signal("SIGKILL");
  agents.emptyDisk("s1");
  const stray = await start();
  await count(old, 20);
  await agents.until("it is fenced", async () => (await stray.send("GET", "/v1/kv/count")).status === 503);
  await count(old, 20);
  for (let round = 0; round < 4; round++) await count(newApps(), 2);
  assert.equal((await stray.send("GET", "/v1/kv/count?stale&proconsul-cluster=")).status, 503);
  assert.equal(await read(others[0]!, "/v1/kv/count?raw"), acknowledged);
});

for (const runtime of RUNTIMES)
  test(`on ${runtime}, a refusal ends its connection, and a restarted -dev agent is followed at once`, async (t) => {
    let agent = await startAgentProcess(toolCommand(runtime));
    t.after(() => agent.stop());
    for (const body of ["1", new Blob(["1"]).stream()]) {
      const url = `${agent.base}/v1/kv/a?proconsul-cluster=other`;
      const reply = await fetch(url, { method: "PUT", body, duplex: "half" } as RequestInit);
      assert.equal(reply.status, 421);
      assert.match(reply.headers.get("Connection")!, /^close(, close)?$/);
    }
    const app = createClient({ addresses: [agent.base] });
    await app.kv.put("a", "1");
    await agent.kill();
    agent = await startAgentProcess(toolCommand(runtime), { after: agent });
    assert.equal((await app.kv.increment("a")).value, 1);
  });
