// What restores do to access, in datacenters from `init` and in those that were configured by hand.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createTables } from "../../../runtimes/cloudflare/storage/schema.ts";
import { SqlTables } from "../../../runtimes/cloudflare/storage/tables.ts";
import { writeConsulSnapshotFile } from "../../../src/features/migration/consul-snapshot.ts";
import { FakeStorage } from "../../runtimes/cloudflare/fake-storage.ts";
import { ok, ROOT, said, send, withAcls } from "../../server/acl/acl-cluster.ts";
import { Cluster } from "../../server/cluster.ts";
import { datacenter, MANAGES } from "./secured.ts";

const ANONYMOUS = "acl/token/00000000-0000-0000-0000-000000000002";
const READS = { Name: "app", Rules: 'key_prefix "" { policy = "read" }' };

function stagingTables(): SqlTables {
  const storage = new FakeStorage();
  createTables(storage.sql);
  return new SqlTables(storage);
}

for (const kind of ["init", "by hand"] as const)
  for (const format of ["ours", "Consul's"])
    test(`an open datacenter's data moves into a secure one, which stays secure (${kind}, ${format})`, async (t) => {
      const open = await datacenter(t, "open");
      const secure = await datacenter(t, kind);
      await open.ok("PUT kv/moved", "1");
      const view = open.agent.running.agent.server.state.snapshot();
      const file = format === "ours" ? await open.save() : (await writeConsulSnapshotFile(view, { wallMs: 1 })).file;
      // As after a restart, no setting brings the first token back.
      const first = await secure.ok("GET acl/token/self");
      const app = await secure.ok("PUT acl/token", {});
      const second = await secure.ok("PUT acl/token", MANAGES);
      secure.owner = second.SecretID;
      if (kind === "init") await secure.ok(`DELETE acl/token/${first.AccessorID}`);
      const before = await secure.ok("GET acl/tokens");

      const dry = await secure.cli("snapshot restore -dry-run -", file);
      assert.match(dry.out, /^Access: the datacenter's tokens, policies and roles stay as they are\.\nThis was a dry/);
      assert.equal((await secure.ask("GET kv/moved", secure.owner)).status, 404);
      await secure.ok("PUT snapshot", file);
      assert.equal(await secure.ok("GET kv/moved?raw"), 1);
      assert.deepEqual(await secure.ok("GET acl/tokens"), before);
      assert.deepEqual(await secure.valid(app.SecretID), [true]);
      for (const line of ["PUT acl/bootstrap", "GET kv/moved"]) assert.equal((await secure.ask(line, "")).status, 403);
    });

test("in a datacenter from init, only -access brings back what was deleted", async (t) => {
  const dc = await datacenter(t, "init");
  const policy = await dc.ok("PUT acl/policy", READS);
  const deleted = await dc.ok("PUT acl/token", MANAGES);
  const invitation = await dc.ok("PUT operator/invitation", {});
  await dc.ok(`PUT ${ANONYMOUS}`, { Policies: [{ ID: policy.ID }] });
  const file = await dc.save();
  await dc.ok(`DELETE acl/token/${deleted.AccessorID}`);
  await dc.ok(`DELETE operator/invitation/${invitation.ID}`);
  await dc.ok(`PUT acl/policy/${policy.ID}`, { ...READS, Rules: "" });
  const later = await dc.ok("PUT acl/token", {});
  const valid = () => dc.valid(deleted.SecretID, later.SecretID, dc.agentToken, dc.owner);

  const kept = await dc.cli("snapshot restore -", file);
  assert.equal(kept.out, "Restored snapshot\n");
  assert.match(kept.err, /stay invalid: 1\. To bring them back, restore with -access=merge/);
  assert.deepEqual(await valid(), [false, true, true, true]);
  assert.equal((await dc.ask("GET kv/a", "")).status, 403);

  assert.match((await dc.cli("snapshot restore -access=merge -", file)).err, /become valid: 1\./);
  assert.deepEqual(await valid(), [true, true, true, true]);
  assert.equal((await dc.ask("GET kv/a", "")).status, 403);

  assert.match((await dc.cli("snapshot restore -access=replace -", file)).err, /Tokens that are revoked: 1\./);
  assert.deepEqual(await valid(), [true, false, true, true]);
  assert.equal((await dc.ask("GET kv/a", "")).status, 404);
  assert.deepEqual(await dc.ok("GET operator/invitations"), []);

  assert.equal((await dc.cli("undo -yes -access=replace restore")).code, 0);
  assert.deepEqual(await valid(), [true, true, true, true]);
  assert.match((await dc.cli("snapshot restore -access=all -", file)).err, /-access must be/);
  assert.equal((await dc.ask("PUT snapshot/restore?access=all", dc.owner, file)).status, 400);
});

test("a new init takes over a lost datacenter's tokens once, and an undo takes them away", async (t) => {
  const lost = await datacenter(t, "init");
  const fresh = await datacenter(t, "init");
  const other = await datacenter(t, "init");
  await lost.ok("PUT acl/policy", READS);
  await lost.ok(`PUT ${ANONYMOUS}`, { Policies: [{ Name: "app" }] });
  const app = await lost.ok("PUT acl/token", { Policies: [{ Name: "app" }] });
  const file = await lost.save();
  await fresh.ok("PUT acl/policy", { Name: "app", Rules: "" });

  const { err } = await fresh.cli("snapshot restore -", file);
  assert.match(err, /become valid: 4\.[^]*anonymous token gets[^]*snapshot's policy "app" becomes "app-2"/);
  assert.deepEqual(await fresh.valid(lost.owner, fresh.owner, fresh.agentToken), [true, true, true]);
  for (const token of [app.SecretID, ""]) assert.equal((await fresh.ask("GET kv/a", token)).status, 404);

  const foreign = new Set((await lost.ok("GET acl/tokens")).map(({ AccessorID }) => `acl/token/${AccessorID}`));
  for (const path of foreign) if (path !== ANONYMOUS) await fresh.ok(`DELETE ${path}`);
  await fresh.ok("PUT snapshot", file);
  assert.deepEqual(await fresh.valid(lost.owner, app.SecretID), [false, false]);

  await other.ok("PUT snapshot", file);
  const later = await other.ok("PUT acl/token", {});
  const undone = await other.cli("undo -yes restore");
  assert.equal(undone.code, 0);
  assert.match(undone.out + undone.err, /a datacenter from init only loses those that the restore added/);
  assert.deepEqual(await other.valid(lost.owner, other.owner, later.SecretID), [false, true, true]);
  assert.equal((await other.ask("GET kv/a", "")).status, 403);
});

test("the rights of strangers elsewhere do not move into a datacenter from init", async (t) => {
  const loose = await datacenter(t, "by hand");
  const secure = await datacenter(t, "init");
  await loose.ok(`PUT ${ANONYMOUS}`, MANAGES);
  assert.match((await secure.cli("snapshot restore -", await loose.save())).err, /anonymous token keeps its rights/);
  assert.deepEqual(await secure.valid(loose.owner), [true]);
  assert.equal((await secure.ask("GET kv/a", "")).status, 403);
});

for (const storage of ["memory", "tables"])
  test(`by hand, a restore replaces tokens as in Consul, but spares the owner and the agents (${storage})`, async (t) => {
    const dc = await datacenter(t, "by hand", storage === "tables" ? { platform: { tables: stagingTables() } } : {});
    const deleted = await dc.ok("PUT acl/token", {});
    const admin = await dc.ok("PUT acl/policy", { Name: "admin", Rules: "" });
    const file = await dc.save();
    await dc.ok(`DELETE acl/token/${deleted.AccessorID}`);
    await dc.ok(`PUT acl/policy/${admin.ID}`, { Name: "admin", Rules: 'acl = "write"' });
    const later = await dc.ok("PUT acl/token", {});
    const agent = await dc.ok("PUT acl/token", { NodeIdentities: [{ NodeName: "n", Datacenter: "dc1" }] });
    await dc.ok("PUT acl/role", { Name: "admins", Policies: [{ Name: "admin" }] });
    dc.owner = (await dc.ok("PUT acl/token", { Roles: [{ Name: "admins" }] })).SecretID;
    const valid = () => dc.valid(deleted.SecretID, later.SecretID, agent.SecretID);

    await dc.ok("PUT snapshot/restore?access=keep", file);
    assert.deepEqual(await valid(), [false, true, true]);
    const Access = { Mode: "replace", Added: 1, LeftOut: 0, Removed: 1, Stayed: 2, Anonymous: "", Clashes: [] };
    assert.deepEqual(await dc.ok("PUT snapshot/restore?dry-run", file), { LeftOut: [], Access });
    assert.deepEqual(await valid(), [false, true, true]);
    assert.deepEqual(await dc.ok("PUT snapshot/restore", file), { LeftOut: [], Access });
    assert.deepEqual(await valid(), [true, false, true]);
    await dc.ok("PUT acl/token", {});
    assert.equal((await dc.ask("PUT acl/bootstrap", "")).status, 403);
  });

test("a large snapshot, which goes to the leader in parts, obeys -access and -dry-run", async (t) => {
  const dc = await datacenter(t, "by hand");
  for (const key of "abcd") await dc.ok(`PUT kv/${key}`, "x".repeat(400_000));
  const deleted = await dc.ok("PUT acl/token", {});
  const file = await dc.save();
  await dc.ok(`DELETE acl/token/${deleted.AccessorID}`);
  await dc.ok("DELETE kv/a");
  assert.match((await dc.cli("snapshot restore -dry-run -", file)).out, /become valid: 1\. Any that were deleted/);
  assert.equal((await dc.ask("GET kv/a", dc.owner)).status, 404);
  assert.equal((await dc.cli("snapshot restore -access=keep -", file)).code, 0);
  assert.deepEqual([await dc.valid(deleted.SecretID), (await dc.ok("GET kv/?keys")).length], [[false], 4]);
});

test("a token that is deleted during a restore stays deleted, at every moment of it", async (t) => {
  const cluster = await Cluster.start(3, { config: withAcls() });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  for (let delayMs = 0; delayMs < 12; delayMs++) {
    const { AccessorID, SecretID } = await ok(leader, "PUT acl/token", {});
    const { serverRole, server } = leader.running.agent;
    const restoring = serverRole.restore(server.snapshot().chunks(), { token: ROOT, datacenter: "" }, { mode: "keep" });
    await cluster.advance(delayMs);
    const [, deleted] = await cluster.run(Promise.all([restoring, send(leader, `DELETE acl/token/${AccessorID}`)]));
    assert.equal(deleted.status, 200);
    assert.match(await said(leader, "GET acl/token/self", undefined, SecretID), /^403/, `after ${delayMs} ms`);
  }
  await cluster.untilEqual();
});

test("only a leader that has caught up judges what a restore does to access", async (t) => {
  const { serverRole, server } = (await datacenter(t, "init")).agent.running.agent;
  const restore = (isDryRun: boolean) =>
    serverRole.restore(server.snapshot().chunks(), { token: "", datacenter: "" }, { isDryRun });
  const elected = t.mock.getter(server, "leading", () => false);
  for (const isDryRun of [true, false]) await assert.rejects(restore(isDryRun), { code: "not-leader" });
  elected.mock.restore();
});

for (const kind of ["init", "by hand"] as const)
  test(`the first token, once deleted, does not return with the lead (${kind})`, async (t) => {
    const dc = await datacenter(t, kind);
    const first = await dc.ok("GET acl/token/self");
    dc.owner = (await dc.ok("PUT acl/token", MANAGES)).SecretID;
    await dc.ok(`DELETE acl/token/${first.AccessorID}`);
    const { aclDuties } = dc.agent.running.agent.server;
    aclDuties.lost();
    aclDuties.led();
    await dc.agent.settle();
    assert.deepEqual(await dc.valid(first.SecretID), [false]);
    const isWarned = dc.agent.platform.logs.some(({ message }) =>
      message.includes("initial_management has been deleted: remove the setting"),
    );
    assert.equal(isWarned, kind === "by hand");
  });
