// A scene: HAProxy and nginx before three servers from `init`. Only addresses and paths differ from the manual.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { Agent, createServer, request, type RequestOptions } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { AgentAuthority } from "../../../src/features/init/keys/agent-ca.ts";
import { Machine } from "../../features/init/machines.ts";
import { testConfig } from "../../support/agent.ts";
import { certificate } from "../../support/certificate.ts";
import { eventually, pace } from "../../support/eventually.ts";
import { RUNTIMES } from "../../support/process.ts";
import { sceneCommand } from "./namespace.ts";

sceneCommand();
const HOST = "127.0.0.1";
const PORTS = { HAProxy: 443, nginx: 444 };
// The namespace ends all processes.
const context = { after() {} } as unknown as TestContext;
const servers = await Promise.all(RUNTIMES.map((runtime, at) => Machine.create(context, `s${at + 1}`, runtime)));
const [first, ...others] = servers as [Machine, ...Machine[]];
const untilReady = (server: Machine, status = 200) =>
  server.until(
    `its readiness is ${status}`,
    async () => (await server.api("GET", "status/ready", "")).status === status,
  );
await first.setUp();
const { token } = first;
await first.untilNodes(token, ["s1"]);
const invitation = await first.invite(token, "-server", "-uses=2");
for (const server of others) await server.setUp(invitation);
await first.until("all vote", async () => (await first.api("GET", "status/peers", "")).json?.length === 3);

function file(name: string, content: string): string {
  writeFileSync(join(tmpdir(), name), content);
  return join(tmpdir(), name);
}
const front = certificate();
const frontFile = file("front.pem", front.cert + front.key);
const manual = readFileSync(new URL("../../../docs/operating/load-balancers.md", import.meta.url), "utf8");
const configOf = (name: keyof typeof PORTS): string =>
  new RegExp(`^## ${name}\n.*?^\`{3}\\w+\n(.*?)^\`{3}`, "ms")
    .exec(manual)![1]!
    .replace("443", String(PORTS[name]))
    .replaceAll(/10\.0\.0\.(\d):8501/g, (_, n) => `${HOST}:${servers[n - 1]!.ports.https}`)
    .replaceAll("/etc/proconsul.d", first.configDir)
    .replaceAll("/etc/ssl/private/proconsul.pem", frontFile);
const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`);
const nginx = `daemon off; master_process off; user root; pid nginx.pid; error_log stderr; events {}
  http { access_log off; ${folders.join(" ")} ${configOf("nginx")} }`;
for (const [program, ...words] of [
  ["haproxy", "-db", "-n", "200", "-f", file("haproxy.cfg", configOf("HAProxy"))],
  ["nginx", "-p", tmpdir(), "-c", file("nginx.conf", nginx)],
])
  spawn(program!, words, { stdio: "inherit" }).once("exit", () => assert.fail(`${program} has ended`));

/** Returns the status and the body, or the error. */
function send(port: number, method: string, path: string, body = "", more: RequestOptions = {}): Promise<string> {
  const options = { host: HOST, port, ca: front.cert, servername: "svc.test", headers: { "X-Consul-Token": token } };
  return new Promise<string>((resolve, reject) => {
    request({ ...options, method, path: `/v1/${path}`, ...more }, (reply) =>
      resolve(text(reply).then((said) => `${reply.statusCode} ${said.trim()}`)),
    )
      .on("error", reject)
      .end(body);
  }).catch(String);
}
const onBoth = (run: (port: number) => Promise<unknown>) => Promise.all(Object.values(PORTS).map(run));
const untilAnswered = (port: number, path: string, reply: string) =>
  eventually(`port ${port} answers ${path}`, async () => (await send(port, "GET", path)) === reply);
await onBoth((port) => untilAnswered(port, "status/ready", "200 true"));

// Each request gets the same agent, so a deregistration finds its service.
await onBoth(async (port) => {
  for (let i = 0; i < 4; i++) {
    const Name = `web-${port}-${i}`;
    assert.equal(await send(port, "PUT", "agent/service/register", JSON.stringify({ Name })), "200 ");
    assert.match(await send(port, "GET", `agent/service/${Name}`), /^200 /);
    assert.equal(await send(port, "PUT", `agent/service/deregister/${Name}`), "200 ");
  }
});

// A connection that is idle from now on, as between two heartbeats.
const agent = new Agent({ keepAlive: true });
await onBoth((port) => send(port, "GET", "status/ready", "", { agent }));
const idleSinceMs = performance.now();

// A rolling restart, which also brings a new name. A create that was sent twice would answer false.
const state = { isOver: false, keys: 0 };
const loads = [10, 10, 30_000].map((size) =>
  onBoth(async (port) => {
    const value = "x".repeat(size);
    while (!state.isOver) {
      const path = `kv/a%20b%3F/${state.keys++}`;
      assert.equal(await send(port, "PUT", `${path}?cas=0`, value), "200 true", `port ${port}`);
      assert.equal(await send(port, "GET", `${path}?raw`), `200 ${value}`);
      await pace(20);
    }
  }),
);
const byName = { servername: "consul.example.com", ca: readFileSync(join(first.configDir, "tls/agent-ca.pem")) };
for (const server of servers) {
  const ask = () => send(server.ports.https!, "GET", "status/ready?stale", "", byName);
  assert.match(await ask(), /does not match/);
  writeFileSync(join(server.configDir, "names.hcl"), `tls { server_dns_names = ["${byName.servername}"] }`);
  await server.stop();
  server.start();
  await untilReady(server);
  assert.equal(await ask(), "200 true");
}
state.isOver = true;
await Promise.all(loads);

// No leader. The write is held for longer than the health checks need to notice.
await first.api("PUT", "kv/flag", token, [1]);
assert.equal((await first.api("GET", "kv/flag", token)).status, 200);
await Promise.all(others.map((server) => server.kill()));
await untilReady(first, 503);
await onBoth(async (port) => {
  assert.match(await send(port, "PUT", "kv/flag", "2"), /^500 No cluster leader/);
  for (let i = 0; i < 6; i++) assert.equal(await send(port, "GET", "kv/flag?stale&raw"), "200 [1]");
});
await first.kill();
await onBoth(async (port) => assert.match(await send(port, "PUT", "kv/flag", "2"), /^50[23] /));

await eventually("ten seconds have passed", () => performance.now() - idleSinceMs > 11_000);
assert.equal(Object.values(agent.freeSockets).flat().length, 2);

// Stand-ins take each write, and then close the connection instead of answering.
const host = { wall: Date.now, random: (length: number) => crypto.getRandomValues(new Uint8Array(length)) };
const authority = await AgentAuthority.open(readFileSync(join(first.dataDir, "agent-authority.pem"), "utf8"), host);
const { chain, key } = await authority.forServer(testConfig({}));
const received: string[] = [];
// The first stays down, so some writes arrive as a second attempt.
for (const { ports } of others)
  createServer({ cert: chain, key }, (message, response) => {
    if (message.method === "GET") return void response.end("stand-in");
    received.push(message.url!);
    message.resume().once("end", () => message.socket.destroy());
  }).listen(ports.https, HOST);
await onBoth(async (port) => {
  for (const method of ["PUT", "DELETE", "POST"])
    for (let i = 0; i < 8; i++) {
      // Reads leave connections to be reused.
      for (let reads = i < 4 ? 3 : 0; reads > 0; reads--) await untilAnswered(port, "kv/a", "200 stand-in");
      const path = `kv/${port}/${method}/${i}`;
      assert.doesNotMatch(await send(port, method, path, method === "DELETE" ? "" : "1"), /^200/);
      assert.equal(received.filter((url) => url === `/v1/${path}`).length, 1, path);
    }
});

// While the fixed agent is down, another one answers its reads, but gets none of its writes.
await onBoth(async (port) => {
  await untilAnswered(port, "agent/members", "200 stand-in");
  assert.match(await send(port, "PUT", "agent/service/register", "{}"), /^50[23] /);
});
assert.ok(!received.includes("/v1/agent/service/register"));
process.exit(0);
