// SIGHUP reloads the configuration. If it is invalid, the agent logs the errors and keeps running.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { eventually, HUNG_MS } from "../../support/eventually.ts";
import { childEnvironment, startAgentProcess, toolCommand } from "../../support/process.ts";

test(
  "a reload with invalid files keeps the agent running, and logs each warning once",
  { timeout: HUNG_MS },
  async () => {
    const encrypt = Buffer.alloc(32, 1).toString("base64");
    const agent = await startAgentProcess(toolCommand("node"), { config: { encrypt } });
    const reload = async (config: object, says: RegExp): Promise<void> => {
      const from = agent.log().length;
      writeFileSync(join(agent.dir, "agent.json"), JSON.stringify({ encrypt, ...config }));
      process.kill(agent.pid as number, "SIGHUP");
      const logged = (): string => agent.log().slice(from);
      await eventually(
        () => `the log says ${says}\n${logged()}`,
        () => says.test(logged()),
      );
    };
    try {
      await reload(
        { remote_datacenters: [{ name: "edge", address: "nonsense" }] },
        /Reloading the configuration failed: /,
      );
      await reload(
        { services: [{ name: "web", check: { args: ["true"], interval: "10s" } }] },
        /Reloading the configuration failed: .*Scripts are disabled/,
      );
      const edge = { name: "edge", address: "http://127.0.0.1:1" };
      const warning = /\[WARN\].*remote_datacenters: .*"edge" goes in the clear/g;
      await reload({ remote_datacenters: [edge] }, /goes in the clear/);
      await reload({ remote_datacenters: [edge, { ...edge, name: "other" }] }, /to "other" goes in the clear/);
      assert.equal(agent.log().match(warning)?.length, 1);
      assert.equal((await fetch(`${agent.base}/v1/status/leader`)).status, 200);
    } finally {
      await agent.stop();
    }
  },
);

test("a reload that leaves a protection off is no success, but applies the rest", { timeout: HUNG_MS }, async (t) => {
  const agent = await startAgentProcess(toolCommand("node"));
  t.after(() => agent.stop());
  const reload = async (config: object): Promise<string> => {
    writeFileSync(join(agent.dir, "agent.json"), JSON.stringify(config));
    const reply = await fetch(`${agent.base}/v1/agent/reload`, { method: "PUT" });
    return `${reply.status} ${await reply.text()}`;
  };
  assert.match(
    await reload({ acl: { enabled: true, default_policy: "deny" }, node_meta: { rack: "b" } }),
    /^500 a reload cannot change acl.default_policy, acl.enabled: restart the agent/,
  );
  assert.equal((await (await fetch(`${agent.base}/v1/agent/self`)).json()).Meta.rack, "b");
  assert.match(await reload({ encrypt: Buffer.alloc(32, 1).toString("base64") }), /^500 .+ change encrypt:/);
  assert.match(await reload({ http_config: { block_endpoints: ["/v1/kv"] } }), /^500 .+block_endpoints/);
  assert.equal(await reload({ max_query_time: "1m" }), "200 ");
});

for (const way of ["the command", "SIGHUP", "auto_reload_config"])
  test(`a reload by ${way} fails for a protection, and doctor reports it`, { timeout: HUNG_MS }, async (t) => {
    const config = { enable_script_checks: true, auto_reload_config: way === "auto_reload_config" };
    const agent = await startAgentProcess(toolCommand("node"), { config });
    t.after(() => agent.stop());
    const [program, ...words] = toolCommand("node");
    const run = (...more: string[]) =>
      spawnSync(program!, [...words, ...more, `-http-addr=${agent.base}`], {
        encoding: "utf8",
        env: childEnvironment(),
      });
    const write = (more: object) =>
      writeFileSync(join(agent.dir, "agent.json"), JSON.stringify({ ...config, ...more }));
    const findings = (): { Problem: string }[] =>
      JSON.parse(run("doctor", "-format=json").stdout).Findings.filter(
        ({ Check }: { Check: string }) => Check === "pending-restart",
      );
    const names = "default_intention_policy, enable_script_checks, journal.exclude";
    write({ enable_script_checks: false, default_intention_policy: "deny", journal: { exclude: ["secret/"] } });
    if (way === "SIGHUP") process.kill(agent.pid as number, "SIGHUP");
    if (way === "the command") {
      const { status, stderr } = run("reload");
      assert.equal(status, 1);
      assert.ok(stderr.includes(`cannot change ${names}: restart`), stderr);
    }
    const error = new RegExp(`\\[ERROR\\].*Reloading the configuration failed.*cannot change ${names}: restart`);
    await eventually(agent.log, () => error.test(agent.log()));
    assert.ok(findings()[0]?.Problem.includes(names));
    write({});
    assert.equal(run("reload").status, 0);
    assert.deepEqual(findings(), []);
  });

test("a reload applies a new connection limit per client", { timeout: HUNG_MS }, async () => {
  const agent = await startAgentProcess(toolCommand("node"));
  try {
    writeFileSync(join(agent.dir, "agent.json"), JSON.stringify({ limits: { http_max_conns_per_client: 1 } }));
    assert.equal((await fetch(`${agent.base}/v1/agent/reload`, { method: "PUT" })).status, 200);
    const replies = await Promise.all([1, 2, 3].map(() => fetch(`${agent.base}/v1/status/leader`)));
    assert.ok(replies.some(({ status }) => status === 429));
  } finally {
    await agent.stop();
  }
});

test("the agent describes itself with the reloaded node_meta", { timeout: HUNG_MS }, async () => {
  const agent = await startAgentProcess(toolCommand("node"), { config: { node_meta: { rack: "a" } } });
  try {
    writeFileSync(join(agent.dir, "agent.json"), JSON.stringify({ node_meta: { rack: "b" } }));
    assert.equal((await fetch(`${agent.base}/v1/agent/reload`, { method: "PUT" })).status, 200);
    const self = await (await fetch(`${agent.base}/v1/agent/self`)).text();
    assert.equal(JSON.parse(self).Meta.rack, "b");
  } finally {
    await agent.stop();
  }
});
