// The name under which a visitor's address is counted.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { addressKey, consul, rateLimit } from "../../../runtimes/hono/index.ts";
import { startTestAgent } from "../../../runtimes/testing/index.ts";

test("all spellings of an address, and all addresses of a /56, have one key", () => {
  const keys = {
    "192.0.2.7": ["192.0.2.7", " 192.0.2.7 ", "192.0.2.7:51234", "::ffff:192.0.2.7", "[::FFFF:c000:207]:80"],
    "192.0.2.8": ["::ffff:192.0.2.8:51234", "0:0:0:0:0:ffff:192.0.2.8"],
    "2001:db8:1:200::/56": [
      "2001:db8:1:200::",
      "2001:0DB8:0001:02ff:ffff:ffff:ffff:ffff",
      "[2001:db8:1:2aa::1]",
      "[2001:db8:1:2aa::1]:443",
      "2001:db8:1:2aa::1:51234",
      "2001:db8:1:2aa:1:2:3:4:443",
    ],
    "2001:db8:1:300::/56": ["2001:db8:1:300::1"],
    "fe80::/56": ["fe80::1%eth0", "[fe80::2%25en1]:8080"],
  };
  for (const [key, addresses] of Object.entries(keys))
    for (const address of addresses) assert.equal(addressKey(address), key, address);
});

test("a missing address has no key, and other text is refused", () => {
  assert.deepEqual([addressKey(undefined), addressKey("")], [undefined, undefined]);
  for (const text of ["unknown", "example.com:80", "192.0.2.7, 10.0.0.1", "fe80::1%a, ::2", "192.0.2.256", "[::1", {}])
    assert.throws(() => addressKey(text as string), { name: "TypeError", message: /one IP address/ });
});

test("a visitor gains no attempts by changing the address within a network, or the port", async () => {
  await using agent = await startTestAgent();
  const limits = { prefix: "limits/", limit: 5, windowMs: 600_000, timeoutMs: 20_000 };
  const limit = rateLimit({ ...limits, key: (c) => addressKey(c.req.header("X-Real-IP")) });
  const app = new Hono().use(consul(agent.client)).post("/login", limit, (c) => c.text("ok"));
  for (const start of ["2001:db8:1:2::", "192.0.2.7:500"]) {
    let passed = 0;
    for (let at = 10; at < 50; at++)
      if ((await app.request("/login", { method: "POST", headers: { "X-Real-IP": start + at } })).ok) passed++;
    assert.equal(passed, 5, start);
  }
});
