// Which servers must keep to loopback, and which of them may not start.
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkLoopbackOnly } from "../../../src/agent/keys/loopback-only.ts";
import { built } from "../../config/build.ts";

const BASE = `data_dir = "d"\nnode_name = "s1"\nserver = true\nadvertise_addr = "10.0.0.1"
  acl { enabled = true, default_policy = "deny" }`;
const ONE = "bootstrap_expect = 1";
const THREE = "bootstrap_expect = 3";
const KEY = `${THREE}\nencrypt = "${"A".repeat(43)}="`;
const tls = (more: string): string =>
  `${THREE}\ntls { internal_rpc { ca_file = "a", cert_file = "b", key_file = "c", ${more} } }`;
const LAN = "d/serf%2Flocal.snapshot";
const KEYRING = { "d/serf%2Flocal.keyring": "[]" };

/** The outcome is "open", "fenced", or the reason why it needs other machines. */
const CASES: [hcl: string, outcome: string, files?: Record<string, string>][] = [
  [ONE, "fenced"],
  ["bootstrap = true", "fenced"],
  [`${ONE}\nretry_join = ["10.0.0.1", "s1", "localhost:9301", "127.0.0.2", "[::1]:9301"]`, "fenced"],
  [`${THREE}\nadvertise_addr = "127.0.0.1"`, "fenced"],
  [ONE, "fenced", { [LAN]: "alive: s1 10.0.0.7:8301\nalive: c1 127.0.0.1:9301\n" }],
  [THREE, "fenced", { [LAN]: "clock: 7\n" }],
  [THREE, "bootstrap_expect is 3"],
  ["", "it has no cluster, and does not start one"],
  [`${ONE}\nretry_join = ["10.0.0.1", "10.0.0.2"]`, "retry_join has 10.0.0.2"],
  [`${ONE}\nretry_join = ["127.0.0.1.example.com"]`, "retry_join has 127.0.0.1.example.com"],
  [`${ONE}\nstart_join = ["10.0.0.1:9301"]`, "retry_join has 10.0.0.1:9301"],
  [`${ONE}\nretry_join_wan = ["10.1.0.1"]`, "retry_join_wan has 10.1.0.1"],
  [`${ONE}\nretry_join = ["provider=digitalocean region=a tag_name=b api_token=c"]`, "retry_join has a cloud provider"],
  [ONE, "it has worked with c1 at 10.0.0.9:8301", { [LAN]: "failed: c1 10.0.0.9:8301\n" }],
  [ONE, "it has worked with b.dc2 at 10.1.0.1:8302", { "d/serf%2Fremote.snapshot": "alive: b.dc2 10.1.0.1:8302\n" }],
  [`${THREE}\ntrusted_network = true`, "open"],
  [`${THREE}\nacl { default_policy = "allow" }`, "open"],
  [`server = false\nretry_join = ["10.0.0.2"]`, "open"],
  [KEY, "open"],
  [`${KEY}\nencrypt_verify_incoming = false`, "bootstrap_expect is 3"],
  [THREE, "open", KEYRING],
  [`${THREE}\ndisable_keyring_file = true`, "bootstrap_expect is 3", KEYRING],
  [tls("verify_incoming = true, verify_outgoing = true"), "open"],
  [tls("verify_incoming = true, verify_gossip = true"), "open"],
  [tls("verify_incoming = true"), "bootstrap_expect is 3"],
  [tls("verify_server_hostname = true"), "bootstrap_expect is 3"],
];

for (const [hcl, outcome, files = {}] of CASES)
  test(`${JSON.stringify(hcl)} with ${JSON.stringify(files)}: ${outcome}`, async () => {
    const config = built({ hcl: BASE, flags: [`-hcl=${hcl}`] });
    const got = await checkLoopbackOnly(config, (path) => Promise.resolve(files[path] ?? null)).then(
      (isFenced) => (isFenced ? "fenced" : "open"),
      ({ message }: Error) => /needs other machines \((.+)\), but/.exec(message)?.[1],
    );
    assert.equal(got, outcome);
  });
