// What the `acl` commands send and refuse. The recordings in test/system/conformance cover most of their output.
import assert from "node:assert/strict";
import { test } from "node:test";
import { text, utf8 } from "../../src/util/bytes.ts";
import type { FakeIo, Ran } from "./fake-io.ts";
import { run } from "./fake-io.ts";

const ID = "ab000000-0000-4000-8000-000000000001";
const link = { ID, Name: "old" };
const dns = { TemplateName: "builtin/dns" };
const service = (name: string): object => ({ TemplateName: "builtin/service", TemplateVariables: { name } });
const grants = { Policies: [link], ServiceIdentities: [{ ServiceName: "web" }], TemplatedPolicies: [dns] };
const policy = { ...link, Description: "d", Rules: 'acl = "read"', Datacenters: ["dc1"] };
const role = { ...link, Description: "d", ...grants };
const token = {
  AccessorID: ID,
  SecretID: "s",
  Description: "d",
  Local: true,
  CreateTime: "2026-01-02T03:04:05.123456789Z",
  ...grants,
};
const rule = { ID, AuthMethod: "k", BindType: "templated-policy", BindName: "builtin/node", BindVars: { name: "n" } };
const method = {
  Name: "k",
  Type: "kubernetes",
  MaxTokenTTL: "1m0s",
  Config: { Host: "h", CACert: "c", ServiceAccountJWT: "j" },
};
/** Replies by the path segment after /v1/acl. */
const REPLIES: Record<string, unknown> = {
  token: { ...token, ExpandedPolicies: [policy], ExpandedRoles: [role] },
  tokens: [token, { ...token, AccessorID: ID.replace("ab", "ac") }],
  policy,
  policies: [link],
  role,
  roles: [role],
  "binding-rule": rule,
  "binding-rules": [rule],
  "auth-method": method,
  "templated-policy": policy,
  bootstrap: token,
  login: token,
};
const FILES = {
  secret: "s3\n",
  empty: "\n",
  "t.hcl": 'TemplatedPolicy "builtin/service" { Name = "a" }\nTemplatedPolicy "builtin/dns" {}',
  "t.json": '{"TemplatedPolicy": {"builtin/service": [{"Name": "a"}, {"name": "b"}]}}',
};

function cli(line: string, prepare?: (io: FakeIo) => void): Promise<Ran> {
  return run(
    line,
    ({ url }) => ({ body: REPLIES[url.pathname.split("/")[3]!] }),
    (io) => {
      for (const [name, content] of Object.entries(FILES)) io.files.set(name, utf8(content));
      prepare?.(io);
    },
  );
}

test("ACL commands map flags to request fields, and updates keep unspecified fields", async () => {
  const added = { Name: "new" };
  const rows: [line: string, fields: object][] = [
    ["bootstrap secret", { BootstrapSecret: "s3" }],
    ["set-agent-token recovery @secret", { Token: "s3" }],
    ["token create -policy-id a -expires-ttl 90s", { Policies: [{ ID }], ExpirationTTL: "1m30s" }],
    ["token create -node-identity n:dc1", { NodeIdentities: [{ NodeName: "n", Datacenter: "dc1" }] }],
    ["token create -templated-policy-file t.hcl", { TemplatedPolicies: [service("a"), dns] }],
    ["token create -templated-policy-file t.json", { TemplatedPolicies: [service("a"), service("b")] }],
    ["token update -id ab -policy-name new", { ...token, Policies: [added] }],
    ["token update -id ab -policy-name new -merge-policies", { Policies: [link, added] }],
    ["token update -id ab -append-policy-name new -append-policy-id ab", { Policies: [{ ID }, added] }],
    [
      "token update -id ab -append-service-identity web:a,b",
      { ServiceIdentities: [{ ServiceName: "web", Datacenters: ["a", "b"] }] },
    ],
    ["role update -id ab -policy-name new", { ...grants, Name: "old", Policies: [link, added] }],
    ["role update -id ab -replace-templated-policy builtin/service -var name:a", { TemplatedPolicies: [service("a")] }],
    ["role update -id ab -no-merge -name n", { Name: "n", Description: "", Policies: undefined }],
    ["policy update -name old -rules=", { Rules: "", Description: "d", Datacenters: ["dc1"] }],
    ["auth-method update -name k -kubernetes-host x", { ...method, Config: { ...method.Config, Host: "x" } }],
    ['auth-method create -name j -type jwt -config {"A":1}', { Type: "jwt", Config: { A: 1 } }],
    ["binding-rule update -id ab -description x", { BindType: rule.BindType, BindVars: rule.BindVars }],
    ["binding-rule update -id ab -bind-type role", { BindType: "role", BindVars: undefined }],
    ["templated-policy preview -name builtin/node -var name:n", { name: "n" }],
  ];
  for (const [line, fields] of rows) {
    const { code, err, io } = await cli(`acl ${line}`);
    assert.equal(code, 0, `${line}: ${err}`);
    const sent = JSON.parse(io.agent.asked.at(-1)!.body) as Record<string, unknown>;
    for (const [key, value] of Object.entries(fields)) assert.deepEqual(sent[key], value, `${line}: ${key}`);
  }
});

test("ACL commands refuse wrong input before anything is written", async () => {
  const rows: [string, RegExp][] = [
    ["acl bootstrap -format=yaml", /Unknown format/],
    ["acl bootstrap empty", /No secret found/],
    ["acl token create", /without one of -policy-id/],
    ["acl token create -policy-id=", /ID is empty/],
    ["acl token create -node-identity n", /NAME:DATACENTER/],
    ["acl token create -service-identity web:", /Malformed service identity/],
    ["acl token create -templated-policy t -var nmae:x", /Unknown variable "nmae"/],
    ["acl token create -templated-policy-file empty", /no TemplatedPolicy block/],
    ["acl token delete -accessor-id a", /Several token IDs/],
    ["acl token delete -accessor-id f", /No token ID/],
    ["acl token update -id ab -role-name a -append-role-name b", /both replace and append/],
    ["acl policy delete -name none", /No such policy/],
    ["acl role update -name old", /'-id'/],
    ["acl auth-method create -name k -type kubernetes", /'-kubernetes-host'/],
    ["acl auth-method create -name j -type jwt -config jwt.json", /"@path"/],
    ["acl set-agent-token moon x", /Unknown token type/],
    ["acl explain -needs key:app/x", /Malformed -needs/],
    ["login -method m -aws-auto-bearer-token", /no aws-iam/],
    ["login -method m -bearer-token-file empty -token-sink-file out", /No bearer token/],
  ];
  for (const [line, message] of rows) {
    const { code, err, lines } = await cli(line);
    assert.deepEqual([code, lines.filter((each) => !each.startsWith("GET"))], [1, []], line);
    assert.match(err, message);
  }
});

test("an expanded token shows the rules of its policies, identities and roles", async () => {
  const { out, lines } = await cli("acl token read -self -expanded");
  assert.deepEqual(lines, ["GET /v1/acl/token/self", `GET /v1/acl/token/${ID}?expanded=true`]);
  assert.match(out, /^Create Time: {6}2026-01-02 03:04:05.123456789 \+0000 UTC$/m);
  assert.match(out, /\n\t{3}acl = "read".*service "web".*query_prefix.*Role Name: old.*\n\t{5}acl = "read"/s);
});

test("`acl explain` prints each decision, and exits with 2 if any is a denial", async () => {
  const needs = [
    { Resource: "key", Segment: "a:b", Access: "read" },
    { Resource: "acl", Segment: "", Access: "write" },
  ];
  const allowed = { ...needs[0], Allow: true, Rule: 'key "a:b" { policy = "read" }', Source: 'policy "app"' };
  const denied = { ...needs[1], Allow: false, Rule: "", Source: "default_policy" };
  const both = await run(`acl explain -accessor-id ${ID} -needs key:read:a:b -needs acl:write`, {
    [`POST /v1/acl/explain?accessor=${ID}`]: [allowed, denied],
  });
  assert.deepEqual([both.code, JSON.parse(both.io.agent.asked[0]!.body)], [2, needs]);
  assert.deepEqual(both.out.slice(0, -1).split("\n"), [
    "Need          Decision  Source          Rule",
    'key:read:a:b  allow     policy "app"    key "a:b" { policy = "read" }',
    "acl:write     deny      default_policy",
  ]);
  const one = await run("acl explain -needs key:read:a:b -format=json", { "POST /v1/acl/explain": [allowed] });
  assert.deepEqual([one.code, JSON.parse(one.out)], [0, [allowed]]);
});

test("`login` writes the secret to a private file, and logs out if the write fails", async () => {
  const line = "login -token old -method m -bearer-token-file secret -token-sink-file sink -meta a=b";
  const { code, out, io } = await cli(line);
  assert.deepEqual([code, out, text(io.files.get("sink")!), io.modes.get("sink")], [0, "", "s", 0o600]);
  const { body, headers } = io.agent.asked[0]!;
  assert.deepEqual(JSON.parse(body), { AuthMethod: "m", BearerToken: "s3", Meta: { a: "b" } });
  assert.equal(headers.get("X-Consul-Token"), null);
  const failed = await cli(line, (fake) => {
    fake.writeFile = () => Promise.reject(new Error("permission denied"));
  });
  const last = failed.io.agent.asked.at(-1)!;
  assert.deepEqual([failed.code, last.line, last.headers.get("X-Consul-Token")], [1, "POST /v1/acl/logout", "s"]);
});
