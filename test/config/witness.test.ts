import assert from "node:assert/strict";
import { test } from "node:test";
import { buildConfig } from "../../src/config/agent-config.ts";
import { sanitise } from "../../src/config/debug-config.ts";

const BUILD = { version: "0", versionPrerelease: "", versionMetadata: "", revision: "", buildDate: "" };
const FIXED = { server: true, bootstrap_expect: 2, data_dir: "/d", bind_addr: "10.0.0.1", node_name: "n" };
const build = (text: string, more: Record<string, unknown> = {}): ReturnType<typeof buildConfig> =>
  buildConfig({
    flags: null,
    sources: [
      { name: "a.json", format: "json", text: JSON.stringify({ ...FIXED, ...more }) },
      { name: "b.hcl", format: "hcl", text },
    ],
    hostname: "h",
    interfaces: [{ name: "e", address: "10.0.0.1", prefixBits: 8, loopback: false }],
  });

test("a witness's URL combines the Worker's address and the datacenter, and its token is hidden", () => {
  const built = build('witness { address = "HTTPS://W.example.com/" token = "secret-secret" }', { datacenter: "East" });
  assert.ok("config" in built, JSON.stringify(built));
  assert.deepEqual(built.config.witness, {
    address: "https://w.example.com/witness/east",
    token: "secret-secret",
  });
  assert.doesNotMatch(JSON.stringify(built.warnings), /no failure tolerance/);
  const shown = JSON.stringify(sanitise(built.config, BUILD));
  assert.match(shown, /"Witness":\{"Address":"https:\/\/w\.example\.com\/witness\/east"/);
  assert.doesNotMatch(shown, /secret-secret/);
});

test("two servers without a witness get a warning about zero failure tolerance", () => {
  const built = build("");
  assert.ok("config" in built, JSON.stringify(built));
  assert.equal(built.config.witness, null);
  assert.match(JSON.stringify(built.warnings), /no failure tolerance/);
});

for (const [text, wanted] of [
  ['witness { address = "w.example.com" }', /witness.address "w.example.com" must be https:\/\/host\[:port\]/],
  ['witness { address = "https://w.example.com/path" }', /must be https:\/\//],
  ['witness { address = "http://w.example.com" }', /the token would be sent unencrypted/],
  ['witness { token = "secret" }', /witness.token is set, but witness.address is not/],
  ['witness { address = "https://w.example.com" token = "a b" }', /printable ASCII/],
] as const)
  test(`the witness configuration ${text} is refused`, () => {
    const built = build(text);
    assert.ok("errors" in built, JSON.stringify(built));
    assert.match(built.errors.join(), wanted);
  });

test("a witness that has no effect causes a warning", () => {
  const text = 'witness { address = "https://w.example.com" token = "t" }';
  assert.match(JSON.stringify(build(text, { bootstrap_expect: 3 })), /with another number it is not used/);
  assert.match(JSON.stringify(build(text, { server: false, bootstrap_expect: 0 })), /no effect on a client/);
});
