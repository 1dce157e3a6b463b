// The web page in Chromium, with ACLs: fifteen everyday tasks, accessibility, and limited tokens.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { launchBrowser, Visitor } from "../page/browser.ts";
import { database, ROOT_TOKEN, type Scene, send, startScene } from "../page/scene.ts";

let browser: Browser;
let scene: Scene;
let maria: Visitor;

before(async () => {
  browser = await launchBrowser();
  scene = await startScene();
  maria = await Visitor.open(browser, scene.server.base);
  await maria.signIn(ROOT_TOKEN);
});
after(async () => {
  try {
    await maria?.[Symbol.asyncDispose]();
  } finally {
    await Promise.all([browser?.close(), scene?.stop()]);
  }
});

const read = (path: string): Promise<string> => send(scene.server, "GET", path);

test("page: axe finds nothing in any view, and no view is wider than a phone", async () => {
  const { page } = maria;
  for (const [path, text] of Object.values(scene.views)) {
    await maria.goTo(path);
    await maria.sees(text, "main");
    await maria.checkAccessibility();
    await page.setViewportSize({ width: 390, height: 844 });
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390, path);
    await page.setViewportSize({ width: 1440, height: 900 });
  }
  for (const key of ["/", "?"]) {
    await page.keyboard.press(key);
    await maria.sees(/theme/i, "dialog");
    await maria.checkAccessibility();
    await page.keyboard.press("Escape");
  }
});

test("page: each token gets only the controls that it may use", async () => {
  await using jo = await Visitor.open(browser, `${scene.client.base}/ui/dc1/locks`);
  await jo.sees("To read sessions, sign in");
  await jo.signIn("wrong");
  await jo.sees("The token is wrong or has expired");
  await jo.signIn(scene.team.SecretID);
  await jo.sees('Your token may not read sessions. This would allow it:session_prefix ""');
  for (const [key, buttons] of [
    ["mail/retry/max_attempts", ""],
    ["web/log_level", "Edit"],
    ["mail/retry/max_attempts", ""],
  ]) {
    await jo.goTo(`kv/config/${key}`);
    await jo.sees(new RegExp(`${key}.*${buttons}Copy value${buttons ? "" : "$"}`), ".head");
  }
  await jo.goTo("acls?of=config/web/x");
  await jo.sees("May write");
  await jo.click("button", "Sign out");
  await jo.sees("To read tokens, sign in");
});

test("page: works by keyboard", async () => {
  const { page } = maria;
  await page.goto(`${scene.server.base}/ui/dc1/now`);
  await maria.sees("3 problems");
  assert.equal(await page.title(), "▲ 3 · dc1 · Proconsul");
  await page.keyboard.press("Tab");
  await maria.sees("Skip to content", ":focus");
  await page.keyboard.type("gs");
  await maria.sees("Services", "h1");
  await page.keyboard.type("jjjkc");
  assert.equal(await maria.clipboard(), "postgres.service.consul");
  await page.reload();
  await maria.sees("postgres", "a:focus");
  await page.keyboard.press("Enter");
  await maria.sees("postgres", "h1");
  await page.keyboard.press("Escape");
  await maria.sees("Services", "h1");
});

/** Each task starts at the first view. */
function task(title: string, clicks: number, run: () => Promise<unknown>): void {
  test(`page task: ${title} (clicks: ${clicks})`, async () => {
    await maria.goTo("now");
    await maria.sees("problems", "h1");
    maria.clicks = 0;
    await run();
    assert.equal(maria.clicks, clicks);
  });
}

async function find(text: string, expected: string): Promise<void> {
  await maria.click("button", /^Find/);
  await maria.page.keyboard.type(text);
  await maria.sees(expected, "[aria-selected=true]");
  await maria.page.keyboard.press("Enter");
}

task("which instances of web fail, and why", 0, () =>
  maria.sees(
    /2 of 12 instances critical.*for \d+ .*db pool exhausted.*web-3.*web-7.*before, config\/web\/database.json was changed/,
    "article",
  ),
);
task("what is wrong", 0, () =>
  maria.sees(/^web .*app-17 node does not answer, and takes 4 .*postgres .*search .*reindex/, ".problems"),
);
task("who holds a lock", 1, async () => {
  await maria.click("link", "Locks");
  await maria.sees(/jobs\/nightly\/leader.*worker-1 on server-1/, "tr");
});
task("what has changed", 0, () =>
  maria.sees(/app-17 stopped answering.*web-3 passing → critical.*- "max": 128\+ "max": 32/, ".side"),
);
task("copy a DNS name", 1, async () => {
  await maria.click("button", "web.service.consul");
  assert.equal(await maria.clipboard(), "web.service.consul");
});
task("change a number in a JSON value", 3, async () => {
  await find("database", "database.json");
  await maria.click("button", "Edit");
  await maria.page.fill("textarea", database(64));
  await maria.click("button", "Save 1 line");
  await maria.sees("Saved config/web/database.json");
  assert.equal(await read("kv/config/web/database.json?raw"), database(64));
});
task("which services run on a dead node", 1, async () => {
  await maria.click("link", "app-17");
  await maria.sees(/cart-1.*ledger-1.*orders-1.*payments-1/, "table");
});
task("put an instance on another agent into maintenance", 2, async () => {
  await maria.click("button", "Maintenance…");
  await maria.page.keyboard.type("pool");
  await maria.click("button", "Start maintenance");
  await maria.sees("in maintenance: “pool” · web-3");
  assert.match(await send(scene.client, "GET", "agent/checks"), /_service_maintenance:web-3/);
});
task("find a key in an unknown folder", 1, async () => {
  await find("max_attempts", "max_attempts");
  await maria.sees("config/mail/retry/max_attempts", "h1");
});
task("copy the address of a healthy instance", 2, async () => {
  await maria.click("link", "payments");
  await maria.click("button", /^10\./, maria.page.getByRole("row", { name: /^passing/ }));
  assert.match(await maria.clipboard(), /^10\.4\.2\.\d+:8080$/);
});
task("which instances run a version", 2, async () => {
  await maria.click("link", "checkout");
  await maria.click("button", "v3.0.2 3");
  assert.deepEqual(await maria.page.locator("td .name").allInnerTexts(), ["checkout-10", "checkout-11", "checkout-12"]);
});
task("who leads", 0, () => maria.sees("1 server: server-1 leads, none may fail."));
task("copy a folder", 3, async () => {
  await find("staging/web", "config/staging/web/ folder");
  await maria.click("button", "Copy to…");
  await maria.page.getByLabel("New name").fill("qa");
  await maria.click("button", "Copy folder");
  await maria.sees(/limits\/.*color.*blue/, "table");
  assert.deepEqual(JSON.parse(await read("kv/qa?keys")), ["qa/color", "qa/limits/rate"]);
});
task("send a link to critical services named pay…", 1, async () => {
  await maria.click("button", /^Critical/);
  await maria.page.keyboard.type("pay");
  await maria.page.reload();
  await maria.sees("1 shown");
  assert.deepEqual(await maria.page.locator("td .name").allInnerTexts(), ["payments"]);
});
task("remove a dead node", 3, async () => {
  await maria.click("link", "app-17");
  await maria.click("button", "Remove node…");
  await maria.sees("Cancel", ":focus");
  await maria.click("button", "Remove app-17");
  await maria.sees(/app-17 left at .* last known/);
});
