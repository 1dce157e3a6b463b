// The forms that a folder's files may have, and what a wrong one is told.
import assert from "node:assert/strict";
import { test } from "node:test";
import { registerUrl } from "../../../src/client/discovery/url-service.ts";
import type { StackConfig } from "../../../src/features/stack/config-types.ts";
import { PROBLEMS_MAX } from "../../../src/features/stack/folder/problems.ts";
import { environmentsOf, isStackFolder, readFolder } from "../../../src/features/stack/folder/read.ts";
import { ENTRIES_MAX, FILE_BYTES_MAX, FOLDER_BYTES_MAX, LEVELS_MAX } from "../../../src/features/stack/folder/walk.ts";
import { memoryFolder, problemsIn, recordsIn } from "./folder-files.ts";

const SAMPLE = {
  "keys/app/motd": "grüß\ndich\n",
  "keys.hcl": 'key "app/motd" {\n  flags = 3\n  seed = true\n}\nkey "app/" {\n  value = <<END\none\nEND\n}\n',
  "config/web/defaults.hcl": '# A comment.\nkind = "service-defaults"\nname = "web"\nprotocol = "http"\n',
  "config/list.json": '[\n{"Kind": "mesh", "ModifyIndex": 4},\n{"kind": "proxy-defaults"}\n]\n',
  "services/pay.hcl": 'url = "https://pay.example/v1"\ncheck_path = "/up"\n',
  "services/db.hcl": `node = "db"\naddress = "10.0.0.1"
    service {
      service = "pg"
      tagged_addresses "lan" { port = 1 }
      tagged_addresses "wan" { port = 2 }
      proxy { upstreams { destination_name = "x" } }
    }
    checks { name = "up" }
    checks {
      check_id = "sql"
      service_id = "pg"
      definition { tcp = "db:5432" }
    }\n`,
  "services/db2.json": '{"Node": "db", "Address": "10.0.0.1", "node_meta": {"a_b": "c"}, "Check": {"Name": "up"}}',
  "acl/policies/web.hcl": 'service "web" {\n  policy = "write"\n}\n',
  "acl/policies.hcl": 'policy "web" {\n  description = "Web"\n}\n',
  "acl/roles/ops.hcl": 'policies = ["web"]\nservice_identities { service_name = "web" }\n',
  "acl/auth-methods/ci.hcl": 'type = "jwt"\nmax_token_ttl = "5m"\nconfig { jwks_url = "https://ci.example" }\n',
  "acl/binding-rules/ci.hcl": 'auth_method = "ci"\nbind_type = "role"\nbind_name = "ops"\n',
  "queries/near.hcl": 'service {\n  service = "web"\n  failover { nearest_n = 2 }\n}\n',
};

test("every kind of file becomes records in the API's spelling", async () => {
  const Service = {
    ID: "pg",
    Service: "pg",
    TaggedAddresses: { lan: { Port: 1 }, wan: { Port: 2 } },
    Proxy: { Upstreams: [{ DestinationName: "x" }] },
  };
  const url = await registerUrl(async () => {}, "pay", "https://pay.example/v1");
  assert.deepEqual(await recordsIn(SAMPLE), [
    { kind: "policy", name: "web", body: { Rules: SAMPLE["acl/policies/web.hcl"], Description: "Web" } },
    { kind: "role", name: "ops", body: { Policies: [{ Name: "web" }], ServiceIdentities: [{ ServiceName: "web" }] } },
    {
      kind: "auth-method",
      name: "ci",
      body: { Type: "jwt", MaxTokenTTL: "5m", Config: { JWKSURL: "https://ci.example" } },
    },
    { kind: "binding-rule", name: "ci: role ops", body: { AuthMethod: "ci", BindType: "role", BindName: "ops" } },
    { kind: "key", name: "app/", body: { Value: btoa("one\n") } },
    { kind: "key", name: "app/motd", body: { Value: "Z3LDvMOfCmRpY2g=", Flags: 3 }, isSeed: true },
    {
      kind: "node",
      name: "db",
      body: { Address: "10.0.0.1", NodeMeta: { a_b: "c" }, Checks: [{ Name: "up", CheckID: "up" }] },
    },
    {
      kind: "service",
      name: "db/pg",
      body: { Node: "db", Service, Checks: [{ CheckID: "sql", Definition: { TCP: "db:5432" } }] },
    },
    { kind: "url", name: url, body: { Name: "pay", URL: "https://pay.example/v1", CheckPath: "/up" } },
    { kind: "config", name: "mesh/mesh", body: { Kind: "mesh" } },
    { kind: "config", name: "proxy-defaults/global", body: { Kind: "proxy-defaults", Name: "global" } },
    { kind: "config", name: "service-defaults/web", body: { Kind: "service-defaults", Name: "web", protocol: "http" } },
    { kind: "query", name: "near", body: { Service: { Service: "web", Failover: { NearestN: 2 } } } },
  ]);
});

test("files as people save them give the same records", async () => {
  const utf16 = (content: string, isBig: boolean) =>
    Uint8Array.from(
      content.split("").flatMap((unit) => {
        const pair = [unit.charCodeAt(0) & 0xff, unit.charCodeAt(0) >> 8];
        return isBig ? pair.toReversed() : pair;
      }),
    );
  const crlf = (content: string) => content.replaceAll("\n", "\r\n");
  const expected = await recordsIn(SAMPLE);
  for (const saved of [
    crlf,
    (content: string) => content.replaceAll("\n", "\r"),
    (content: string) => `\ufeff${crlf(content)}`,
    (content: string) => utf16(`\ufeff${crlf(content)}`, false),
    (content: string) => utf16(`\ufeff${content}`, true),
  ]) {
    const files = Object.entries(SAMPLE).map(([path, content]) => [path, saved(content)]);
    assert.deepEqual(await recordsIn(Object.fromEntries(files)), expected);
  }
  const strays = ".DS_Store .git/HEAD README.md a~ #a# a.hcl.swp a.hcl.orig Thumbs.db __MACOSX/a".split(" ");
  const paths = ["", "keys/", "config/", "acl/", "acl/policies/", "env/"].flatMap((dir) => strays.map((s) => dir + s));
  const littered = Object.fromEntries([...paths, "package.json", "LICENSE"].map((path) => [path, "{"]));
  assert.deepEqual(await recordsIn({ ...SAMPLE, ...littered }), expected);
  for (const content of ["on", "on\n", "on\r\n", utf16("on\r\n", false)])
    assert.deepEqual(await recordsIn({ "keys/e\u0301": content }), [
      { kind: "key", name: "é", body: { Value: "b24=" } },
    ]);
});

test("one run names every wrong file, with its line and what is expected", async () => {
  const problems = await problemsIn({
    "acl/auth-methods/a.hcl": 'type = "jwt"\nconfig {\n  jwks_uri = "x"\n}',
    "acl/auth-methods/b.hcl": 'type = "jwt"\nconfig {\n  jwks_url = 1\n}',
    "acl/policies/a b.hcl": "",
    "acl/policies/b.hcl": 'acl = "read"\nkey "a" {{',
    "acl/policy/c.hcl": "",
    "acl/roles/a.json": '{\n"ID": "1",\n"Policies": [\n{"ID": "2"}],\n"Descripton": ""}',
    "config/a.hcl": '\nKind = "service-spliter"',
    "config/b.hcl": 'Kind = "service-splitter"\nName = "b"\nSplits {\n Wieght = 1\n}\nSplits {\n Weight = "x"\n}',
    "config/c.json": '[\n{"Kind": "service-defaults"},\n{"Kind": "service-splitter", "Name": "c"}]',
    "config/d.hcl": 'Kind = "mesh"\nKind = "mesh"',
    "config/e.yaml": "",
    "config/f.hcl": "# Nothing.",
    "config/g.json": '{"Kind": "service-splitter",\n"Name": "B",\n"Splits": [{"Weight": 100}]}',
    "configs/a.hcl": "",
    "keys.hcl": `key "a" { value = "2" }
      key "b" { seed = true }
      key "/c" { value = "" }
      key "d" { base64 = "!" }
      key "e" { value = 1 }
      key "f" { value = "", base64 = "", flags = -1 }
      key { value = "x" }`,
    "keys/a": "1",
    "keys/latin": Uint8Array.of(0x61, 0x0a, 0xe9),
    "keys/proconsul/stacks/x": "",
    "queries/a.hcl": 'token = "t"\nsession = "s"\nservice {\n  only_passing = "yes"\n}',
    "services/a.hcl": 'url = "pay.example"\ninterval = "soon"',
    "services/b.hcl": 'node = "n"\naddress = "a"\ncheck {\n  name = "c"\n  service_id = "x"\n}',
    "services/c.hcl": 'node = "n"\naddress = "b"',
    "services/d.hcl": 'node = "m"\nservice { service = "s" }',
    "services/e.hcl": 'name = "s"',
  });
  assert.deepEqual(problems, [
    'acl/auth-methods/a.hcl:3: config.jwks_uri: unknown field; did you mean "JWKSURL"?',
    "acl/auth-methods/b.hcl:2: config: Invalid Auth Method: error decoding config: json: cannot unmarshal number 1 into field JWKSURL of type string",
    'acl/policies/a b.hcl:0: policy "a b": expected a name of at most 128 letters, digits, "-" and "_"',
    `acl/policies/b.hcl:2: policy "b": Failed to parse ACL rules: At 2:10: expected a key, got '{'`,
    "acl/policy:0: unknown folder; expected policies/, policies.hcl, policies.json, roles/, auth-methods/ or binding-rules/",
    "acl/roles/a.json:2: ID: IDs differ between datacenters, so the folder uses names: remove this field",
    "acl/roles/a.json:4: Policies[0].ID: IDs differ between datacenters, so the folder uses names: remove this field",
    'acl/roles/a.json:5: Descripton: unknown field; did you mean "Description"?',
    'config/a.hcl:2: Kind: unknown kind "service-spliter"; did you mean "service-splitter"?',
    'config/b.hcl:4: Splits[0].Wieght: unknown field; did you mean "Weight"?',
    "config/b.hcl:7: Splits[1].Weight: expected a number",
    "config/c.json:2: [0]: expected a field Name that is not empty",
    "config/c.json:3: service-splitter/c: no splits configured",
    'config/d.hcl:2: column 1: The argument "Kind" was already set. Each argument can only be defined once',
    "config/e.yaml:0: expected a file whose name ends in .hcl or .json",
    "config/f.hcl:1: is empty: expected a record",
    'config/g.json:1: config "service-splitter/B" is also defined in infra/config/b.hcl:1: keep only one',
    'configs:0: unknown folder; did you mean "config/"?',
    'keys.hcl:1: key "a" is also defined in infra/keys/a: keep only one',
    'keys.hcl:2: key "b" has no content: expected value, base64, from_env or a file in keys/',
    `keys.hcl:3: key "/c": invalid key name, must not begin with '/'`,
    'keys.hcl:4: key "d".base64: expected base64 with padding: illegal base64 data at input byte 0',
    'keys.hcl:5: key "e".value: expected a string, got a number',
    'keys.hcl:6: key "f".flags: expected a whole number from 0 to 2^64 - 1',
    'keys.hcl:6: key "f": expected only one of value, base64 and from_env',
    'keys.hcl:7: key[6].value: expected blocks such as key "name" { … }, got a string',
    "keys/latin:2: line 2 is not UTF-8 but perhaps Windows-1252 or Latin-1: save the file as UTF-8, or give the key as base64 in keys.hcl",
    'keys/proconsul/stacks/x:0: key "proconsul/stacks/x": stacks list what they own below proconsul/stacks/: use another name',
    "queries/a.hcl:1: token: tokens are never in the folder: remove this field",
    "queries/a.hcl:2: session: a query with a session is deleted when that ends: remove this field",
    "queries/a.hcl:4: service.only_passing: expected true or false, got a string",
    "services/a.hcl:1: url: expected http(s)://host:port/path",
    'services/a.hcl:2: interval: expected a duration such as "10s"',
    "services/b.hcl:5: check.service_id: expected the ID of the Service beside it, or none for a check of the node",
    'services/c.hcl:1: node "n": Address differs from infra/services/b.hcl:1: make them agree',
    'services/d.hcl:1: node "m" has no Address: expected one here, or in another file that names it',
    "services/e.hcl:1: expected a field URL, or a field Node as in a body of /v1/catalog/register",
  ]);
});

test("a string may come from the environment, and no problem shows it", async () => {
  const files = {
    "keys.hcl": 'key "a" { from_env = "A" }\nkey "b" {\n  from_env = "A"\n  flags = 1\n}',
    "services/s.hcl": 'url = "http://s"\ntags = ["x", { from_env = "B" }]',
  };
  const secrets = [{ path: ["Value"], variable: "A" }];
  assert.deepEqual(await recordsIn(files, { variables: { A: "a\r\n", B: "b" } }), [
    { kind: "key", name: "a", body: { Value: btoa("a\r\n") }, secrets },
    { kind: "key", name: "b", body: { Value: btoa("a\r\n"), Flags: 1 }, secrets },
    {
      kind: "url",
      name: "s-http-s",
      body: { Name: "s", URL: "http://s", Tags: ["x", "b"] },
      secrets: [{ path: ["Tags", 1], variable: "B" }],
    },
  ]);
  assert.deepEqual(await problemsIn(files, { variables: { B: "" } }), [
    "keys.hcl:1: the environment variable A is not set, or is empty",
    "keys.hcl:3: the environment variable A is not set, or is empty",
    "services/s.hcl:2: the environment variable B is not set, or is empty",
  ]);
  assert.deepEqual(await problemsIn(files, { allowsUnset: true }), []);
  const misused = await problemsIn(
    {
      "acl/roles/r.hcl": 'name = { from_env = "A" }',
      "config/c.hcl": 'Kind = "service-defaults"\nName = "c"\nMutualTLSMode = { from_env = "A" }',
      "services/s.hcl": 'url = { from_env = "A" }',
      "services/t.hcl": 'url = "http://t"\ntags = [{ from_env = "hunter 2" }]',
    },
    { variables: { A: "hunter2" } },
  );
  assert.equal(misused.length, 4);
  assert.doesNotMatch(misused.join(), /hunter/);
});

test("an environment replaces and adds records, and a key keeps its marks", async () => {
  const files = {
    "keys/a": "base",
    "keys.hcl": 'key "a" { seed = true }\nkey "b" { from_env = "UNSET" }',
    "env/production/keys/a": "1",
    "env/production/keys.json": '{"key": {"b": {"value": "2"}, "c": {"base64": "Mw=="}}}',
    "env/staging/keys/d": "4",
  };
  assert.deepEqual(await recordsIn(files, { env: "production" }), [
    { kind: "key", name: "a", body: { Value: btoa("1") }, isSeed: true },
    { kind: "key", name: "b", body: { Value: btoa("2") } },
    { kind: "key", name: "c", body: { Value: btoa("3") } },
  ]);
  assert.deepEqual(await problemsIn(files, { env: "prod", allowsUnset: true }), [
    'infra:0: unknown environment "prod"; the folder has "production", "staging"',
  ]);
  assert.deepEqual(await environmentsOf(memoryFolder(files), "infra"), ["production", "staging"]);
});

test("a module gives the same records as files, and can name the stack and its environments", async () => {
  const exported = async (env: string): Promise<StackConfig> => ({
    name: "shop",
    environments: ["production"],
    keys: { env, secret: { from_env: "A" }, none: undefined },
    config: [{ Kind: "service-defaults", Name: "web", Protocol: undefined, Meta: { a: { from_env: "A" } } }],
    services: [{ Name: "s", URL: "http://s" }],
    policies: [{ Name: "p", Rules: "", Datacenters: ["a"] }],
    roles: [{ Name: "r" }],
    authMethods: [{ Name: "m", Type: "jwt", Config: { JWKSURL: "https://m" } }],
    bindingRules: [{ AuthMethod: "m", BindType: "role", BindName: "r" }],
    queries: [{ Name: "q", Service: { Service: "s" } }],
  });
  const asFiles = {
    "keys/env": "production",
    "keys.hcl": 'key "secret" { from_env = "A" }',
    "config/web.hcl": 'Kind = "service-defaults"\nName = "web"\nMeta { a { from_env = "A" } }',
    "services/s.hcl": 'url = "http://s"',
    "acl/policies.hcl": 'policy "p" { rules = "", datacenters = ["a"] }',
    "acl/roles/r.hcl": 'name = "r"',
    "acl/auth-methods/m.hcl": 'type = "jwt"\nconfig { jwks_url = "https://m" }',
    "acl/binding-rules/r.json": '{"AuthMethod": "m", "BindType": "role", "BindName": "r"}',
    "queries/q.hcl": 'service { service = "s" }',
  };
  const files = { "proconsul.config.ts": "", "helper.ts": "" };
  const options = { env: "production", variables: { A: "a" }, exported };
  assert.deepEqual(await recordsIn(files, options), await recordsIn(asFiles, { variables: { A: "a" } }));
  assert.equal((await readFolder(memoryFolder(files, exported), "infra", options)).stack.name, "shop");
  assert.deepEqual(await problemsIn({ ...files, "keys/env": "" }, { ...options, env: "x" }), [
    'infra:0: unknown environment "x"; the folder has "production"',
    'keys/env:0: key "env" is also defined in infra/proconsul.config.ts: keep only one',
  ]);
  assert.deepEqual(await problemsIn(files, { env: "any", exported: () => ({}) }), []);
});

test("a wrong module is a problem", async () => {
  // @ts-expect-error The kind is misspelt.
  const misspelt: StackConfig = { config: [{ Kind: "service-spliter", Name: "a" }] };
  const loop: Record<string, unknown> = {};
  Object.assign(loop, { a: loop, b: loop });
  for (const [exported, expected] of [
    [misspelt, /config\[0].Kind: unknown kind "service-spliter"; did you mean "service-splitter"/],
    [undefined, /expected a default export/],
    [() => Promise.reject(new Error("no luck")), /no luck/],
    [{ key: {} }, /key: unknown field; did you mean "keys"/],
    [{ keys: new Map() }, /keys: expected a plain object/],
    [{ keys: { a: 1 } }, /expected a string, got a number/],
    [{ keys: { a: new Date(0) } }, /expected plain data, got a Date/],
    [{ roles: [loop] }, /contains itself/],
    [{ name: "a/b" }, /cannot name a stack/],
    [{ name: { from_env: "A" } }, /name: expected a string/],
  ] as const)
    assert.match((await problemsIn({ "proconsul.config.mjs": "" }, { exported })).join("\n"), expected);
  assert.deepEqual(await problemsIn({ "proconsul.config.js": "", "proconsul.config.ts": "" }, { exported: {} }), [
    "proconsul.config.ts:0: there is also proconsul.config.js: keep only one",
  ]);
});

test("a stack is told from an agent's directory", async () => {
  const isStack = (files: Record<string, string>) => isStackFolder(memoryFolder(files), "infra");
  assert.equal(await isStack({ "keys/a": "", "package.json": "{}" }), true);
  assert.equal(await isStack({ "keys.hcl": 'key "a" {}' }), true);
  assert.equal(await isStack({ "proconsul.config.ts": "", "data.json": "{}" }), true);
  assert.equal(await isStack({ "agent.hcl": "", "services/web.hcl": "" }), false);
  assert.equal(await isStack({ "keys.json": '{"encrypt": ""}' }), false);
  assert.equal(await isStack({}), false);
});

test("files, depth, sizes and the list of problems have limits", async () => {
  const messages = async (files: ReturnType<typeof memoryFolder>, dir = "infra") =>
    (await readFolder(files, dir, { env: "", variables: {} })).problems.map(({ message }) => message).join();
  const nested = (levels: number) => memoryFolder({ [`keys/${"a/".repeat(levels)}b`]: "" });
  assert.equal(await messages(nested(LEVELS_MAX)), "");
  assert.match(await messages(nested(LEVELS_MAX + 1)), /nested at most 32 deep/);
  assert.match(await messages(nested(1), "other"), /no such folder/);
  const sized = (count: number, size: number) => {
    const files = memoryFolder(Object.fromEntries(Array.from({ length: count }, (_, at) => [`keys/${at}`, ""])));
    return { ...files, stat: async (path: string) => ({ ...(await files.stat(path))!, size }) };
  };
  assert.equal(await messages(sized(FOLDER_BYTES_MAX / FILE_BYTES_MAX, FILE_BYTES_MAX)), "");
  assert.match(await messages(sized(1, FILE_BYTES_MAX + 1)), /^a file may have at most 64 MiB$/);
  assert.match(await messages(sized(20, FILE_BYTES_MAX)), /^a stack may have at most 512 MiB[^,]*$/);
  const crowded = { ...nested(1), listDir: async () => Array<string>(ENTRIES_MAX + 1).fill("a") };
  assert.match(await messages(crowded), /at most 500000 files/);
  const wrong = Array.from({ length: PROBLEMS_MAX + 5 }, (_, at) => [`config/${at}`, ""]);
  const problems = await problemsIn(Object.fromEntries(wrong));
  assert.deepEqual(problems.slice(PROBLEMS_MAX), ["infra:0: 5 more problems are not listed"]);
});

test("a folder cannot give a key a TTL", async () => {
  const advice = /a folder cannot give a key a TTL: .*kv put -ttl/;
  const problems = await problemsIn({ "keys.hcl": 'key "a" {\n  value = "x"\n  ttl = "30s"\n}\n' });
  assert.match(problems.join("\n"), new RegExp(`^keys.hcl:3: .*${advice.source}"$`));
  const exported = { keys: { a: { value: "x", TTL: 30 } } };
  assert.match((await problemsIn({ "proconsul.config.ts": "" }, { exported })).join(), advice);
});
