// Start errors, expiry reports and the watch on certificate files.
import assert from "node:assert/strict";
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ConfigWatch } from "../../../../runtimes/node/config/watch.ts";
import { startTestAgent } from "../../../support/agent.ts";
import { DAY_MS } from "../../../support/test-authority.ts";
import { fixture, holder } from "./support.ts";

const { dir, ours, other, server, client } = await fixture();

test("each error in the TLS configuration names its setting", () => {
  const { files } = server;
  const missing = join(dir, "missing");
  const truncated = join(dir, "truncated");
  writeFileSync(truncated, ours.pem + other.pem.slice(0, 200));
  const cases: [Record<string, unknown>, RegExp, object?][] = [
    [{ ...files, cert_file: missing }, /cert_file: open .*missing: no such file/],
    [{ ...files, cert_file: files.key_file }, /cert_file .* contains no certificate/],
    [{ ...files, key_file: files.cert_file }, /key_file .* must contain a private key/],
    [{ ...files, key_file: client.files.key_file }, /key_file .* is not the key of cert_file/],
    [{ ca_file: truncated }, /ca_file .* damaged/],
    [{ ca_path: missing }, /ca_path: open/],
    [{ cert_file: files.cert_file }, /both cert_file and key_file/],
    [{ verify_outgoing: true }, /verify_outgoing needs a CA/],
    [{ ca_file: ours.file, verify_incoming: true }, /verify_incoming needs a certificate/],
    [{ ca_file: ours.file, verify_gossip: true }, /verify_gossip needs a certificate/],
    [{}, /dns_tls needs a certificate/, { ports: { dns_tls: 8853 } }],
    [
      { ...files, verify_outgoing: true },
      /forbids calls without TLS/,
      { remote_datacenters: [{ name: "b", address: "http://127.0.0.1:1" }] },
    ],
  ];
  for (const [defaults, message, more] of cases) assert.throws(() => holder(defaults, more), message);
});

test("the agent loads CAs from the ca_path directory tree, unless ca_file is set", () => {
  const path = join(dir, "roots");
  mkdirSync(join(path, "more"), { recursive: true });
  writeFileSync(join(path, "a.pem"), ours.pem);
  writeFileSync(join(path, "more/b.pem"), other.pem);
  assert.equal(holder({ ca_path: path }).state.https.roots.length, 2);
  assert.equal(holder({ ca_path: path, ca_file: ours.file }).state.https.roots.length, 1);
});

test("TLS settings are refused on a platform without TLS or files", async () => {
  for (const settings of [
    { ports: { https: 8501 } },
    server.files,
    { enable_agent_tls_for_checks: true },
    { auto_reload_config: true },
  ])
    await assert.rejects(startTestAgent({ settings }), { code: "unsupported", message: /this platform/ });
});

test("a certificate that expires within ninety days is reported in the log and by a gauge", async () => {
  const notAfterMs = Math.floor(Date.now() / 1000) * 1000 + 100 * DAY_MS;
  const { files } = await ours.issue("a", { notAfterMs });
  let nowMs = notAfterMs - 91 * DAY_MS;
  const platform = { tls: holder(files), wall: () => nowMs };
  const agent = await startTestAgent({ settings: { tls: { defaults: files } }, platform });
  const reported = async (): Promise<string[]> => {
    agent.running.reload(agent.agent.config);
    await agent.advance(1);
    return agent.platform.logs.filter(({ fields }) => fields?.file === files.cert_file).map(({ level }) => level);
  };
  assert.deepEqual(await reported(), []);
  nowMs += 60 * DAY_MS;
  assert.deepEqual(await reported(), ["info"]);
  nowMs += 2 * DAY_MS;
  assert.deepEqual(await reported(), ["info", "warn"]);
  const gauges: { Name: string; Value: number }[] = (await agent.fetch("GET", "/v1/agent/metrics")).json().Gauges;
  assert.equal(gauges.find(({ Name }) => Name.endsWith("agent.tls.cert.expiry"))?.Value, 29 * 86_400);
  assert.ok(gauges.some(({ Name }) => Name.endsWith("agent.tls.ca.expiry")));
  nowMs = notAfterMs;
  assert.deepEqual(await reported(), ["info", "warn", "error"]);
  await agent.running.stop();
});

test("the certificate file watcher reports a change once writes stop, even behind a symbolic link", () => {
  const link = join(dir, "current");
  symlinkSync(ours.file, link);
  const watch = new ConfigWatch(() => [link, dir]);
  const polls = () => [watch.poll(), watch.poll(), watch.poll()];
  writeFileSync(join(dir, "agent.log"), "x");
  assert.deepEqual(polls(), [false, false, false]);
  rmSync(link);
  symlinkSync(other.file, link);
  assert.deepEqual(polls(), [false, true, false]);
  writeFileSync(join(dir, "new.hcl"), "");
  assert.deepEqual(polls(), [false, true, false]);
});
