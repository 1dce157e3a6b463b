// Errors are plain text with the phrases that clients look for.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { startTestAgent, type TestAgent, type TestReply } from "../../support/agent.ts";
import { startLeaderlessAgent } from "./leaderless.ts";

const NO_SUCH_ID = "00000000-0000-0000-0000-000000000000";
const KIB_512 = 512 * 1024;

let agent: TestAgent;
before(async () => {
  agent = await startTestAgent();
});
after(() => agent.stop());

function assertText(reply: TestReply, status: number, phrase: RegExp): void {
  assert.match(reply.text, phrase);
  assert.equal(reply.status, status);
  assert.match(reply.header("content-type") ?? "none", /^text\/plain/);
}

test("an out-of-range session TTL gets an error that starts with 'Invalid Session TTL'", async () => {
  for (const TTL of ["1s", "9.98s", "25h"])
    assertText(await agent.fetch("PUT", "/v1/session/create", { TTL }), 500, /^Invalid Session TTL/);
});

test("acquiring a lock with a missing session gets the error 'invalid session'", async () => {
  assertText(
    await agent.fetch("PUT", `/v1/kv/w6?acquire=${NO_SUCH_ID}`, "x"),
    500,
    /^raft apply failed: invalid session "/,
  );
  // A transaction returns 409 with JSON, and the operation's error starts with the phrase.
  const txn = await agent.fetch("PUT", "/v1/txn", [
    { KV: { Verb: "lock", Key: "w6", Value: "eA==", Session: NO_SUCH_ID } },
  ]);
  assert.equal(txn.status, 409);
  assert.match(txn.json().Errors[0].What, /^invalid session "/);
});

test("a failed transaction gets 409, with the operation and reason of each failure", async () => {
  const reply = await agent.fetch("PUT", "/v1/txn", [
    { KV: { Verb: "set", Key: "w6/fine", Value: "eA==" } },
    { KV: { Verb: "check-index", Key: "w6/absent", Index: 7 } },
  ]);
  assert.equal(reply.status, 409);
  const { Results, Errors } = reply.json();
  assert.equal(Results, null);
  assert.equal(Errors[0].OpIndex, 1);
  assert.equal((await agent.fetch("GET", "/v1/kv/w6/fine")).status, 404);
});

test("an oversized value gets 413 and 'too large'", async () => {
  const value = new Uint8Array(KIB_512 + 1);
  assertText(await agent.fetch("PUT", "/v1/kv/w6/large", value), 413, /too large/);
  assert.equal((await agent.fetch("PUT", "/v1/kv/w6/large", value.subarray(1))).text.trim(), "true");
  const Value = Buffer.from(value).toString("base64");
  assertText(
    await agent.fetch("PUT", "/v1/txn", [{ KV: { Verb: "set", Key: "w6/large", Value } }]),
    413,
    /Value for key "w6\/large" is too large|too large/,
  );
});

test("a transaction with too many operations gets 413 and 'too many'", async () => {
  const operations = Array.from({ length: 129 }, (_, at) => ({ KV: { Verb: "get-or-empty", Key: `w6/${at}` } }));
  assertText(await agent.fetch("PUT", "/v1/txn", operations), 413, /too many operations \(129 > 128\)/);
  assert.equal((await agent.fetch("PUT", "/v1/txn", operations.slice(1))).status, 200);
});

test("the error for an invalid regular expression does not repeat itself", async () => {
  const Template = { Type: "name_prefix_match", Regexp: "[" };
  const replies = [
    await agent.fetch("PUT", "/v1/event/fire/deploy?node=%5B"),
    await agent.fetch("POST", "/v1/query", { Name: "q", Template, Service: { Service: "web" } }),
  ];
  for (const reply of replies) assertText(reply, 500, /^[^:]+: error parsing regexp: missing closing \]: `\[`$/);
});

test("without a leader, reads and writes get 'No cluster leader'", async () => {
  const alone = await startLeaderlessAgent();
  try {
    for (const [method, path] of [
      ["GET", "/v1/kv/a"],
      // As in Consul, a stale read needs a server that has had a leader once.
      ["GET", "/v1/kv/a?stale"],
      ["PUT", "/v1/kv/a"],
      ["GET", "/v1/health/service/a"],
      ["PUT", "/v1/session/create"],
    ] as const) {
      const waiting = alone.send(method, path, method === "PUT" ? "{}" : undefined);
      await alone.advance(60_000);
      assertText(await waiting.reply, 500, /^No cluster leader$/);
    }
  } finally {
    await alone.stop();
  }
});

test("ACL routes report that ACLs are disabled", async () => {
  assertText(await agent.fetch("PUT", "/v1/agent/token/default", { Token: "x" }), 401, /^ACL support disabled/);
});
