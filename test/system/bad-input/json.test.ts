// Bodies that are not JSON, or have the wrong shape for their route.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { routes } from "../../../scripts/whole-api.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { assertRefused, assertSound } from "./oracle.ts";

const ID = "00000000-0000-0000-0000-000000000000";

/** Every route whose body must be JSON, with a path for its row. */
const JSON_ROUTES: readonly (readonly [method: string, path: string])[] = [
  ["PUT", "/v1/agent/service/register"],
  ["PUT", "/v1/agent/check/register"],
  ["PUT", "/v1/agent/check/update/c"],
  ["PUT", "/v1/catalog/register"],
  ["PUT", "/v1/catalog/deregister"],
  ["PUT", "/v1/session/create"],
  ["PUT", "/v1/txn"],
  ["PUT", "/v1/coordinate/update"],
  ["POST", "/v1/query"],
  ["PUT", `/v1/query/${ID}`],
  ["PUT", "/v1/config"],
  ["PUT", "/v1/operator/autopilot/configuration"],
];
/** These stop the agent, or wait for something that a test agent lacks. */
const LEFT_OUT: ReadonlySet<string> = new Set([
  "/v1/agent/leave",
  "/v1/agent/reload",
  "/v1/operator/raft/transfer-leader",
]);

const MALFORMED: readonly (readonly [what: string, body: string])[] = [
  ["an open brace", "{"],
  ["an open bracket", "["],
  ["text", "hello"],
  ["half a string", '{"Name": "we'],
  ["a trailing comma", '{"Name": "web",}'],
  ["no value", '{"Name": }'],
  ["single quotes", "{'Name': 'web'}"],
  ["a bad escape", '{"Name": "\\x41"}'],
  ["a control character in a string", '{"Name": "a\nb"}'],
  ["a number of no form", '{"Port": 08}'],
  ["NaN", '{"Port": NaN}'],
  ["a comment", '/* web */ {"Name": "web"}'],
  ["bytes", "\u0000\u0001\u0002"],
  ["a byte-order mark alone", "\ufeff"],
  ["65 levels", "[".repeat(65) + "]".repeat(65)],
  ["20,000 levels", `{"Name":${"[".repeat(20_000)}${"]".repeat(20_000)}}`],
  ["200,000 levels, never closed", "[".repeat(200_000)],
];
/** Valid JSON that no route accepts. */
const WRONG: readonly (readonly [what: string, body: string])[] = [
  ["a string", '"web"'],
  ["a number", "42"],
  ["true", "true"],
];

let agent: TestAgent;
before(async () => {
  agent = await startTestAgent();
});
after(() => agent.stop());

for (const [method, path] of JSON_ROUTES) {
  test(`${method} ${path}: invalid JSON gets 400 with the reason`, async () => {
    for (const [what, body] of [...MALFORMED, ...WRONG])
      assertRefused(await agent.fetch(method, path, body), 400, what);
    await assertSound(agent);
  });
}

test("a truncated body gets the same error as in Consul", async () => {
  assertRefused(
    await agent.fetch("PUT", "/v1/catalog/register", "{"),
    400,
    "{",
    /^Request decode failed: unexpected EOF$/,
  );
  assertRefused(await agent.fetch("PUT", "/v1/catalog/register", ""), 400, "nothing", /^Request decode failed: EOF$/);
  assertRefused(await agent.fetch("PUT", "/v1/txn", "["), 400, "[", /^Failed to parse body: /);
});

test("a field of the wrong type gets 400 with the field's name", async () => {
  const rows: readonly (readonly [method: string, path: string, body: string, field: RegExp])[] = [
    ["PUT", "/v1/agent/service/register", '{"Name": 1}', /Name/],
    ["PUT", "/v1/agent/service/register", '{"Name": "a", "Port": "many"}', /Port/],
    ["PUT", "/v1/agent/service/register", '{"Name": "a", "Tags": "t"}', /Tags/],
    ["PUT", "/v1/agent/service/register", '{"Name": "a", "Meta": {"k": {}}}', /Meta/],
    ["PUT", "/v1/agent/service/register", '{"Name": "a", "Check": []}', /Check/],
    ["PUT", "/v1/agent/service/register", '{"Name": "a", "Check": {"TTL": "soon"}}', /TTL|duration/],
    ["PUT", "/v1/agent/check/register", '{"Name": "a", "TTL": {}}', /TTL/],
    ["PUT", "/v1/catalog/register", '{"Node": ["a"]}', /Node/],
    ["PUT", "/v1/catalog/register", '{"Node": "a", "Address": "b", "Service": 7}', /Service/],
    ["PUT", "/v1/catalog/register", '{"Node": "a", "Address": "b", "Service": {"Service": "c", "Port": 1.5}}', /Port/],
    [
      "PUT",
      "/v1/catalog/register",
      '{"Node": "a", "Address": "b", "Service": {"Service": "c", "Port": 1e100}}',
      /Port/,
    ],
    ["PUT", "/v1/catalog/deregister", '{"Node": {}}', /Node/],
    ["PUT", "/v1/session/create", '{"TTL": {}}', /TTL/],
    ["PUT", "/v1/session/create", '{"LockDelay": "soon"}', /duration/],
    ["PUT", "/v1/session/create", '{"NodeChecks": "all"}', /NodeChecks/],
    ["PUT", "/v1/txn", '{"KV": {}}', /array|list|object/],
    ["PUT", "/v1/txn", '[{"KV": {"Verb": 1}}]', /Verb/],
    ["PUT", "/v1/txn", '[{"KV": {"Verb": "set", "Key": "a", "Flags": -1}}]', /Flags/],
    ["PUT", "/v1/txn", '[{"KV": {"Verb": "set", "Key": "a", "Flags": 18446744073709551616}}]', /Flags/],
    ["PUT", "/v1/txn", '[{"KV": {"Verb": "cas", "Key": "a", "Index": 1.5}}]', /Index/],
    ["PUT", "/v1/txn", "[{}]", /operation/],
    ["PUT", "/v1/txn", "[null]", /operation/],
    ["PUT", "/v1/coordinate/update", '{"Node": "n1", "Coord": {"Vec": "long"}}', /Vec/],
    ["POST", "/v1/query", '{"Name": "q", "Service": {"Service": 1}}', /Service/],
  ];
  for (const [method, path, body, field] of rows)
    assertRefused(await agent.fetch(method, path, body), 400, `${path} ${body}`, field);
  await assertSound(agent);
});

/** A body for each place where a misspelt field could be lost, and that field. */
const UNKNOWN: readonly (readonly [method: string, path: string, body: object, field: string])[] = [
  ["PUT", "/v1/agent/service/register", { Name: "a", Prot: 1 }, "Prot"],
  ["PUT", "/v1/agent/service/register", { Name: "a", Weights: { Pasing: 1 } }, "Pasing"],
  ["PUT", "/v1/agent/check/register", { Name: "a", TTL: "1s", Intervall: "1s" }, "Intervall"],
  ["PUT", "/v1/agent/check/update/c", { Status: "passing", Outptu: "fine" }, "Outptu"],
  ["PUT", "/v1/catalog/register", { Node: "a", Address: "b", NodeMetas: {} }, "NodeMetas"],
  ["PUT", "/v1/catalog/register", { Node: "a", Address: "b", Service: { Service: "c", Tag: [] } }, "Tag"],
  [
    "PUT",
    "/v1/catalog/register",
    { Node: "a", Address: "b", Service: { Service: "c", Weights: { Pasing: 1 } } },
    "Pasing",
  ],
  [
    "PUT",
    "/v1/catalog/register",
    { Node: "a", Address: "b", Service: { Service: "c", TaggedAddresses: { lan: { Adress: "d" } } } },
    "Adress",
  ],
  ["PUT", "/v1/catalog/register", { Node: "a", Address: "b", Service: { Service: "c", Ports: [{ Nam: "d" }] } }, "Nam"],
  ["PUT", "/v1/catalog/register", { Node: "a", Address: "b", Service: { Service: "c", Proxy: { Mod: "d" } } }, "Mod"],
  ["PUT", "/v1/catalog/register", { Node: "a", Address: "b", Check: { Name: "c", TTL: "1s" } }, "TTL"],
  ["PUT", "/v1/catalog/register", { Node: "a", Address: "b", Checks: [{ Name: "c", Stats: "passing" }] }, "Stats"],
  ["PUT", "/v1/catalog/deregister", { Node: "a", Service: "b" }, "Service"],
  ["PUT", "/v1/txn", [{ KV: { Verb: "set", Key: "a", Val: "eA==" } }], "Val"],
  ["PUT", "/v1/txn", [{ KV: { Verb: "get", Key: "a" }, Kv2: {} }], "Kv2"],
  ["PUT", "/v1/txn", [{ Node: { Verb: "set", Nod: {} } }], "Nod"],
  ["PUT", "/v1/txn", [{ Node: { Verb: "set", Node: { Node: "a", Adress: "b" } } }], "Adress"],
  ["PUT", "/v1/txn", [{ Service: { Verb: "set", Nod: "a" } }], "Nod"],
  ["PUT", "/v1/txn", [{ Service: { Verb: "set", Node: "a", Service: { Service: "b", Prot: 1 } } }], "Prot"],
  ["PUT", "/v1/txn", [{ Check: { Verb: "set", Node: "a" } }], "Node"],
  ["PUT", "/v1/txn", [{ Check: { Verb: "set", Check: { Node: "a", Name: "b", Stats: "passing" } } }], "Stats"],
  ["PUT", "/v1/coordinate/update", { Node: "n1", Cord: {} }, "Cord"],
  ["PUT", "/v1/coordinate/update", { Node: "n1", Coord: { Vecs: [] } }, "Vecs"],
  ["POST", "/v1/query", { Name: "a", Near: "n1", Service: { Service: "b" } }, "Near"],
  ["POST", "/v1/query", { Name: "a", Service: { Service: "b", OnlyPasing: true } }, "OnlyPasing"],
  ["POST", "/v1/query", { Name: "a", Service: { Service: "b", Failover: { Nearest: 1 } } }, "Nearest"],
  ["POST", "/v1/query", { Name: "a", Service: { Service: "b", Failover: { Targets: [{ DC: "c" }] } } }, "DC"],
  ["POST", "/v1/query", { Name: "a", Service: { Service: "b" }, Template: { Typ: "c" } }, "Typ"],
  ["POST", "/v1/query", { Name: "a", Service: { Service: "b" }, DNS: { Ttl: "1s", TLL: "1s" } }, "TLL"],
  ["PUT", `/v1/query/${ID}`, { Name: "a", Service: { Service: "b" }, OnlyPassing: true }, "OnlyPassing"],
  ["PUT", "/v1/config", { Kind: "service-defaults", Name: "a", Protocl: "http" }, "Protocl"],
  ["PUT", "/v1/operator/autopilot/configuration", { MaxTrailingLog: 5 }, "MaxTrailingLog"],
  ["POST", "/v1/operator/keyring", { Key: "a", Keys: [] }, "Keys"],
  ["PUT", "/v1/operator/keyring", { Key: "a", Keys: [] }, "Keys"],
  ["DELETE", "/v1/operator/keyring", { Key: "a", Keys: [] }, "Keys"],
];
/** Consul ignores unknown fields in a session. */
const LENIENT = "/v1/session/create";

test("an unknown field gets 400 with the field's name, and nothing is written", async () => {
  const before = agent.agent.server.appliedIndex;
  for (const [method, path, body, field] of UNKNOWN) {
    const text = JSON.stringify(body);
    assertRefused(await agent.fetch(method, path, text), 400, `${path} ${text}`, new RegExp(`(field|key) "${field}"`));
  }
  assert.equal(agent.agent.server.appliedIndex, before);
  for (const [method, path] of JSON_ROUTES)
    assert.ok(
      path === LENIENT || UNKNOWN.some((row) => row[0] === method && row[1] === path),
      `${method} ${path} has a row`,
    );
  assert.equal((await agent.fetch("PUT", LENIENT, { Name: "s", Nonsense: 1 })).status, 200);
});

/** The bodies that Consul's Go client 1.34 and py-consul 1.8 send for minimal input. */
const AS_CLIENTS_SEND: readonly (readonly [method: string, path: string, body: string])[] = [
  [
    "PUT",
    "/v1/txn",
    '[{"KV":{"Verb":"set","Key":"go","Value":null,"Flags":0,"Index":0,"Session":""},"Node":null,"Service":null,"Check":null},{"KV":null,"Node":{"Verb":"set","Node":{"ID":"","Node":"go","Address":"10.0.0.1","Datacenter":"","TaggedAddresses":null,"Meta":null,"CreateIndex":0,"ModifyIndex":0,"Locality":{"Region":"","Zone":""}}},"Service":null,"Check":null},{"KV":null,"Node":null,"Service":{"Verb":"set","Node":"go","Service":{"ID":"s","Service":"s","Tags":null,"Meta":null,"Port":0,"Address":"","Weights":{"Passing":0,"Warning":0},"EnableTagOverride":false,"Proxy":{"MeshGateway":{},"Expose":{}},"Connect":{},"CreateIndex":3,"ModifyIndex":3,"ContentHash":"x","Datacenter":"dc1"}},"Check":null},{"KV":null,"Node":null,"Service":null,"Check":{"Verb":"set","Check":{"Node":"go","CheckID":"c","Name":"c","Status":"passing","Notes":"","Output":"","ServiceID":"","ServiceName":"","ServiceTags":null,"Type":"","ExposedPort":0,"Definition":{"Interval":"0s","Timeout":"0s","DeregisterCriticalServiceAfter":"0s","HTTP":"","Header":null,"Method":"","Body":"","TLSServerName":"","TLSSkipVerify":false,"TCP":"","TCPUseTLS":false,"UDP":"","GRPC":"","OSService":"","GRPCUseTLS":false},"CreateIndex":0,"ModifyIndex":0}}}]',
  ],
  [
    "POST",
    "/v1/query",
    '{"ID":"","Name":"go","Session":"","Token":"","Service":{"Service":"s","Near":"","Failover":{"NearestN":0,"Datacenters":null,"Targets":[{"Peer":"","Datacenter":"dc2","Partition":"","Namespace":""}]},"IgnoreCheckIDs":null,"OnlyPassing":false,"Tags":null,"NodeMeta":null,"ServiceMeta":null,"Connect":false,"Namespace":"default"},"DNS":{"TTL":""},"Template":{"Type":"","Regexp":"","RemoveEmptyTags":false}}',
  ],
  [
    "POST",
    "/v1/query",
    '{"name":"py","dns":null,"service":{"service":"s","tags":["a"],"failover":{"nearestn":3}},"token":null}',
  ],
  [
    "PUT",
    "/v1/catalog/register",
    '{"ID":"","Node":"go2","Address":"10.0.0.2","TaggedAddresses":null,"NodeMeta":null,"Datacenter":"","Service":null,"Check":null,"Checks":null,"SkipNodeUpdate":false,"Locality":null}',
  ],
  ["PUT", "/v1/catalog/deregister", '{"Node":"go2","Address":"","Datacenter":"","ServiceID":"","CheckID":""}'],
  [
    "PUT",
    "/v1/coordinate/update",
    '{"Node":"n1","Segment":"","Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":1,"Adjustment":0,"Height":0.00001}}',
  ],
  [
    "PUT",
    "/v1/operator/autopilot/configuration",
    '{"CleanupDeadServers":true,"LastContactThreshold":"200ms","MaxTrailingLogs":250,"MinQuorum":0,"ServerStabilizationTime":"10s","RedundancyZoneTag":"","DisableUpgradeMigration":false,"UpgradeVersionTag":"","CreateIndex":4,"ModifyIndex":4}',
  ],
];

test("the redundant fields that Consul's clients send are accepted", async () => {
  for (const [method, path, body] of AS_CLIENTS_SEND) {
    const reply = await agent.fetch(method, path, body);
    assert.equal(reply.status, 200, `${path} ${body}: ${reply.text}`);
  }
});

test("a catalog record from a read is accepted unchanged as the body of a write", async () => {
  const Service = { ID: "back", Service: "back", Port: 80, Tags: ["a"], Meta: { a: "b" } };
  const Check = { CheckID: "back", Name: "back", Status: "passing", ServiceID: "back" };
  await agent.fetch("PUT", "/v1/catalog/register", { Node: "back", Address: "10.0.0.3", Service, Check });
  const read = async (): Promise<string> =>
    (await agent.fetch("GET", "/v1/health/service/back")).text.replaceAll(/"ModifyIndex": \d+/g, "");
  const before = await read();
  const [row] = (await agent.fetch("GET", "/v1/health/service/back")).json();
  const own = row.Checks[0];
  const { ID, Node, Address, TaggedAddresses, Meta: NodeMeta } = row.Node;
  const whole = { ID, Node, Address, TaggedAddresses, NodeMeta, Service: row.Service, Check: own };
  for (const [path, body] of [
    ["/v1/catalog/register", whole],
    [
      "/v1/txn",
      [
        { Node: { Verb: "set", Node: row.Node } },
        { Service: { Verb: "set", Node, Service: row.Service } },
        { Check: { Verb: "set", Check: own } },
      ],
    ],
  ] as const) {
    const reply = await agent.fetch("PUT", path, body);
    assert.equal(reply.status, 200, reply.text);
    assert.equal(await read(), before, `${path} says nothing new`);
  }
});

test("a number outside the float range gets 400 in all free-form data", async () => {
  for (const [path, body] of [
    ["/v1/config", '{"Kind":"proxy-defaults","Name":"global","Config":{"a":1e400}}'],
    ["/v1/config", '{"Kind":"service-splitter","Name":"a","Splits":[{"Weight":1e400}]}'],
    ["/v1/catalog/register", '{"Node":"a","Address":"b","Service":{"Service":"c","Proxy":{"Config":{"a":[-1e400]}}}}'],
    ["/v1/agent/service/register", '{"Name":"a","Proxy":{"Config":{"a":1e400}}}'],
    ["/v1/txn", '[{"KV":{"Verb":"set","Key":"a","Flags":1e400}}]'],
  ] as const)
    assertRefused(await agent.fetch("PUT", path, body), 400, body, /cannot unmarshal number -?1e400/);
});

test("invalid base64 in a transaction gets 400 with the position of the error", async () => {
  for (const Value of ["!!!", "YQ=", "YQ===", "Y Q==", "YQ==YQ==", "YQ==\u0000", "é", "Y"]) {
    const reply = await agent.fetch("PUT", "/v1/txn", [{ KV: { Verb: "set", Key: "input/base64", Value } }]);
    assertRefused(reply, 400, Value, /base64/);
  }
  assert.equal((await agent.fetch("GET", "/v1/kv/input/base64")).status, 404);
  // Line breaks are allowed, as in Go.
  assert.equal(
    (await agent.fetch("PUT", "/v1/txn", [{ KV: { Verb: "set", Key: "input/base64", Value: "YW\r\nJj" } }])).status,
    200,
  );
  assert.equal((await agent.fetch("GET", "/v1/kv/input/base64?raw")).text, "abc");
});

test("no request body causes an internal error on any write route", async () => {
  const bodies = [
    ...MALFORMED,
    ...WRONG,
    ["null", "null"],
    ["an empty object", "{}"],
    ["an empty list", "[]"],
    ["a list of nulls", "[null, null]"],
  ] as const;
  for (const { method, path } of routes) {
    if ((method !== "PUT" && method !== "POST" && method !== "DELETE") || LEFT_OUT.has(path)) continue;
    const target = path.endsWith("/*") ? `${path.slice(0, -1)}input` : path;
    for (const [what, body] of bodies) {
      const reply = await agent.fetch(method, target, body);
      assert.doesNotMatch(reply.text, /internal error/i, `${method} ${target} with ${what}`);
    }
  }
  for (const [method, path] of JSON_ROUTES)
    assert.ok(
      routes.some(
        (row) =>
          row.method === method &&
          (row.path === path || (row.path.endsWith("/*") && path.startsWith(row.path.slice(0, -1)))),
      ),
      `${method} ${path} is a route`,
    );
  await assertSound(agent);
});

test("the last duplicate JSON key wins regardless of case, as in Go", async () => {
  const body = '{"Node": "first", "node": "second", "NODE": "third", "Address": "10.0.0.9"}';
  assert.equal((await agent.fetch("PUT", "/v1/catalog/register", body)).status, 200);
  assert.equal((await agent.fetch("GET", "/v1/catalog/node/third")).json().Node.Node, "third");
});
