// What is somebody else's is neither changed nor shown, within one datacenter.
import assert from "node:assert/strict";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { repositoryAt } from "../../../src/features/stack/folder/marks.ts";
import { site } from "./site.ts";

const keys = (prefix: string, count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`keys/${prefix}/${at}`, "1"]));
const READ = 'key_prefix "a/" { policy = "read" }\n';
const FORMATS = ["text", "json", "markdown"];

function assertHidden(said: readonly string[], secret: string): void {
  for (const text of said) for (const spelling of [secret, btoa(secret)]) assert.ok(!text.includes(spelling), text);
}

const filesBelow = (dir: string): string[] =>
  readdirSync(dir, { recursive: true, withFileTypes: true }).flatMap((file) =>
    file.isFile() ? readFileSync(join(file.parentPath, file.name), "utf8") : [],
  );

test("a folder of the same name in another repository is stopped, and a fresh checkout is not", async (t) => {
  const { type, stops, write, clone, root, call } = await site(t, {});
  clone("https://ci:hunter2@git.example.com/shop/settings.git", "one");
  write({ ...keys("one", 33), "keys/common": "1" }, "one/infra");
  await type("apply ./one/infra -yes");
  assert.ok(!existsSync(join(root, "one/infra/.proconsul-stack")));
  assertHidden([await type("kv get -recurse proconsul/")], "hunter2");

  clone("git@git.example.com:pay/settings.git", "two");
  write({ ...keys("two", 3), "keys/common": "1" }, "two/infra");
  const stranger = /from "git.example.com\/shop\/settings\/\/infra", and this folder is "git.example.com\/pay/;
  await stops("apply ./two/infra -yes -overwrite -delete-all -switch-env", stranger);
  write({ "keys/common": "1" }, "one/other-team/infra");
  await stops("apply ./one/other-team/infra -yes", /this folder is ".*\/\/other-team\/infra"/);

  clone("ssh://git@git.example.com:2222/Shop/settings", "fresh");
  write({ "keys/common": "2" }, "fresh/infra");
  assert.match(await type("apply ./fresh/infra -yes"), /33 to delete/);
  assert.match(await type("apply ./two/infra -yes -take-over"), /takes over the stack "infra" from/);
  await stops("apply ./fresh/infra -yes", /was applied from "git.example.com\/pay/);
  assert.equal((await call("GET", "kv/two/?keys")).length, 3);
});

test("a copy of a folder does not get to delete the stack's records", async (t) => {
  const { type, stops, write, clone, root } = await site(t, { ...keys("a", 5), "keys.hcl": 'key "k" { value = "1" }' });
  write({ secret: "1" }, ".");
  symlinkSync("../../secret", join(root, "infra/keys/linked"));
  await type("apply ./infra -yes");
  assert.match(await type("dump ./dumped/infra"), /A stack with this folder's name exists/);
  await stops("apply ./dumped/infra -yes", /only 6 of the 7 records/);

  clone("https://git.example.com/one", ".");
  await type("apply ./infra -yes");
  cpSync(join(root, "infra/.proconsul-stack"), join(root, "template/infra/.proconsul-stack"));
  write({ "keys/other": "1" }, "template/infra");
  await stops("apply ./template/infra -yes", /may be a copy from "git.example.com\/one\/\/infra"/);
  write(keys("a", 5), "template/infra");
  await stops("apply ./template/infra -yes", /only 5 of the 7 records.* may be a copy/);
  write({ "keys/other": null, "keys/k": "1", "keys/linked": "1" }, "template/infra");
  assert.match(await type("apply ./template/infra -yes"), /only \.proconsul-stack shows that this is the same folder/);
  write({ "keys/other": "1", "keys/k": null }, "template/infra");
  await stops("apply ./template/infra -yes", /may be a copy/);
  write({ "keys/linked": null }, "template/infra");
  rmSync(join(root, ".git"), { recursive: true });
  rmSync(join(root, "template/infra/keys/a"), { recursive: true });
  await stops("apply ./template/infra -yes -delete-all", /none of the records.* may be a copy/);
  write({ ".proconsul-stack": null });
  await type("apply ./infra -yes");
  write({ "keys/a/0": null });
  await stops("apply ./infra -yes -delete-all", /only 6 of the 7 records/);
});

test("a worktree and a clone of a clone are the same repository", async (t) => {
  const { type, write, clone, root } = await site(t, {});
  clone("https://git.example.com/shop/settings", "main");
  write({ ".git/worktrees/w/commondir": "../..\n" }, "main");
  write({ ".git": `gitdir: ${root}/main/.git/worktrees/w\n` }, "worktree");
  clone(`${root}/main`, "local");
  for (const dir of ["main", "worktree", "local"]) {
    write({ [`keys/${dir}`]: "1" }, `${dir}/infra`);
    assert.doesNotMatch(await type(`apply ./${dir}/infra -yes`), /!/);
  }
});

test("a repository has one name over SSH and HTTPS", () => {
  for (const [name, ...urls] of [
    ["h.example/a/b", "git@h.example:a/b.git", "https://u:p@ss@h.example/a/b/", "ssh://git@ssh.h.example:443/a/b.git"],
    ["dev.azure.com/o/p/r", "https://o@dev.azure.com/o/p/_git/r", "git@ssh.dev.azure.com:v3/o/p/r"],
    ["h.example/p/r", "https://h.example/scm/P/r.git", "ssh://git@h.example:7999/p/r.git"],
    [null, "/srv/git/a.git", "../a", "C:/git/a", "file:///srv/a"],
  ])
    for (const url of urls) assert.equal(repositoryAt(url!), name, url!);
});

test("a folder without a remote gets an ID, which goes with it", async (t) => {
  const { type, stops, write, root } = await site(t, { ...keys("one", 33), "keys/common": "1" });
  assert.match(await type("apply ./infra -yes"), /the stack's ID was saved in .*\.proconsul-stack/);
  write({ "keys/common": "1", "keys/two": "1" }, "two/infra");
  await stops("apply ./two/infra -yes", /only 1 of the 34 records that the stack "infra" owns/);
  cpSync(join(root, "infra"), join(root, "copy/infra"), { recursive: true });
  write({ ".proconsul-stack": "another-id\n", "keys/common": "2" }, "copy/infra");
  await stops("apply ./copy/infra -yes", /with another ID/);
  write({ ".proconsul-stack": null, "keys/common": "1" }, "copy/infra");
  assert.match(await type("apply ./copy/infra -yes"), /Only its records show .* write [\w-]{36} into/);
  cpSync(join(root, "infra/.proconsul-stack"), join(root, "two/infra/.proconsul-stack"));
  assert.match(await type("apply ./two/infra -yes"), /33 to delete/);
  write({ ".proconsul-stack": "<<<<<<< HEAD\na\n=======\nb\n" });
  await stops("plan ./infra", /\.proconsul-stack: expected one ID/);
});

test("a node keeps the metadata, addresses and checks of others", async (t) => {
  const file = (more: string) => `Node = "db"\nAddress = "10.0.0.1"\nService { Service = "pg" }\n${more}`;
  const { type, stops, write, call } = await site(t, { "services/pg.hcl": file('NodeMeta { team = "a" }') });
  const theirs = { TaggedAddresses: { wan: "192.0.2.1" }, NodeMeta: { rack: "7" } };
  const Check = { CheckID: "disk", Name: "disk", Status: "passing" };
  await call("PUT", "catalog/register", { Node: "db", Address: "10.0.0.1", ...theirs, Check });
  const now = async () => {
    const { Node, Services } = await call("GET", "catalog/node/db");
    const checks = (await call("GET", "health/node/db")).map(({ CheckID, Status }) => `${CheckID} ${Status}`);
    return [Node.TaggedAddresses, Node.Meta, checks, Object.keys(Services)];
  };
  await type("apply ./infra -yes");
  assert.deepEqual(await now(), [theirs.TaggedAddresses, { rack: "7", team: "a" }, ["disk passing"], ["pg"]]);
  write({ "services/pg.hcl": file('Check { CheckID = "disk"\nName = "mine"\nServiceID = "pg" }') });
  await stops("apply ./infra -yes", /pg\.hcl:1: node "db" already has a check with that ID/);
  write({ "services/pg.hcl": file("") });
  await type("apply ./infra -yes");
  assert.deepEqual(await now(), [theirs.TaggedAddresses, { rack: "7" }, ["disk passing"], ["pg"]]);

  write({ "services/redis.hcl": file("").replace("pg", "redis"), "keys/b": "1" }, "cache");
  assert.match(await type("apply ./cache -yes"), /Left to the stack "infra", which has the same: node "db"/);
  write({ "services/redis.hcl": null }, "cache");
  await type("apply ./cache -yes");
  write({ "services/pg.hcl": null });
  assert.match(await type("apply ./infra -yes -delete-all"), /"db" leaves the stack, but stays/);
  assert.deepEqual(await now(), [theirs.TaggedAddresses, { rack: "7" }, ["disk passing"], []]);
});

test("a file that contradicts somebody's node is stopped, and a node with an ID is not deleted", async (t) => {
  const { type, stops, write, call } = await site(t, { "keys/a": "1" });
  const ID = "11111111-2222-3333-4444-555555555555";
  const Check = { CheckID: "disk", Name: "disk", Notes: "theirs" };
  await call("PUT", "catalog/register", { Node: "db", Address: "10.0.0.1", NodeMeta: { rack: "1" }, Check });
  await call("PUT", "catalog/register", { Node: "db", SkipNodeUpdate: true, Service: { Service: "theirs" } });
  await call("PUT", "catalog/register", { ID, Node: "bare", Address: "10.0.0.1" });
  write({ "services/a.hcl": 'Node = "db"\nAddress = "10.0.0.2"\nNodeMeta { rack = "2" }\nCheck { Name = "disk" }' });
  await stops("apply ./infra -yes", /node "db" exists with another Address, NodeMeta.rack, Checks.disk/);
  write({ "services/a.hcl": 'Node = "db"\nAddress = "10.0.0.1"' });
  await type("apply ./infra -yes");
  write({ "services/a.hcl": 'Node = "db"\nAddress = "10.0.0.2"' });
  assert.match(await type("plan ./infra"), /also applies to what others have on it: service "db\/theirs"/);
  write({ "services/a.hcl": null });
  await type("apply ./infra -yes");
  write({ "services/a.hcl": 'Node = "DB"\nAddress = "10.0.0.1"' });
  await stops("apply ./infra -yes", /node DB exists in another spelling/);
  write({ "services/a.hcl": 'Node = "bare"\nAddress = "10.0.0.1"' });
  await type("apply ./infra -yes");
  write({ "services/a.hcl": null });
  await type("apply ./infra -yes");
  assert.equal((await call("GET", "catalog/node/bare")).Node.ID, ID);
});

test("a secret that is not valid is named by its variable, in no spelling", async (t) => {
  const { type, state } = await site(t, {
    "services/pay.hcl": 'ID = "pay"\nURL = { from_env = "URL" }',
    "config/a.hcl": 'Kind = "service-defaults"\nName = "a"\nProtocol = { from_env = "PROTOCOL" }',
  });
  Object.assign(state.env, { URL: "http://127.0.0.1:1/?key=Hush", PROTOCOL: "Hush" });
  const said = await type("plan ./infra", 1);
  assert.match(said, /a\.hcl[^]*pay\.hcl:2: URL: expected .* in URL, with no user and no query/);
  assert.doesNotMatch(said, /hush/i);
});

test("a server's error about one stack's record does not quote the stored secret of another stack", async (t) => {
  const { type, write, state } = await site(t, {
    "config/a.hcl": 'Kind = "service-defaults"\nName = "a"\nProtocol = { from_env = "PROTOCOL" }',
  });
  state.env["PROTOCOL"] = "grpc";
  await type("apply ./infra -yes");
  delete state.env["PROTOCOL"];
  const listeners = 'Listeners = [{ Port = 8080, Protocol = "http", Services = [{ Name = "a" }] }]';
  write({ "config/in.hcl": `Kind = "ingress-gateway"\nName = "in"\n${listeners}` }, "other");
  const said = await type("plan ./other", 1);
  assert.match(said, /in\.hcl.*service "a" has protocol "\(secret\)", which does not match/);
  assertHidden([said], "grpc");
});

test("a policy or role whose file is renamed stays with its tokens, also after a revert", async (t) => {
  const first = { "acl/policies/old.hcl": READ, "acl/roles/dev.hcl": 'policies = ["old"]' };
  const second = { "acl/policies/new.hcl": READ, "acl/roles/ops.hcl": 'policies = ["new"]' };
  const without = (files: object) => Object.fromEntries(Object.keys(files).map((name) => [name, null]));
  const { type, stops, write, call, state } = await site(t, first);
  await type("apply ./infra -yes");
  const { AccessorID } = await call("PUT", "acl/token", { Policies: [{ Name: "old" }], Roles: [{ Name: "dev" }] });
  const held = async () => {
    const { Policies, Roles } = await call("GET", `acl/token/${AccessorID}`);
    return [...Policies, ...Roles].map(({ Name }) => Name);
  };
  write({ ...without(first), ...second });
  await type("plan ./infra -out ./saved");
  assert.match(
    await type("apply ./saved"),
    /renamed from "old", and its tokens keep it[^]*0 to add, 2 to change, 0 to/,
  );
  assert.deepEqual(await held(), ["new", "ops"]);
  write({ ...without(second), ...first });
  await type("apply ./infra -yes");
  assert.deepEqual(await held(), ["old", "dev"]);
  await type("apply ./infra -yes");
  assert.equal(state.writes, 0);

  write({ "acl/policies/old.hcl": null, "acl/policies/OLD.hcl": READ, "acl/roles/dev.hcl": 'policies = ["OLD"]' });
  await type("apply ./infra -yes");
  assert.deepEqual(await held(), ["OLD", "dev"]);
  write({ "acl/policies/OLD.hcl": null, "acl/policies/new.hcl": READ });
  await stops("apply ./infra -yes", /dev\.hcl.*names policy OLD, which .* would be renamed to "new"/);
  write({ "acl/policies/new.hcl": `${READ}acl = "read"`, "acl/roles/dev.hcl": 'policies = ["new"]' });
  await stops("apply ./infra -yes -overwrite", /Tokens would lose policy OLD for good, and would not get policy new/);
});

test("a policy or an auth method stays while a record of somebody else names it", async (t) => {
  const method = 'type = "jwt"\nconfig { JWKSURL = "https://127.0.0.1:1/" }';
  const files = { "keys/a": "1", "acl/policies/p.hcl": READ, "acl/auth-methods/m.hcl": method };
  const { type, stops, write, call } = await site(t, files);
  await type("apply ./infra -yes");
  write({ "acl/roles/r.hcl": 'policies = ["p"]' }, "team");
  await type("apply ./team -yes");
  write({ "acl/policies/p.hcl": null });
  await stops("apply ./infra -yes -overwrite", /deletes policy "p", but role "r" of the stack "team" names it/);
  write({ "acl/policies/q.hcl": READ });
  await stops("apply ./infra -yes -overwrite", /renames policy "p", but role "r" of the stack "team" names it/);
  await call("PUT", "acl/binding-rule", { AuthMethod: "m", BindType: "service", BindName: "web" });
  write({ "acl/policies/q.hcl": null, "acl/policies/p.hcl": READ, "acl/auth-methods/m.hcl": null });
  await stops("apply ./infra -yes", /deletes auth-method "m", but binding-rule "m: service web" of no stack names it/);
  await type("apply ./infra -yes -overwrite");
});

test("records move between stacks through release.txt, and a secret stays hidden on the way", async (t) => {
  const entry = (secret: string) => `kind = "service-defaults"\nname = "web"\nmeta { key = ${secret} }`;
  const files = { ...keys("moved", 6), "keys/stays": "1", "config/web.hcl": entry('{ from_env = "KEY" }') };
  const { type, stops, write, call, state, root } = await site(t, files);
  state.env["KEY"] = "moving-secret";
  await type("apply ./infra -yes");
  const before = await call("GET", "kv/moved/?recurse");
  write({ ...keys("moved", 6), "config/web.hcl": entry('"plain"') }, "team");
  await stops("apply ./team -yes", /The stack "infra" owns key "moved\/0".*release\.txt/);

  write({ "release.txt": "# They go to the team.\r\nkey mvoed/*\r\nservice-defaults web\r\n" });
  await stops("plan ./infra", /release\.txt:3: config service-defaults\/web is still in .*web\.hcl/);
  rmSync(join(root, "infra/keys/moved"), { recursive: true });
  write({ "config/web.hcl": null });
  await stops("apply ./infra -yes", /release\.txt:2: no stack owns key "mvoed\/\*", and the plan deletes another/);
  write({ "release.txt": "key moved/*\nconfig service-defaults/web\n" });
  const said = [await type("plan ./infra -format json"), await type("apply ./infra -yes")];
  assert.match(said[1]!, /0 to delete, 7 to release/);
  write({ "release.txt": null });
  assert.match(await type("apply ./infra -yes"), /No changes/);
  for (const format of FORMATS) said.push(await type(`plan ./team -format ${format}`));
  said.push(await type("dump ./copy"), ...filesBelow(join(root, "copy")));
  assertHidden(said, "moving-secret");
  assert.match(await type("apply ./team -yes"), /7 to adopt/);
  assert.deepEqual(await call("GET", "kv/moved/?recurse"), before);
  await type("apply ./infra -yes");
  assert.doesNotMatch(await type("kv get proconsul/stacks/infra/0"), /service-defaults/);
});

test("a plan never shows another stack's secret, and one without secrets shows no value that has no owner", async (t) => {
  const { type, write, state } = await site(t, { "keys.hcl": 'key "db" { from_env = "DB" }' });
  state.env["DB"] = "their-secret";
  await type("apply ./infra -yes");
  delete state.env["DB"];
  await type("kv put by-hand nobody-knows");
  write({ "keys/db": "x", "keys/by-hand": "mine" }, "team");
  for (const format of FORMATS) assertHidden([await type(`plan ./team -format ${format}`, 1)], "their-secret");
  assertHidden([await type("plan ./team -without-secrets -format json", 1)], "nobody-knows");
  assert.match(await type("plan ./team -without-secrets", 1), /12 bytes of text, not shown → mine/);
});

test("a file that a link leads to is applied, but is in no output, saved plan or dump", async (t) => {
  const { type, stops, write, root } = await site(t, { "keys/plain": "in-the-open", "config/.keep": "" });
  write({ secret: "linked-secret", "infra/.env": "linked-secret" }, ".");
  symlinkSync("../../secret", join(root, "infra/keys/outside"));
  symlinkSync("../.env", join(root, "infra/keys/dotted"));
  symlinkSync("plain", join(root, "infra/keys/inside"));
  const said = [];
  for (const format of FORMATS) said.push(await type(`plan ./infra -out ./saved -format ${format}`));
  assert.match(said[0]!, /key inside +in-the-open/);
  write({ secret: null }, ".");
  await stops("apply ./saved", /holds no file from outside its folder/);
  write({ secret: "not reviewed" }, ".");
  await stops("apply ./saved", /stale: key outside/);
  write({ secret: "linked-secret" }, ".");
  said.push(await type("apply ./saved"), readFileSync(join(root, "saved"), "utf8"));
  assert.equal(await type("kv get outside"), "linked-secret\n");
  said.push(await type("dump ./copy"), ...filesBelow(join(root, "copy")));
  write({ "keys/outside": null });
  said.push(await type("plan ./infra -format json"));
  write({ "odd.json": '{"Kind": "linked-secret"}' }, ".");
  symlinkSync("../../odd.json", join(root, "infra/config/odd.json"));
  said.push(await type("plan ./infra", 1), await type("validate ./infra", 1));
  assert.match(said.at(-1)!, /odd\.json:1: this is not valid/);
  assertHidden(said, "linked-secret");
});

test("what has no effect, or will not stay secret, gets a warning with its file and line", async (t) => {
  const { type, state } = await site(t, {
    "acl/policies/typo.hcl": `${READ}keys_prefix "b/" { policy = "read" }\nservice "a" {\npolicy = "read"\nintention = "write"\n}`,
    "acl/policies/body.json": '{\n"Name": "body",\n"Rules": "acl = \\"read\\""\n}',
    "services/pay.hcl": 'ID = "pay"\nURL = "http://127.0.0.1:1"\nCheckPath = { from_env = "PATH_WITH_KEY" }',
  });
  state.env["PATH_WITH_KEY"] = "/health/k3y";
  for (const line of ["validate ./infra", "plan ./infra", "apply ./infra -yes"]) {
    const said = await type(line);
    assert.match(said, /typo\.hcl:2: policy "typo": "keys_prefix" has no effect; did you mean "key_prefix"\?/);
    assert.match(said, /typo\.hcl:5: policy "typo": "intention" has no effect; did you mean "intentions"\?/);
    assert.match(said, /body\.json:3: policy "body": "Rules" has no effect; a policy's text is only its rules/);
    assert.match(said, /pay\.hcl:3: the value of PATH_WITH_KEY will be readable in the catalog/);
  }
});

test("a file from kv export is refused with what to do", async (t) => {
  const { type, stops, write } = await site(t, { "keys/a": "1" });
  await type("kv put a 1");
  const exported = await type("kv export");
  for (const name of ["backup.json", "keys.json", "config/kv.json"]) {
    write({ [name]: exported });
    for (const command of ["plan", "validate"])
      await stops(`${command} ./infra`, /json: a folder cannot hold a file from "kv export".*kv import.*dump/);
    write({ [name]: null });
  }
});

test("a folder that has moved passes while it writes nothing, and does not become the stack by that", async (t) => {
  const { type, stops, write, clone } = await site(t, {});
  clone("git@git.example.com:shop/settings.git", "one");
  for (const folder of ["one/infra", "one/moved/infra"]) write({ "keys/a": "1" }, folder);
  await type("apply ./one/infra -yes");
  const before = await type("kv export");
  for (const command of ["plan ./one/moved/infra", "apply ./one/moved/infra -yes"])
    assert.match(await type(command), /A change from this folder would be stopped.*-take-over/);
  for (const change of [{ "keys/a": "2" }, { "keys/a": "1", "keys/b": "1" }]) {
    write(change, "one/moved/infra");
    await stops("apply ./one/moved/infra -yes", /this folder is ".*moved\/infra"/);
  }
  assert.equal(await type("kv export"), before);
});

test("-overwrite does not switch the environment", async (t) => {
  const { type, stops, state } = await site(t, { "env/live/keys/a": "live", "env/test/keys/a": "test" });
  await type("apply ./infra -env live -yes");
  await stops("apply ./infra -env test -yes -overwrite", /was applied with -env "live".*add -switch-env/);
  await stops("plan ./infra -env test -overwrite -out ./saved", /add -switch-env/);
  state.answer = async () => true;
  await stops("apply ./infra -env test -overwrite", /add -switch-env/);
  assert.match(await type("apply ./infra -env test -switch-env"), /now has -env "test"\. It is switched/);
  await type("kv put a by-hand");
  await stops("apply ./infra -env live -overwrite", /add -switch-env/);
  await stops("apply ./infra -env live -yes -switch-env", /Changed by hand/);
  await type("apply ./infra -env live -yes -switch-env -overwrite");
  assert.equal(await type("kv get a"), "live\n");
});

test("a plan without secrets needs neither the variables nor the right to read them, and can be applied", async (t) => {
  const block = (name: string, variable: string) => `key "secret/${name}" { from_env = "${variable}" }\n`;
  const { type, stops, write, call, state } = await site(t, {
    "keys.hcl": block("kept", "A") + block("changed", "A") + block("dropped", "A"),
  });
  const secrets = { CONSUL_HTTP_TOKEN: "root", A: "value-a", B: "value-b", JWKS: "https://127.0.0.1:1/" };
  state.env = secrets;
  await type("apply ./infra -yes");
  const Rules = 'key_prefix "" { policy = "read" }\nkey_prefix "secret/" { policy = "deny" }\nacl = "read"';
  await call("PUT", "acl/policy", { Name: "plan", Rules });
  const { SecretID } = await call("PUT", "acl/token", { Policies: [{ Name: "plan" }] });
  write({
    "keys.hcl": block("kept", "A") + block("changed", "B") + block("new", "B"),
    "keys/plain": "1",
    "acl/auth-methods/m.hcl": 'type = "jwt"\nconfig { JWKSURL = { from_env = "JWKS" } }',
    "acl/binding-rules/r.hcl": 'auth_method = "m"\nbind_type = "service"\nbind_name = "web"',
  });
  state.env = { CONSUL_HTTP_TOKEN: SecretID };
  const { Changes } = JSON.parse(await type("plan ./infra -without-secrets -out ./saved -format json"));
  assert.deepEqual(
    Changes.map(({ Action, Name }) => `${Action} ${Name}`),
    ["add m", "add m: service web", "add plain", "change secret/changed", "delete secret/dropped", "add secret/new"],
  );
  state.env = { ...secrets, B: "" };
  await stops("apply ./saved", /holds no secrets\. Set B\./);
  state.env = secrets;
  await type("kv put secret/changed by-hand");
  await stops("apply ./saved", /Changed by hand/);
  await type("kv put secret/changed value-a");
  await type("kv put secret/new somebody's");
  await stops("apply ./saved", /adds key secret\/new, but that exists with another value/);
  await type("kv put secret/new value-b");
  await type("apply ./saved");
  assert.equal(
    await type("kv get -recurse secret/"),
    "secret/changed:value-b\nsecret/kept:value-a\nsecret/new:value-b\n",
  );
  await type("plan ./infra -detailed-exitcode");
  await type("plan ./infra -without-secrets -detailed-exitcode");
});
