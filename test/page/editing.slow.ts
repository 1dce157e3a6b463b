// The web page in Chromium: editing, odd names, large lists, and the ways to reach it.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { serveLocally } from "../../runtimes/node/cli/ui-command-server.ts";
import { eventually } from "../support/eventually.ts";
import { type AgentProcess, childEnvironment, toolCommand } from "../support/process.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { database, fillCatalog, send, startPageAgent } from "./scene.ts";

let browser: Browser;
let agent: AgentProcess;

before(async () => {
  browser = await launchBrowser();
  agent = await startPageAgent();
});
after(() => Promise.all([browser?.close(), agent?.stop()]));

const open = (path: string): Promise<Visitor> => Visitor.open(browser, `${agent.base}/ui/dc1/${path}`);
const put = (path: string, body?: string | object): Promise<string> => send(agent, "PUT", path, body);
const read = (path: string): Promise<string> => send(agent, "GET", path);
const fail = (Service: string, Node = "outside", Output = "down"): Promise<string> =>
  put("catalog/register", {
    Node,
    Address: "192.0.2.1",
    Service: { Service, Tags: [Output] },
    Check: { Name: Service, ServiceID: Service, Status: "critical", Output },
  });

test("web page: concurrent edits of a key are merged, and never overwritten by Save or Undo", async () => {
  await put("kv/db.json?flags=18446744073709551615", database(1));
  await using visitor = await open("kv/db.json?edit");
  await using onCall = await open("kv/db.json?edit");
  await onCall.page.fill("textarea", database(2));
  await visitor.page.fill("textarea", database(1, "other"));
  await visitor.page.keyboard.press("Control+s");
  await onCall.sees("changed line 2 while you were editing");
  await onCall.click("button", "Merge");
  await onCall.click("button", "Save 1 line");
  await onCall.sees("Saved");
  await visitor.click("button", "Undo");
  await visitor.sees("db.json was changed by someone else. Nothing was written.");
  assert.equal(await read("kv/db.json?raw"), database(2, "other"));
  assert.match(await read("kv/db.json"), /"Flags": ?18446744073709551615/);

  // The other write lands after Save is pressed, so only the compare-and-set can catch it.
  await onCall.sees('"max": 2', ".code");
  await onCall.click("button", "Edit");
  await onCall.page.fill("textarea", database(3, "other"));
  await onCall.page.route(
    "**/v1/txn*",
    (route) => put("kv/db.json", database(4, "other")).then(() => route.continue()),
    { times: 1 },
  );
  await onCall.click("button", "Save 1 line");
  await onCall.click("button", "Keep mine");
  await onCall.sees(/-\s+"max": 4\+\s+"max": 3/, ".diff");
  await onCall.page.fill("textarea", "{,");
  await onCall.sees("Invalid JSON at line 1, column 2");
  await onCall.click("button", /^Save \d+ lines/);
  await onCall.sees("Save invalid JSON");
  // Playwright answers the question about unsaved changes with "no".
  await onCall.click("link", "Cluster");
  assert.equal(await onCall.page.inputValue("textarea"), "{,");
  assert.equal(await read("kv/db.json?raw"), database(4, "other"));
});

test("web page: False over true needs a second click, and plain text does not", async () => {
  await put("kv/flag", "true");
  await using visitor = await open("kv/flag?edit");
  await visitor.page.fill("textarea", "False");
  await visitor.click("button", "Save 1 line");
  await visitor.sees("In JSON, write false.");
  assert.equal(await read("kv/flag?raw"), "true");
  await visitor.click("button", "Save invalid JSON");
  await visitor.sees("False", "pre[role=region]");
  await visitor.click("button", "Edit");
  await visitor.page.fill("textarea", "off");
  await visitor.click("button", "Save 1 line");
  await eventually("the text is saved", async () => (await read("kv/flag?raw")) === "off");
});

test("web page: moving, deleting and restoring a folder leaves the neighbouring folder unchanged", async () => {
  await Promise.all(Array.from({ length: 70 }, (_, at) => put(`kv/test/${at}`, "x")));
  await put("kv/test2/9", "kept");
  const keys = await read("kv/?keys");
  const restored = () => eventually("the old keys", async () => (await read("kv/?keys")) === keys);
  await using visitor = await open("kv/test");
  await visitor.click("button", "Move…");
  for (const [name, outcome] of [
    ["test2", "test2/9 already exists"],
    ["moved", "Moved 70 keys"],
  ] as const) {
    await visitor.page.getByLabel("New name").fill(name);
    await visitor.click("button", "Move folder");
    await visitor.sees(outcome);
  }
  await visitor.sees("moved/70 keys", ".head");
  await visitor.click("button", "Undo");
  await restored();
  await visitor.sees("There are no keys here");
  await visitor.click("link", "test/");
  await visitor.click("button", "Delete…");
  await visitor.sees("Delete 70 keys", "dialog");
  await put("kv/test/0", "changed");
  await visitor.click("button", "Delete 70 keys");
  await visitor.sees("Deleted 70 keys below test/");
  assert.deepEqual(JSON.parse(await read("kv/test?keys")), ["test2/9"]);
  await visitor.click("button", "Undo");
  await restored();
  assert.equal(await read("kv/test/0?raw"), "changed");
});

test("web page: a user can create a config entry, and undo the creation", async () => {
  await using visitor = await open("config/service-defaults/api?edit");
  await visitor.click("button", "Create");
  await visitor.sees("Saved");
  assert.match(await read("config/service-defaults"), /api/);
  await visitor.click("button", "Undo");
  await visitor.sees("service-defaults/api was deleted");
});

test("web page: Undo is not offered if another client overwrites the change at once", async () => {
  await using visitor = await open("config/service-defaults/raced?edit");
  await visitor.page.route(/\/v1\/config\?/, async (route) => {
    const response = await route.fetch();
    await put("config", { Kind: "service-defaults", Name: "raced", Protocol: "grpc" });
    await route.fulfill({ response });
  });
  await visitor.click("button", "Create");
  await visitor.sees("You cannot undo this");
  assert.equal(await visitor.page.getByRole("button", { name: "Undo" }).count(), 0);
});

test("web page: a maintenance request is not sent to an old agent that ignores ?node=", async () => {
  await using visitor = await open("nodes/server-1");
  await visitor.click("button", "Maintenance…");
  // Version 0.1.0 lacks this route.
  await visitor.page.route("**/internal/ui/self*", (route) => route.fulfill({ status: 404 }));
  await visitor.click("button", "Start maintenance");
  await visitor.sees("cannot forward the request", "dialog");
  await visitor.page.reload();
  await visitor.click("button", "Maintenance…");
  await visitor.sees("Run this command on server-1");
  assert.doesNotMatch(await read("agent/checks"), /maintenance/);
});

test("web page: deregistering an instance shows its last known state, and marks its service as changed", async () => {
  for (const ID of ["mail-1", "mail-10"]) await put("agent/service/register", { ID, Name: "mail", Port: 2525 });
  await using visitor = await open("services/mail");
  await visitor.click("link", "mail-1");
  await put("agent/service/deregister/mail-1");
  await visitor.sees(/mail-1 was removed from server-1 at .*last known.*Port2525/);
  await visitor.goTo("services");
  await visitor.click("button", /^Changed today/);
  await visitor.sees("mail", "tr");
  await visitor.page.clock.setFixedTime(Date.now() + 2 * 86_400_000);
  await visitor.sees("0 shown");
});

test("web page: a user can read and write in a second datacenter", async (t) => {
  const second = await startPageAgent({
    dc: "dc2",
    node: "server-2",
    config: { primary_datacenter: "dc1" },
    args: [`-retry-join-wan=127.0.0.1:${agent.ports["serf-wan"]}`],
  });
  t.after(() => second.stop());
  await put("kv/region", "one");
  await eventually("dc2", () => put("kv/region?dc=dc2", "two").catch(() => null));
  await using visitor = await open("kv/region");
  await visitor.page.getByLabel("Datacenter").selectOption("dc2");
  await visitor.sees("two", ".code");
  await visitor.click("button", "Edit");
  await visitor.page.fill("textarea", "three");
  await visitor.click("button", "Save 1 line");
  await visitor.sees("three", ".code [role=region]");
  assert.deepEqual([await read("kv/region?raw"), await send(second, "GET", "kv/region?raw")], ["one", "three"]);
  await visitor.click("link", /^Services/);
  await visitor.sees("consul.service.dc2.consul");
  await visitor.click("link", /^Nodes/);
  await visitor.click("link", "server-2");
  await visitor.click("button", "Maintenance…");
  await visitor.sees("Run this command on server-2");
});

test("web page: stored HTML is escaped, secrets are masked, and ?look disables editing", async () => {
  const odd = "<img src=x onerror=alert(1)>?#%";
  await fail(odd, "javascript:alert(1)", odd);
  await put(`kv/odd/${encodeURIComponent(odd)}`, odd);
  await put("kv/odd/password", "hunter2");
  await using visitor = await open("now?look");
  await visitor.click("link", odd);
  await visitor.sees(odd, "h1");
  await visitor.click("link", "javascript:alert(1)");
  await visitor.sees(odd, "table");
  await visitor.goTo("kv/odd/");
  await visitor.sees("••••");
  assert.doesNotMatch(await visitor.page.content(), /hunter2/);
  await visitor.click("button", "Show the hidden value");
  await visitor.sees("hunter2");
  await visitor.click("link", odd);
  await visitor.page.reload();
  await visitor.sees(odd, ".code");
  assert.equal(await visitor.page.locator('img, main a:not([href^="/ui/"])').count(), 0);
  assert.deepEqual(await visitor.page.locator(".head button").allInnerTexts(), ["Copy value"]);
});

test("web page: a service without a healthy instance is one card at the top, with its reasons", async () => {
  const report = (Node: string, Status: string, Output: string) =>
    put("catalog/register", {
      Node,
      Address: "192.0.2.2",
      Service: { Service: "ledger", ID: `ledger-${Node}` },
      Check: { Name: "HTTP", ServiceID: `ledger-${Node}`, Status, Output },
    });
  await report("east", "critical", "connection refused");
  await report("west", "passing", "");
  await using visitor = await open("now");
  const cards = visitor.page.locator("article").filter({ hasText: /^ledger/ });
  await visitor.sees("ledger is critical on 1 of 2 instances", "article");

  await report("west", "critical", "<b>disk</b> is full");
  await visitor.sees(
    /^ledger has no healthy instance.*ledger-east is critical on east\.connection refused.*ledger-west is critical on west\.<b>disk<\/b> is full/,
    "article:first-of-type",
  );
  assert.equal(await cards.count(), 1);
  await visitor.checkAccessibility();
  await visitor.click("link", "ledger");
  await visitor.sees("ledger", "h1");
  await visitor.sees("ledger has no healthy instance", "article");
  assert.equal(await cards.count(), 1);

  // An instance that warns gets traffic.
  await report("west", "warning", "slow");
  await visitor.sees("ledger has a warning on 1 of 2 instances", "article");
  assert.doesNotMatch(await visitor.page.innerText(".problems"), /no healthy instance/);
  for (const Node of ["east", "west"]) await put("catalog/deregister", { Node });
});

test("web page: rows stay still under the pointer, and a hidden tab closes its stream", async () => {
  await fail("first");
  await using visitor = await open("now");
  const { page } = visitor;
  await page.locator("article").first().hover();
  await fail("second");
  await visitor.sees("1 new problem", ".waiting");
  assert.doesNotMatch(await page.innerText(".problems"), /second/);
  await page.mouse.move(0, 0);
  await visitor.sees("second", "article");

  const hide = (value: boolean) =>
    page.evaluate((hidden) => {
      Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, value);
  await Promise.all([page.waitForEvent("requestfailed", (request) => request.url().includes("/v1/watch")), hide(true)]);
  await eventually("the pause", async () => (await page.title()).includes("Updates paused"));
  await fail("third");
  await Promise.all([page.waitForRequest(/\/v1\/watch\?.*since=\d/), hide(false)]);
  await visitor.sees("third", "article");
});

/** A proxy that serves the agent below `prefix`, and answers 404 for `missing`. */
const proxy = (prefix: string, missing: RegExp) =>
  serveLocally(0, async ({ url, signal }) => {
    const { pathname, search } = new URL(url);
    if (!pathname.startsWith(prefix) || missing.test(pathname)) return new Response("", { status: 404 });
    return fetch(agent.base + pathname.slice(prefix.length) + search, {
      signal,
      redirect: "manual",
      headers: { "Accept-Encoding": "identity" },
    });
  });

test("the web page works under a proxy's path prefix, and opens Consul's UI links", async (t) => {
  const server = await proxy("/ops/eu", /^$/);
  t.after(() => server.close());
  await using visitor = await Visitor.open(
    browser,
    `http://127.0.0.1:${server.port}/ops/eu/ui/dc1/services/consul/instances`,
  );
  await visitor.click("link", "server-1");
  await visitor.sees("server-1", "h1");
  assert.match(visitor.page.url(), /\/ops\/eu\/ui\/dc1\/nodes\/server-1$/);
});

test("`proconsul ui` serves the web page for an agent that has only Consul's routes", async (t) => {
  const server = await proxy("", /^\/(?:ui|v1\/(?:watch|internal\/ui\/self|operator\/replication))/);
  const [program = "", ...words] = toolCommand("node");
  const child = spawn(program, [...words, "ui", "-no-browser", `-http-addr=127.0.0.1:${server.port}`], {
    env: childEnvironment(),
  });
  t.after(() => {
    child.kill("SIGKILL");
    server.close();
  });
  const [link] = await Promise.race([once(child.stdout, "data"), once(child, "exit")]);
  await using visitor = await Visitor.open(browser, `${link}`);
  await visitor.sees("consul.service.consul");
  await fail("polled");
  await visitor.sees("polled", "article");
  assert.match(visitor.page.url(), /\/ui\/dc1\/now$/);
  child.kill("SIGINT");
  assert.deepEqual(await once(child, "exit"), [0, null]);
});

test("the web page shows locks and their remaining time without listing a very large KV store", async () => {
  const { ID } = JSON.parse(await put("session/create", { Name: "nightly", TTL: "1h" }));
  await put(`kv/jobs/leader?acquire=${ID}`);
  await using visitor = await open("now");
  await visitor.sees(/Locks [1-9]/, "header");
  await visitor.page.route("**/key-counts*", (route) => route.fulfill({ json: { Keys: 50_001, Locks: 1 } }));
  const lists: string[] = [];
  // A visible row may read its own value. That is not a list.
  const isList = /\/v1\/kv\/.*[?&](?:recurse|keys)|of=kv/;
  visitor.page.on("request", (request) => isList.test(request.url()) && lists.push(request.url()));
  await visitor.page.goto(`${agent.base}/ui/dc1/locks`);
  await visitor.sees(/jobs\/leader.*nightly.*1 hin 11\d min/, "tr");
  await visitor.goTo("kv/");
  await visitor.sees("jobs/", "tr");
  assert.deepEqual(
    lists.filter((url) => !url.includes("separator")),
    [],
  );
});

test("the web page renders only the visible rows of 5,000 instances", async () => {
  await fillCatalog(agent, { big: 5000 }, 250);
  await using visitor = await open("services/big");
  await visitor.sees("5,000 instances passing");
  assert.ok((await visitor.page.locator("tr").count()) < 80);
  await visitor.page.evaluate(() => scrollTo(0, document.body.scrollHeight));
  await visitor.sees("big-5009", "tr");
  await visitor.page.getByLabel("Filter instances").fill("big-4321");
  await visitor.sees("Checks of big-4321");
  // The row's element showed another instance before.
  assert.match(await visitor.page.innerText("tbody"), /^big-4321\s+app-/);
});
