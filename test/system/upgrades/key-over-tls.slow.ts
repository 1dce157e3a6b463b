// Agents with a gossip key and mutual TLS beside a server of 0.8.0.
// Runner: 1 core
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { ConfiguredAgent } from "../../runtimes/node/tls/agent-process.ts";
import { temporaryDir } from "../../support/eventually.ts";
import { testAuthority } from "../../support/test-authority.ts";
import { releasedTool } from "./released.ts";

test("servers with a key and TLS work beside one of 0.8.0, and nobody logs a refusal", async (t) => {
  const { path: dir, remove } = temporaryDir();
  const old = await ConfiguredAgent.create(dir, "old", "node");
  old.tool = releasedTool();
  const current = ["node", "bun"] as const;
  const servers = [old, ...(await Promise.all(current.map((each) => ConfiguredAgent.create(dir, each, each))))];
  t.after(() => Promise.all(servers.map((server) => server.signal("SIGKILL"))).then(remove));
  const { files } = await (await testAuthority(dir)).issue("server.dc1.consul");
  const verified = { ...files, verify_incoming: true, verify_outgoing: true };
  const settings = {
    server: true,
    bootstrap_expect: servers.length,
    retry_join: servers.map(({ serfAddress }) => serfAddress),
    encrypt: randomBytes(32).toString("base64"),
    tls: { internal_rpc: verified },
  };
  for (const server of servers) server.configure(settings).start();
  for (const server of servers) await server.answers("/v1/catalog/nodes?consistent");

  for (let round = 0; round < 6; round++)
    for (const [at, writer] of servers.entries()) {
      const value = randomBytes(round % 2 === 0 ? 10 : 100_000).toString("hex");
      assert.equal((await writer.send("PUT", "/v1/kv/k", value)).text.trim(), "true");
      const reader = servers[(at + 1) % servers.length]!;
      assert.equal((await reader.send("GET", "/v1/kv/k?raw&consistent")).text, value);
    }
  for (const { log } of servers) assert.doesNotMatch(log, /encrypt` key|malformed|unknown protocol/);
});
