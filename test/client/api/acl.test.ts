// The typed client's `acl` area and `acl explain`, against a real agent on virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type AclArea, createClient } from "../../../src/client/admin.ts";
import { FakeIo } from "../../cli/fake-io.ts";
import { NOW, signer } from "../../features/login/support.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { runCli } from "../../support/commands.ts";

const ROOT = "11111111-2222-3333-4444-555555555555";

const fetchOf = (agent: TestAgent) => (input: string | URL | Request, init?: RequestInit) =>
  agent.running.fetch(new Request(input, init));

function withAcl(name: string, body: (acl: AclArea, agent: TestAgent) => Promise<void>): void {
  test(`the client's ACL API: ${name}`, async () => {
    const agent = await startTestAgent({
      settings: { acl: { enabled: true, default_policy: "deny" } },
      startMs: NOW * 1000,
    });
    try {
      const { acl } = createClient({ fetch: fetchOf(agent), token: ROOT });
      await acl.bootstrap({ secret: ROOT });
      await body(acl, agent);
    } finally {
      await agent.stop();
    }
  });
}

withAcl("ACL records can be written back, and a blocking query sees renamed and deleted links", async (acl, agent) => {
  const policy = await acl.policy.create({ Name: "team/app" });
  const role = await acl.role.create({ Name: "r", Policies: [{ Name: "team/app" }] });
  const token = await acl.token.create({ Policies: [{ ID: policy.ID }], Roles: [{ Name: "r" }], ExpirationTTL: "1h" });
  const id = token.AccessorID;
  assert.equal((await acl.token.update(id, token)).Hash, token.Hash);
  assert.equal((await acl.role.update(role.ID, role)).Hash, role.Hash);
  assert.equal((await acl.token.clone(id)).ExpirationTime, token.ExpirationTime);
  assert.equal((await acl.token.list({ role: role.ID })).value.length, 2);
  assert.deepEqual((await acl.token.readExpanded(id)).value.ExpandedPolicies, [
    (await acl.policy.readByName("team/app")).value,
  ]);

  const blocked = acl.token.read(id, { index: (await acl.token.read(id)).index });
  await agent.settle();
  assert.equal(agent.agent.server.blocked, 1);
  await acl.policy.update(policy.ID, { ...policy, Name: "renamed" });
  assert.equal((await blocked).value?.Policies?.[0]?.Name, "renamed");
  await acl.policy.delete(policy.ID);
  assert.equal((await acl.policy.read(policy.ID)).value, null);
  assert.equal((await acl.role.readByName("r")).value?.Policies, undefined);
  assert.match((await acl.templatedPolicy.preview("builtin/node", { name: "n" })).Rules, /node "n"/);
  assert.equal((await acl.replication()).value.Enabled, false);
});

withAcl("a token with acl:read sees no secrets, even in answers that are cached", async (acl, agent) => {
  const { AccessorID: id, SecretID: token } = await acl.token.create({
    Policies: [{ Name: "builtin/global-read-only" }],
  });
  const method = { Name: "k", Type: "kubernetes", Config: { Host: "h", serviceaccountjwt: "a.b.c" } };
  await agent.agent.server.write({ type: "acl.auth-method-set", method });
  for (const given of [ROOT, token, ROOT]) {
    const as = { token: given };
    for (const read of [
      acl.token.list(as),
      acl.token.read(id, as),
      acl.token.readExpanded(id, as),
      acl.authMethod.read("k", as),
    ]) {
      const text = JSON.stringify((await read).value);
      assert.equal(text.includes("<hidden>"), given === token);
      assert.equal(
        [ROOT, token, "a.b.c"].some((secret) => text.includes(secret)),
        given === ROOT,
      );
    }
  }
  assert.equal((await acl.token.self({ token })).value.SecretID, token);
  await assert.rejects(acl.token.create({ SecretID: "<hidden>" }), /not a valid UUID/);
  await assert.rejects(acl.token.update(id, { SecretID: "<hidden>" }), /not permitted/);
  const same = ROOT.replace("1", "a");
  await assert.rejects(acl.token.create({ AccessorID: same, SecretID: same }), /must differ/);
});

withAcl("a login's token is revoked by logout, by expiry and by deleting its auth method", async (acl, agent) => {
  const { pem, sign } = await signer();
  await acl.authMethod.create({ Name: "m", Type: "jwt", MaxTokenTTL: "1m", Config: { JWTValidationPubKeys: [pem] } });
  await acl.bindingRule.create({ AuthMethod: "m", BindType: "service", BindName: "web" });
  const count = async (): Promise<number> => (await acl.token.list({ authMethod: "m" })).value.length;
  for (const end of [
    (token: string) => acl.logout({ token }),
    () => agent.advance(60_000),
    () => acl.authMethod.delete("m"),
  ]) {
    const { SecretID: token } = await acl.login({ AuthMethod: "m", BearerToken: await sign() });
    assert.equal(await count(), 1);
    await end(token);
    assert.equal(await count(), 0);
    await assert.rejects(acl.token.self({ token }), /ACL not found/);
  }
  assert.deepEqual((await acl.bindingRule.list()).value, []);
});

withAcl("the client's ACL explain call names the deciding rule", async (acl, agent) => {
  await acl.policy.create({ Name: "app", Rules: 'key_prefix "app/" { policy = "read" }' });
  const { AccessorID: accessorId, SecretID: token } = await acl.token.create({ Policies: [{ Name: "app" }] });
  const needs = [{ Resource: "key", Segment: "app/x", Access: "write" }];
  const [answer] = await acl.explain(needs, { accessorId });
  assert.deepEqual([answer?.Allow, answer?.Source], [false, 'policy "app"']);
  await assert.rejects(acl.explain(needs, { accessorId, token }), /acl:read/);
  for (const [need, code, output] of [
    ["key:read:app/x", 0, /allow +policy "app" +key_prefix "app\/"/],
    ["operator:read", 2, /deny .*default_policy/],
    ["zebra:read", 1, /zebra/],
  ] as const) {
    const io = Object.defineProperty(new FakeIo(["acl", "explain", "-token", token, "-needs", need]), "fetch", {
      value: fetchOf(agent),
    });
    assert.equal(await runCli(io), code);
    assert.match(io.out + io.err, output);
  }
});
