// The web page in Chromium, with ACLs: fifteen everyday tasks, accessibility, and limited tokens.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { launchBrowser, Visitor } from "./browser.ts";
import { database, ROOT_TOKEN, type Scene, send, startScene } from "./scene.ts";

let browser: Browser;
let scene: Scene;
let onCall: Visitor;

before(async () => {
  browser = await launchBrowser();
  scene = await startScene();
  onCall = await Visitor.open(browser, scene.server.base);
  await onCall.signIn(ROOT_TOKEN);
});
after(async () => {
  try {
    await onCall?.[Symbol.asyncDispose]();
  } finally {
    await Promise.all([browser?.close(), scene?.stop()]);
  }
});

const read = (path: string): Promise<string> => send(scene.server, "GET", path);

test("web page: every view passes axe's accessibility checks and fits a phone's width", async () => {
  const { page } = onCall;
  for (const [path, text] of Object.values(scene.views)) {
    await onCall.goTo(path);
    await onCall.sees(text, "main");
    await onCall.checkAccessibility();
    await page.setViewportSize({ width: 390, height: 844 });
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390, path);
    await page.setViewportSize({ width: 1440, height: 900 });
  }
  for (const key of ["/", "?"]) {
    await page.keyboard.press(key);
    await onCall.sees(/theme/i, "dialog");
    await onCall.checkAccessibility();
    await page.keyboard.press("Escape");
  }
});

test("the web page shows only the controls that the token may use", async () => {
  await using visitor = await Visitor.open(browser, `${scene.client.base}/ui/dc1/locks`);
  await visitor.sees("To read sessions, sign in");
  await visitor.signIn("wrong");
  await visitor.sees("The token is unknown");
  await visitor.signIn(scene.team.SecretID);
  await visitor.sees('Your token is not allowed to read sessions. It needs this in a policy:session_prefix ""');
  for (const [key, buttons] of [
    ["mail/retry/max_attempts", ""],
    ["web/log_level", "Edit"],
    ["mail/retry/max_attempts", ""],
  ]) {
    await visitor.goTo(`kv/config/${key}`);
    await visitor.sees(new RegExp(`${key}.*${buttons}Copy value${buttons ? "" : "$"}`), ".head");
  }
  await visitor.goTo("acls?of=config/web/x");
  await visitor.sees("Writing is allowed");
  await visitor.click("button", "Sign out");
  await visitor.sees("To read tokens, sign in");
});

test("web page: the top bar labels a read-only token, and updates its key and lock counts", async () => {
  const put = (path: string, body?: object) => send(scene.server, "PUT", path, body);
  const reader = JSON.parse(
    await put("acl/token", { Description: "audit", Policies: [{ Name: "builtin/global-read-only" }] }),
  );
  await using visitor = await Visitor.open(browser, `${scene.client.base}/ui/dc1/locks`);
  await visitor.signIn(reader.SecretID);
  await visitor.sees(/Keys 9Locks 1.*Read-only: audit/, "header");
  await visitor.goTo("nodes");
  const { ID } = JSON.parse(await put("session/create", { Behavior: "delete" }));
  await put(`kv/counted?acquire=${ID}`);
  await visitor.sees("Keys 10Locks 2", "header");
  await put(`session/destroy/${ID}`);
  await visitor.sees("Keys 9Locks 1", "header");
  // A token with one writable folder does not count as read-only.
  const reply = await fetch(`${scene.client.base}/v1/internal/ui/self?rights`, {
    headers: { "X-Consul-Token": scene.team.SecretID },
  });
  assert.match(await reply.text(), /"TokenWrites": ?true/);
});

test("the web page can be used with only a keyboard", async () => {
  const { page } = onCall;
  await page.goto(`${scene.server.base}/ui/dc1/now`);
  await onCall.sees("3 problems");
  assert.equal(await page.title(), "▲ 3 problems · dc1 · Proconsul");
  await page.keyboard.press("Tab");
  await onCall.sees("Skip to content", ":focus");
  await page.keyboard.type("gs");
  await onCall.sees("Services", "h1");
  await page.keyboard.type("jjjkc");
  assert.equal(await onCall.clipboard(), "postgres.service.consul");
  await page.reload();
  await onCall.sees("postgres", "a:focus");
  await page.keyboard.press("Enter");
  await onCall.sees("postgres", "h1");
  await page.keyboard.press("Escape");
  await onCall.sees("Services", "h1");
  await page.keyboard.type("fledg\n");
  await onCall.sees("ledger", "a:focus");
});

/** Each task starts at the first view. */
function task(title: string, clicks: number, run: () => Promise<unknown>): void {
  test(`web page: a user can do this task: ${title} (clicks: ${clicks})`, async () => {
    await onCall.goTo("now");
    await onCall.sees("problems", "h1");
    onCall.clicks = 0;
    await run();
    assert.equal(onCall.clicks, clicks);
  });
}

async function find(text: string, expected: string): Promise<void> {
  await onCall.click("button", /^Find/);
  await onCall.page.keyboard.type(text);
  await onCall.sees(expected, "[aria-selected=true]");
  await onCall.page.keyboard.press("Enter");
}

task("find which instances of web fail, and why", 0, () =>
  onCall.sees(
    /web is critical on 2 of 12 instances.*for \d+ .*db pool exhausted.*web-3.*web-7.*before this began, config\/web\/database.json was changed/,
    "article",
  ),
);
task("find what is wrong", 0, () =>
  onCall.sees(/^web .*app-17 does not answer\. This affects 4 instances .*postgres .*search .*reindex/, ".problems"),
);
task("find who holds a lock", 1, async () => {
  await onCall.click("link", /^Locks/);
  await onCall.sees(/jobs\/nightly\/leader.*worker-1 on server-1/, "tr");
});
task("find what has changed", 0, () =>
  onCall.sees(/app-17 stopped answering.*web-3 fails the check “[^”]+”.*- "max": 128\+ "max": 32/, ".side"),
);
task("copy a DNS name", 1, async () => {
  await onCall.click("button", "web.service.consul");
  assert.equal(await onCall.clipboard(), "web.service.consul");
});
task("change a number in a JSON value", 3, async () => {
  await find("database", "database.json");
  await onCall.click("button", "Edit");
  await onCall.page.fill("textarea", database(64));
  await onCall.click("button", "Save 1 line");
  await onCall.sees("Saved config/web/database.json");
  assert.equal(await read("kv/config/web/database.json?raw"), database(64));
});
task("find the services on a dead node", 1, async () => {
  await onCall.click("link", "app-17");
  await onCall.sees(/cart-1.*ledger-1.*orders-1.*payments-1/, "table");
});
task("put an instance on another agent into maintenance", 2, async () => {
  await onCall.click("button", "Maintenance…");
  await onCall.sees("The agent on app-04 receives your token, and keeps it", "dialog");
  await onCall.page.keyboard.type("pool");
  await onCall.click("button", "Start maintenance");
  await onCall.sees("web is in maintenance on 1 of 12 instances: “pool” (web-3 on app-04)");
  assert.match(await send(scene.client, "GET", "agent/checks"), /_service_maintenance:web-3/);
});
task("find a key in an unknown folder", 1, async () => {
  await find("max_attempts", "max_attempts");
  await onCall.sees("config/mail/retry/max_attempts", "h1");
});
task("copy the address of a healthy instance", 2, async () => {
  await onCall.click("link", "payments");
  await onCall.click("button", /^10\./, onCall.page.getByRole("row", { name: /^passing/ }));
  assert.match(await onCall.clipboard(), /^10\.4\.2\.\d+:8080$/);
});
task("find the instances that run a version", 2, async () => {
  await onCall.click("link", "checkout");
  await onCall.click("button", /v3\.0\.2 \(3\)/);
  assert.deepEqual(await onCall.page.locator("td .name").allInnerTexts(), [
    "checkout-10",
    "checkout-11",
    "checkout-12",
  ]);
});
task("find the leader", 0, () => onCall.sees("server-1 is the only server. If it fails, the datacenter stops."));
task("copy a folder", 3, async () => {
  await find("staging/web", "config/staging/web/ folder");
  await onCall.click("button", "Copy to…");
  await onCall.page.getByLabel("New name").fill("qa");
  await onCall.click("button", "Copy folder");
  await onCall.sees(/^qa\/$/, "h1");
  await onCall.sees(/limits\/.*color.*blue/, "table");
  assert.deepEqual(JSON.parse(await read("kv/qa?keys")), ["qa/color", "qa/limits/rate"]);
});
task("send a link to critical services named pay…", 1, async () => {
  await onCall.click("button", /^Critical/);
  await onCall.page.keyboard.type("pay");
  await onCall.page.reload();
  await onCall.sees("1 shown");
  assert.deepEqual(await onCall.page.locator("td .name").allInnerTexts(), ["payments"]);
});
task("remove a dead node", 3, async () => {
  await onCall.click("link", "app-17");
  await onCall.click("button", "Remove node…");
  await onCall.sees("Cancel", ":focus");
  await onCall.click("button", "Remove app-17");
  await onCall.sees(/app-17 was removed at .* last known/);
});
