// The web page in Chromium: editing, odd names, large lists, and the ways to reach it.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { serveLocally } from "../../runtimes/node/cli-server.ts";
import { type AgentProcess, childEnvironment, toolCommand } from "../conformance/agent-process.ts";
import { launchBrowser, PATIENCE_MS, Visitor } from "../page/browser.ts";
import { database, fillCatalog, send, startPageAgent } from "../page/scene.ts";
import { eventually } from "../support/eventually.ts";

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

test("page: two editors of one key merge, and neither saving nor undoing overwrites", async () => {
  await put("kv/db.json?flags=18446744073709551615", database(1));
  await using jo = await open("kv/db.json?edit");
  await using maria = await open("kv/db.json?edit");
  await maria.page.fill("textarea", database(2));
  await jo.page.fill("textarea", database(1, "other"));
  await jo.page.keyboard.press("Control+s");
  await maria.sees("changed line 2 while you were editing");
  await maria.click("button", "Merge");
  await maria.click("button", "Save 1 line");
  await maria.sees("Saved");
  await jo.click("button", "Undo");
  await jo.sees("db.json was changed by someone else. Nothing was written.");
  assert.equal(await read("kv/db.json?raw"), database(2, "other"));
  assert.match(await read("kv/db.json"), /"Flags": ?18446744073709551615/);

  // The other write lands after Save is pressed, so only the compare-and-set can catch it.
  await maria.sees('"max": 2', ".code");
  await maria.click("button", "Edit");
  await maria.page.fill("textarea", database(3, "other"));
  await maria.page.route(
    "**/v1/txn*",
    (route) => put("kv/db.json", database(4, "other")).then(() => route.continue()),
    { times: 1 },
  );
  await maria.click("button", "Save 1 line");
  await maria.click("button", "Keep mine");
  await maria.sees(/-\s+"max": 4\+\s+"max": 3/, ".diff");
  await maria.page.fill("textarea", "{,");
  await maria.sees("Invalid JSON at line 1, column 2");
  await maria.click("button", /^Save \d+ lines/);
  await maria.sees("Save invalid JSON");
  // Playwright answers the question about unsaved changes with "no".
  await maria.click("link", "Cluster");
  assert.equal(await maria.page.inputValue("textarea"), "{,");
  assert.equal(await read("kv/db.json?raw"), database(4, "other"));
});

test("page: a folder is moved, deleted and restored without touching its neighbour", async () => {
  await Promise.all(Array.from({ length: 70 }, (_, at) => put(`kv/test/${at}`, "x")));
  await put("kv/test2/9", "kept");
  const keys = await read("kv/?keys");
  const restored = () => eventually("the old keys", async () => (await read("kv/?keys")) === keys, PATIENCE_MS);
  await using jo = await open("kv/test");
  await jo.click("button", "Move…");
  for (const [name, outcome] of [
    ["test2", "test2/9 already exists"],
    ["moved", "Moved 70 keys"],
  ] as const) {
    await jo.page.getByLabel("New name").fill(name);
    await jo.click("button", "Move folder");
    await jo.sees(outcome);
  }
  await jo.sees("moved/70 keys", ".head");
  await jo.click("button", "Undo");
  await restored();
  await jo.sees("There are no keys here");
  await jo.click("link", "test/");
  await jo.click("button", "Delete…");
  await jo.click("button", "Delete 70 keys");
  await jo.sees("Deleted 70 keys below test/");
  assert.deepEqual(JSON.parse(await read("kv/test?keys")), ["test2/9"]);
  await jo.click("button", "Undo");
  await restored();
});

test("page: a configuration entry is created, and undone", async () => {
  await using jo = await open("config/service-defaults/api?edit");
  await jo.click("button", "Create");
  await jo.sees("Saved");
  assert.match(await read("config/service-defaults"), /api/);
  await jo.click("button", "Undo");
  await jo.sees("service-defaults/api deleted");
});

test("page: stored text is never markup, secrets are hidden, and ?look has no controls that write", async () => {
  const odd = "<img src=x onerror=alert(1)>?#%";
  await fail(odd, "javascript:alert(1)", odd);
  await put(`kv/odd/${encodeURIComponent(odd)}`, odd);
  await put("kv/odd/password", "hunter2");
  await using jo = await open("now?look");
  await jo.click("link", odd);
  await jo.sees(odd, "h1");
  await jo.click("link", "javascript:alert(1)");
  await jo.sees(odd, "table");
  await jo.goTo("kv/odd/");
  await jo.sees("••••");
  assert.doesNotMatch(await jo.page.content(), /hunter2/);
  await jo.click("button", "Show the hidden value");
  await jo.sees("hunter2");
  await jo.click("link", odd);
  await jo.page.reload();
  await jo.sees(odd, ".code");
  assert.equal(await jo.page.locator('img, main a:not([href^="/ui/"])').count(), 0);
  assert.deepEqual(await jo.page.locator(".head button").allInnerTexts(), ["Copy value"]);
});

test("page: no row moves under the pointer, and a hidden tab lets go of its one stream", async () => {
  await fail("first");
  await using jo = await open("now");
  const { page } = jo;
  await page.locator("article").first().hover();
  await fail("second");
  await jo.sees("1 new problem", ".waiting");
  assert.doesNotMatch(await page.innerText(".problems"), /second/);
  await page.mouse.move(0, 0);
  await jo.sees("second", "article");

  const hide = (value: boolean) =>
    page.evaluate((hidden) => {
      Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, value);
  await Promise.all([page.waitForEvent("requestfailed", (request) => request.url().includes("/v1/watch")), hide(true)]);
  await eventually("the pause", async () => (await page.title()).includes("paused"), PATIENCE_MS);
  await fail("third");
  await Promise.all([page.waitForRequest(/\/v1\/watch\?.*since=\d/), hide(false)]);
  await jo.sees("third", "article");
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

test("page: works below a proxy's prefix, and from Consul's links", async (t) => {
  const server = await proxy("/ops/eu", /^$/);
  t.after(() => server.close());
  await using jo = await Visitor.open(
    browser,
    `http://127.0.0.1:${server.port}/ops/eu/ui/dc1/services/consul/instances`,
  );
  await jo.click("link", "server-1");
  await jo.sees("server-1", "h1");
  assert.match(jo.page.url(), /\/ops\/eu\/ui\/dc1\/nodes\/server-1$/);
});

test("page: `proconsul ui` shows an agent that has only Consul's routes", async (t) => {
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
  await using jo = await Visitor.open(browser, `${link}`);
  await jo.sees("consul.service.consul");
  await fail("polled");
  await jo.sees("polled", "article");
  assert.match(jo.page.url(), /\/ui\/dc1\/now$/);
  child.kill("SIGINT");
  assert.deepEqual(await once(child, "exit"), [0, null]);
});

test("page: draws only the visible ones of 5,000 instances", async () => {
  await fillCatalog(agent, { big: 5000 }, 250);
  await using jo = await open("services/big");
  await jo.sees("5,000 instances passing");
  assert.ok((await jo.page.locator("tr").count()) < 80);
  await jo.page.evaluate(() => scrollTo(0, document.body.scrollHeight));
  await jo.sees("big-5009", "tr");
  await jo.page.getByLabel("Filter instances").fill("big-4321");
  await jo.sees("Checks of big-4321");
});
