// The image's entry point, with what people bring from Consul's image and from our earlier one.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { whyNoNetwork } from "../clusters/network.ts";
import { releasedTool } from "../upgrades/released.ts";
import { type Container, Engine, type Options } from "./image.ts";

const OPTIONS = { skip: whyNoNetwork() ?? false, timeout: 600_000 };
const SERVER = "agent -server -bootstrap-expect=1";
const NODE_ID = "11111111-2222-3333-4444-555555555555";

const self = async ({ address }: Container) => (await fetch(`http://${address}:8500/v1/agent/self`)).json();
const hasData = (dir: string): boolean => fs.existsSync(join(dir, "raft/0000000001.log"));
const listingOf = (dir: string): string =>
  execFileSync("find", [dir, "-printf", "%p %U %G %m %s %T@\n"], { encoding: "utf8" });

/** The released command, in a folder that user 8500 can read. */
function released(engine: Engine): string {
  const dir = engine.volume();
  execFileSync("install", ["-m644", "-t", dir, releasedTool(), join(dirname(releasedTool()), "module.mjs")]);
  return join(dir, "cli.mjs");
}

test("the variables and folders of Consul's image apply, and signals arrive", OPTIONS, async (t) => {
  const engine = new Engine(t, ["box"]);
  const data = engine.volume();
  const files = { "a.hcl": 'node_meta { file = "a" }', "local.json": '{"node_meta": {"outdated": "yes"}}' };
  const config = engine.volume(files, "100:1000");
  const env = {
    CONSUL_BIND_INTERFACE: "lo",
    CONSUL_CLIENT_INTERFACE: "eth0",
    CONSUL_LOCAL_CONFIG: '{"datacenter": "local", "leave_on_terminate": true}',
    CONSUL_DATA_DIR: "/data",
    CONSUL_CONFIG_DIR: "/config",
    CONSUL_ALLOW_PRIVILEGED_PORTS: "",
  };
  const command = [...SERVER.split(" "), "-dns-port", "53", "-node-meta", "flag:two words"];
  const agent = await engine.run({ command, env, volumes: { "/data": data, "/config:ro": config } }).started();
  const { Config, Member, Meta } = await self(agent);
  assert.deepEqual(
    [Config.Datacenter, Member.Addr, agent.user, hasData(data)],
    ["local", "127.0.0.1", "100:1000", true],
  );
  assert.deepEqual([Meta.file, Meta.flag, Meta.outdated], ["a", "two words", undefined]);
  assert.doesNotMatch(agent.log, /CONSUL_|is ignored/);
  fs.writeFileSync(join(config, "a.hcl"), 'node_meta { file = "b" }');
  process.kill(agent.pid, "SIGHUP");
  const nodes = async () => (await fetch(`http://${agent.address}:8500/v1/catalog/nodes`)).text();
  await eventually("the reload", async () => /"file": ?"b"/.test(await nodes()));
  assert.equal(await agent.stop(), 0);

  const wrong = engine.run({ command: SERVER, env: { CONSUL_BIND_INTERFACE: "eth7" } });
  assert.equal(await wrong.ended, 1);
  assert.match(wrong.log, /CONSUL_BIND_INTERFACE names "eth7".*one of these: eth0 lo/);
});

test("a configured data_dir on a volume keeps the data, though the command names no file", OPTIONS, async (t) => {
  const engine = new Engine(t, ["box"]);
  const data = engine.volume({}, "100:1000");
  const volumes = { "/data": data, "/consul/config": engine.volume({ "a.hcl": 'data_dir = "/data"' }, "100:1000") };
  const agent = await engine.run({ command: SERVER, volumes }).started();
  await agent.untilWorks("consul kv put colour red");
  assert.ok(hasData(data));
});

test("the first word is a flag, a command, the program's name or another program", OPTIONS, async (t) => {
  const engine = new Engine(t, ["box"]);
  const rows: [Options["command"], number, RegExp][] = [
    ["--version", 0, /^Proconsul v/],
    ["version", 0, /^Proconsul v/],
    ["consul version", 0, /^Proconsul v/],
    ["join -h", 0, /^Usage: proconsul join/],
    ["membres", 127, /members/],
    [["sh", "-c", "id -u; consul version; exit 3"], 3, /^0\nProconsul v/],
    ["/bin/echo agent", 0, /^agent\n$/],
  ];
  for (const [command, code, output] of rows) {
    const container = engine.run({ command: command! });
    assert.equal(await container.ended, code, container.log);
    assert.match(container.log, output);
  }
  const plain = await engine.run({}).started();
  assert.equal((await self(plain)).DebugConfig.DevMode, true);
  assert.equal(await plain.exec("find /consul/data -type f"), "");
});

test("with an invitation or a secret, even an empty one, no command starts a development agent", OPTIONS, async (t) => {
  const engine = new Engine(t, ["box"]);
  for (const name of ["PROCONSUL_INVITATION", "PROCONSUL_SECRET", "PROCONSUL_SECRET_FILE"])
    for (const options of [{}, { user: 8500 }, { command: "agent -dev" }]) {
      const container = engine.run({ ...options, env: { [name]: "" } });
      assert.equal(await container.ended, 1, container.log);
      assert.match(container.log, new RegExp(name));
      if (!("command" in options)) assert.doesNotMatch(container.log, /-dev/);
    }
});

test("the default agent keeps its services, and shares no data with a real agent on its volume", OPTIONS, async (t) => {
  const engine = new Engine(t, ["box", "other"]);
  const data = engine.volume();
  const volumes = { "/consul/data": data };
  /** Returns the services that an agent starts with, and registers one more. */
  const visit = async (options: Options, Name: string, warning?: RegExp): Promise<string[]> => {
    const agent = await engine.run(options).started();
    const api = `http://${agent.address}:8500/v1`;
    const found = Object.keys(await (await fetch(`${api}/agent/services`)).json());
    const body = JSON.stringify({ Name, Check: { TTL: "1h" } });
    assert.equal((await fetch(`${api}/agent/service/register`, { method: "PUT", body })).status, 200);
    await fetch(`${api}/agent/check/pass/service:${Name}`, { method: "PUT" });
    for (const name of found)
      await eventually(name, async () => /"passing"/.test(await (await fetch(`${api}/health/checks/${name}`)).text()));
    await agent.stop();
    if (warning) assert.match(agent.log, warning);
    return found;
  };
  assert.deepEqual(await visit({ volumes }, "web"), []);
  assert.equal(fs.statSync(data).uid, 0);
  assert.deepEqual(await visit({ volumes, hostname: "other", place: 1 }, "db"), ["web"]);
  assert.deepEqual(await visit({ volumes: { "/consul/data:ro": data } }, "lost", /is not writable/), []);
  const real = { volumes, command: `${SERVER} -client=0.0.0.0` };
  assert.deepEqual(await visit(real, "real"), []);
  const before = listingOf(data);
  assert.deepEqual(await visit({ volumes, env: { CONSUL_UID: "1234" } }, "lost", /data of another agent/), []);
  assert.equal(listingOf(data), before);
  assert.deepEqual(await visit(real, "more"), ["real"]);
});

test("init takes a volume of the default agent, which then leaves it alone", OPTIONS, async (t) => {
  const engine = new Engine(t, ["box"]);
  const data = engine.volume();
  const volumes = { "/consul/data": data };
  await (await engine.run({ volumes }).started()).stop();
  const init = engine.run({ volumes, command: "init -data-dir=/consul/data -config-dir=/consul/config" });
  assert.equal(await init.ended, 0, init.log);
  const before = listingOf(data);
  const agent = await engine.run({ volumes }).started();
  await agent.untilWorks("consul services register -name=web");
  assert.equal(listingOf(data), before);
});

test("the agent runs as the user that can read its volumes, or as the one that is named", OPTIONS, async (t) => {
  const engine = new Engine(t, ["box"]);
  const data = engine.volume();
  const rows: [Options, string][] = [
    [{ env: { CONSUL_DISABLE_PERM_MGMT: "" }, volumes: { "/consul/data": data } }, "0:0"],
    [{ env: { CONSUL_UID: "1234", CONSUL_GID: "99" }, volumes: { "/consul/data": data } }, "1234:99"],
    [{ volumes: { "/consul/data": data } }, "1234:99"],
    [{ volumes: { "/var/lib/proconsul": engine.volume() } }, "8500:8500"],
    [{ user: 8500 }, "8500:8500"],
  ];
  for (const [options, user] of rows) {
    const agent = await engine.run({ command: SERVER, ...options }).started();
    assert.equal(agent.user, user);
    await agent.stop();
    for (const volume of Object.values(options.volumes ?? {})) assert.ok(hasData(volume));
  }
});

test("volumes of the released image keep working, and the two versions never share one", OPTIONS, async (t) => {
  const engine = new Engine(t, ["box", "other"]);
  const settings = "server = true bootstrap_expect = 1";
  const rows = [
    { data: "/var/lib/proconsul", config: "/etc/proconsul.d", hcl: settings, now: [] },
    { data: "/data", config: "/config", hcl: `${settings} data_dir = "/data/agent"`, now: "agent -config-dir /config" },
  ];
  for (const { data, config, hcl, now } of rows) {
    const volumes = {
      [data]: engine.volume({}, "8500:8500"),
      [`${config}:ro`]: engine.volume({ "a.hcl": hcl }, "8500:8500"),
    };
    const command = now.length > 0 ? now : `agent -config-dir=${config} -data-dir=${data}`;
    const earlier = { volumes, command, released: released(engine) };
    const refused = async (options: Options): Promise<void> => {
      const second = engine.run({ ...options, place: 1, hostname: "other" });
      assert.equal(await second.ended, 1, second.log);
      assert.match(second.log, /is in use by process 1 on box/);
    };
    const old = await engine.run(earlier).started();
    await old.untilWorks("consul kv put colour red");
    await refused({ volumes, command: now });
    await old.stop();
    const agent = await engine.run({ volumes, command: now }).started();
    assert.deepEqual([await agent.untilWorks("consul kv get colour"), agent.user], ["red", "8500:8500"]);
    await agent.untilWorks("proconsul snapshot save file.snap");
    assert.equal(await agent.exec("stat -c %u /var/lib/proconsul/file.snap"), "8500");
    await refused(earlier);
    await agent.stop();
  }
});

test("after a kill, the next container does not wait for the lock file to age", OPTIONS, async (t) => {
  const engine = new Engine(t, ["box", "other"]);
  const data = engine.volume();
  const options = { command: "agent -node=one", volumes: { "/consul/data": data } };
  const first = await engine.run(options).started();
  const second = engine.run({ ...options, place: 1, hostname: "other" });
  assert.equal(await second.ended, 1);
  assert.match(second.log, /is in use by process 1 on box/);
  await first.stop("SIGKILL");
  // These touches would make an agent that goes by the file's age refuse.
  const touches = setInterval(() => fs.utimes(join(data, "agent.lock.1"), new Date(), new Date(), () => {}), 20);
  await engine
    .run({ ...options, hostname: "other" })
    .started()
    .finally(() => clearInterval(touches));
});

test("a volume with Consul's data is left as it is, and the advice works", OPTIONS, async (t) => {
  const engine = new Engine(t, ["box"]);
  const files = { "node-id": NODE_ID, "serf/local.snapshot": "clock: 1\n", "raft/raft.db": "Consul's log" };
  const consuls = engine.volume(files, "100:1000");
  const before = listingOf(consuls);
  let advice = "";
  for (const command of [["sh", "-c", `consul ${SERVER} -data-dir=/consul/data`], SERVER]) {
    const refused = engine.run({ command, volumes: { "/consul/data": consuls } });
    assert.equal(await refused.ended, 1);
    assert.match(refused.log, /holds the data of a Consul agent[^]*snapshot save/);
    advice = /add (.*) to the command/.exec(refused.log)![1]!;
  }
  const volumes = { "/consul/data": consuls, "/var/lib/proconsul": engine.volume({}, "8500:8500") };
  const agent = await engine.run({ command: `${SERVER} -client=0.0.0.0 ${advice}`, volumes }).started();
  assert.equal((await self(agent)).Config.NodeID, NODE_ID);
  assert.equal(listingOf(consuls), before);
});
