// The web page's view Access in Chromium: creating, editing and deleting every kind of ACL record.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { eventually } from "../support/eventually.ts";
import { type AccessScene, ACL, KUBERNETES, startAccessScene, WEB_RULES } from "./access-scene.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { ROOT_TOKEN, send, startPageAgent } from "./scene.ts";

const HOSTILE = '<img src=x onerror="alert(1)">';
const EFFECT = "section[aria-label='What changes']";
let browser: Browser;
let scene: AccessScene;

before(async () => {
  [browser, scene] = await Promise.all([launchBrowser(), startAccessScene()]);
});
after(() => Promise.all([browser?.close(), scene?.server.stop()]));

const put = async (path: string, body: object) => JSON.parse(await send(scene.server, "PUT", `acl/${path}`, body));
const read = async (path: string) => JSON.parse(await send(scene.server, "GET", `acl/${path}`));
const exists = async (path: string): Promise<boolean> => (await send(scene.server, "GET", `acl/${path}`))[0] === "{";
const idIn = (path: string): string => path.split("/").at(-1)!;
const content = (record: object): object => ({ ...record, Hash: "", ModifyIndex: 0 });

async function open(path: string, token = ROOT_TOKEN, base = `${scene.server.base}/ui/dc1`): Promise<Visitor> {
  const visitor = await Visitor.open(browser, `${base}/acls`);
  await visitor.signIn(token);
  await visitor.page.goto(`${base}/${path}`);
  return visitor;
}

async function checkLooks(visitor: Visitor): Promise<void> {
  await visitor.checkAccessibility();
  await visitor.page.setViewportSize({ width: 390, height: 844 });
  assert.equal(await visitor.page.evaluate(() => document.documentElement.scrollWidth), 390);
  await visitor.page.setViewportSize({ width: 1440, height: 900 });
}

test("web page: a policy is checked while it is typed, shows who loses what, and overwrites nobody", async () => {
  await using visitor = await open(scene.paths.policy);
  const rules = visitor.page.getByLabel("Rules");
  const path = `policy/${idIn(scene.paths.policy)}`;
  await visitor.click("button", "Edit");
  await visitor.sees("5 tokens use this policy. Nothing changes for them.", EFFECT);
  await rules.fill(`${WEB_RULES}node "a" {\n  policy = "reed"\n}`);
  await visitor.sees("Line 8: Invalid node policy");
  await checkLooks(visitor);
  await visitor.click("button", "Save policy");
  await visitor.sees("set policy to", "[role=alert]");
  const Rules = `${WEB_RULES.replace("write", "read")}key ${JSON.stringify(HOSTILE)} { policy = "read" }\nkye "a" {}`;
  await rules.fill(Rules);
  await visitor.sees("“kye” is not a kind of rule");
  await visitor.sees("and 2 othersLoses write access to keys that start with “config/web/”", EFFECT);
  await visitor.sees(`Gains read access to the key “${HOSTILE}”`, EFFECT);

  const theirs = await put(path, { Name: "web-team", Description: "theirs", Rules: WEB_RULES, Datacenters: ["dc1"] });
  await visitor.click("button", "Save policy");
  await visitor.sees("Someone else has changed this policy. Nothing was written.");
  assert.deepEqual(await read(path), theirs);
  await checkLooks(visitor);
  await visitor.click("button", "Merge");
  await visitor.click("button", "Save policy");
  await visitor.sees("Saved the policy web-team");
  assert.deepEqual(content(await read(path)), content({ ...theirs, Rules }));
});

test("web page: a new token's secret is shown once, and an edit keeps the fields that it does not show", async () => {
  await using visitor = await open("acls/tokens");
  const { page } = visitor;
  await visitor.click("button", "New token…");
  await page.getByLabel("Description").fill(HOSTILE);
  await page.getByLabel("Expires after").fill("2h");
  await page.getByLabel("What to add").selectOption("Role");
  await page.getByLabel("Name to add").fill("nobody");
  await visitor.click("button", "Add");
  await visitor.sees("There is no role named “nobody”.");
  await page.getByLabel("Name to add").fill("developers");
  assert.equal(await page.evaluate(() => document.querySelector("form")!.checkValidity()), false);
  await visitor.click("button", "Add");
  await visitor.sees("Gains read and write access to the service “web”", EFFECT);
  await checkLooks(visitor);
  await visitor.click("button", "Create token");
  await visitor.click("button", "Copy secret");
  const secret = await visitor.clipboard();
  const created = await read(`token/${idIn(page.url())}`);
  assert.partialDeepStrictEqual(created, { SecretID: secret, Description: HOSTILE, Roles: [{ Name: "developers" }] });
  assert.equal(Date.parse(created.ExpirationTime) - Date.parse(created.CreateTime), 7_200_000);
  await checkLooks(visitor);
  await visitor.click("link", "tokens/");
  await visitor.sees(HOSTILE, "table");
  await page.goBack();
  await visitor.sees("Rules of web-team");
  const kept = () =>
    JSON.stringify([location.href, history.state, localStorage, sessionStorage, document.body.innerHTML]);
  assert.ok(!(await page.evaluate(kept)).includes(secret));

  const path = `token/${idIn(scene.paths.token)}`;
  const { Policies: _, ...rest } = await read(path);
  await visitor.goTo(`${scene.paths.token}?edit`);
  await visitor.click("button", "Remove web-team");
  await visitor.sees(/deploy.*Loses .* keys that start with “config\/web\/”/, EFFECT);
  await visitor.click("button", "Save token");
  await visitor.sees("Saved the token deploy");
  assert.deepEqual(content(await read(path)), content(rest));

  await visitor.goTo(`acls/tokens/${created.AccessorID}`);
  await visitor.sees(HOSTILE, "h1");
  await visitor.click("button", "Delete…");
  await visitor.sees("Loses read and write access to the service “web”", "dialog");
  await checkLooks(visitor);
  await put(`token/${created.AccessorID}`, { Description: "in use" });
  await visitor.click("button", "Delete token");
  await visitor.sees("Someone else has changed this token", "dialog");
  await visitor.click("button", "Cancel");
  await visitor.sees("in use", "h1");
  await visitor.click("button", "Delete…");
  await visitor.click("button", "Delete token");
  await visitor.sees("Deleted the token in use");
  await page.goBack();
  await visitor.sees("There is no such token");
});

test("web page: auth methods keep their hidden secret, and a new one never replaces another", async () => {
  await using visitor = await open(scene.paths.method);
  const { page } = visitor;
  const before = await read("auth-method/pods");
  const config = page.getByLabel("Configuration");
  await visitor.sees('"ServiceAccountJWT": "<hidden>"');
  await checkLooks(visitor);
  await visitor.click("button", "Edit");
  await visitor.sees("Leave <hidden> as it is");
  const text = await config.inputValue();
  await config.fill(`${text},`);
  await visitor.sees("invalid JSON at line 5");
  await checkLooks(visitor);
  await config.fill(text.replace("127.0.0.1", "localhost"));
  await visitor.click("button", "Save auth method");
  await visitor.sees("Saved the auth method pods");
  const changed = content({ ...before, Config: { ...KUBERNETES, Host: "https://localhost" } });
  assert.deepEqual(content(await read("auth-method/pods")), changed);

  await visitor.goTo("acls/auth-methods?edit");
  await page.getByLabel("Name", { exact: true }).fill("PODS");
  await page.getByLabel("Type").selectOption("kubernetes");
  await config.fill(JSON.stringify(KUBERNETES));
  await visitor.click("button", "Create auth method");
  await visitor.sees("There is already an auth method named PODS");
  await page.getByLabel("Name", { exact: true }).fill("jobs");
  await visitor.click("button", "Create auth method");
  await visitor.sees("Created the auth method jobs");
  await visitor.goTo("acls/binding-rules?edit");
  await page.getByLabel("Auth method").selectOption("jobs");
  await page.getByLabel("The login gets").selectOption("a templated policy");
  await page.getByLabel("Its name").fill("builtin/service");
  await page.getByLabel("The name that the template is for").fill("${serviceaccount.name}");
  await page.getByLabel("Selector").fill("nonsense");
  await visitor.click("button", "Create binding rule");
  await visitor.sees("Selector is invalid", "[role=alert]");
  await checkLooks(visitor);
  await page.getByLabel("Selector").fill("");
  await visitor.click("button", "Create binding rule");
  await visitor.sees("Givesthe templated policy builtin/service for ${serviceaccount.name}");
  await visitor.click("link", "jobs");
  await visitor.sees("Tokens expire");
  await visitor.click("button", "Delete…");
  await visitor.sees("This also deletes its 1 binding rule", "dialog");
  await visitor.click("button", "Delete auth method");
  await visitor.sees("Deleted the auth method jobs");
  assert.deepEqual(await read("binding-rules?authmethod=jobs"), []);
});

test("web page: every kind of ACL record is created, edited and deleted by keyboard alone", async () => {
  await using visitor = await open("acls");
  const { page } = visitor;
  const { keyboard } = page;
  /** Presses Tab until the control has the focus. */
  const reach = async (role: "button" | "link" | "textbox" | "combobox", name: string): Promise<void> => {
    const control = (await page.getByRole(role, { name, exact: true }).elementHandle())!;
    for (let presses = 0; !(await control.evaluate((each) => each === document.activeElement)); presses++) {
      assert.ok(presses < 80, `Tab does not reach ${name}`);
      await keyboard.press("Tab");
    }
  };
  const press = (role: "button" | "link", name: string) => reach(role, name).then(() => keyboard.press("Enter"));
  const enter = (name: string, text: string) => reach("textbox", name).then(() => keyboard.insertText(text));
  const choose = (name: string, text: string) => reach("combobox", name).then(() => keyboard.type(text));
  const add = async (name: string): Promise<void> => {
    await choose("Name to add", `${name}\n`);
    await visitor.sees(name, ".grants");
  };
  const kinds: [string, string, () => Promise<unknown>][] = [
    ["Policies", "policy", () => enter("Name", "typed").then(() => enter("Rules", 'operator = "read"'))],
    ["Roles", "role", () => enter("Name", "typed").then(() => add("web-team"))],
    ["Tokens", "token", () => add("web-team")],
    [
      "Auth methods",
      "auth method",
      async () => {
        await enter("Name", "typed");
        await choose("Type", "k");
        await enter("Configuration", JSON.stringify(KUBERNETES));
      },
    ],
    [
      "Binding rules",
      "binding rule",
      async () => {
        await page.locator("option", { hasText: "pods" }).waitFor({ state: "attached" });
        await choose("Auth method", "p");
        await enter("Its name", "developers");
      },
    ],
  ];
  for (const [list, noun, fill] of kinds) {
    await press("link", list);
    await press("button", `New ${noun}…`);
    await fill();
    await keyboard.press("Control+s");
    await reach("button", "Edit");
    const path = `${noun.replace(" ", "-")}/${idIn(page.url())}`;
    await keyboard.press("e");
    await enter("Description", "by keys");
    await keyboard.press("Enter");
    await visitor.sees(`Saved the ${noun}`);
    assert.equal((await read(path)).Description, "by keys");
    await visitor.sees("by keys", ".head");
    await press("button", "Delete…");
    await press("button", `Delete ${noun}`);
    await visitor.sees(`Deleted the ${noun}`);
    assert.ok(noun === "token" ? !JSON.stringify(await read("tokens")).includes("by keys") : !(await exists(path)));
  }
});

test("web page: it asks before one's own access goes, and a token without acl:write gets no controls", async () => {
  await using root = await open(scene.paths.own);
  await root.click("button", "Delete…");
  await root.sees("You cannot delete the token that you are signed in with");
  await root.click("button", "Edit");
  await root.click("button", "Remove global-management");
  await root.click("button", "Save token");
  await root.sees(/no longer be able to manage ACLs.*This removes the last management token/, "dialog");
  await root.checkAccessibility();
  await root.click("button", "Cancel");
  root.page.once("dialog", (question) => question.accept());
  await root.click("button", "Discard");
  assert.equal((await read("token/self")).Policies.length, 1);
  for (const path of ["policies/00000000-0000-0000-0000-000000000001", "tokens/00000000-0000-0000-0000-000000000002"]) {
    await root.goTo(`acls/${path}`);
    await root.sees(new RegExp(`Built in, so it cannot be deleted.*ID ${idIn(path)}Edit$`), ".head");
  }

  const { ID } = await put("policy", { Name: "admin", Rules: 'acl = "write"' });
  await using admin = await open(`acls/policies/${ID}?edit`, (await put("token", { Policies: [{ ID }] })).SecretID);
  await admin.page.getByLabel("Rules").fill('acl = "read"');
  await admin.sees(/\(your token\)Loses write access to tokens, policies/, EFFECT);
  await admin.click("button", "Save policy");
  await admin.click("button", "Save anyway");
  const hint = 'To make changes, your token needs acl = "write"';
  await admin.sees(hint);
  for (const path of [...Object.values(scene.paths), "acls/tokens", "acls/auth-methods"]) {
    await admin.page.goto(`${scene.server.base}/ui/dc1/${path}?edit`);
    await admin.sees(hint);
    assert.equal(await admin.page.locator("main :is(form, .head button)").count(), 0, path);
  }
  await root.page.goto(`${scene.server.base}/ui/dc1/${scene.paths.role}?edit&look`);
  await root.sees("Rules of web-team");
  assert.equal(await root.page.locator("main :is(form, .head button)").count(), 0);
  await put(`policy/${ID}`, { Name: "admin" });
  await admin.goTo("acls/roles?edit");
  await admin.sees(/not allowed to read roles.*acl = "read"/);
});

test("web page: a secondary saves in the primary, and compares with the primary's record", async (t) => {
  const second = await startPageAgent({
    dc: "dc2",
    node: "server-2",
    config: { primary_datacenter: "dc1", acl: ACL },
    args: [`-retry-join-wan=127.0.0.1:${scene.server.ports["serf-wan"]}`],
  });
  t.after(() => second.stop());
  const { ID } = await put("policy", { Name: "far", Datacenters: ["dc2"] });
  await put("token", { Description: "traveller", Policies: [{ ID }] });
  const hasArrived = async () => (await send(second, "GET", `acl/policy/${ID}`).catch(() => "")).includes("far");
  await eventually("the policy in dc2", hasArrived);
  await using visitor = await open(`acls/policies/${ID}?edit`, ROOT_TOKEN, `${second.base}/ui/dc2`);
  await visitor.page.getByLabel("Rules").fill('keyring = "read"');
  await visitor.sees(/What changes in dc2.*travellerGains read access to the gossip keys/, EFFECT);
  await visitor.sees("It is saved in the primary datacenter, dc1");
  // From now on, the secondary's copy seems not to change.
  const copy = await send(second, "GET", `acl/policy/${ID}`);
  await visitor.page.route(`**/acl/policy/${ID}?dc=dc2`, (route) =>
    route.request().method() === "GET" ? route.fulfill({ body: copy }) : route.fallback(),
  );
  await put(`policy/${ID}`, { Name: "farther", Datacenters: ["dc2"] });
  await visitor.click("button", "Save policy");
  await visitor.click("button", "Merge");
  await visitor.click("button", "Save policy");
  await visitor.sees("Saved the policy farther in dc1");
  assert.partialDeepStrictEqual(await read(`policy/${ID}`), { Rules: 'keyring = "read"', Datacenters: ["dc2"] });

  const both = await put("policy", { Name: "both", Rules: 'acl = "write"' });
  const { SecretID } = await put("token", { Policies: [{ ID: both.ID }] });
  const status = async () =>
    (await fetch(`${second.base}/v1/acl/roles`, { headers: { "X-Consul-Token": SecretID } })).ok;
  await eventually("the token in dc2", status);
  await using admin = await open(`acls/policies/${both.ID}?edit`, SecretID, `${second.base}/ui/dc2`);
  await admin.page.getByLabel("Datacenters").fill("dc2");
  await admin.click("button", "Save policy");
  await admin.sees("In dc1: Your own token will no longer be able to manage ACLs", "dialog");
});

test("web page: a save waits until the reader has seen its effect, and ACLs that are off are explained", async () => {
  await put("policy", { Name: "spare", Rules: WEB_RULES });
  const role = await put("role", { Name: "quiet", Policies: [{ Name: "spare" }] });
  await using visitor = await open(`acls/roles/${role.ID}?edit`);
  await visitor.click("button", "Remove spare");
  await visitor.sees(/No token uses this role.*Loses/, EFFECT);
  await put("token", { Description: "latecomer", Roles: [{ ID: role.ID }] });
  await visitor.click("button", "Save role");
  await visitor.sees("latecomerLoses read and write access", "dialog");
  assert.equal((await read(`role/${role.ID}`)).Policies.length, 1);
  await visitor.click("button", "Save anyway");
  await visitor.sees("It has no policies");

  const plain = await startPageAgent();
  try {
    await visitor.page.goto(`${plain.base}/ui/dc1/acls/tokens?edit`);
    await visitor.sees("ACLs are off. This setting turns them on:");
    await visitor.page.goto("about:blank");
  } finally {
    await plain.stop();
  }
});

test("web page: it filters many tokens on the server, and asks first if an agent has no preview", async () => {
  for (let at = 0; at < 600; at += 50)
    await Promise.all(Array.from({ length: 50 }, (_, more) => put("token", { Description: `pod-${at + more}` })));
  await using visitor = await open("acls");
  await visitor.sees(/These are the first 500 of 6\d\d tokens/);
  await visitor.page.getByLabel("Filter tokens").fill("pod-99");
  await visitor.sees("pod-99", "table");
  await visitor.checkAccessibility();

  await visitor.page.route("**/internal/ui/acl-*", (route) => route.fulfill({ status: 404 }));
  await visitor.page.reload();
  await visitor.click("link", "pod-99");
  await visitor.click("button", "Edit");
  await visitor.page.getByLabel("Description").fill("unchecked");
  await visitor.click("button", "Save token");
  await visitor.sees("could not check who gains or loses access. Consul cannot tell", "dialog");
  await visitor.click("button", "Save anyway");
  await visitor.sees("Saved the token unchecked");
});
