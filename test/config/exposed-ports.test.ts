// The warning of an agent whose ports are open to the network.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { AgentConfig } from "../../src/config/config-types.ts";
import { exposureOf } from "../../src/config/exposed-ports.ts";
import { exposureWarning } from "../../src/config/start-hints-and-warnings.ts";
import { testConfig } from "../support/agent.ts";

const DENY = '-hcl=acl { enabled = true, default_policy = "deny" }';
const TRUSTED = "-hcl=trusted_network = true";
const SERVER = ["-server", "-bind=10.0.0.1"];
const configOf = (...flags: string[]): AgentConfig => testConfig({ flags: ["-data-dir=x", ...flags] });
const tls = (rpc: string): string =>
  `-hcl=tls { defaults { ca_file = "a", cert_file = "b", key_file = "c" } internal_rpc { ${rpc} } }`;

test("the API is reported as exposed on a non-loopback address unless ACLs deny by default", () => {
  const api = (...flags: string[]) => exposureOf(configOf(...flags), false).API;
  assert.deepEqual(api(), []);
  assert.deepEqual(api("-client=0.0.0.0"), ["0.0.0.0"]);
  assert.deepEqual(api("-client=0.0.0.0", "-hcl=acl { enabled = true }"), ["0.0.0.0"]);
  assert.deepEqual(api("-client=0.0.0.0", DENY), []);
});

test("gossip and RPC ports are reported as exposed unless they require a key or certificate", () => {
  const agents = (hasKey: boolean, ...flags: string[]) => exposureOf(configOf(...flags), hasKey).Agents;
  assert.deepEqual(agents(false, "-server"), []);
  assert.deepEqual(agents(false, "-server", "-serf-wan-bind=10.0.0.2"), ["10.0.0.2"]);
  assert.deepEqual(agents(false, "-bind=10.0.0.1"), ["10.0.0.1"]);
  assert.deepEqual(agents(false, ...SERVER, DENY), [], "it keeps to loopback");
  assert.deepEqual(agents(false, ...SERVER, DENY, TRUSTED), ["10.0.0.1"]);
  assert.deepEqual(agents(true, ...SERVER), []);
  assert.deepEqual(agents(true, ...SERVER, "-hcl=encrypt_verify_incoming = false"), ["10.0.0.1"]);
  assert.deepEqual(agents(false, ...SERVER, tls("verify_incoming = true")), ["10.0.0.1"]);
  assert.deepEqual(agents(false, ...SERVER, tls("verify_gossip = true")), ["10.0.0.1"]);
  assert.deepEqual(agents(false, ...SERVER, tls("verify_incoming = true, verify_gossip = true")), []);
});

test("the exposed-ports warning lists only the ports that are still open, and updates on reload", () => {
  const open = configOf(...SERVER, "-client=0.0.0.0");
  assert.match(exposureWarning(open, false) ?? "", /API listens on 0\.0\.0\.0.*listen on 10\.0\.0\.1.*proconsul init/);
  assert.doesNotMatch(exposureWarning(open, true) ?? "encrypt", /encrypt/);
  const denying = configOf(...SERVER, DENY, TRUSTED);
  assert.doesNotMatch(exposureWarning(denying, false) ?? "acl", /acl/i);
  assert.equal(exposureWarning(denying, true), null);
  const reloaded = configOf(...SERVER, DENY, TRUSTED, tls("verify_incoming = true, verify_gossip = true"));
  assert.equal(exposureWarning(denying, false, reloaded), null);
  assert.equal(exposureWarning(configOf("-client=0.0.0.0", "-dev"), false), null);
});
