import assert from "node:assert/strict";
import { test } from "node:test";
import { createAgent } from "../../src/index.ts";
import { OperationalError } from "../../src/types/error.ts";
import { startTestAgent, testConfig, TestPlatform } from "./agent.ts";

const CLIENT = ["-data-dir=/data"];
const FILES = { ca_file: "ca.pem", cert_file: "cert.pem", key_file: "key.pem" };
const SERVER = ["-server", "-bootstrap-expect=1", "-data-dir=/data"];

const REFUSED: readonly [name: string, flags: readonly string[], settings: Record<string, unknown>, says: RegExp][] = [
  ["cloud auto-join", [...SERVER, "-retry-join=provider=aws tag_key=a tag_value=b"], {}, /^retry_join:/],
  [
    "cloud auto-join on the WAN",
    [...SERVER, "-retry-join-wan=provider=aws tag_key=a tag_value=b"],
    {},
    /^retry_join_wan:/,
  ],
  ["HTTPS", SERVER, { ports: { https: 8501 } }, /^ports.https:/],
  ["verifying incoming connections", SERVER, { ...FILES, verify_incoming: true }, /^tls.verify_incoming:/],
  ["verifying servers", CLIENT, { ...FILES, verify_outgoing: true }, /^tls.verify_outgoing: this platform/],
  [
    "verifying servers' names",
    CLIENT,
    { ...FILES, verify_server_hostname: true },
    /^tls.verify_server_hostname: this platform/,
  ],
  [
    "verifying servers' names for internal RPC only",
    SERVER,
    { tls: { internal_rpc: { ...FILES, verify_server_hostname: true } } },
    /^tls.verify_server_hostname:/,
  ],
  ["verify_outgoing in tls.https", SERVER, { tls: { https: { verify_outgoing: true } } }, /^tls.verify_outgoing:/],
  ["getting certificates from servers", CLIENT, { ...FILES, auto_encrypt: { tls: true } }, /cannot apply TLS/],
  [
    "getting settings from servers",
    CLIENT,
    { ...FILES, verify_outgoing: true, auto_config: { enabled: true, intro_token: "x", server_addresses: ["a"] } },
    /cannot apply TLS/,
  ],
];

const unsupported =
  (says: RegExp) =>
  (error: unknown): boolean => {
    assert.ok(error instanceof OperationalError);
    assert.equal(error.code, "unsupported");
    assert.match(error.message, says);
    return true;
  };

for (const [name, flags, settings, says] of REFUSED)
  test(`the tests' helper agent refuses the unsupported setting for ${name}`, async () => {
    await assert.rejects(startTestAgent({ flags, settings }), unsupported(says));
  });

test("the tests' helper agent refuses unsupported settings even when given bootstrap servers", async () => {
  for (const [settings, says] of [[{ ...FILES, verify_incoming: true }, /^tls.verify_incoming:/]] as const) {
    const config = testConfig({ settings });
    const made = createAgent({ config, platform: new TestPlatform({}), bootstrap: { servers: [] }, stopped: () => {} });
    await assert.rejects(made, unsupported(says));
  }
});

test("the tests' helper agent also refuses unsupported settings on a reload", async () => {
  const { running, stop } = await startTestAgent();
  try {
    const config = testConfig({ settings: { ...FILES, verify_outgoing: true } });
    assert.throws(() => running.reload(config), unsupported(/^tls.verify_outgoing:/));
  } finally {
    await stop();
  }
});
