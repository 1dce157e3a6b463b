// What the web UI says is true: after outages, lost rights and sign-outs, and with odd names.
import assert from "node:assert/strict";
import { after, before, test, type TestContext } from "node:test";
import type { Browser } from "playwright-core";
import { eventually } from "../support/eventually.ts";
import type { AgentProcess } from "../support/process.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { ROOT_TOKEN, send, startPageAgent } from "./scene.ts";

const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT_TOKEN, agent: ROOT_TOKEN } };
const PHONE = { viewport: { width: 390, height: 700 } };

let browser: Browser;
let agent: AgentProcess;
let secured: AgentProcess;
before(async () => {
  browser = await launchBrowser();
  [agent, secured] = await Promise.all([startPageAgent(), startPageAgent({ config: { acl } })]);
});
after(() => Promise.all([browser?.close(), agent?.stop(), secured?.stop()]));

const open = (path: string, at = agent, options = {}) => Visitor.open(browser, `${at.base}/ui/dc1/${path}`, options);
const put = (path: string, body?: string | object, at = agent) => send(at, "PUT", path, body);
const mainOf = (visitor: Visitor) => visitor.page.innerText("main");

async function restart(t: TestContext, old: AgentProcess, config = {}): Promise<AgentProcess> {
  const returned = await startPageAgent({ config, after: old });
  t.after(() => returned.stop());
  return returned;
}

async function signedIn(path: string, Rules: string) {
  const Name = `p${crypto.randomUUID()}`;
  const { ID } = JSON.parse(await put("acl/policy", { Name, Rules }, secured));
  const { SecretID } = JSON.parse(await put("acl/token", { Policies: [{ ID }] }, secured));
  const visitor = await open("now", secured);
  await visitor.signIn(SecretID);
  await visitor.goTo(path);
  return Object.assign(visitor, { setRules: (Rules) => put(`acl/policy/${ID}`, { Name, Rules }, secured) });
}

test("web UI: views that are first opened during an outage load after it, and a phone shows the banner", async (t) => {
  const own = await startPageAgent();
  t.after(() => own.stop());
  for (let at = 0; at < 60; at++) await put("agent/service/register", { Name: `web-${at}` }, own);
  await using visitor = await open("services", own, PHONE);
  await visitor.sees("web-1", "td");
  await visitor.page.evaluate("window.isSamePage = true; scrollTo(0, 900)");
  await own.kill();
  await visitor.sees("No connection since");
  const { y } = await visitor.page.locator(".outage").boundingBox();
  assert.deepEqual([y, await visitor.page.evaluate("scrollY > 500")], [0, true]);
  for (const path of ["cluster", "services/consul", "kv/"]) {
    await visitor.goTo(path);
    await visitor.sees("Loading…");
  }
  await restart(t, own);
  await visitor.sees("There are no keys here");
  await visitor.goTo("cluster");
  await visitor.sees("server-1", "td");
  assert.equal(await visitor.page.evaluate("window.isSamePage"), true);
});

test("web UI: an agent that returns with ACLs gets the sign-in", async (t) => {
  const own = await startPageAgent();
  t.after(() => own.stop());
  await put("agent/service/register", { Name: "web" }, own);
  await using visitor = await open("services", own);
  await using other = await open("services/web", own);
  await visitor.sees("web", "td");
  await other.sees("1 of 1 instance passing");
  await own.kill();
  await restart(t, own, { acl });
  await visitor.sees("To read services, sign in");
  await other.sees("To read web, sign in");
});

test("web UI: each line names its check, the age is the outage's, and a new reason shows", async () => {
  const Checks = ["disk", "db"].map((Name) => ({ CheckID: Name, Name, TTL: "1h", Status: "passing" }));
  await put("agent/service/register", { Name: "shop", Checks });
  const update = (id: string, Status: string, Output = "") => put(`agent/check/update/${id}`, { Status, Output });
  await using visitor = await open("now");
  const began = () =>
    visitor.page.locator("article", { hasText: "shop" }).locator("time").first().getAttribute("title");
  await update("disk", "critical", "disk full");
  await visitor.sees("shop fails the check “disk”");
  const start = await began();
  const seenMs = Date.now();
  await eventually("the clock shows another second", () => Date.now() > seenMs + 1000);
  await update("db", "critical", "connection refused");
  await visitor.sees("shop fails the check “db”");
  await update("disk", "passing");
  await visitor.sees("shop passes the check “disk” again");
  await update("db", "critical", "password rejected");
  await visitor.sees("password rejected", "article");
  assert.equal(await began(), start);
  await visitor.page.reload();
  assert.equal(await began(), start);
});

test("web UI: a key shows its own history behind 10,000 other writes, and a locked key is deleted", async () => {
  for (const value of ["1", "2"]) await put("kv/old", value);
  for (let at = 0; at < 160; at++)
    await put(
      "txn",
      Array.from({ length: 64 }, (_, each) => ({ KV: { Verb: "set", Key: `many/${at}/${each}` } })),
    );
  await using visitor = await open("kv/old");
  await visitor.sees(/old was changed.*from 127\.0\.0\.1.*old was created/, "[aria-label=Changes]");
  const { ID } = JSON.parse(await put("session/create"));
  await put(`kv/old?acquire=${ID}`, "2");
  await send(agent, "DELETE", "kv/old");
  await visitor.sees(/old was deleted.*old was locked/, "[aria-label=Changes]");
});

test("web UI: what a token may no longer read is not called removed", async () => {
  await put("agent/service/register", { Name: "billing" }, secured);
  await put("kv/plan", "gold", secured);
  const all =
    'service_prefix "" { policy = "read" } node_prefix "" { policy = "read" } key_prefix "" { policy = "read" }';
  for (const [path, text, denial] of [
    ["services/billing", "1 of 1 instance", 'service "billing"'],
    ["nodes/server-1", "instances are passing", 'node "server-1"'],
    ["kv/plan", "gold", 'key "plan"'],
  ]) {
    await using visitor = await signedIn(path, all);
    await visitor.sees(text);
    await visitor.setRules(`${all} ${denial} { policy = "deny" }`);
    await visitor.sees("Your token is not allowed to read");
    assert.doesNotMatch(await mainOf(visitor), /was removed|was deleted|gold/);
  }
});

test("web UI: a sign-out reaches every tab, also one that was elsewhere", async (t) => {
  const context = await browser.newContext();
  t.after(() => context.close());
  const tabs = [];
  for (let at = 0; at < 3; at++) {
    const page = await context.newPage();
    await page.goto(`${secured.base}/ui/dc1/services`);
    await page.locator("main input[type=password]").fill(ROOT_TOKEN);
    await page.keyboard.press("Enter");
    await page.getByRole("link", { name: "consul", exact: true }).waitFor();
    tabs.push(page);
  }
  await tabs[2].goto(`${secured.base}/v1/status/leader`);
  await tabs[0].locator(".account").click();
  await tabs[0].getByRole("button", { name: "Sign out" }).click();
  await tabs[0].getByText("To read services, sign in").waitFor();
  await tabs[2].goBack();
  for (const page of tabs) {
    await page.getByText("To read services, sign in").waitFor();
    assert.doesNotMatch(await page.evaluate("JSON.stringify([sessionStorage, localStorage])"), new RegExp(ROOT_TOKEN));
  }
  await tabs[1].locator("main input[type=password]").fill(ROOT_TOKEN);
  await tabs[1].keyboard.press("Enter");
  await tabs[1].getByRole("link", { name: "consul", exact: true }).waitFor();
});

test("web UI: a name that the API cannot read is refused first, and a folder that has one can be deleted", async () => {
  await using visitor = await open("kv/");
  await visitor.click("button", "New key…");
  for (const [name, code] of [
    ["odd/a\u00a0b", "U+00A0"],
    ["odd/a\u3000b", "U+3000"],
  ]) {
    await visitor.page.getByLabel("Name").fill(name);
    await visitor.click("button", "Continue");
    await visitor.sees(code, "dialog");
  }
  await visitor.click("button", "Cancel");
  await put(
    "txn",
    ["odd/a\u00a0b", "odd/c\u3000", "odd/d"].map((Key) => ({ KV: { Verb: "set", Key } })),
  );
  await visitor.goTo("kv/odd/");
  await visitor.click("button", "Delete…");
  await visitor.click("button", "Delete 3 keys");
  await visitor.sees("Deleted 3 keys");
  await visitor.click("button", "Undo");
  await visitor.sees("Undone: Deleted 3 keys");
});

test("web UI: a token for one service adds URLs, and similar ones do not collide", async () => {
  const rules = ["pay", "Pay"].map((name) => `service "${name}" { policy = "write" }`).join(" ");
  await using visitor = await signedIn("services", `${rules} node_prefix "" { policy = "read" }`);
  const wanted = [
    ["pay", "/a/b"],
    ["pay", "/a-b"],
    ["Pay", "/a/b"],
  ];
  for (const [name, path] of wanted) {
    await visitor.click("button", "Add a URL…");
    await visitor.page.getByLabel("Service name").fill(name);
    await visitor.page.getByLabel("URL", { exact: true }).fill(secured.base + path);
    await visitor.click("button", "Add URL");
    await visitor.sees(`Added ${secured.base}${path} to ${name}`);
  }
  const listed = async () => JSON.parse(await send(secured, "GET", "catalog/service/pay"));
  await eventually("three instances", async () => (await listed()).length === 3);
  assert.deepEqual(
    (await listed()).map((each) => [each.ServiceName, each.ServiceMeta.base_path]).sort(),
    wanted.sort(),
  );
});

test("web UI: a double click does not pass the warning, secrets stay masked, and a folder's own value shows", async () => {
  await put("kv/app/db.json", '{"password": "hunter1"}');
  await put("kv/app/db.json", '{"password": "hunter2"}');
  await put("kv/app/", "the folder's own");
  await using visitor = await open("kv/app/");
  await visitor.sees("the folder's own", "pre[role=region]");
  await visitor.click("link", "db.json");
  await visitor.sees("Replaced at");
  await visitor.sees("was changed");
  assert.doesNotMatch(await mainOf(visitor), /hunter/);
  await visitor.click("button", "Edit");
  await visitor.page.fill("textarea", "{,");
  await visitor.page.getByRole("button", { name: "Save 1 line" }).dblclick();
  await visitor.sees("Save invalid JSON");
  assert.match(await send(agent, "GET", "kv/app/db.json?raw"), /hunter2/);
});

test("web UI: on a phone, no notice covers Save, and long names fit into dialogs", async () => {
  const folder = `${"long".repeat(40)}/`;
  await put(`kv/${folder}a`, "1\n".repeat(50));
  await using visitor = await open(`kv/${folder}a?edit`, agent, PHONE);
  for (const text of ["2\n", "3\n"]) {
    await visitor.page.fill("textarea", text.repeat(50));
    await visitor.click("button", /^Save \d/);
    await visitor.click("button", "Edit");
  }
  await visitor.goTo(`kv/${folder}`);
  await visitor.click("button", "Delete…");
  assert.equal(await visitor.page.locator("dialog").evaluate((box) => box.scrollWidth - box.clientWidth), 0);
});

test("web UI: a token's lifetime may be in days, and a mistyped one gets advice", async () => {
  await using visitor = await signedIn("acls/tokens", 'acl = "write"');
  await visitor.click("button", /^New token/);
  await visitor.page.getByLabel("Expires after").fill("a week");
  await visitor.click("button", "Create token");
  await visitor.sees("“a week” is not a lifetime. Enter one such as 30m, 24h or 7d.");
  await visitor.page.getByLabel("Expires after").fill("7d");
  await visitor.click("button", "Create token");
  await visitor.sees("Created the token");
  const { CreateTime, ExpirationTime } = JSON.parse(await send(secured, "GET", "acl/tokens")).find(
    (token) => token.ExpirationTime,
  );
  assert.equal(Math.round((Date.parse(ExpirationTime) - Date.parse(CreateTime)) / 3_600_000), 168);
});

test("web UI: a draft outlasts a lost right and a sign-in, and a view recovers with its right", async () => {
  await put("kv/notes", "old", secured);
  const rules = 'key "notes" { policy = "write" }';
  await using visitor = await signedIn("kv/notes?edit", rules);
  await visitor.page.fill("textarea", "new");
  await visitor.setRules('key "other" { policy = "read" }');
  await visitor.sees("Your token is not allowed to read notes");
  assert.doesNotMatch(await mainOf(visitor), /deleted/);
  await visitor.signIn(ROOT_TOKEN);
  await visitor.click("button", "Save 1 line");
  await visitor.sees("new", "pre[role=region]");

  await using reader = await signedIn("kv/notes", 'key "other" { policy = "read" }');
  await reader.page.clock.install();
  await reader.page.reload();
  await reader.sees("Your token is not allowed to read notes");
  await reader.setRules(rules);
  await reader.page.clock.runFor(30_000);
  await reader.sees("new", "pre[role=region]");
  await reader.sees("Edit", ".head");
});
