// Follows docs/plan-apply.md: its commands, its module and its policies.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { nodeCliIo } from "../../../runtimes/node/cli/io.ts";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { runCli } from "../../support/commands.ts";
import "../../support/environment.ts";
import { temporaryDir } from "../../support/eventually.ts";
import { firstServer, Machine } from "../init/machines.ts";

const page = readFileSync(new URL("../../../docs/plan-apply.md", import.meta.url), "utf8");
const blocks = (language) =>
  Array.from(page.matchAll(new RegExp(`^\`\`\`${language}\n([^]*?)^\`\`\`$`, "gm")), ([, text]) => text);
const io = nodeCliIo([], { version: "1.0.0", revision: "", buildDate: "" }, () => Promise.resolve(1));
const config = { acl: { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } } };

/** Returns a function that runs a line of the page, in a folder of its own. */
function typist(t, agent) {
  const { path, remove } = temporaryDir();
  t.after(remove);
  const type = async (line, token = "root") => {
    const words = line.split(" ").slice(1);
    const args = words.map((word) => (/^infra$|\.plan$/.test(word) ? join(path, word) : word));
    let said = "";
    const say = (text) => void (said += String(text));
    const env = { CONSUL_HTTP_TOKEN: token };
    const confirm = async () => true;
    const code = await runCli({
      ...io,
      args,
      env,
      fetch: agent.fetch,
      stdout: say,
      stderr: say,
      confirm,
      prompt: async () => "yes",
    });
    assert.equal(code, 0, `${line}: ${said}`);
    return said;
  };
  return { path, type };
}

test("the manual leads from a dump to an applied change, with the rights that it names", async (t) => {
  await using agent = await startTestAgent({ config });
  const { acl, kv, config: entries } = agent.client;
  await kv.put("flags/new-checkout", '{"percent": 10}');
  await entries.set({ Kind: "service-intentions", Name: "api", Sources: [{ Name: "web", Action: "allow" }] });
  const [reading, applying] = blocks("hcl");
  await acl.policy.create({ Name: "plan", Rules: reading });
  await acl.policy.create({ Name: "apply", Rules: `${applying}key_prefix "flags/" { policy = "write" }` });
  const tokenWith = async (...names) =>
    (await acl.token.create({ Policies: names.map((Name) => ({ Name })) })).SecretID;
  const reader = await tokenWith("plan");
  const writer = await tokenWith("plan", "apply");
  const { path, type } = typist(t, agent);
  for (const line of blocks("sh")[0].trim().replaceAll(/ +#.*/g, "").split("\n")) {
    const [, text, file] = /^echo '(.*)' > (.*)$/.exec(line) ?? [];
    if (file) writeFileSync(join(path, file), `${text}\n`);
    else if (line.startsWith("mkdir -p "))
      for (const folder of line.split(" ").slice(2)) mkdirSync(join(path, folder), { recursive: true });
    else await type(line, { dump: "root", apply: writer }[line.split(" ")[1]] ?? reader);
  }
  const stored = await agent.fetch("/v1/kv/flags/new-checkout?raw", { headers: { "X-Consul-Token": reader } });
  assert.equal(await stored.text(), '{"percent": 50}');
});

test("the manual's workflow plans without secrets, and applies that plan, in datacenters from init", async (t) => {
  const staging = await firstServer(t);
  const production = await firstServer(t);
  const [reading, applying] = blocks("hcl");
  const tokenFor = async (machine, name, rules) => {
    const env = { CONSUL_HTTP_TOKEN: machine.token };
    await machine.run(["acl", "policy", "create", "-name", name, "-rules", rules], { env });
    const made = await machine.run(["acl", "token", "create", "-policy-name", name, "-format=json"], { env });
    return JSON.parse(made.out).SecretID;
  };
  const writing = `${reading.replace(/(banner.*)read/, "$1write")}${applying}key_prefix "shop/" { policy = "write" }\nservice "api" { policy = "write" }`;
  const environments = {
    "production-plan": [production, await tokenFor(production, "plan", reading)],
    staging: [staging, await tokenFor(staging, "apply", writing)],
    production: [production, await tokenFor(production, "apply", writing)],
  };
  const runner = await Machine.create(t, "runner");
  mkdirSync(join(runner.dir, "infra"));
  const edit = (text) => writeFileSync(join(runner.dir, "infra/proconsul.config.ts"), text);
  const [plan, ...later] = blocks("yaml")[0]
    .split(/^ {4}environment: /m)
    .slice(1);
  const run = async (job) => {
    const [machine, CONSUL_HTTP_TOKEN] = environments[job.split("\n")[0]];
    const CONSUL_HTTP_ADDR = `https://127.0.0.1:${machine.ports.https}`;
    const CONSUL_CACERT = join(machine.configDir, "tls/agent-ca.pem");
    const values = { CONSUL_HTTP_ADDR, CONSUL_CACERT, CONSUL_HTTP_TOKEN, API_KEY: "k-123" };
    const env = Object.fromEntries(Array.from(job.matchAll(/(\w+): \$\{\{/g), ([, name]) => [name, values[name]]));
    const { code, out, err } = await runner.run(/\.bin\/proconsul (.*?)(?: >>.*)?$/m.exec(job)[1].split(" "), { env });
    assert.equal(code, 0, out + err);
    assert.doesNotMatch(out + err + readFileSync(join(runner.dir, "production.plan")), /k-123/);
    return out;
  };
  const keyIn = async (machine, key) =>
    (await machine.run(["kv", "get", key], { env: { CONSUL_HTTP_TOKEN: machine.token } })).out;

  edit(blocks("ts")[0]);
  assert.doesNotMatch(plan, /API_KEY/);
  assert.match(await run(plan), /3 to add/);
  assert.match(await run(later[0]), /Test shop[^]*Applied 3 changes/);
  edit(blocks("ts")[0].replace(': ""', ': "not reviewed"'));
  assert.match(await run(later[1]), /Applied 3 changes/);
  assert.deepEqual(
    [await keyIn(production, "shop/banner"), await keyIn(production, "shop/api-key")],
    ["\n", "k-123\n"],
  );
  for (const key of ["auth/session", "shop/carts/7"])
    await production.run(["kv", "put", key, "x"], { env: { CONSUL_HTTP_TOKEN: production.token } });
  const env = { CONSUL_HTTP_TOKEN: environments["production-plan"][1] };
  const { out: visible } = await production.run(["kv", "get", "-recurse"], { env });
  assert.deepEqual(visible.match(/^(auth|shop)\/[^:]*/gm), ["shop/banner"]);
  assert.match(await run(plan), /not reviewed[^]*0 to add, 1 to change|0 to add, 1 to change[^]*not reviewed/);
});
