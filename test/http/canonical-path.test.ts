import assert from "node:assert/strict";
import { test } from "node:test";
import { canonicalTarget, collapsedTarget, redacted } from "../../src/http/canonical-path.ts";
import { WebRequest } from "../../src/http/web-request.ts";
import { OperationalError } from "../../src/types/error.ts";
import { cpuMs } from "../support/cpu-time.ts";

/** Each raw target and its canonical form. */
const forms: readonly [string, string][] = [
  ["/", "/"],
  ["/v1/kv/a", "/v1/kv/a"],
  ["/v1/kv/a?raw&x=../..", "/v1/kv/a?raw&x=../.."],
  ["/v1/kv/", "/v1/kv/"],
  ["/v1/kv/.hidden", "/v1/kv/.hidden"],
  ["/v1/kv/a..b", "/v1/kv/a..b"],
  ["/v1/kv/...", "/v1/kv/..."],
  ["/v1/kv/./a", "/v1/kv/a"],
  ["/v1/kv/../acl/tokens", "/v1/acl/tokens"],
  ["/v1/kv/%2e%2e/acl/tokens", "/v1/acl/tokens"],
  ["/v1/kv/.%2E/acl/tokens?dc=x", "/v1/acl/tokens?dc=x"],
  ["/v1/kv/a/..", "/v1/kv/"],
  ["/v1/kv/a/.", "/v1/kv/a/"],
  ["/../../v1/kv/a", "/v1/kv/a"],
  ["/v1\\kv\\a", "/v1/kv/a"],
  ["/v1/kv/a\\..\\b", "/v1/kv/b"],
  ["/v1/kv/a%2fb", "/v1/kv/a%2fb"],
  ["/v1/kv/a%20b", "/v1/kv/a%20b"],
  ["/v1/kv//a", "/v1/kv//a"],
  ["http://host:8500/v1/kv/a", "/v1/kv/a"],
  ["HTTPS://host", "/"],
  ["/v1/kv/é日💩/a?filter=é", "/v1/kv/%C3%A9%E6%97%A5%F0%9F%92%A9/a?filter=é"],
];

for (const [sent, wanted] of forms) {
  test(`the HTTP request target ${sent} has the canonical path ${wanted}`, () => {
    assert.equal(canonicalTarget(sent, false), wanted);
    assert.equal(canonicalTarget(wanted, false), wanted, "once is enough");
  });

  if (!/[\u0080-\u00ff]/.test(sent) && sent.startsWith("/")) {
    test(`the canonical path of ${sent} is unchanged by WHATWG URL parsing`, () => {
      const { target } = new WebRequest(new Request(`http://127.0.0.1:8500${sent}`));
      assert.equal(canonicalTarget(target, false), wanted);
    });
  }
}

const refused: readonly string[] = [
  "*",
  "v1/kv/a",
  "",
  "/v1/kv/a b",
  "/v1/kv/a\tb",
  "/v1/kv/a\u0000b",
  "/v1/kv/a#b",
  "/v1/kv/%00",
  "/v1/kv/%0a",
  "/v1/kv/%7f",
  "/v1/kv/%E2%80%8B",
  "/v1/kv/%C2%A0",
  "/v1/kv/%ff",
  "/v1/kv/%zz",
];

for (const sent of refused) {
  test(`the HTTP request target ${JSON.stringify(sent)} is refused`, () => {
    assert.throws(
      () => canonicalTarget(sent, false),
      (error) => error instanceof OperationalError && error.code === "invalid-request",
    );
  });
}

test("a setting allows unprintable characters in a path, except control characters", () => {
  assert.equal(canonicalTarget("/v1/kv/%E2%80%8B", true), "/v1/kv/%E2%80%8B");
  assert.throws(() => canonicalTarget("/v1/kv/%0A", true), OperationalError);
});

test("double slashes cause a redirect in a URL's path, but not in its query string", () => {
  assert.equal(collapsedTarget("/v1//kv///a?x=//"), "/v1/kv/a?x=//");
  assert.equal(collapsedTarget("/v1/kv/a?x=//"), null);
});

test("secrets are redacted from a logged request URL", () => {
  assert.equal(redacted("/v1/kv/a?token=abc&raw&Token=def"), "/v1/kv/a?token=<hidden>&raw&Token=<hidden>");
  assert.equal(redacted("/v1/kv/token=a?raw"), "/v1/kv/token=a?raw");
});

test("HTTP: a long path of any kind is checked in linear time", () => {
  const started = cpuMs();
  for (const part of ["/a", "/.", "/%2e%2e", "/-!"]) canonicalTarget(part.repeat(50_000), false);
  canonicalTarget(`${"/a".repeat(50_000)}/..`, false);
  assert.ok(cpuMs() - started < 2000);
});
