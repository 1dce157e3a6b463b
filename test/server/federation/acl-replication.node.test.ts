// ACLs in several datacenters, on virtual time. The primary is dc1.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { ACL_PAGE_ROWS } from "../../../src/state/acl/ranges.ts";
import { MANAGEMENT, ok, ROOT, said, send, withAcls } from "../acl/acl-cluster.ts";
import { Cluster, type Node } from "../cluster.ts";

/** One server in each datacenter. dc3 does not replicate tokens, and dc2 copies the keys under `shared/`. */
async function start(t: TestContext): Promise<[Node, Node, Node]> {
  const cluster = await Cluster.federate(["dc1", "dc2", "dc3"], 1, {
    configOf: ({ datacenter }) => ({
      primaryDatacenter: "dc1",
      kvReplication:
        datacenter === "dc2" ? [{ From: "dc1", Prefix: "shared/", ToPrefix: "shared/", Mode: "one-way" }] : [],
      ...withAcls({ replication: ROOT }, { enable_token_replication: datacenter !== "dc3" }),
    }),
  });
  t.after(() => cluster.stop());
  const nodes = cluster.nodes as [Node, Node, Node];
  await untilSame(nodes[0], nodes[1]);
  await cluster.until(() => nodes.slice(1).every((node) => linkOf(node, "acl").state === "following"), "both follow");
  // dc3 briefly remembers that it could not reach the primary at its start.
  for (let round = 0; round < 20 && !(await reads(nodes[2], { SecretID: ROOT })); round++) await cluster.advance(250);
  return nodes;
}

function globalRecords({ server: { state } }: Node): string {
  const rows = [
    ...state.aclPolicies().value,
    ...state.aclRoles().value,
    ...state.aclTokens().value.filter(({ Local }) => !Local),
  ];
  return JSON.stringify(rows.map((row) => ({ ...row, CreateIndex: 0, ModifyIndex: 0 })));
}

async function untilSame(one: Node, other: Node): Promise<void> {
  for (let round = 0; round < 200 && globalRecords(one) !== globalRecords(other); round++)
    await one.cluster.advance(250);
  assert.equal(globalRecords(other), globalRecords(one));
}

const linkOf = (node: Node, kind: string) => node.server.federation.status.links.find((link) => link.kind === kind)!;
const reads = async (node: Node, { SecretID }: { SecretID: string }): Promise<boolean> =>
  (await said(node, "GET kv/none", undefined, SecretID)).startsWith("404");

test("CVE-2020-12797: changes to a token, role or policy reach the secondaries, wherever they are written", async (t) => {
  const [dc1, dc2, dc3] = await start(t);
  const policy = await ok(dc2, "PUT acl/policy", { Name: "p", Rules: 'key_prefix "" { policy = "read" }' });
  await ok(dc3, "PUT acl/role", { Name: "r", Policies: [{ Name: "p" }] });
  const token = await ok(dc2, "PUT acl/token", { Roles: [{ Name: "r" }] });
  const path = `acl/token/${token.AccessorID}`;
  for (const [line, body, isAllowed] of [
    [`GET ${path}`, undefined, true],
    [`PUT acl/policy/${policy.ID}`, { Name: "p" }, false],
    [`PUT ${path}`, MANAGEMENT, true],
    [`DELETE ${path}`, undefined, false],
  ] as const) {
    await ok(dc3, line, body);
    await untilSame(dc1, dc2);
    assert.equal(await reads(dc2, token), isAllowed, line);
  }
  assert.equal((await ok(dc3, "GET acl/policy/name/p")).Rules, "");
  assert.deepEqual(dc3.server.state.aclTokens().value, []);
  for (const [node, ReplicationType] of [
    [dc2, "tokens"],
    [dc3, "policies"],
  ] as const)
    assert.partialDeepStrictEqual(await ok(node, "GET acl/replication"), {
      Running: true,
      SourceDatacenter: "dc1",
      ReplicationType,
    });
  assert.match(await said(dc2, "PUT acl/bootstrap"), /^500 ACL support disabled/);
});

test("CVE-2020-13170: a local token exists only in its own datacenter", async (t) => {
  const nodes = await start(t);
  const [dc1, dc2, dc3] = nodes;
  for (const home of [dc1, dc2]) {
    const token = await ok(home, "PUT acl/token", { ...MANAGEMENT, Local: true });
    await ok(dc1, "PUT acl/token", {});
    await untilSame(dc1, dc2);
    for (const node of nodes.filter((other) => other !== home)) {
      assert.equal(await reads(node, token), false);
      assert.match(await said(node, "GET acl/token/self", undefined, token.SecretID), /^403/);
      // The primary authorizes global writes.
      if (home === dc2) assert.match(await said(home, "PUT acl/token", {}, token.SecretID), /^403/);
      assert.match(await said(node, `DELETE acl/token/${token.AccessorID}`), /^404/);
      assert.ok(!(await said(node, "GET acl/tokens")).includes(token.AccessorID));
    }
    assert.ok(await reads(home, token));
    await ok(home, `DELETE acl/token/${token.AccessorID}`);
  }
  assert.match(await said(dc3, "PUT acl/token", { Local: true }), /^500 Local tokens are disabled/);
});

test("a request forwarded to another datacenter with a local token runs as anonymous", async (t) => {
  const [dc1, dc2] = await start(t);
  const { SecretID: local } = await ok(dc1, "PUT acl/token", { ...MANAGEMENT, Local: true });
  const { SecretID: global } = await ok(dc1, "PUT acl/token", MANAGEMENT);
  await ok(dc1, "PUT acl/policy", { Name: "public", Rules: 'key_prefix "public/" { policy = "read" }' });
  await ok(dc1, "PUT acl/token/00000000-0000-0000-0000-000000000002", { Policies: [{ Name: "public" }] });
  await untilSame(dc1, dc2);
  assert.match(await said(dc1, "GET kv/public/a?dc=dc2", undefined, local), /^404/);
  assert.match(await said(dc1, "PUT kv/a?dc=dc2", "x", local), /^403 .*anonymous token/);
  assert.match(await said(dc1, "GET acl/token/self?dc=dc2", undefined, local), /^403 .*ACL not found/);
  assert.match(await said(dc1, "PUT kv/a?dc=dc2", "x", global), /^200/);
});

test("CVE-2019-8336: an underprivileged replication token stops replication with an error, and damages no data", async (t) => {
  const [dc1, dc2] = await start(t);
  const { cluster, server } = dc2;
  await ok(dc1, "PUT config", { Kind: "service-defaults", Name: "web" });
  await ok(dc1, "PUT kv/shared/a", "x");
  await ok(dc1, "PUT acl/policy", {
    Name: "weak",
    Rules: 'acl = "read"\nkey_prefix "" { policy = "read" }\nkey "shared/a" { policy = "deny" }',
  });
  const weak = await ok(dc1, "PUT acl/token", { Policies: [{ Name: "weak" }] });
  const hasCopies = (): boolean =>
    server.state.configEntries(null).value.length + server.state.usage().value.kvEntries === 2;
  await cluster.until(hasCopies, "the entry and the key are copied");
  await untilSame(dc1, dc2);
  await ok(dc2, "PUT agent/token/replication", { Token: weak.SecretID });
  await cluster.until(
    () => ["acl", "config-entries", "kv"].every((kind) => linkOf(dc2, kind).state === "failing"),
    "all links fail",
  );
  assert.ok(hasCopies());
  assert.equal(globalRecords(dc2), globalRecords(dc1));
  assert.match(await said(dc2, "GET acl/replication"), /"Running": ?false.*lacks permission 'acl:write'/s);
  assert.match(await said(dc2, "GET operator/replication"), /set a replication token that can read all/);
  assert.match(await said(dc1, "PUT operator/primary?to=dc2"), /^409 .*acl replication to dc2 is failing/);

  const rows = [{ ...server.state.aclTokenBySecret(ROOT).value!, SecretID: "<hidden>" }];
  await assert.rejects(
    cluster.run(server.write({ type: "acl.replicate", epoch: 0, changes: { table: "aclTokens", rows, deleted: [] } })),
    /secret is hidden/,
  );
  assert.equal(await reads(dc2, { SecretID: "<hidden>" }), false);

  await ok(dc1, "PUT acl/token", {});
  await ok(dc2, "PUT agent/token/replication", { Token: ROOT });
  await untilSame(dc1, dc2);
});

test("a secondary datacenter catches up on ACL changes in bounded batches after an outage", async (t) => {
  const [dc1, dc2] = await start(t);
  const { cluster } = dc1;
  const whileDown = async (lines: string[]) => {
    await dc2.crash();
    const replies = await cluster.run(Promise.all(lines.map((line) => send(dc1, line, {}))));
    await dc2.restart();
    await cluster.untilLeaders();
    await untilSame(dc1, dc2);
    assert.equal(linkOf(dc2, "acl").batches, 3);
    return replies;
  };
  const created = await whileDown(Array.from({ length: 2 * ACL_PAGE_ROWS + 10 }, () => "PUT acl/token"));
  await whileDown(created.map((reply) => `DELETE acl/token/${reply.json().AccessorID}`));
});

test("moving the primary datacenter keeps all ACL tokens, and refuses a target without the global tokens", async (t) => {
  const [dc1, dc2, dc3] = await start(t);
  const { cluster } = dc1;
  const local = await ok(dc1, "PUT acl/token", { ...MANAGEMENT, Local: true });
  assert.match(await said(dc1, "PUT operator/primary?to=dc3&force"), /^409 .*dc3 does not have the global ACL tokens/);
  // Only the last copy before the takeover can bring this token.
  for (const link of dc2.server.federation.links) if (link.name.kind === "acl") link.stop();
  const late = await ok(dc1, "PUT acl/token", MANAGEMENT);
  assert.equal((await ok(dc1, "PUT operator/primary?to=dc2&force")).TakenOver, true);
  const next = await ok(dc1, "PUT acl/token", MANAGEMENT);
  await untilSame(dc2, dc1);
  for (const node of [dc1, dc2, dc3])
    assert.ok((await reads(node, late)) && (await reads(node, next)), node.datacenter);
  assert.deepEqual([await reads(dc1, local), await reads(dc2, local)], [true, false]);
  assert.match(await said(dc2, "PUT acl/bootstrap"), /^403/);

  await dc2.crash();
  await cluster.until(() => linkOf(dc1, "config-entries").state === "failing", "dc2 is missed", 120_000);
  assert.equal((await ok(dc1, "PUT operator/primary?to=dc1&force")).TakenOver, true);
  await ok(dc1, "PUT acl/token", {}, next.SecretID);
});

test("the web page's preview and list of tokens answer for the secondary that was asked", async (t) => {
  const [dc1, dc2, dc3] = await start(t);
  const Rules = 'operator = "read"';
  const { ID } = await ok(dc1, "PUT acl/policy", { Name: "p", Rules, Datacenters: ["dc2", "dc3"] });
  await ok(dc1, "PUT acl/token", { Description: "global", Policies: [{ ID }] });
  await untilSame(dc1, dc2);
  for (const home of [dc1, dc2]) await ok(home, "PUT acl/token", { Local: true, Policies: [{ ID }] });
  for (const [node, users, unchanged] of [
    [dc1, 2, 2],
    [dc2, 2, 0],
    [dc3, 1, 0],
  ] as const) {
    const preview = await ok(node, "POST internal/ui/acl-preview", { Kind: "policy", ID, Delete: true });
    assert.deepEqual([preview.Users, preview.Unchanged], [users, unchanged]);
    assert.equal((await ok(node, "GET internal/ui/acl-tokens")).Total, users + 2);
  }
});
