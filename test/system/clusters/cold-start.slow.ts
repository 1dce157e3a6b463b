// A power cut, after which only one of three servers starts. It must not pass its empty store off as the state.
// Runner: every change
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { eventually, startAgentProcess, toolCommand } from "../../support/process.ts";
import { GroupProcesses, type ServerProcess } from "./group.ts";
import { runTool } from "./tool.ts";

const ROOT = "11111111-2222-3333-4444-555555555555";
const SETTINGS = `performance { rpc_hold_timeout = "1s" }
  acl { enabled = true default_policy = "deny" tokens { initial_management = "${ROOT}" agent = "${ROOT}" dns = "${ROOT}" } }`;
const WEB = JSON.stringify({ Node: "n", Address: "10.9.9.9", Service: { Service: "web", Port: 80 } });

async function ask(base: string, line: string, body?: string, token: string = ROOT): Promise<string> {
  const [method = "", path] = line.split(" ");
  const response = await fetch(`${base}/v1/${path}`, {
    method,
    headers: { "x-consul-token": token },
    ...(body && { body }),
  });
  return `${response.status} ${await response.text()}`;
}

test(
  "the only restarted server of three refuses stale reads after a power cut, and supports quorum recovery",
  { timeout: HUNG_MS },
  async (t) => {
    const group = await GroupProcesses.start(["node", "bun", "deno"], { raftMultiplier: 2, words: ["-hcl", SETTINGS] });
    t.after(() => group.stop());
    const lone = group.servers[0] as ServerProcess;
    const client = await startAgentProcess(toolCommand("node"), {
      role: "client",
      token: ROOT,
      args: [`-retry-join=${lone.serfAddress}`, "-hcl", SETTINGS],
    });
    t.after(() => client.stop());
    const dns = new Resolver({ timeout: 10_000, tries: 1 });
    dns.setServers([`127.0.0.1:${client.ports.dns}`]);
    await eventually("a write", async () => (await ask(client.base, "PUT catalog/register", WEB)) === "200 true");
    await ask(lone.base, "PUT kv/a", "1");
    const made = await ask(lone.base, "PUT acl/token", JSON.stringify({ Policies: [{ Name: "global-management" }] }));
    const { AccessorID, SecretID } = JSON.parse(made.slice(4)) as { AccessorID: string; SecretID: string };
    assert.equal(await ask(lone.base, `DELETE acl/token/${AccessorID}`), "200 true");
    assert.equal(await ask(lone.base, "GET kv/a?raw"), "200 1");
    assert.match(await ask(client.base, "GET health/service/web?cached"), /^200 .*10\.9\.9\.9/s);
    assert.deepEqual(await dns.resolve4("web.service.consul"), ["10.9.9.9"]);

    await group.stop(true);
    lone.start();
    await eventually("it listens", async () => (await ask(lone.base, "GET status/leader").catch(String)) === '200 ""');
    const reads = [
      "health/service/web?stale",
      "catalog/services?stale",
      "kv/a?stale",
      "kv/a?stale&at=5",
      "snapshot?stale",
    ];
    reads.push("watch/kv/a?stale", "catalog/nodes?cached");
    await Promise.all(
      reads.flatMap((read) => [
        ask(lone.base, `GET ${read}`).then((said) => assert.equal(said, "500 No cluster leader", read)),
        ask(client.base, `GET ${read}`).then((said) =>
          assert.match(said, /^500 No (cluster leader|known Consul servers)/, read),
        ),
      ]),
    );
    await assert.rejects(dns.resolve4("web.service.consul"), { code: "ESERVFAIL" });
    assert.match(await ask(client.base, "GET health/service/web?cached"), /^200 .*10\.9\.9\.9/s);
    assert.equal(await ask(lone.base, "GET kv/a?stale", undefined, SecretID), "500 No cluster leader");

    await assert.rejects(
      runTool(lone, "operator", "raft", "recover", `-token=${SecretID}`),
      /acl\.tokens\.initial_management/,
    );
    assert.match(await runTool(lone, "operator", "raft", "list-peers", "-stale", `-token=${ROOT}`), /s1/);
    assert.match(await runTool(lone, "operator", "raft", "recover", `-token=${ROOT}`), /leads/);
    await group.leader([lone]);
    assert.equal(await ask(lone.base, "GET kv/a?stale&raw"), "200 1");
    assert.equal(await ask(lone.base, "GET kv/a?stale", undefined, SecretID), "403 ACL not found");
  },
);
