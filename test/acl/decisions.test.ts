// What the store's endpoints need and show, for tokens with some rules.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestBody, TestReply } from "../support/agent.ts";
import { FilledDatacenter, NODE, ROOT } from "./filled-datacenter.ts";

const filledTest = (name: string, body: (dc: FilledDatacenter) => Promise<void>): void =>
  void test(name, () => FilledDatacenter.use(body));
const isFiltered = (reply: TestReply): boolean => reply.header("x-consul-results-filtered-by-acls") === "true";
const compact = ({ text }: TestReply): string => text.replaceAll(/\s/g, "");
const onNode = (fields: object): object => ({ ...NODE, SkipNodeUpdate: true, ...fields });

/** Each request succeeds with all of its rules, and is refused if any one is missing. */
const NEEDS: [rules: string, line: string, body?: TestBody][] = [
  ["service:web:write", "PUT catalog/register", onNode({ Service: { Service: "web" } })],
  ["service:web:write service:api:write", "PUT catalog/register", onNode({ Service: { ID: "WEB", Service: "api" } })],
  [
    "service:p:write service:hush:write",
    "PUT catalog/register",
    onNode({ Service: { Service: "p", Kind: "connect-proxy", Port: 1, Proxy: { DestinationServiceName: "hush" } } }),
  ],
  [
    "service:api:write service:hush:write",
    "PUT txn",
    [{ Check: { Verb: "set", Check: { Node: "hush", Name: "hush", ServiceID: "web" } } }],
  ],
  ["service:api:write", "PUT txn", [{ Check: { Verb: "delete", Check: { Node: "hush", CheckID: "hush" } } }]],
  ["node:hush:write service:hush:write", "PUT catalog/register", onNode({ Check: { Name: "c", ServiceName: "hush" } })],
  ["key:b:write key:hush:read", "PUT txn", [{ KV: { Verb: "set", Key: "b" } }, { KV: { Verb: "get", Key: "hush" } }]],
  ["service:api:write", "PUT catalog/deregister", { Node: "hush", ServiceID: "web" }],
  ["node:hush:write", "PUT catalog/deregister", { Node: "hush", ServiceID: "p" }],
  ["session:hush:write session:HUSH:write", "PUT session/create", { Node: "HUSH", NodeChecks: [] }],
  ["service:hush:read service:HUSH:read", "GET config/service-defaults/HUSH"],
  [
    "service:a:write service:b:read",
    "PUT config",
    { Kind: "service-router", Name: "a", Routes: [{ Destination: { Service: "b" } }] },
  ],
  [
    "service:a:write service:b:read",
    "PUT config",
    { Kind: "service-splitter", Name: "a", Splits: [{ Weight: 100, Service: "b" }] },
  ],
  ["service:a:write service:b:read", "PUT config", { Kind: "service-resolver", Name: "a", Redirect: { Service: "b" } }],
  [
    "service:a:write service:b:read",
    "PUT config",
    { Kind: "service-resolver", Name: "a", Failover: { "*": { Targets: [{ Service: "b" }] } } },
  ],
  ["service:a:read", "GET discovery-chain/a"],
  ["query:hush:write query:q:write", "PUT query/{query}", { Name: "q", Service: { Service: "a" } }],
  ["node:hush:write node:HUSH:write", "PUT catalog/deregister", { Node: "HUSH" }],
];

filledTest("each API request needs exactly its expected ACL permissions", async (dc) => {
  await dc.must("PUT config", { Kind: "proxy-defaults", Config: { protocol: "http" } });
  for (const [all, line, body] of NEEDS) {
    const ask = async (rules: string): Promise<TestReply> =>
      dc.ask(await dc.token(rules), line.replace("{query}", dc.ids["query"]!), body);
    for (const rule of all.split(" "))
      assert.match((await ask(all.replace(rule, ""))).text, /Permission denied/, `${line} without ${rule}`);
    const { status, text } = await ask(all);
    assert.equal(status, 200, `${line} with ${all}: ${text}`);
  }
});

filledTest("CVE-2019-12291: a recursive KV delete obeys the ACL rules of keys under the prefix", async (dc) => {
  const token = await dc.token("key_prefix::write key:a/hush:deny");
  assert.equal((await dc.ask(token, "DELETE kv/a?recurse")).status, 403);
  assert.equal((await dc.ask(token, "PUT txn", [{ KV: { Verb: "delete-tree", Key: "a" } }])).status, 409);
  assert.equal((await dc.ask(token, "DELETE kv/h?recurse")).status, 200);
  assert.deepEqual((await dc.must("GET kv/?keys")).json(), ["a/hush"]);
});

filledTest("CVE-2020-7955: the agent's health routes need access to the service", async (dc) => {
  for (const by of ["id", "name"])
    for (const [rules, status] of [
      ["node_prefix::read", 403],
      ["service:hush:read", 200],
    ] as const)
      assert.equal((await dc.ask(await dc.token(rules), `GET agent/health/service/${by}/hush`)).status, status);
});

filledTest(
  "CVE-2022-3920: the web UI's lists and counts include only instances that the token may read",
  async (dc) => {
    const token = await dc.token("node:n1:read service:hush:read service:hush-gw:read");
    for (const path of ["services", "gateway-services-nodes/hush-gw"]) {
      const [{ Nodes, InstanceCount, Tags }, ...others] = (await dc.ask(token, `GET internal/ui/${path}`)).json();
      assert.deepEqual([Nodes, InstanceCount, Tags, others], [["n1"], 1, null, []]);
    }
    assert.equal((await dc.ask(token, "GET internal/ui/nodes")).json().length, 1);
    const line = "GET internal/ui/service-topology/hush?kind=";
    assert.equal((await dc.must(line)).json().Upstreams[0].Intention.Allowed, false);
    assert.match(compact(await dc.ask(token, line)), /"Upstreams":\[\].*"FilteredByACLs":true/);
  },
);

filledTest("CVE-2021-38698: a transaction cannot register a service, or a proxy for it, without access", async (dc) => {
  const token = await dc.token("node:hush:write service:p:write");
  for (const Service of [
    { Service: "hush" },
    { Service: "p", Kind: "connect-proxy", Port: 1, Proxy: { DestinationServiceName: "hush" } },
  ]) {
    const reply = await dc.ask(token, "PUT txn", [{ Service: { Verb: "set", Node: "hush", Service } }]);
    assert.match(`${reply.status} ${reply.json().Errors[0].What}`, /^409 .*'service:write' on "hush"/);
  }
});

filledTest("a reply does not reveal whether an ACL-protected object exists", async (dc) => {
  for (const [rules, paths] of [
    [
      "service_prefix::read",
      [
        "catalog/nodes?node-meta=rack:",
        "catalog/services?node-meta=rack:",
        "catalog/services?filter=Node==",
        "catalog/service/hush?tag=",
        "health/service/hush?filter=Node.Node==",
        "health/ingress/hush?node-meta=rack:",
        "health/state/any?filter=Node==",
        "internal/ui/services?filter=Node.Node==",
      ],
    ],
    [
      "node_prefix::read",
      [
        "catalog/node/hush?filter=Service==",
        "internal/ui/nodes?filter=Services.Service==",
        "config/service-defaults?filter=Name==",
        "connect/intentions?filter=SourceName==",
      ],
    ],
  ] as const) {
    const token = await dc.token(rules);
    for (const path of paths) {
      const right = await dc.ask(token, `GET ${path}hush`);
      const wrong = await dc.ask(token, `GET ${path}other`);
      assert.deepEqual([right.status, right.text, isFiltered(right)], [200, wrong.text, isFiltered(wrong)], path);
    }
  }
  const token = await dc.token("key:mine:read");
  const get = (...keys: string[]): Promise<TestReply> =>
    dc.ask(
      token,
      "PUT txn",
      keys.map((Key) => ({ KV: { Verb: "get", Key } })),
    );
  assert.equal((await get("hush")).text, (await get("other")).text);
  assert.equal((await get("hush")).json().ResultsFilteredByACLs, true);
  assert.match(compact(await get("other", "mine")), /"Errors":\[\{"OpIndex":1,/);
});

filledTest("two tokens never get each other's cached replies", async (dc) => {
  const tokens = [
    await dc.token("node:n1:read service:hush:read key:a/hush:read"),
    await dc.token("node:hush:read service:hush:read key:hush:read"),
    ROOT,
  ];
  for (const mode of ["", "stale", "cached"])
    for (const at of [2, 0, 1, 0, 2, 1]) {
      const nodes = (await dc.ask(tokens[at]!, `GET catalog/service/hush?${mode}`))
        .json()
        .map((row: typeof NODE) => row.Node);
      const keys = await dc.ask(tokens[at]!, `GET kv/?keys&separator=/&${mode}`);
      assert.equal(
        `${nodes} ${keys.json()} ${isFiltered(keys)}`,
        ["n1 a/ true", "hush hush true", "hush,n1 a/,hush false"][at],
      );
    }
});

filledTest("a prepared query uses its stored token without revealing it, until the token is deleted", async (dc) => {
  const Token = await dc.token('acl = "write"\nnode:n1:read service:hush:read');
  const query = { Name: "q", Token, Service: { Service: "hush" } };
  assert.match((await dc.ask(ROOT, "POST query", { ...query, Token: "<hidden>" })).text, /Bad Token/);
  await dc.must("POST query", query);
  const { Nodes, ResultsFilteredByACLs } = (await dc.must("GET query/q/execute")).json();
  assert.deepEqual(
    [Nodes.length, ResultsFilteredByACLs, (await dc.dns("A q.query.consul")).rcode],
    [1, true, "NOERROR"],
  );
  const called = await dc.call({ name: "query.execute", args: { idOrName: "q", near: "", agent: "", connect: false } });
  assert.ok(!JSON.stringify(called).includes(Token));
  await dc.must(`DELETE acl/token/${(await dc.ask(Token, "GET acl/token/self")).json().AccessorID}`);
  assert.deepEqual(
    [(await dc.ask("", "GET query/q/execute")).status, (await dc.dns("A q.query.consul")).rcode],
    [403, "SERVFAIL"],
  );
});

filledTest("an RPC is refused if it has a non-string name or renews a session on a non-leader", async (dc) => {
  await dc.must("GET kv/hush");
  await assert.rejects(
    dc.call({ name: "kv.get", args: ["hush"], token: await dc.token("key_prefix::read key:hush:deny") }),
    /malformed/,
  );
  await assert.rejects(dc.call({ name: "session.renew", args: dc.ids["session"], token: ROOT, local: true }), {
    code: "not-leader",
  });
});

filledTest(
  "a blocking query on the service list wakes when a service first becomes visible to the token",
  async (dc) => {
    const token = await dc.token("node:new:read service:hush:read");
    const before = await dc.ask(token, "GET catalog/services");
    const after = dc.ask(token, `GET catalog/services?wait=1s&index=${before.header("x-consul-index")}`);
    await dc.must("PUT catalog/register", { ...NODE, Node: "new", Service: { Service: "hush" } });
    await dc.agent.advance(2000);
    assert.deepEqual([compact(before), compact(await after)], ["{}", '{"hush":[]}']);
  },
);
