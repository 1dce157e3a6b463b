import assert from "node:assert/strict";
import { test } from "node:test";
import { banner } from "../../src/cli/banner.ts";
import { readConfig } from "../../runtimes/node/config/files.ts";
import { parseAgentFlags } from "../../src/config/agent-flags.ts";

function row(name, ...args) {
  const { config } = readConfig(parseAgentFlags(["-bind=127.0.0.1", ...args]));
  return new RegExp(`${name}: (.*)`).exec(banner(config, "node"))?.[1];
}

test("the agent's start-up banner names only the ports that the agent opens", () => {
  assert.equal(row("Client Addr", "-dev"), "[127.0.0.1] (HTTP: 8500, DNS: 8600)");
  assert.equal(row("Client Addr", "-dev", "-dns-port=-1"), "[127.0.0.1] (HTTP: 8500)");
  assert.equal(row("Cluster Addr", "-dev"), "127.0.0.1 (LAN: 8301, WAN: 8302)");
  assert.equal(row("Cluster Addr", "-data-dir=data"), "127.0.0.1 (LAN: 8301)");
});

test("the agent's start-up banner names the address of a port that is not on client_addr", () => {
  const publicDns = ["-dev", "-hcl", 'addresses { dns = "0.0.0.0" }'];
  assert.equal(row("DNS Addr", ...publicDns), "[0.0.0.0]");
  assert.equal(row("HTTP Addr", ...publicDns), undefined);
  assert.equal(row("DNS Addr", "-dev", "-client=0.0.0.0"), undefined);
});

test("the agent's start-up banner prints a web UI URL that a browser can open", () => {
  assert.equal(row("Web UI", "-dev"), "http://127.0.0.1:8500/ui/");
  assert.equal(row("Web UI", "-dev", "-client=0.0.0.0", "-http-port=80"), "http://127.0.0.1:80/ui/");
  assert.equal(row("Web UI", "-dev", "-client=::1", "-ui-content-path=/p/"), "http://[::1]:8500/p/");
  assert.equal(row("Web UI", "-data-dir=data"), undefined);
  assert.equal(row("Web UI", "-dev", "-http-port=-1"), undefined);
});
