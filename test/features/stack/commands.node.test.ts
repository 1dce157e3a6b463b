// The commands, with real files, against an agent in this process.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { ACL, site } from "./site.ts";

const SPLITTER = 'Kind = "service-splitter"\nName = "api"\nSplits = [{ Weight = 100 }]\n';
const DEFAULTS = 'Kind = "service-defaults"\nName = "api"\nProtocol = "http"\n';

test("plan, a question, apply, and then nothing to do", async (t) => {
  const { type, stops, state } = await site(t, { "keys/a": "1\n", "config/1.hcl": SPLITTER, "config/2.hcl": DEFAULTS });
  assert.match(await type("plan ./infra -detailed-exitcode", 2), /3 to add/);
  await stops("apply ./infra", /Nothing was changed/);
  state.answer = async () => true;
  assert.match(await type("apply ./infra"), /Applied 3 changes/);
  assert.equal(await type("kv get a"), "1\n");
  assert.match(await type("plan ./infra -detailed-exitcode"), /No changes/);
  await type("apply ./infra -yes");
  assert.equal(state.writes, 0);
});

test("whoever is asked sees the plan, also if the output goes to a file", async (t) => {
  const { type, state } = await site(t, { "keys/only-key": "1" });
  state.terminal = "stderr";
  assert.equal((await type("apply ./infra", 1)).split("key only-key").length, 3);
});

test("a record that was changed or deleted by hand stops it, and a seed does not", async (t) => {
  const files = { "keys/a": "1", "keys/b": "1", "keys.hcl": 'key "n" { value = "0"\nseed = true }' };
  const { type, stops } = await site(t, files);
  await type("apply ./infra -yes");
  await type("kv put n 7");
  await type("plan ./infra -detailed-exitcode");
  await type("kv put a 2");
  await type("kv delete b");
  await stops("apply ./infra -yes", /Changed by hand since the last apply: key "a", key "b"/);
  await type("apply ./infra -yes -overwrite");
  assert.deepEqual([await type("kv get a"), await type("kv get b"), await type("kv get n")], ["1\n", "1\n", "7\n"]);
});

test("a record that was renamed by hand is a change by hand, which -overwrite undoes in place", async (t) => {
  const { type, stops, write, state } = await site(t, {
    "acl/policies/p.hcl": "",
    "acl/roles/dev.hcl": 'policies = ["p"]',
    "acl/auth-methods/m.hcl": 'type = "jwt"\nconfig { JWKSURL = "https://127.0.0.1:1/" }',
    "acl/binding-rules/dev.hcl": 'auth_method = "m"\nbind_type = "role"\nbind_name = "dev"',
    "queries/q.hcl": 'service { service = "web" }',
  });
  const call = (path: string, init?: RequestInit) => state.agent.fetch(`/v1/${path}?token=root`, init);
  const edits = [
    ["acl/policies", "acl/policy", "Name"],
    ["acl/roles", "acl/role", "Name"],
    ["acl/binding-rules", "acl/binding-rule", "BindName"],
    ["query", "query", "Name"],
  ] as const;
  const ownIn = async (list: string) =>
    (await (await call(list)).json()).filter(({ ID }) => !ID.startsWith("00000000-"));
  await type("apply ./infra -yes");
  for (const [list, path, field] of edits) {
    const [record] = await ownIn(list);
    const edited = await call(`${path}/${record.ID}`, {
      method: "PUT",
      body: JSON.stringify({ ...record, [field]: "other" }),
    });
    assert.equal(edited.status, 200);
    await stops("apply ./infra -yes", /Changed by hand/);
    await type("apply ./infra -yes -overwrite");
    assert.deepEqual(
      (await ownIn(list)).map((each) => [each.ID, each[field]]),
      [[record.ID, record[field]]],
    );
    await type("apply ./infra -yes");
    assert.equal(state.writes, 0);
  }
  write({ "acl/roles/dev.hcl": null });
  await stops("plan ./infra", /dev\.hcl.*names role dev, which is no longer in the folder/);
});

test("only what was reviewed is applied", async (t) => {
  const { type, stops, write, state } = await site(t, { "keys/a": "1" });
  await type("plan ./infra -out ./saved");
  write({ "keys/a": "not reviewed" });
  await type("kv put a somebody");
  await stops("apply ./saved", /stale: key a/);
  await type("kv delete a");
  const first = state.agent;
  state.agent = await startTestAgent({ config: ACL });
  await stops("apply ./saved", /made for other servers/).finally(() => state.agent.close());
  state.agent = first;
  await type("apply ./saved");
  assert.equal(await type("kv get a"), "1\n");
  await stops("apply ./infra/keys/a", /neither a folder, nor a file from/);

  write({ "keys/b": "2" });
  state.answer = async () => (await first.client.kv.put("b", "during the question")) === true;
  assert.match(await type("apply ./infra", 1), /stale: key b/);
  assert.equal(await type("kv get a"), "1\n");
});

test("a token that sees or writes only a part stops it, and the right is named", async (t) => {
  const { type, stops, state, write } = await site(t, { "keys/a/1": "1", "keys/b/1": "1", "config/d.hcl": DEFAULTS });
  const as = async (...rules: string[]): Promise<void> => {
    const put = async (path: string, body: object) =>
      (await state.agent.fetch(`/v1/acl/${path}?token=root`, { method: "PUT", body: JSON.stringify(body) })).json();
    const { ID } = await put("policy", { Name: crypto.randomUUID(), Rules: rules.join("\n") });
    state.env["CONSUL_HTTP_TOKEN"] = (await put("token", { Policies: [{ ID }] })).SecretID;
  };
  const rule = (what: string, name: string, level: string): string =>
    `${what}_prefix "${name}" { policy = "${level}" }`;
  const keys = rule("key", "", "write");
  const services = rule("service", "", "write");
  await as(keys, services, rule("key", "b/", "deny"));
  await stops("plan ./infra", /lacks key "b\/1" read/);
  await as(keys, rule("service", "api", "write"));
  await stops("apply ./infra -yes", /lacks service_prefix "" read/);
  await as(rule("key", "a/", "write"), rule("key", "b/", "write"), services);
  await stops("plan ./infra", /lacks key "proconsul\/stacks\/infra\/0" read/);
  await as(keys, rule("service", "", "read"));
  await type("plan ./infra");
  await stops("apply ./infra -yes", /lacks service "api" write/);
  await stops("dump ./copy", /lacks node_prefix "" read/);
  await as(keys, services, rule("session", "", "write"));
  await type("apply ./infra -yes");
  write({ "acl/policies/p.hcl": "" });
  await stops("plan ./infra", /lacks acl read/);
  state.env = {};
  await stops("plan ./infra", /cannot see all/);
});

test("an empty, missing or unrelated folder, another stack and another environment stop it", async (t) => {
  const five = Object.fromEntries([..."abcde"].map((name) => [`keys/${name}`, "1"]));
  const { type, stops, write } = await site(t, { ...five, "env/live/keys/a": "2", "env/test/keys/a": "3" });
  await type("apply ./infra -env live -yes");
  await stops("apply ./infra -env test -yes", /was applied with -env "live"/);
  write({ "keys/a": "1" }, "other");
  await stops("apply ./other -yes -overwrite", /The stack "infra" owns key "a"/);
  write({ "keys/z": "1" }, "team/infra");
  await stops("apply ./team/infra -yes -overwrite", /has none of the records/);
  await stops("apply ./missing -stack infra -yes -delete-all -overwrite", /missing/);
  write({}, "empty");
  await stops("apply ./empty -stack infra -yes -overwrite", /The folder is empty/);
  await type("apply ./empty -stack infra -yes -overwrite -delete-all");
  assert.equal(await type("kv get -keys -separator= /"), "");
});

test("a secret is in no output, no saved plan and no dump, also after it leaves the folder", async (t) => {
  const { type, stops, write, state, root } = await site(t, {
    "keys.hcl": 'key "db" { from_env = "DB" }',
    "keys/a": "1",
  });
  const said: string[] = [];
  for (const secret of ["first-secret", "second-secret"]) {
    state.env["DB"] = secret;
    for (const format of ["text", "json", "markdown"])
      said.push(await type(`plan ./infra -out ./saved -format ${format}`));
    state.env["DB"] = "another-secret";
    await stops("apply ./saved", /stale: key db would get another value/);
    state.env["DB"] = secret;
    said.push(await type("apply ./saved"), readFileSync(join(root, "saved"), "utf8"));
    assert.equal(await type("kv get db"), `${secret}\n`);
  }
  said.push(await type("dump ./copy/infra"));
  for (const file of readdirSync(join(root, "copy"), { recursive: true, withFileTypes: true }))
    if (file.isFile()) said.push(readFileSync(join(file.parentPath, file.name), "utf8"));
  await type("plan ./copy/infra -detailed-exitcode");
  write({ "keys.hcl": null });
  said.push(await type("plan ./infra -format json"));
  for (const secret of ["first-secret", "second-secret"])
    for (const spelling of [secret, btoa(secret)]) assert.ok(!said.join().includes(spelling), spelling);
  await stops("dump ./infra", /not an empty folder/);
});

test("secrets that no folder names are in no plan and no dump, and applying the dump keeps them", async (t) => {
  const { type, stops, write, state, root } = await site(t, {
    "keys/db/password": "hush-1",
    "keys/tls/secret": "\0hush",
  });
  const said = [await type("plan ./infra -format json"), await type("apply -yes ./infra")];
  const put = async (path: string, body: object) =>
    assert.ok((await state.agent.fetch(`/v1/${path}?token=root`, { method: "PUT", body: JSON.stringify(body) })).ok);
  for (const pair of ["db-password hush-2\n", "db/url postgres://app:hush-3@db/app", "llm/max_tokens 4096"])
    await type(`kv put ${pair}`);
  await put("config", { Kind: "proxy-defaults", Name: "global", Config: { api_key: "hush-4" } });
  const Definition = { HTTP: "http://127.0.0.1:1/?apikey=hush-5", Header: { Authorization: ["Bearer hush-6"] } };
  const Check = { Name: "up", ServiceID: "pay", Definition };
  await put("catalog/register", { Node: "saas", Address: "127.0.0.1", Service: { Service: "pay" }, Check });
  write({ "keys/db/url": "postgres://db/app" }, "other");
  for (const format of ["text", "json", "markdown"]) said.push(await type(`plan ./other -format ${format}`));

  said.push(await type("dump ./copy/infra"));
  for (const file of readdirSync(join(root, "copy"), { recursive: true, withFileTypes: true }))
    if (file.isFile()) said.push(readFileSync(join(file.parentPath, file.name), "utf8"));
  assert.equal(readFileSync(join(root, "copy/infra/keys/llm/max_tokens"), "utf8"), "4096\n");
  await stops("apply -yes -take-over ./copy/infra", /KEY_DB_PASSWORD is not set/);
  const right = {
    KEY_DB_PASSWORD: "hush-2\n",
    KEY_DB_PASSWORD_2: "hush-1",
    KEY_DB_URL: "postgres://app:hush-3@db/app",
    CONFIG_PROXY_DEFAULTS_GLOBAL_API_KEY: "hush-4",
    SERVICE_SAAS_PAY_HTTP: Definition.HTTP,
    SERVICE_SAAS_PAY_AUTHORIZATION: "Bearer hush-6",
  };
  for (const variable of Object.keys(right)) {
    Object.assign(state.env, right, { [variable]: "placeholder" });
    await stops("apply -yes -take-over ./copy/infra", /A new variable differs from the stored secret/);
  }
  Object.assign(state.env, right);
  const stored = async () => (await type("kv export db")) + (await type("kv export tls/"));
  const before = await stored();
  said.push(await type("apply -yes -take-over ./copy/infra"));
  assert.equal(await stored(), before);
  assert.doesNotMatch(said.join(), new RegExp(`hush|${btoa("hush-1")}`));
  // From now on, a variable rotates its secret.
  state.env["KEY_DB_URL"] = "postgres://app:next@db/app";
  await type("apply -yes -take-over ./copy/infra");
  assert.match(await type("kv get db/url"), /next/);
});

test("what a server would refuse is named by its file, by plan and without a server", async (t) => {
  const files = {
    "config/s.hcl": SPLITTER,
    "acl/roles/r.hcl": 'policies = ["nowhere"]',
    "env/live/config/d.hcl": DEFAULTS,
  };
  const { type, stops, write } = await site(t, files);
  await stops("apply ./infra -yes", /r\.hcl.*nowhere[^]*s\.hcl.*protocol|s\.hcl.*protocol[^]*r\.hcl.*nowhere/);
  await stops("validate ./infra", /r\.hcl.*nowhere/);
  write({ "acl/policies/nowhere.hcl": 'acl = "read"\nkey "a" { policy = "reed" }\n' });
  await stops("validate ./infra", /nowhere\.hcl:2: /);
  write({ "acl/policies/nowhere.hcl": "" });
  assert.match(await type("validate ./infra"), /with -env live is valid: 4 records/);
  await type("apply ./infra -env live -yes");
  write({ "acl/policies/nowhere.hcl": null });
  await stops("plan ./infra -env live", /r\.hcl.*names policy nowhere, which is no longer in the folder/);
});

test("a key that a session holds is neither dumped nor overwritten", async (t) => {
  const { type, stops, state } = await site(t, { "keys/leader": "1" });
  const { ID } = await (await state.agent.fetch("/v1/session/create?token=root", { method: "PUT" })).json();
  await type(`kv put -acquire -session ${ID} leader me`);
  await stops("apply ./infra -yes", /key "leader" is not a setting: a session holds it/);
  assert.match(await type("dump ./copy"), /Left out key leader[^]*Wrote 0 records/);
});

test("the keys of a released lock and a semaphore are not dumped", async (t) => {
  const { type } = await site(t, {});
  await type("kv put -flags=3304740253564472344 lock");
  await type("kv put -flags=16210313421097356768 semaphore/.lock {}");
  assert.match(await type("dump ./copy"), /Left out key lock: it belongs to a lock[^]*Wrote 0 records/);
});

test("a TTL on a stack's key is a change by hand, and the expiring keys of others stay", async (t) => {
  // One is too large for a transaction, and the others need more than one.
  const values = new Map(Array.from({ length: 70 }, (_, n) => [`app/${n}`, n === 0 ? "x".repeat(500_000) : "1"]));
  const { type, write, state } = await site(
    t,
    Object.fromEntries(Array.from(values, ([key, value]) => [`keys/${key}`, value])),
  );
  const ask = (path: string, init?: RequestInit) =>
    state.agent.fetch(`http://127.0.0.1/v1/kv/${path}`, { ...init, headers: { "x-consul-token": "root" } });
  const expiring = async () =>
    ((await (await ask("app/?recurse")).json()) as Record<string, string>[]).flatMap(({ Key, ExpiresAt }) =>
      ExpiresAt ? Key : [],
    );
  await type("apply -yes ./infra");
  for (const [key, body] of [...values, ["app/login", "1"]]) await ask(`${key}?ttl=1h`, { method: "PUT", body });
  const stopped = await type("apply -yes ./infra", 1);
  assert.match(
    stopped,
    /- ExpiresAt: "20[^]*Given a TTL by "[^]*Given a TTL by hand since the last apply: key "app\/0"/,
  );
  assert.doesNotMatch(stopped, /login|not a setting|into the folder/);
  await type("apply -yes -overwrite ./infra");
  assert.deepEqual(await expiring(), ["app/login"]);
  await type("apply -yes ./infra");
  assert.equal(state.writes, 0);

  assert.match(await type("dump ./copy"), /Left out 1 expiring key\./);
  write({ "keys/app/login": "1" });
  assert.match(await type("apply -yes ./infra", 1), /key "app\/login" is not a setting: it has a TTL/);
  assert.deepEqual(await expiring(), ["app/login"]);
});

test("a name that no URL can hold is refused with its file, and left out of a dump", async (t) => {
  const { type, write, state } = await site(t, {});
  for (const odd of ["a\r", "a\u00a0b", "a\u200b"])
    for (const [file, content] of Object.entries({
      "services/node.json": { Node: odd, Address: "10.0.0.1" },
      "services/instance.json": { Node: "n", Address: "10.0.0.1", Service: { Service: odd } },
      "services/url.json": { Name: odd, URL: "https://example.invalid/" },
      "config/entry.json": { Kind: "service-defaults", Name: odd },
    })) {
      write({ [file]: JSON.stringify(content) });
      const said = await type("plan ./infra", 1);
      assert.ok(said.includes(file) && said.includes("has the character U+"), said);
      write({ [file]: null });
    }

  write({ "keys.json": JSON.stringify({ key: { "a\r": { value: "1" }, "b\u00a0/c": { value: "2" } } }) });
  assert.match(await type("apply ./infra -yes"), /Applied 2 changes/);
  assert.match(await type("plan ./infra"), /No changes/);
  const body = JSON.stringify({ Node: "rds\r", Address: "10.0.0.1" });
  await state.agent.fetch("http://agent/v1/catalog/register?token=root", { method: "PUT", body });
  assert.match(await type("dump ./copy"), /Left out node rds\S+: .*U\+000D/);
});
