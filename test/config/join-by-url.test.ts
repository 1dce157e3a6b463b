// Valid and invalid configurations for a client agent that joins by URL.
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildConfig } from "../../src/config/agent-config.ts";

function build(settings: Record<string, unknown>): ReturnType<typeof buildConfig> {
  const text = JSON.stringify({ data_dir: "/d", bind_addr: "10.0.0.1", ...settings });
  return buildConfig({ sources: [{ name: "a", format: "json", text }], flags: null, hostname: "h", interfaces: null });
}

test("an https URL in retry_join makes the agent a spoke agent that does not gossip", () => {
  const built = build({ retry_join: ["HTTPS://Dc.example.workers.dev/"], gateway_token: "0123456789abcdef" });
  assert.ok("config" in built, JSON.stringify(built));
  const { hubUrl, ports, gossipLan, gossipWan, timings, disableCoordinates } = built.config;
  assert.equal(hubUrl, "https://dc.example.workers.dev");
  assert.deepEqual([ports.serfLan, gossipLan.port, gossipWan, disableCoordinates], [-1, -1, null, true]);
  assert.equal(timings.antiEntropyIntervalMs, 900_000);
  assert.deepEqual(built.warnings, []);
  const plain = build({ retry_join: ["10.0.0.2"] });
  assert.equal("config" in plain && plain.config.hubUrl, "");
});

test("a retry_join URL must be a client agent's only join address, and needs https except on loopback", () => {
  const faults = (settings: Record<string, unknown>): string => {
    const built = build(settings);
    return "errors" in built ? built.errors.join("\n") : "";
  };
  for (const address of ["http://localhost:8787", "http://127.0.0.1:8787", "http://[::1]:8787"])
    assert.equal(faults({ retry_join: [address] }), "");
  assert.match(faults({ retry_join: ["http://10.0.0.1"] }), /plain http is only allowed on loopback, use https/);
  assert.match(faults({ retry_join: ["http://localhost.example.com"] }), /plain http/);
  assert.match(faults({ retry_join: ["https://a.example/x"] }), /must be https:\/\/host\[:port\]/);
  assert.match(faults({ retry_join: ["https://a.example", "10.0.0.2"] }), /must be the only address/);
  assert.match(faults({ retry_join: ["https://a.example"], server: true }), /is for clients/);
  assert.match(faults({ retry_join_wan: ["https://a.example"], server: true }), /remote_datacenters/);
});

test("an agent that joins by URL warns about settings that are missing or have no effect", () => {
  const built = build({ retry_join: ["https://a.example"], encrypt: "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=" });
  assert.ok("config" in built);
  assert.match(built.warnings.join("\n"), /encrypt has no effect/);
  assert.equal(built.config.encrypt, "");
  assert.match(built.warnings.join("\n"), /gateway_token is not set/);
});
