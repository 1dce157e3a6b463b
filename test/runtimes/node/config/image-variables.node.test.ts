// The variables of Consul's container image, in our image's environment and outside it.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readConfig } from "../../../../runtimes/node/config/files.ts";
import { imageDataDir } from "../../../../runtimes/node/config/image-data-dir.ts";
import { imageWarnings, withLocalConfig } from "../../../../runtimes/node/config/image-variables.ts";
import { type AgentFlags, parseAgentFlags } from "../../../../src/config/agent-flags.ts";
import { eventually, temporaryDir } from "../../../support/eventually.ts";
import { startAgentProcess, toolCommand } from "../../../support/process.ts";

const flagsOf = (...words: string[]) => parseAgentFlags(words) as AgentFlags;

test("the image applies CONSUL_LOCAL_CONFIG, also after a reload, and the bare command warns", async (t) => {
  const root = "the-management-token";
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: root } };
  const file = readFileSync(new URL("../../../../packaging/Containerfile", import.meta.url), "utf8");
  const ofImage = [...file.matchAll(/^ENV (\S+)$/gm)].map(([, variable]) => variable!);
  const start = async (variables: string[]) => {
    const local = `CONSUL_LOCAL_CONFIG=${JSON.stringify({ acl, node_meta: { from: "variable" } })}`;
    const agent = await startAgentProcess(["env", local, ...variables, ...toolCommand("node")], { token: root });
    t.after(() => agent.stop());
    return agent;
  };
  const [image, bare] = await Promise.all([start(ofImage), start([])]);
  assert.equal((await fetch(`${image.base}/v1/kv/a`, { method: "PUT" })).status, 403);
  assert.equal((await fetch(`${image.base}/v1/agent/reload?token=${root}`, { method: "PUT" })).status, 200);
  assert.equal((await (await fetch(`${image.base}/v1/agent/self?token=${root}`)).json()).Meta.from, "variable");
  await eventually("the warning", () => /WARN.*CONSUL_LOCAL_CONFIG is ignored/.test(bare.log()));
  assert.doesNotMatch(image.log(), /CONSUL_LOCAL_CONFIG/);
  assert.ok(!bare.log().includes(root));
});

test("it counts as local.json among the image's files, and an error names it", (t) => {
  const dir = temporaryDir();
  t.after(() => dir.remove());
  writeFileSync(join(dir.path, "a.hcl"), 'datacenter = "early" node_name = "early"');
  writeFileSync(join(dir.path, "z.hcl"), 'node_name = "late"');
  const read = (CONSUL_LOCAL_CONFIG: string) =>
    readConfig(
      withLocalConfig(flagsOf("-dev", `-config-dir=${dir.path}/`), {
        CONSUL_LOCAL_CONFIG,
        PROCONSUL_IMAGE_CONFIG_DIR: dir.path,
      }),
    );
  const result = read('{"datacenter":"local","node_name":"local"}');
  assert.deepEqual("config" in result && [result.config.datacenter, result.config.nodeName], ["local", "late"]);
  assert.match(JSON.stringify(read("{")), /"errors":.*CONSUL_LOCAL_CONFIG/);
});

test("what else Consul's image would read gets a warning, unless its flag is given", () => {
  const env = { CONSUL_BIND_INTERFACE: "eth0", PROCONSUL_IMAGE_CONFIG_DIR: "/etc/proconsul.d" };
  const named = (...words: string[]) =>
    imageWarnings(flagsOf(...words), env, () => true).map((line) => line.split(" ")[0]);
  assert.deepEqual(named(), ["CONSUL_BIND_INTERFACE", "/consul/config"]);
  assert.deepEqual(named("-bind=10.0.0.1", "-config-dir=/etc/proconsul.d"), ["/consul/config"]);
  assert.deepEqual(named("-bind=10.0.0.1", "-config-dir=/consul/config"), []);
});

test("a data_dir in the image's own config folders is used if it is on a volume", (t) => {
  const own = temporaryDir();
  const image = temporaryDir();
  t.after(() => [own, image].map((dir) => dir.remove()));
  const dataDir = join(own.path, "agent");
  const dirWith = (mounts: string) =>
    imageDataDir(
      flagsOf("-bind=127.0.0.1", `-hcl=data_dir = "${dataDir}"`),
      { PROCONSUL_IMAGE_DATA_DIR: image.path, PROCONSUL_IMAGE_MOUNTS: `/etc/hosts\n${mounts}` },
      readConfig,
    );
  assert.deepEqual([own.path, dataDir, `${own.path}/age`].map(dirWith), [dataDir, dataDir, image.path]);
  writeFileSync(join(image.path, "node-id"), "");
  assert.equal(dirWith(own.path), image.path);
});

test("a configured data_dir is used if it has data, or if the image's folder is not the user's choice", (t) => {
  const own = temporaryDir();
  const image = temporaryDir();
  t.after(() => [own, image].map((dir) => dir.remove()));
  const chosen = { PROCONSUL_IMAGE_DATA_IS_CHOSEN: "1" };
  const configured = `-hcl=data_dir = "${own.path}"`;
  const dirWith = (env: object, ...words: string[]) =>
    imageDataDir(flagsOf("-bind=127.0.0.1", ...words), { PROCONSUL_IMAGE_DATA_DIR: image.path, ...env }, readConfig);
  assert.deepEqual(
    [dirWith({}), dirWith({}, configured), dirWith(chosen, configured)],
    [image.path, own.path, image.path],
  );
  assert.deepEqual([dirWith({}, "-dev"), dirWith({}, "-data-dir=/given")], [null, null]);
  writeFileSync(join(image.path, "node-id"), "");
  assert.equal(dirWith({}, configured), image.path);
  writeFileSync(join(own.path, "agent.lock.1"), "");
  assert.equal(dirWith(chosen, configured), own.path);
});
