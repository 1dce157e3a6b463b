// Lookups ignore case, so a token cannot register a service that its rules deny under another spelling.
import assert from "node:assert/strict";
import { test } from "node:test";
import { toRegister } from "../../src/acl/rights.ts";
import { RuleCache } from "../../src/acl/rule-cache.ts";
import { startTestAgent } from "../support/agent.ts";

test("a rule that denies a service decides a registration in any case, unless a narrower one allows it", () => {
  const cases: [rules: string, allowed: string, refused: string][] = [
    ["=ext deny", "Exts web Web", "ext Ext EXT"],
    ["=Ext deny", "exts", "ext Ext"],
    ["=ext read", "Ext", "ext"],
    ["=ext deny,=Ext write", "", "ext Ext"],
    ["*ext deny,=ext-a write", "ext-a Ext-a", "Ext-b EXT"],
    ["*ext deny,=EXT-a read", "", "Ext-a"],
    ["* deny,=Web write,*Api write", "Web Api-1", "web WEB api-1"],
    ["=é deny", "É", "é"],
  ];
  for (const [short, allowed, refused] of cases) {
    const texts = short.split(",").map((rule) => {
      const [name, policy] = rule.slice(1).split(" ");
      return `service${rule[0] === "*" ? "_prefix" : ""} "${name}" { policy = "${policy}" }`;
    });
    const rules = new RuleCache().compile(texts, { defaultPolicy: "allow", enableKeyListPolicy: false });
    const names = `${allowed} ${refused}`.trim().split(" ");
    assert.equal(names.filter((name) => rules.meets(toRegister(name))).join(" "), allowed, short);
  }
});

test('a token that is denied "ext" cannot register "Ext" in any way, but can remove it', async (t) => {
  const root = "aaaaaaaa-0000-4000-8000-000000000001";
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: root, agent: root } };
  const agent = await startTestAgent({ settings: { acl } });
  t.after(() => agent.stop());
  const put = (token: string, path: string, body?: object) =>
    agent.fetch("PUT", `/v1/${path}`, body, { "X-Consul-Token": token });
  const Rules = `node_prefix "" { policy = "write" } service_prefix "" { policy = "write" }
    service "ext" { policy = "deny" } service "api-sidecar-proxy" { policy = "deny" }`;
  await put(root, "acl/policy", { Name: "most", Rules });
  const { SecretID } = (await put(root, "acl/token", { Policies: [{ Name: "most" }] })).json();
  const node = { Node: "n", Address: "127.0.0.1" };
  await put(root, "catalog/register", node);
  const proxy = (name: string) => ({ Kind: "connect-proxy", Port: 1, Proxy: { DestinationServiceName: name } });
  const ways = (name: string): [string, object][] => [
    ["agent/service/register", { Name: name }],
    ["agent/service/register", { Name: "p", ...proxy(name) }],
    ["agent/service/register", { Name: "a", Port: 1, Connect: { SidecarService: { Name: name } } }],
    ["catalog/register", { ...node, Service: { Service: name } }],
    ["catalog/register", { ...node, Service: { Service: "p", ...proxy(name) } }],
    ["catalog/register", { ...node, Check: { Name: "c", ServiceName: name } }],
    ["txn", [{ Service: { Verb: "set", Node: "n", Service: { ID: "t", Service: name } } }]],
    ["txn", [{ Service: { Verb: "cas", Node: "n", Service: { ID: "u", Service: "p", ...proxy(name) } } }]],
    ["txn", [{ Check: { Verb: "set", Check: { Node: "n", CheckID: "d", ServiceName: name } } }]],
  ];
  for (const [path, body] of ways("Ext"))
    assert.match((await put(SecretID, path, body)).text, /Permission denied.*ext.*ignore case/, JSON.stringify(body));
  const withSidecar = { Name: "Api", Port: 1, Connect: { SidecarService: {} } };
  assert.equal((await put(SecretID, "agent/service/register", withSidecar)).status, 403);
  for (const [path, body] of ways("Other"))
    assert.equal((await put(SecretID, path, body)).status, 200, JSON.stringify(body));

  const Service = { ID: "old", Service: "Ext" };
  assert.equal((await put(root, "catalog/register", { ...node, Service })).status, 200);
  assert.equal((await put(SecretID, "txn", [{ Service: { Verb: "delete", Node: "n", Service } }])).status, 200);
});
