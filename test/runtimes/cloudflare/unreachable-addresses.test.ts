// Targets that can never work on Cloudflare are refused with a reason. Those that work in `wrangler dev` are allowed
// there. These tests call the refusal check directly and send nothing.
import assert from "node:assert/strict";
import { test } from "node:test";
import { configOf } from "../../../runtimes/cloudflare/datacenter/agent-settings.ts";
import { checkRefusal } from "../../../runtimes/cloudflare/datacenter/check-refusal.ts";
import { connectRefusal, fetchRefusal } from "../../../runtimes/cloudflare/unreachable-addresses.ts";
import type { Environment } from "../../../runtimes/cloudflare/worker-variables.ts";
import type { CheckSpec } from "../../../src/check/spec.ts";

const NO_IP = /cannot fetch from an IP address .*: use a DNS name/;

test("a Worker's HTTP checks accept host names and loopback addresses, but no other IP addresses", () => {
  const refused = [
    "http://192.0.2.1/",
    "https://192.0.2.1:8443/health",
    "http://10.0.0.5:8080/",
    "http://0xc0000201/",
    "http://3221225985/",
    "http://[2001:db8::1]/",
    "http://[::ffff:10.0.0.5]/",
    "http://0.0.0.0:1/",
  ];
  for (const url of refused) assert.match(fetchRefusal(url) ?? "", NO_IP, url);
  const allowed = [
    "http://a.example/",
    "http://localhost:1/",
    "http://127.0.0.1:1/",
    "http://127.9.9.9/",
    "http://[::1]:1/",
  ];
  for (const url of [...allowed, "https://192.0.2.1.example/", "no url"]) assert.equal(fetchRefusal(url), null, url);
});

test("a Worker's TCP checks reach public addresses, and loopback in local development", () => {
  const hosts: [string, number, RegExp | null][] = [
    ["192.0.2.1", 5432, null],
    ["db.example", 5432, null],
    ["127.0.0.1", 25, null],
    ["::1", 5432, null],
    ["10.0.0.5", 5432, /private address \(10\.0\.0\.5\)/],
    ["172.16.0.1", 5432, /private/],
    ["172.32.0.1", 5432, null],
    ["192.168.1.1", 5432, /private/],
    ["169.254.1.1", 5432, /private/],
    ["100.64.0.1", 5432, /private/],
    ["fd00::1", 5432, /private/],
    ["fe80::1", 5432, /private/],
    ["2001:db8::1", 5432, null],
    ["mail.example", 25, /port 25/],
  ];
  for (const [host, port, why] of hosts) {
    const refusal = connectRefusal(host, port);
    if (why === null) assert.equal(refusal, null, host);
    else assert.match(refusal ?? "", why, host);
  }
});

test("a Worker refuses checks whose target it cannot reach", () => {
  const http = { kind: "http", method: "", headers: {}, body: "", tlsSkipVerify: false, tlsServerName: "" };
  const refusal = (spec: object): string => checkRefusal(spec as CheckSpec) ?? "";
  assert.match(refusal({ ...http, url: "http://10.0.0.5:8080/" }), NO_IP);
  assert.match(refusal({ ...http, url: "https://192.0.2.1/" }), NO_IP);
  assert.equal(refusal({ ...http, url: "http://127.0.0.1:8080/" }), "");
  assert.equal(refusal({ ...http, url: "https://web.example/" }), "");
  assert.match(refusal({ kind: "tcp", address: "10.0.0.5:5432", useTls: false }), /private address/);
  assert.match(refusal({ kind: "tcp", address: "[fd00::1]:5432", useTls: false }), /private address/);
  assert.equal(refusal({ kind: "tcp", address: "127.0.0.1:5432", useTls: false }), "");
});

test("a Worker's CONFIG refuses IP addresses for datacenters and watch handlers, and overlong values", () => {
  const config = (written: object | string): unknown => {
    const CONFIG = typeof written === "string" ? written : JSON.stringify(written);
    return configOf({ DATACENTERS: "dc1", CONFIG } as unknown as Environment, "dc1");
  };
  const home = (address: string): object => ({ remote_datacenters: [{ name: "home", address }] });
  assert.throws(
    () => config(home("https://192.0.2.1:8443")),
    /CONFIG: remote_datacenters: "home": .*cannot fetch from an IP/,
  );
  config(home("https://home.example"));
  config(home("http://127.0.0.1:8443"));
  const watch = (path: string): object => ({
    watches: [{ type: "key", key: "a", handler_type: "http", http_handler_config: { path } }],
  });
  assert.throws(() => config(watch("http://192.0.2.1/")), /CONFIG: watches\[0\]: .*cannot fetch from an IP/);
  config(watch("http://hook.example/"));
  const cut = JSON.stringify({ node_meta: { a: "x".repeat(6000) } }).slice(0, 5120);
  assert.throws(() => config(cut), /CONFIG has 5120 bytes, and Cloudflare takes variables of at most 5120/);
});
