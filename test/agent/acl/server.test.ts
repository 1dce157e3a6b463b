// One server with ACLs on: when rights end, and what that does to cached replies, blocking queries and streams.
import assert from "node:assert/strict";
import { test } from "node:test";
import { SecretCache } from "../../../src/agent/acl/secret-cache.ts";
import {
  as,
  manage,
  newToken,
  nextMessage,
  openStream,
  READ_AGENT,
  readKeys,
  RECOVERY,
  ROOT,
  statusOf,
  withServer,
} from "./fixture.ts";

test("changing a policy, role or token invalidates cached replies", () =>
  withServer(async (agent) => {
    const stored = await manage(agent, "PUT", "kv/a", "1");
    assert.equal(stored.header("x-consul-default-acl-policy"), "deny");
    const direct = await newToken(agent, readKeys("a"));
    const role = (await manage(agent, "PUT", "acl/role", { Name: "r", Policies: [{ Name: direct.policy }] })).json();
    const byRole = await newToken(agent, "", { Roles: [{ ID: role.ID }] });
    const statuses = () => Promise.all([direct.secret, byRole.secret, ""].map((each) => statusOf(agent, "kv/a", each)));
    assert.deepEqual(await statuses(), [200, 200, 403]);
    await direct.setRules("");
    assert.deepEqual(await statuses(), [403, 403, 403]);
    await direct.setRules(readKeys(""));
    assert.deepEqual(await statuses(), [200, 200, 403]);
    await manage(agent, "PUT", `acl/role/${role.ID}`, { Name: "r" });
    assert.deepEqual(await statuses(), [200, 403, 403]);
    await direct.delete();
    assert.deepEqual(await statuses(), [403, 403, 403]);
  }));

for (const ending of ["deletion", "expiry", "new rules", "restore"] as const)
  test(`blocking queries and streams end when their token loses access (${ending})`, () =>
    withServer(async (agent) => {
      await manage(agent, "PUT", "kv/a", "1");
      await manage(agent, "PUT", "agent/service/register", { Name: "web" });
      const backup = await manage(agent, "GET", "snapshot");
      const rules = `${readKeys("")}\n${READ_AGENT}\nservice "web" { policy = "read" }`;
      const token = await newToken(agent, rules, { ExpirationTTL: "1m" });
      const index = (await manage(agent, "GET", "kv/a")).header("x-consul-index");
      const { ContentHash } = (await manage(agent, "GET", "agent/service/web")).json();
      const blocked = [`kv/a?index=${index}`, `agent/service/web?hash=${ContentHash}`].map((path) =>
        statusOf(agent, path, token.secret),
      );
      const streams = await Promise.all(
        ["agent/monitor", "agent/metrics/stream", "watch/kv/a"].map((path) =>
          openStream(agent.running, path, token.secret),
        ),
      );
      let open = streams.length;
      const drain = async (reader: ReadableStreamDefaultReader): Promise<void> => {
        while (!(await reader.read()).done);
        open -= 1;
      };
      for (const reader of streams) void drain(reader);
      await token.setRules(`${rules}\noperator = "read"`);
      assert.equal(await blocked[0], 200);
      blocked[0] = statusOf(agent, `kv/a?index=${index}`, token.secret);
      await agent.settle();
      assert.equal(open, 3);
      if (ending === "deletion") await token.delete();
      else if (ending === "expiry") await agent.advance(60_000);
      else if (ending === "new rules") await token.setRules("");
      else await manage(agent, "PUT", "snapshot", backup.bytes);
      await agent.settle();
      assert.equal(open, 0);
      assert.deepEqual(await Promise.all(blocked), [403, 403]);
    }));

for (const [path, resource] of [
  ["watch/kv/?recurse", "key"],
  ["watch/catalog/services?", "service"],
] as const)
  test(`${path} resends the full state after the token's permissions change, on open and resumed streams`, () =>
    withServer(async (agent) => {
      for (const name of ["a", "b"]) {
        await manage(agent, "PUT", `kv/${name}`, "1");
        await manage(agent, "PUT", "catalog/register", { Node: "m", Address: "10.0.0.1", Service: { Service: name } });
      }
      const token = await newToken(agent, `${resource} "a" { policy = "read" }\nnode "m" { policy = "read" }`);
      const live = await openStream(agent.running, path, token.secret);
      const first = await nextMessage(live);
      assert.equal(first.shown, "state a");
      const resume = () => openStream(agent.running, `${path}&since=${first.id}`, token.secret);
      assert.equal((await nextMessage(await resume())).shown, "progress");
      await token.setRules(`${resource} "b" { policy = "read" }\nnode "m" { policy = "read" }`);
      for (const reader of [live, await resume()]) {
        assert.equal((await nextMessage(reader)).shown, "compacted");
        assert.equal((await nextMessage(reader)).shown, "state b");
      }
    }));

test("ACL explain names the deciding rule, and needs acl:read to explain another token", () =>
  withServer(async (agent) => {
    const token = await newToken(agent, readKeys("app/"));
    const asked = [
      { Resource: "key", Segment: "app/x", Access: "read" },
      { Resource: "operator", Segment: "", Access: "read" },
    ];
    const ask = (path: string, secret: string) => agent.fetch("POST", `/v1/${path}`, asked, as(secret));
    const wanted = [
      { ...asked[0], Allow: true, Rule: readKeys("app/"), Source: `policy "${token.policy}"` },
      { ...asked[1], Allow: false, Rule: "", Source: 'no rule decides, and default_policy is "deny"' },
    ];
    assert.deepEqual(JSON.parse((await ask("acl/explain", token.secret)).text), wanted);
    assert.deepEqual(JSON.parse((await ask(`acl/explain?accessor=${token.accessor}`, ROOT)).text), wanted);
    assert.equal((await ask(`acl/explain?accessor=${token.accessor}`, "")).status, 403);
    assert.equal((await ask("acl/explain?accessor=none", ROOT)).status, 404);
    const [key, operator] = (await ask("internal/acl/authorize", token.secret)).json();
    assert.deepEqual([key.Allow, operator.Allow], [true, false]);
  }));

test("a replaced agent_recovery token stops working at once", () =>
  withServer(async (agent) => {
    assert.equal(await statusOf(agent, "catalog/nodes", RECOVERY), 200);
    assert.equal(await statusOf(agent, "kv/a", RECOVERY), 403);
    await manage(agent, "PUT", "agent/token/agent_master", { Token: "" });
    assert.equal(await statusOf(agent, "catalog/nodes", RECOVERY), 403);
    assert.equal(await statusOf(agent, "agent/self", ""), 403);
  }));

test("the token secret cache is bounded but keeps pinned and in-use entries", () => {
  const cache = new SecretCache(8, 1);
  let ended = 0;
  const add = (secret: string, isPinned = false): void => cache.set(secret, { isPinned, end: () => void ended++ });
  add("pinned", true);
  add("used");
  for (let at = 0; at < 100; at++) {
    assert.ok(cache.get("used"));
    add(`other-${at}`);
  }
  assert.ok(cache.get("pinned"));
  assert.equal(ended, 102 - 8);
});
