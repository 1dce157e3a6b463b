import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { temporaryDir } from "../../support/eventually.ts";

const ACL = { acl: { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } } };

async function withFolder(files, use) {
  const { path, remove } = temporaryDir();
  const folder = join(path, "my infra");
  try {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      writeFileSync(join(folder, name), text);
    }
    await use(folder);
  } finally {
    remove();
  }
}

const valueOf = async (agent, key) => (await agent.fetch(`/v1/kv/${key}?raw`)).text();

test("a test agent starts with a folder's settings, as one environment sees them", () =>
  withFolder(
    {
      "keys/flags/on": "false\n",
      "env/staging/keys/flags/on": "true\n",
      "config/a.hcl": 'Kind = "service-splitter"\nName = "api"\nSplits = [{ Weight = 100 }]',
      "config/b.hcl": 'Kind = "service-defaults"\nName = "api"\nProtocol = "http"',
      "services/api.hcl": 'URL = "https://api.invalid"',
      "proconsul.config.mjs": 'export default (env) => ({ keys: { env, path: { from_env: "PATH" } } });',
    },
    async (folder) => {
      const fetch = () => new Response("ok");
      await using plain = await startTestAgent({ folder, fetch });
      await using staging = await startTestAgent({ folder: pathToFileURL(folder), env: "staging", fetch });
      assert.deepEqual([await valueOf(plain, "flags/on"), await valueOf(staging, "flags/on")], ["false", "true"]);
      assert.deepEqual([await valueOf(staging, "env"), await valueOf(plain, "path")], ["staging", process.env.PATH]);
      assert.equal((await plain.client.config.get("service-splitter", "api")).value.Splits[0].Weight, 100);
      await plain.settled();
      assert.equal((await plain.client.discover("api").ready()).value.length, 1);
    },
  ));

test("a test agent gives one error for all wrong files of a folder", async () => {
  await withFolder(
    { "config/a.hcl": 'Kind = "service-spliter"\nName = "a"', "queries/b.json": "{" },
    async (folder) => {
      await assert.rejects(startTestAgent({ folder }), /a\.hcl:1: .*service-spliter[^]*b\.json:1: /);
      await assert.rejects(startTestAgent({ folder, env: "prod" }), /unknown environment "prod"/);
      await assert.rejects(startTestAgent({ folder: join(folder, "none") }), /no such folder/);
    },
  );
  const tcpSplit = 'Kind = "service-splitter"\nName = "api"\nSplits = [{ Weight = 100 }]';
  await withFolder({ "config/a.hcl": tcpSplit }, (folder) =>
    assert.rejects(startTestAgent({ folder }), /a\.hcl:1: .*protocol/),
  );
  await assert.rejects(startTestAgent({ env: "staging" }), /environment of `folder`/);
});

test("a folder with ACL records needs a test agent with a management token, and the error says so", () =>
  withFolder({ "acl/policies/shop.hcl": 'key_prefix "shop/" { policy = "read" }' }, async (folder) => {
    for (const config of [{}, { acl: { enabled: true, default_policy: "deny" } }])
      await assert.rejects(startTestAgent({ folder, config }), /the agent needs .*initial_management/);
    await using agent = await startTestAgent({ folder, config: ACL });
    assert.match((await agent.client.acl.policy.readByName("shop")).value.Rules, /"shop\/"/);
  }));
