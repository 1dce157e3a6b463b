import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../src/client/index.ts";
import { errorReply, HttpError } from "../../src/http/error-replies.ts";
import { type ErrorCode, OperationalError } from "../../src/types/error.ts";
import { startTestAgent } from "../support/agent.ts";

const ROOT = "5f0c7a52-1d0e-4c3b-9a57-0c6f3f6f1a01";
const OTHER = "5f0c7a52-1d0e-4c3b-9a57-0c6f3f6f1a02";

test("an error reply has its code in a header that browsers can read", async () => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT } };
  const http_config = { response_headers: { "Access-Control-Allow-Origin": "*" } };
  const { fetch, stop } = await startTestAgent({ settings: { acl, http_config } });
  const cases = [
    ["kv/a", "", "permission-denied/token-missing"],
    ["kv/a", OTHER, "permission-denied/token-unknown"],
    [`acl/token/${OTHER}`, ROOT, "permission-denied/no-such-token"],
    ["config/nothing", ROOT, "refused/kind-unknown"],
    ["operator/backup", ROOT, "not-found/backups-disabled"],
    ["kv/a?index=x", ROOT, "invalid-request"],
    ["catalog/nodes", ROOT, null],
  ] as const;
  try {
    for (const [path, token, code] of cases) {
      const reply = await fetch("GET", `/v1/${path}`, undefined, { "x-consul-token": token });
      assert.equal(reply.header("x-proconsul-error"), code, path);
      assert.match(reply.header("access-control-expose-headers")!, /Retry-After.*X-Proconsul-Error/);
    }
  } finally {
    await stop();
  }
});

test("a malformed code from a peer does not break the header", () => {
  const error = new OperationalError("a\r\nb" as ErrorCode, "text", { subcode: "quota" });
  assert.deepEqual(errorReply(new HttpError(error, []), () => {}).headers.slice(-2), ["X-Proconsul-Error", "ab/quota"]);
});

test("the client's errors show the code, if the agent sends one", async () => {
  const get = (headers: Record<string, string>) =>
    createClient({ fetch: async () => new Response("ACL not found", { status: 403, headers }) }).kv.get("a");
  const expected = { status: 403, body: "ACL not found", code: "permission-denied", subcode: "token-unknown" };
  await assert.rejects(get({ "X-Proconsul-Error": "permission-denied/token-unknown" }), expected);
  await assert.rejects(get({}), { ...expected, code: undefined, subcode: undefined });
});
