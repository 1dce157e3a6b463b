// ACL records in one datacenter: the set-up, concurrent and repeated writes, and restores.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { aclPolicySet } from "../../../src/endpoint/acl/policies-and-roles.ts";
import { aclTokenBootstrap, aclTokenClone } from "../../../src/endpoint/acl/token-writes-and-bootstrap.ts";
import type { CommandEndpoint } from "../../../src/endpoint/endpoint.ts";
import { askedBy, newRequest } from "../../../src/rpc/request.ts";
import { Cluster, type ClusterOptions } from "../cluster.ts";
import { MANAGEMENT, ok, ROOT, said, send, withAcls } from "./acl-cluster.ts";

async function start(t: TestContext, size: number, config: ClusterOptions["config"] = withAcls()): Promise<Cluster> {
  const cluster = await Cluster.start(size, { config });
  t.after(() => cluster.stop());
  return cluster;
}

test("the initial management token works on a new leader's first request, also after the setting changes", async (t) => {
  const cluster = await start(t, 3);
  for (const secret of [ROOT, "another"]) {
    await cluster.until(() => cluster.nodes.some(({ server }) => server.leading), "a leader");
    const leader = cluster.nodes.find(({ server }) => server.leading)!;
    assert.equal(leader.server.state.aclTokenBySecret(secret).value, null);
    const requests = cluster.nodes.flatMap((node) => [
      send(node, "GET acl/tokens", undefined, secret),
      send(node, "PUT acl/token", {}, secret),
      send(node, "GET agent/self", undefined, secret),
    ]);
    const bootstrap = send(leader, "PUT acl/bootstrap");
    for (const { status, text } of await cluster.run(Promise.all(requests))) assert.equal(status, 200, text);
    assert.equal((await cluster.run(bootstrap)).status, 403);
    await cluster.stop();
    cluster.options.config = withAcls({ initial_management: "another" });
    for (const node of cluster.nodes) await node.restart();
  }
});

test("a deleted initial management token stays deleted, and a new secret lets the operator back in", async (t) => {
  const cluster = await start(t, 3);
  let leader = await cluster.untilLeader();
  const restart = async (): Promise<void> => {
    await cluster.stop();
    for (const node of cluster.nodes) await node.restart();
    leader = await cluster.untilLeader();
    await cluster.advance(5000);
  };
  const { SecretID: other } = await ok(leader, "PUT acl/token", MANAGEMENT);
  const { bytes: before } = await cluster.run(send(leader, "GET snapshot"));
  await cluster.advance(5000);
  await ok(leader, `DELETE acl/token/${(await ok(leader, "GET acl/token/self")).AccessorID}`, undefined, other);
  await restart();
  assert.match(await said(leader, "GET acl/tokens"), /^403/);
  assert.ok(leader.logs.some(({ message }) => message.includes("initial_management has been deleted")));
  await ok(leader, "PUT snapshot/restore?access=keep", before, other);
  await restart();
  assert.match(await said(leader, "GET acl/tokens"), /^403/);

  cluster.options.config = withAcls({ initial_management: "another" });
  await restart();
  await ok(leader, "GET acl/tokens", undefined, "another");
  cluster.options.config = withAcls();
  await restart();
  assert.match(await said(leader, "GET acl/tokens"), /^403/);
});

test("ACLs work from the first election, also while a server is down", async (t) => {
  const cluster = await start(t, 3);
  const [down, ...running] = cluster.nodes;
  await down!.crash();
  await cluster.untilLeader();
  for (const node of running) {
    assert.match(await said(node, "PUT acl/bootstrap"), /^403 .* ACL bootstrap no longer allowed/);
    await ok(node, "GET acl/tokens");
  }
});

test("the error for an unknown token mentions that ACLs are not yet bootstrapped", async (t) => {
  const leader = await (await start(t, 1, withAcls({ initial_management: "" }))).untilLeader();
  assert.match(await said(leader, "GET acl/tokens"), /^403 ACL system must be bootstrapped .*: ACL not found$/);
  await ok(leader, "PUT acl/bootstrap");
  assert.equal(await said(leader, "GET acl/tokens"), "403 ACL not found");
});

test("the token list accepts only one filter at a time", async (t) => {
  const leader = await (await start(t, 1)).untilLeader();
  await ok(leader, "GET acl/tokens?servicename=s");
  assert.match(await said(leader, "GET acl/tokens?servicename=s&authmethod=a"), /^500 can only filter by one of/);
});

test("concurrent ACL writes cannot bootstrap twice, reuse a name or an ID, or revive a deleted token", async (t) => {
  const cluster = await start(t, 3, withAcls({ initial_management: "" }));
  const leader = await cluster.untilLeader();
  const id = ROOT.replace("1", "a");
  for (const [path, body, refusal] of [
    ["bootstrap", { BootstrapSecret: ROOT }, /no longer allowed/],
    ["policy", { Name: "a" }, /already exists/],
    ["role", { Name: "a" }, /already exists/],
    ["token", { AccessorID: id }, /already in use/],
    ["token", { SecretID: ROOT.replace("1", "b") }, /already in use/],
  ] as const) {
    const replies = await cluster.run(
      Promise.all([leader, ...cluster.nodes].map((node) => send(node, `PUT acl/${path}`, body))),
    );
    assert.deepEqual(
      replies.filter(({ text }) => !refusal.test(text)).map(({ status }) => status),
      [200],
      path,
    );
  }
  const [, update] = await cluster.run(
    Promise.all([send(leader, `DELETE acl/token/${id}`), send(leader, `PUT acl/token/${id}`, {})]),
  );
  assert.match(update.text, /Cannot find token/);
  await cluster.untilEqual();
});

test("an ACL write that is retried on a new leader returns its original result", async (t) => {
  const cluster = await start(t, 3, withAcls({ initial_management: "" }));
  let leader = await cluster.untilLeader();
  const write = <A, R>(number: number, endpoint: CommandEndpoint<A, R>, args: A): Promise<R> =>
    cluster.run(
      (async () =>
        leader.server.requests.command({
          ...newRequest(endpoint, args, askedBy(ROOT)),
          write: ["sender", number, number],
        }))(),
    );
  const writeAll = async (): Promise<unknown> => {
    const root = await write(1, aclTokenBootstrap, { secret: ROOT });
    const clone = await write(2, aclTokenClone, { id: root.AccessorID, description: "" });
    return JSON.stringify([
      root,
      clone,
      await write(3, aclPolicySet, { ID: "", Name: "a", Description: "", Rules: "" }),
    ]);
  };
  const first = await writeAll();
  await leader.crash();
  leader = await cluster.untilLeader();
  assert.equal(await writeAll(), first);
  await assert.rejects(write(2, aclTokenBootstrap, { secret: "" }), /belongs to another write/);
});

test("a snapshot can be restored between datacenters with and without ACLs", async (t) => {
  const plain = await (await start(t, 1, {})).untilLeader();
  const guarded = await (await start(t, 1)).untilLeader();
  const { SecretID } = await ok(guarded, "PUT acl/token", {});
  const without = await plain.cluster.run(send(plain, "GET snapshot"));
  const withTokens = await guarded.cluster.run(send(guarded, "GET snapshot"));

  assert.equal((await guarded.cluster.run(send(guarded, "PUT snapshot", without.bytes))).status, 200);
  assert.equal((await ok(guarded, "GET acl/tokens")).length, 3);
  assert.match(await said(guarded, "PUT acl/bootstrap"), /^403/);

  const restored = await plain.cluster.run(send(plain, "PUT snapshot", withTokens.bytes));
  assert.equal(restored.status, 200, restored.text);
  assert.notEqual(plain.server.state.aclTokenBySecret(SecretID).value, null);
  assert.equal(await said(plain, "GET acl/tokens"), "401 ACL support disabled");
});
