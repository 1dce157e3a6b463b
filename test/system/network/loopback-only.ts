// The scene of loopback-only.node.test.ts.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../support/eventually.ts";
import { type AgentProcess, startAgentProcess } from "../../support/process.ts";
import { sceneCommand, shell } from "./namespace.ts";

const command = sceneCommand();
shell("ip addr add 10.0.0.1/32 dev lo; ip addr add 10.0.0.2/32 dev lo");

const TOKEN = "the-management-token";
const REMEDIES = /Set encrypt on every agent.+mutual TLS.+set trusted_network = true/;
const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: TOKEN } };
const config = { acl, server: true, bootstrap_expect: 1 };

async function send({ base }: AgentProcess, method: string, path: string): Promise<string> {
  const reply = await fetch(`${base}/v1/${path}`, { method, headers: { "X-Consul-Token": TOKEN } });
  return `${reply.status} ${await reply.text()}`;
}
const joinFrom = (agent: AgentProcess, host: string, other: AgentProcess): Promise<string> =>
  send(agent, "PUT", `agent/join/${host}:${other.ports["serf-lan"]}`);
const filesIn = (dir: string): string[] =>
  readdirSync(dir, { recursive: true, encoding: "utf8" })
    .map((name) => join(dir, name))
    .filter((path) => statSync(path).isFile())
    .map((path) => `${path} ${readFileSync(path, "latin1")}`);
const hasToken = ({ dir }: AgentProcess): boolean => filesIn(dir).some((file) => file.includes(TOKEN));

const everywhere = ["-bind=0.0.0.0", "-advertise=10.0.0.1"];
const server = await startAgentProcess(command, { role: "client", config, args: everywhere, token: TOKEN });
const reload = (more: object): Promise<string> => {
  writeFileSync(join(server.dir, "agent.json"), JSON.stringify({ ...config, ...more }));
  return send(server, "PUT", "agent/reload");
};
const stranger = await startAgentProcess(command, {
  role: "client",
  node: "stranger",
  args: ["-server", "-bind=10.0.0.2"],
  waits: false,
});
await eventually("the stranger listens", () => send(stranger, "GET", "status/leader").then(Boolean, () => false));

assert.match(await send(server, "PUT", "kv/a"), /^200 true/);
assert.doesNotMatch(server.log(), /OPEN TO THE NETWORK/);
const doctor = [...command.slice(1), "doctor", `-http-addr=${server.base}`, `-token=${TOKEN}`];
assert.match(
  spawnSync(command[0]!, doctor, { encoding: "utf8" }).stdout,
  /lets no other machine join: first set encrypt/,
);
assert.match(await joinFrom(stranger, "10.0.0.1", server), REMEDIES);
assert.match(await joinFrom(server, "10.0.0.2", stranger), REMEDIES);
assert.doesNotMatch(await send(server, "GET", "agent/members"), /stranger/);

// Over loopback it becomes a member, as if a client agent on this machine had told of it. The leader does not call it.
assert.match(await joinFrom(stranger, "127.0.0.1", server), /^200/);
await eventually("it counts as failed", async () => /"Status":\s*4/.test(await send(server, "GET", "agent/members")));
assert.doesNotMatch(await send(server, "GET", "operator/raft/configuration"), /stranger/);
assert.ok(!hasToken(stranger));

assert.match(await reload({ trusted_network: true }), /^200/);
assert.match(await joinFrom(stranger, "10.0.0.1", server), /^200/);
await eventually("it gets the data", () => hasToken(stranger));
assert.match(await reload({}), /need a restart/);
const data = join(server.dir, "data");
await eventually("the member is saved", () =>
  readFileSync(join(data, "serf%2Flocal.snapshot"), "utf8").includes("stranger"),
);

await server.kill();
const before = filesIn(data);
for (const words of [["agent", "-config-file"], ["validate"]]) {
  const file = join(server.dir, "agent.json");
  writeFileSync(file, JSON.stringify({ ...config, node_name: "n1", data_dir: data, advertise_addr: "10.0.0.1" }));
  const { status, stderr } = spawnSync(command[0]!, [...command.slice(1), ...words, file], { encoding: "utf8" });
  assert.equal(status, 1, stderr);
  assert.match(stderr, /needs other machines \(it has worked with stranger at 10\.0\.0\.2:/);
  assert.match(stderr, REMEDIES);
}
assert.deepEqual(filesIn(data), before);
await Promise.all([server.stop(), stranger.stop()]);
