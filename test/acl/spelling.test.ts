// No spelling of a policy grants more than it does in Consul.
import assert from "node:assert/strict";
import { test } from "node:test";
import { hasNames, parsePolicy, RESOURCES } from "../../src/acl/policy.ts";
import type { Resource } from "../../src/acl/rights.ts";
import { RuleCache } from "../../src/acl/rule-cache.ts";
import { ruleSources } from "../../src/acl/rule-sources.ts";
import { Packer } from "../../src/features/migration/consul/msgpack.ts";
import { TYPE } from "../../src/features/migration/consul/state-bin-layout.ts";
import { packSnapshotFile } from "../../src/server/snapshots/pack-snapshot-file.ts";
import { startTestAgent } from "../support/agent.ts";

/** The highest access to the name "a". It must not depend on the order of the policies. */
function level(texts: string[], resource: Resource, defaultPolicy: "allow" | "deny" = "deny"): string {
  const [first, second] = [texts, texts.toReversed()].map((ordered) => {
    const rules = new RuleCache().compile(ordered, { defaultPolicy, enableKeyListPolicy: true });
    return (["write", "read"] as const).find((access) => rules.allows(resource, "a", access)) ?? "none";
  });
  assert.equal(first, second);
  return first!;
}

test('a capitalized ACL rule such as operator = "Write" grants nothing but still restricts', () => {
  for (const resource of RESOURCES.filter((each) => !hasNames(each))) {
    for (const rule of [(word: string) => `${resource} = "${word}"`, (word: string) => `{"${resource}": "${word}"}`]) {
      for (const word of ["Read", "READ", "Write", "wRITE"]) assert.equal(level([rule(word)], resource), "none");
      assert.equal(level([rule("Write"), rule("read")], resource), "read");
      assert.equal(level([rule("Read"), rule("write")], resource), "write");
      assert.equal(level([rule("Deny"), rule("write")], resource), "none");
      assert.equal(level([rule("Read")], resource, "allow"), resource === "acl" ? "none" : "read");
    }
  }
  assert.equal(level(['mesh = "Write" operator = "read"'], "mesh"), "read");
  assert.equal(level(['mesh = "Read" operator = "write"'], "mesh"), "read");
  assert.equal(level(['peering = "Read" operator = "deny"'], "peering", "allow"), "none");
  assert.equal(level(['mesh = "Read" operator = "Read"'], "mesh"), "none");
});

test('a named ACL rule with a capitalized level ("Write") works alone but never widens another rule', () => {
  for (const resource of RESOURCES.filter((each) => hasNames(each) && each !== "intention")) {
    for (const kind of [resource, `${resource}_prefix`]) {
      const hcl = (word: string) => `${kind} "a" { policy = "${word}" }`;
      const json = (word: string) => `{"${kind}": {"a": {"policy": "${word}"}}}`;
      assert.equal(level([json("Write")], resource), "write");
      assert.equal(level([hcl("Write"), json("read")], resource), "read");
      assert.equal(level([`${hcl("Read")} ${hcl("WRITE")}`], resource), "read");
      assert.equal(level([hcl("Deny"), hcl("write")], resource), "none");
    }
  }
  const service = (policy: string, intentions = "") => `service "a" { policy="${policy}" intentions="${intentions}" }`;
  assert.equal(level([service("read", "Write")], "intention"), "write");
  assert.equal(level([service("read", "Write"), service("read")], "intention"), "read");
  assert.equal(level([service("read", "Write"), service("read", "read")], "intention"), "read");
  assert.equal(level([service("deny", "Write"), service("read")], "intention"), "none");
});

test("unusual Unicode or nested lists never weaken an ACL policy's restrictions", () => {
  assert.equal(level(['\u017fervice "a" { policy = "deny" }'], "service", "allow"), "none");
  assert.equal(level(['service "a" { policy = "read" intention\u017f = "deny" }'], "intention"), "none");
  assert.throws(() => parsePolicy('{"x": [[1]], "acl": "write"}'), /inside another list/);
  for (const name of ["\\xc3", "\\303", "\\ud83d", "\\ud83d\\ude00"])
    assert.throws(() => parsePolicy(`key_prefix "${name}" { policy = "deny" }`), /whole characters/);
  assert.equal(parsePolicy('key "\\xc3\\xa9😀" { policy = "deny" }')[0]!.name, "é😀");
});

test("a token's duplicate identities and templates apply in the same datacenters as in Consul", () => {
  const count = (own: object, ofRole: object, datacenter: string) => {
    const token = { ...own, Roles: [{ ID: "r", Name: "r" }] };
    return ruleSources({ token, roles: [{ ID: "r", Name: "r", ...ofRole }], policies: [] }, datacenter).length;
  };
  const identity = (...Datacenters: string[]) => ({ ServiceIdentities: [{ ServiceName: "a", Datacenters }] });
  const template = (...Datacenters: string[]) => ({
    TemplatedPolicies: [{ TemplateName: "builtin/dns", Datacenters }],
  });
  assert.deepEqual([count(identity(), identity("dc2"), "dc1"), count(identity(), identity("dc2"), "dc2")], [0, 2]);
  assert.deepEqual([count(template("dc2"), template(), "dc1"), count(template(), template("dc2"), "dc1")], [0, 2]);
});

test("a policy from a restored snapshot keeps its text, and grants no more than in Consul", async (t) => {
  const [root, SecretID, ID] = [1, 2, 3].map((n) => `aaaaaaaa-0000-4000-8000-00000000000${n}`) as [
    string,
    string,
    string,
  ];
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: root } };
  const agent = await startTestAgent({ settings: { acl } });
  t.after(() => agent.stop());
  const state = new Packer().value({ LastIndex: 9 });
  const Rules = 'operator = "write" operator = "Read" acl = "deny" acl = "read"';
  state.byte(TYPE.ACLPolicy).value({ ID, Name: "p", Rules });
  state.byte(TYPE.ACLToken).value({ AccessorID: ID, SecretID, Policies: [{ ID }] });
  const file = await packSnapshotFile(state.bytes, 9, 0);
  assert.equal((await agent.fetch("PUT", "/v1/snapshot", file, { "X-Consul-Token": root })).status, 200);
  const get = (path: string) => agent.fetch("GET", path, undefined, { "X-Consul-Token": SecretID });
  assert.equal((await get(`/v1/acl/policy/${ID}`)).json().Rules, Rules);
  assert.equal((await get("/v1/operator/raft/configuration")).status, 403);
});

test("the datacenter lists of ACL records are read back as they were written", async (t) => {
  const root = "aaaaaaaa-0000-4000-8000-000000000001";
  const agent = await startTestAgent({ settings: { acl: { enabled: true, tokens: { initial_management: root } } } });
  t.after(() => agent.stop());
  const call = async (method: string, path: string, body?: object) =>
    (await agent.fetch(method, `/v1/acl/${path}?token=${root}`, body)).json();
  for (const [at, Datacenters] of [[], null, ["dc2", "dc1"]].entries()) {
    const { ID } = await call("PUT", "policy", { Name: `p${at}`, Datacenters });
    const listed = (await call("GET", "policies")).find((each: { ID: string }) => each.ID === ID);
    assert.deepEqual(listed.Datacenters, Datacenters);
  }
  const TemplatedPolicies = [{ TemplateName: "builtin/dns", Datacenters: ["dc2", "dc1"] }];
  const role = await call("PUT", "role", { Name: "r", TemplatedPolicies });
  assert.deepEqual(role.TemplatedPolicies[0].Datacenters, ["dc2", "dc1"]);
});
