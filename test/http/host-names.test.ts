// From where a browser's `Host` is checked. rebinding.node.test.ts shows that a real browser sends these headers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent, testConfig } from "../support/agent.ts";

const GATEWAY = "172.17.0.1";
const FAR = "192.0.2.7";
const BROWSER = { "accept-language": "en", "accept-encoding": "gzip, deflate", connection: "keep-alive" };
const GO = { "accept-encoding": "gzip", "user-agent": "Go-http-client/1.1" };
const DENY = { enabled: true, default_policy: "deny" };
const host = {
  hostname: "test",
  facts: () => ({}),
  memory: () => ({ rss: 1, heapUsed: 1, heapTotal: 1 }),
  forwardingAddresses: () => [GATEWAY],
};

type Case = [from: string, name: string, isServed: boolean, headers?: Record<string, string>];
const CASES: Record<string, [settings: Record<string, unknown>, ...Case[]]> = {
  "by default": [
    {},
    ["127.0.0.1", "devbox", false],
    ["127.0.0.1", "evil.example", true, GO],
    [GATEWAY, "evil.example", false],
    [GATEWAY, "evil.example.", false],
    [GATEWAY, "example.", false],
    [`::ffff:${GATEWAY}`, "evil.example", false],
    [GATEWAY, "evil.example", true, GO],
    [GATEWAY, "devbox", true],
    [GATEWAY, "host.docker.internal", true],
    [GATEWAY, "proxied.example", true, { ...BROWSER, connection: "close" }],
    [GATEWAY, "secure.example", true, { ...BROWSER, "sec-fetch-site": "same-origin" }],
    [FAR, "consul.example", true],
  ],
  "with ACLs that deny": [{ acl: DENY }, [GATEWAY, "consul.example", true], ["::1", "evil.example", false]],
  "with a default token": [{ acl: { ...DENY, tokens: { default: "t" } } }, [GATEWAY, "evil.example", false]],
  "with allowed hosts": [
    { http_config: { allowed_hosts: ["Consul.example", "*.corp.example"] } },
    ["127.0.0.1", "consul.example", true],
    [FAR, "a.corp.example", true],
    [FAR, "acorp.example", false],
    [FAR, "10.0.0.1", true],
    [FAR, "evil.example", true, GO],
  ],
  "with all hosts allowed": [{ http_config: { allowed_hosts: ["*"] } }, ["127.0.0.1", "any.example", true]],
  "with a CORS origin": [
    { http_config: { response_headers: { "Access-Control-Allow-Origin": "http://ui.example:8500" } } },
    ["127.0.0.1", "ui.example", true],
    ["127.0.0.1", "evil.example", false],
  ],
};

for (const [what, [settings, ...cases]] of Object.entries(CASES))
  test(`the names under which a browser is served, ${what}`, async (t) => {
    const agent = await startTestAgent({ settings, platform: { host } });
    t.after(() => agent.stop());
    for (const [remoteAddress, name, isServed, headers = BROWSER] of cases) {
      const all: Record<string, string> = { ...headers, host: `${name}:8500` };
      const { status } = await agent.running.handle({
        method: "GET",
        target: "/v1/status/leader",
        remoteAddress,
        header: (key) => all[key] ?? null,
        body: async () => new Uint8Array(),
        onGone: () => () => {},
      });
      assert.equal(status, isServed ? 200 : 403, `${name} from ${remoteAddress}`);
    }
  });

test("an allowed host that could never match is an error", () => {
  for (const name of ["https://consul.example", "consul.example:8500", ""])
    assert.throws(
      () => testConfig({ settings: { http_config: { allowed_hosts: [name] } } }),
      /without a scheme or a port/,
    );
});
