// Follows docs/plan-apply.md: its commands, its module and its policies.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { nodeCliIo } from "../../../runtimes/node/cli-io.ts";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { runCli } from "../../support/commands.ts";
import "../../support/environment.ts";
import { temporaryDir } from "../../support/eventually.ts";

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
    const env = { CONSUL_HTTP_TOKEN: token, API_KEY: "k-123" };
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
  const [reader, writer] = [await tokenWith("plan"), await tokenWith("plan", "apply")];
  const { path, type } = typist(t, agent);
  for (const line of blocks("sh")[0].trim().replaceAll(/ +#.*/g, "").split("\n")) {
    const [, text, file] = /^echo '(.*)' > (.*)$/.exec(line) ?? [];
    if (file) writeFileSync(join(path, file), `${text}\n`);
    else if (line.startsWith("mkdir -p "))
      for (const folder of line.split(" ").slice(2)) mkdirSync(join(path, folder), { recursive: true });
    else await type(line, line.startsWith("proconsul apply") ? writer : reader);
  }
  const stored = await agent.fetch("/v1/kv/flags/new-checkout?raw", { headers: { "X-Consul-Token": reader } });
  assert.equal(await stored.text(), '{"percent": 50}');
});

test("the manual's workflow applies the manual's module", async (t) => {
  const lines = Array.from(blocks("yaml")[0].matchAll(/\.bin\/(proconsul .*?)(?: >>.*)?$/gm), ([, line]) => line);
  const said = [];
  for (const line of lines) {
    await using agent = await startTestAgent();
    const { path, type } = typist(t, agent);
    mkdirSync(join(path, "infra"));
    writeFileSync(join(path, "infra/proconsul.config.ts"), blocks("ts")[0]);
    said.push(await type(line, ""));
  }
  assert.deepEqual(
    said.map((text) => [/Applied 3 changes/.test(text), text.includes("Test shop"), text.includes("k-123")]),
    [
      [false, false, false],
      [true, true, false],
      [true, false, false],
    ],
  );
});
